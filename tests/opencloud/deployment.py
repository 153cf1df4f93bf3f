"""Three nodes with the profile for ocis, a front, and OpenCloud behind the front."""

import base64
import json
import os
from typing import Any

import cloud_user
import fronts
import js_helpers
import monitoring
import natsraw
import opencloud_process
import runner
from delivery_capture import DeliveryCapture
from live_updates import LiveUpdates
from servers import Node, eventually

EVENTS = "main-queue"
SETTLE_SECONDS = 180


class Deployment:
    """`nodes`, `front` and `opencloud` are servers of tests/lib. A test may change them before it calls `start`."""

    def __init__(self, env: runner.Env) -> None:
        runner.program_from("OPENCLOUD")
        self.env = env
        self.hub = fronts.Hub(env, more="profile: ocis\n" + monitoring.ACCOUNTS)
        self.nodes = self.hub.nodes
        self.deliveries = DeliveryCapture()
        self.front = self.new_front("front")
        self.opencloud = opencloud_process.all_services(env, self.front)
        self.updates: LiveUpdates | None = None

    def __enter__(self) -> "Deployment":
        return self

    def __exit__(self, *_: object) -> None:
        if self.updates:
            self.updates.close()
        self.deliveries.close()
        self.hub.close()

    def new_front(self, name: str) -> Node:
        """Returns a front that is not started yet."""
        addresses = (f"127.0.0.1:{cable.target}" for cable in self.hub.cables.values())
        front = self.env.server(name=name, start=False).configure(fronts.front_config(addresses))
        self.deliveries.watch(front.port)
        return front

    def start(self) -> "Deployment":
        self.nodes.start().wait_jetstream()
        fronts.wait_served(self.front.start())
        return self.start_opencloud()

    def start_opencloud(self) -> "Deployment":
        """Starts OpenCloud, also after a stop, and waits until it has processed an upload."""

        def serves() -> bool:
            assert self.opencloud.running(), f"OpenCloud has exited:\n{self.opencloud.log()[-2000:]}"
            cloud_user.upload("first.txt", b"first")
            return cloud_user.download("first.txt") == b"first"

        self.opencloud.start(wait=False)
        eventually(serves, SETTLE_SECONDS, "OpenCloud's first upload", every=0.5)
        self.wait_idle()
        if self.updates:
            self.updates.close()
        self.updates = LiveUpdates()
        return self

    # ---- the broker's view ----

    def client(self) -> natsraw.Client:
        """Connects to a node, in OpenCloud's account. `monitoring.admin(node)` connects as the system user."""
        return self.nodes.running()[0].client()

    def consumers(self) -> dict[str, dict[str, Any]]:
        """Returns the info of each consumer of the events, by its name."""
        with self.client() as client:
            return {info["name"]: info for info in client.api(f"CONSUMER.LIST.{EVENTS}", {})["consumers"]}

    def wait_idle(self) -> dict[str, dict[str, Any]]:
        """Waits until each consumer has acknowledged each event, and returns their infos."""

        def idle() -> dict[str, dict[str, Any]]:
            infos = self.consumers()
            left = {name: info["num_pending"] + info["num_ack_pending"] for name, info in infos.items()}
            if any(left.values()):
                raise OSError(f"events are left: {left}")
            return infos

        return eventually(idle, SETTLE_SECONDS, "idle consumers", every=0.5)

    def events(self, after: int = 0) -> list[dict[str, str]]:
        """Returns the metadata, such as `eventid` and `eventtype`, of the events after this sequence."""
        with self.client() as client:
            sequences = range(after + 1, js_helpers.state(client, EVENTS)["last_seq"] + 1)
            return [json.loads(js_helpers.get(client, sequence, EVENTS)[1])["Metadata"] for sequence in sequences]

    def keys(self, bucket: str) -> set[str]:
        """Returns the subjects of a bucket, those of delete markers included."""
        found: set[str] = set()
        with self.client() as client:
            while True:
                page = client.api(f"STREAM.INFO.KV_{bucket}", {"subjects_filter": ">", "offset": len(found)})
                found |= set(page["state"].get("subjects") or ())
                if len(found) >= page.get("total", 0):
                    return found

    def missing_in_history(self, after: int = 0) -> list[dict[str, str]]:
        """Returns the events that the event history lacks. Its keys are the events' ids in base 32."""
        events = self.events(after)
        stored = "\n".join(base64.b32decode(key.rsplit(".", 1)[1]).decode() for key in self.keys("eventhistory"))
        return [event for event in events if event["eventid"] not in stored]

    # ---- the user's view ----

    def check_live_updates(self) -> None:
        """Checks that a browser which has been open since OpenCloud's start learns of a new upload."""
        name = f"live-{os.urandom(4).hex()}.txt"
        cloud_user.upload(name, b"live")
        item = cloud_user.id_of(name)
        eventually(lambda: self.updates.about(item), 60, "a live update")
