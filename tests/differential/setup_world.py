"""The running servers of one random set-up, as Gannets or as nats-servers, and their configs."""

import contextlib
import dataclasses
import itertools
import json
import os
import time
from collections.abc import Callable
from typing import Any

import certs
import natsraw
import runner
from fronts import Cable
from servers import Cluster, Node, free_port

PATIENCE_S = 15.0  # How long a set-up may make no progress.
ACCOUNTS = ("A", "B")
# `free` has all rights, settings restrict `limited` and `link`, and `slowed` has a rate limit.
USERS = ("free", "limited", "link", "slowed")


class Violation(Exception):
    """A broken invariant. `kind` stays the same while a script shrinks."""

    def __init__(self, kind: str, detail: Any = "") -> None:
        super().__init__(f"{kind}: {str(detail)[:1500]}")
        self.kind = kind


class Inapplicable(Exception):
    """The step makes no sense in this set-up, and is left out."""


class OnlyGannet(Exception):
    """nats-server cannot follow the script any further."""


@dataclasses.dataclass
class Site:
    """The config of a server or cluster. `config` has the keys that all its nodes share."""

    kind: str  # hub, leaf or front
    config: dict[str, Any]
    size: int = 1
    further: str = ""  # The kind of a node beside the voters: plain (without JetStream) or remote.
    linked: str = ""  # The accounts that have a link to the hub.
    server_name: str = ""
    reliable: bool = True  # Whether the hub must accept its links.
    dials_back: list[str] = dataclasses.field(default_factory=list)  # The leaves to which the hub links account B.

    @classmethod
    def new(cls, kind: str, domain: str | None, **fields: Any) -> "Site":
        accounts: dict[str, Any] = {"SYS": {"users": [{"user": "sys", "password": "p"}]}}
        for name in ACCOUNTS:
            accounts[name] = {"users": [{"user": f"{name}-{user}", "password": "p"} for user in USERS]}
            accounts[name] |= {"jetstream": "enabled"} if domain else {}
        config = {"accounts": accounts, "system_account": "SYS"}
        return cls(kind, config | ({"jetstream": {"domain": domain}} if domain else {}), **fields)

    def account(self, name: str) -> dict[str, Any]:
        return self.config["accounts"][name]

    def user(self, account: str, user: str) -> dict[str, Any]:
        return self.account(account)["users"][USERS.index(user)]


Sites = dict[str, Site]


def add_once(parent: dict[str, Any], key: str, item: Any) -> None:
    if item not in parent.setdefault(key, []):
        parent[key].append(item)


class World:
    def __init__(self, binary: str, folder: str, is_gannet: bool) -> None:
        os.makedirs(folder)
        self.env, self.is_gannet = runner.Env(binary, folder), is_gannet
        self.settings: dict[str, Callable[[Sites], None]] = {}
        self.sites: Sites = {}
        self.nodes: dict[str, Cluster] = {}
        self.far: Node | None = None  # The hub's remote node, which takes no clients.
        self.cluster_tls: dict[str, str] = {}
        self.leaf_ports: dict[Node, int] = {}
        self.cables: dict[str, list[Cable]] = {}  # From each leaf or front to each node of the hub.
        self.clients: dict[tuple[Node, str], natsraw.Client] = {}
        self.repairs: dict[str, Callable[[], None]] = {}  # What impairs the set-up now, and how to end that.
        self.cleanup = contextlib.ExitStack()
        self.numbers = itertools.count(1)
        self.patience = PATIENCE_S
        self.seconds_per_byte = 0.0  # Of the slowest link.
        self.ledger: Any = None  # See setup_ledger.py.

    def only_gannet(self) -> None:
        if not self.is_gannet:
            raise OnlyGannet

    def close(self) -> None:
        self.env.close()
        self.close_clients()
        self.cleanup.close()

    # ---- configs ----

    def edit(self, name: str, setting: Callable[[Sites], None] | None) -> None:
        """Adds a setting, or with None removes it, and brings all servers to the configs that result."""
        settings = {key: each for key, each in (self.settings | {name: setting}).items() if each}
        sites: Sites = {}
        for each in settings.values():
            each(sites)
        self.settings, self.sites = settings, sites
        for site in sites.keys() - self.nodes.keys():
            self.add_nodes(site)
        changed = [(node, text) for site in sites for node, text in self.configs(site) if text != node.config_text]
        starting = Cluster()
        for node, text in changed:
            if node.running() and self.is_gannet:
                node.reload(text)
                continue
            if node.running() or node.process is None:
                starting.append(node)
            if node.running():  # What a fresh start gives is the measure for Gannet's reload.
                node.stop()
            node.configure(text)
        starting.start(wait=False)
        for node in starting.others(self.far):
            node.wait_ready()
        if changed and not self.repairs:
            self.settle()

    def add_nodes(self, name: str) -> None:
        site = self.sites[name]
        count = site.size + (site.further == "plain") if self.is_gannet else 1  # A cluster must behave like one server.
        names = [site.server_name or (f"{name}-{i}" if count > 1 else name) for i in range(count)]
        self.nodes[name] = Cluster(self.env.server(name=each, start=False) for each in names)
        self.leaf_ports |= {node: free_port() for node in self.nodes[name]}
        if site.further == "remote" and self.is_gannet:
            self.far = self.env.server(name="far", start=False)
            authority = certs.Authority(f"{self.env.folder}/ca")
            self.cluster_tls = dict(zip(("cert_file", "key_file"), authority.make("node")), ca_file=authority.ca)
        if site.kind != "hub":
            self.cables[name] = [Cable(self.leaf_ports[node]) for node in self.voters()]
            for cable in self.cables[name]:
                self.cleanup.callback(cable.close)

    def configs(self, name: str) -> list[tuple[Node, str]]:
        site, nodes = self.sites[name], self.nodes[name]
        result = []
        for number, node in enumerate(nodes + [self.far] if self.far and name == "hub" else nodes):
            config = json.loads(json.dumps(site.config))
            links = config.setdefault("leafnodes", {})
            remotes = [self.remote(account, [cable.port for cable in self.cables[name]]) for account in site.linked]
            remotes += [self.remote("B", [self.leaf_ports[self.nodes[leaf][0]]]) for leaf in site.dials_back]
            links |= {"remotes": remotes, "reconnect": "100ms"} if remotes or site.kind == "hub" else {}
            if node is self.far:
                del config["leafnodes"]
            elif site.kind != "front":
                links |= {"listen": f"127.0.0.1:{self.leaf_ports[node]}", "no_advertise": True}
            elif not self.is_gannet:
                config["default_js_domain"] = dict.fromkeys(site.linked, "hub")
            if number >= site.size and site.further == "plain":
                del config["jetstream"], config["leafnodes"]
            elif "jetstream" in config:
                own = config["jetstream"] if self.is_gannet else {"domain": config["jetstream"]["domain"]}
                config["jetstream"] = own | {"store_dir": node.store}
            if len(nodes) > 1:
                routes = [each.route for each in nodes[: site.size]]
                config["cluster"] = {"name": name, "listen": f"127.0.0.1:{node.route_port}", "routes": routes}
                config["cluster"] |= {"tls": self.cluster_tls, "remote": node is self.far} if self.far else {}
            result.append((node, "\n".join(f"{key}: {json.dumps(value, indent=1)}" for key, value in config.items())))
        return result

    @staticmethod
    def remote(account: str, ports: list[int]) -> dict[str, Any]:
        return {"account": account, "urls": [f"nats://{account}-link:p@127.0.0.1:{port}" for port in ports]}

    # ---- nodes and clients ----

    def voters(self) -> Cluster:
        return self.nodes["hub"][: self.sites["hub"].size]

    def node(self, site: str, number: int = 0) -> Node:
        if site not in self.nodes:
            raise Inapplicable
        running = self.nodes[site].running() or self.nodes[site]
        return running[number % len(running)]

    def connect(self, site: str, account: str = "A", user: str = "free", node: int = 0) -> natsraw.Client:
        return self.node(site, node).login(f"{account}-{user}", timeout=self.patience)

    def client(self, site: str, account: str = "A") -> natsraw.Client:
        """Returns a shared client with all rights, which is connected again if need be."""
        key = self.node(site), account
        if key in self.clients:
            with contextlib.suppress(natsraw.Closed):
                self.clients[key].flush(self.patience)
                return self.clients[key]
            self.clients.pop(key).close()
        self.clients[key] = self.connect(site, account)
        return self.clients[key]

    def close_clients(self) -> None:
        while self.clients:
            self.clients.popitem()[1].close()

    def api(self, site: str, subject: str, body: Any = None, account: str = "A") -> dict[str, Any]:
        return self.client(site, account).api(subject, body, self.patience)

    # ---- waiting ----

    def check_exits(self) -> None:
        for node in self.env.started:
            if node.process and not node.running() and (complaint := node.process.complaint()):
                raise Violation("a node exits", complaint[:80] + " ... " + complaint[-600:])

    def until(self, kind: str, lack: Callable[[], Any]) -> None:
        """Waits until `lack` returns nothing. Fails when its result has stayed the same for too long."""
        last, pause, start = None, 0.005, time.monotonic()
        since = start
        while True:
            try:
                now = lack()
            except (natsraw.NatsError, OSError) as error:
                now = error if isinstance(error, natsraw.ApiError) else type(error).__name__
            if not now:
                return
            self.check_exits()
            if str(now) != last:
                last, since, pause = str(now), time.monotonic(), 0.005
            if time.monotonic() > min(since + self.patience, start + 8 * self.patience):
                raise Violation(kind, now)
            time.sleep(pause)
            pause = min(2 * pause, 0.25)

    def settle(self) -> None:
        """Waits until JetStream answers at each site, and each link works."""
        for name, site in self.sites.items():
            for number in range(len(self.nodes[name].running()) if "jetstream" in site.config else 0):
                self.until("JetStream does not answer", lambda at=name, number=number: self.unanswered(at, number))
        self.sync()

    def sync(self) -> None:
        """Waits until each link has carried the subscriptions and messages that were sent before."""
        for name, site in self.sites.items():
            for account in site.linked if site.reliable else ():
                if name not in self.sites["hub"].dials_back or account == "A":  # A server may cut the links of a loop.
                    self.reach(name, "hub", account)
                    self.reach("hub", name, account)

    def unanswered(self, site: str, node: int) -> bool:
        with self.connect(site, node=node) as client:
            return not client.api("STREAM.NAMES", timeout=2)

    def reach(self, source: str, target: str, account: str) -> None:
        subs: dict[natsraw.Client, natsraw.Sub] = {}

        def lack() -> str | None:
            receiver = self.client(target, account)
            if receiver not in subs:
                subs[receiver] = receiver.sub(f"sync.{next(self.numbers)}")
                receiver.flush(self.patience)
            self.client(source, account).pub(subs[receiver].subject)
            return f"from {source} to {target} in {account}" if subs[receiver].none(0.01) else None

        self.until("a link carries nothing", lack)
        receiver, sub = subs.popitem()
        receiver.unsub(sub)

    def repair(self) -> None:
        """Ends all that impairs the set-up."""
        if self.repairs:
            for name in list(self.repairs):
                self.repairs[name]()
            self.repairs.clear()
            self.settle()
