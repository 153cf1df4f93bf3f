"""Features of random set-ups: lost nodes, bad links, full disks, failover, and what doctor says about them."""

import contextlib
import json
import os
import subprocess
import time

from setup_ledger import Stream
from setup_routing import NODE, PLACE
from setup_script import Earlier, feature
from setup_streams import STREAM, send
from setup_world import PATIENCE_S, Inapplicable, World

import disks
import natsraw
from servers import Node, eventually

EDGE = Earlier("leaf", "front")
SLOW_BYTES_A_SECOND = 200_000
# Doctor says these of any small test cluster on a busy machine.
ADVICE = {"voter_count", "no_recent_backup", "disk_slow", "stream_unlimited", "cluster_port_open"}


def findings(node: Node) -> set[str]:
    done = node.run("doctor", node.url, "--json", timeout=60)
    return {each["condition"] for each in json.loads(done.stdout)["findings"]} - ADVICE if done.stdout else {"silent"}


def doctor_reports(world: World, node: Node, *conditions: str) -> None:
    world.until("doctor is content", lambda: not findings(node) & set(conditions) and f"none of {conditions}")


@feature(1.5, compared=False, at=PLACE, node=NODE, kill=[False, True])
def restart(world: World, at: str, node: int, kill: bool) -> None:
    chosen = world.node(at, node)
    (chosen.kill if kill else chosen.stop)()
    chosen.start()
    world.settle()


@feature(0.7, compared=False)
def crash_hub(world: World) -> None:
    """Kills all nodes of the hub at once, and starts them again."""
    world.nodes["hub"].kill()
    world.nodes["hub"].start()
    world.settle()


@feature(1, compared=False, then="publish", node=NODE)
def lose_node(world: World, node: int) -> None:
    """Kills a voter of the hub until the next repair. The other two, if there are any, must notice."""
    chosen = world.voters()[node % len(world.voters())]
    chosen.kill()
    world.repairs["lost node"] = chosen.start
    if others := world.voters().running():
        doctor_reports(world, others[0], "node_down")


@feature(1, compared=False, tolerant=True, then="publish", at=EDGE, direction=["both", "to_hub", "to_front"])
def silence(world: World, at: str, direction: str) -> None:
    """The links of a leaf or front carry nothing until the next repair, but stay open."""
    for cable in world.cables[at]:
        for each in ("to_hub", "to_front") if direction == "both" else (direction,):
            getattr(cable, each).clear()
    world.repairs[f"silent {at}"] = lambda: [cable.mend() for cable in world.cables[at]]
    if world.sites[at].kind == "front":
        doctor_reports(world, world.node(at), "front_waits")


@feature(1, compared=False, at=EDGE)
def slow_link(world: World, at: str) -> None:
    """The links of a leaf or front carry 1.6 Mbit/s from now on."""
    for cable in world.cables[at]:
        cable.pause = (1 << 14) / SLOW_BYTES_A_SECOND
    world.seconds_per_byte = 1 / SLOW_BYTES_A_SECOND
    world.patience = 2 * PATIENCE_S


@feature(0.7, compared=False, then="publish", stream=STREAM)
def storage_limit(world: World, stream: str) -> None:
    """Account A may store 100 KB at a stream's site until the next repair."""
    site = world.ledger[stream].site
    world.edit("storage limit", lambda sites: sites[site].account("A").update(jetstream={"max_file": 100_000}))
    world.repairs["storage limit"] = lambda: lift_limit(world, site)


def lift_limit(world: World, site: str) -> None:
    world.edit("storage limit", None)
    world.until("a limit stays", lambda: world.api(site, "INFO")["limits"]["max_storage"] > 0)


@feature(0.7, compared=False, then="publish", free_mib=[4, 0.1, 24])
def fill_disk(world: World, free_mib: float) -> None:
    """Moves a single hub to a small disk, if this user may mount one. Another file fills it until the next repair."""
    node = world.node("hub")
    if len(world.nodes["hub"]) > 1 or os.geteuid() != 0:
        raise Inapplicable
    if not os.path.ismount(node.store):
        node.stop()
        os.rename(node.store, node.store + ".old")
        world.cleanup.callback(disks.SmallDisk(node.store, "256m").unmount)
        subprocess.run(["cp", "-a", node.store + ".old/.", node.store], check=True)
        node.start()
        world.settle()
    if not os.path.ismount(node.store):
        raise Inapplicable
    disks.fill(node.store, int(free_mib * 2**20))
    world.repairs["full disk"] = lambda: free_disk(world, node)
    doctor_reports(world, node, "disk_full", "disk_filling")


def free_disk(world: World, node: Node) -> None:
    disks.free(node.store)
    world.until("a disk stays full", lambda: findings(node) & {"disk_full"})


@feature(1, compared=False, tolerant=True, stream=STREAM, erase=[False, True])
def delete_messages(world: World, stream: str, erase: bool) -> None:
    """Deletes some scattered messages, also on a full disk."""
    target = world.ledger[stream]
    if world.repairs.keys() - {"full disk", "storage limit"} or target.copies:
        raise Inapplicable
    for each in world.ledger.read(target)[::3][:10]:
        target.owed.discard(each.id)
        try:
            world.api(target.site, f"STREAM.MSG.DELETE.{target.name}", {"seq": each.seq, "no_erase": not erase})
        except natsraw.ApiError:
            if each.id not in world.ledger.expiring and target.keeps and not world.repairs:
                raise


def publish_at(world: World, node: Node, stream: Stream) -> None:
    """Publishes at a node that may refuse. What it acknowledges must stay."""
    with contextlib.suppress(natsraw.NatsError, OSError), node.login("A-free") as client:
        send(world, client, "hub", stream, ["a", "b"] * 5, timeout=3)


def serves(node: Node) -> bool:
    with node.login("A-free") as client:
        return bool(client.api("STREAM.NAMES", timeout=2))


def fail_over(world: World, *words: str) -> str | None:
    """Runs `gannet failover` on the remote node. Returns its output if it refuses."""
    done = world.far.run("failover", "--store", world.far.store, *words, timeout=180)
    return done.stderr + done.stdout if done.returncode else None


@feature(2, compared=False, stream=STREAM, survivor=[False, True], far_restarts=[False, True, False])
def failover(world: World, stream: str, survivor: bool, far_restarts: bool) -> None:
    """The main site is lost, the remote node takes over, the main site returns, and the remote node steps back.

    A `survivor` is a voter that keeps running, and has messages that the remote node has missed.
    """
    target, voters, far = world.ledger[stream], world.voters(), world.far
    if not far or target.site != "hub" or target.is_bucket:
        raise Inapplicable
    world.ledger.stop_loads()
    world.ledger.verify()
    world.until("the remote node does not follow", lambda: not far.healthy())
    goal = max(node.metric("nats_gannet_raft_applied") for node in voters)
    world.until("the remote node does not follow", lambda: far.metric("nats_gannet_raft_applied") < goal)
    if survivor:
        far.kill()
        publish_at(world, voters[0], target)
    voters[survivor:].kill()
    if survivor:
        far.start(wait=False)
        world.until("the remote node does not return", lambda: not far.peers())
    world.until("a failover is refused", lambda: fail_over(world))
    world.until("the second site does not serve", lambda: not serves(far))
    publish_at(world, far, target)
    if not survivor:
        voters[0].start()
    world.until("an old node does not join", lambda: not serves(voters[0]))
    if far_restarts:
        far.kill()
    voters[1:].start(wait=False)
    if far_restarts:
        with contextlib.suppress(AssertionError):
            eventually(lambda: serves(voters[1]), 22)
        publish_at(world, voters[1], target)
        far.start(wait=False)
    world.until("an old node does not join", lambda: [n.name for n in voters if n.get("/readyz").status != 200])
    world.until("the second site does not step back", lambda: fail_over(world, "--back"))
    world.settle()
    world.ledger.verify()


def activity(world: World) -> dict[str, float]:
    """Returns counters that stand still, or nearly, when no client does anything."""
    counts = {}
    for name, site in world.sites.items():
        for node in world.nodes[name] if site.reliable else ():
            varz = node.json("/varz")
            counts[f"messages of {node.name}"] = (varz["in_msgs"] + varz["out_msgs"]) / 40
            if node in world.nodes[name][: site.size] and "jetstream" in site.config:
                counts[f"log entries of {node.name}"] = node.metric("nats_gannet_raft_applied") / 20
            if site.kind == "front" and name not in world.sites["hub"].dials_back:
                counts[f"new links of {node.name}"] = node.log().count("dialling again")
    return counts


def traffic_ends(world: World) -> None:
    world.close_clients()
    # At its rate limit, the acks that a closed worker had sent may take a minute more.
    for name in [name for name in world.settings if name.startswith("slowed ")]:
        world.edit(name, None)

    def lack() -> list[str]:
        before = activity(world)
        time.sleep(1.2 if any(not site.reliable for site in world.sites.values()) else 0.5)
        return [name for name, count in activity(world).items() if count - before[name] >= 1]

    world.until("traffic goes on without clients", lack)
