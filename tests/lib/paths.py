"""The paths on which a client reaches JetStream, and the table of intended differences between them.

A test that takes the `path` fixture runs once on each path. The tests of one path share its servers, and each test gets
an account of its own there. tests/integration/conftest.py has the fixture.
"""

import contextlib
import itertools
from typing import Any, NamedTuple

import injection
import natsraw
import runner
from servers import WAIT_S, Cluster, Node, eventually, free_port

DIRECT, FOLLOWER, NO_JETSTREAM, FRONT, LEAF, IMPORT = ALL = (
    "direct",
    "follower",
    "no_jetstream",
    "front",
    "leaf",
    "import",
)


class Difference(NamedTuple):
    paths: tuple[str, ...]
    reason: str


# A test asks `path.differs(NAME)` for the result to expect. Every other result is the same on all paths.
DIFFERENCES = {
    "other-domain": Difference(
        (LEAF,),
        "The leaf has a JetStream of its own, so its clients name the hub's domain in each request.",
    ),
    "clustered": Difference(
        (FOLLOWER, NO_JETSTREAM, FRONT),
        "The hub has three nodes. A few answers of a cluster differ from a single server's, as in nats-server.",
    ),
    "delivery-in-transit": Difference(
        (NO_JETSTREAM, FRONT, LEAF),
        "A delivery that has left the hub counts, also if its client unsubscribes before it arrives.",
    ),
    "worker-behind-server": Difference(
        (NO_JETSTREAM, LEAF),
        "Only a front tells the hub when a worker closes, and which member of a group gets a message.",
    ),
    "silent-refusal": Difference(
        (FRONT, LEAF),
        "The permissions are those of the link's login. The link drops a denied message, and the client gets no -ERR.",
    ),
    "one-connection": Difference(
        (LEAF,),
        "The hub counts a leaf link as one connection, so the subscriptions of all its clients add up.",
    ),
    "unknown-rights": Difference(
        (IMPORT,),
        "An importer has no rights in the exporting account, so it cannot make the server publish or read there.",
    ),
}

# What the importing account may ask for and receive. A test with other subjects adds them here.
SERVICES = ["$JS.API.>", "$JS.ACK.>", "$JS.FC.>", "$JS.SNAPSHOT.>", "$KV.>", "$JS.hub.API.>", "n", "s", "t"]
SERVICES += [f"{letter}.>" for letter in "IOQSabimnpst"]
STREAMS = ["_INBOX.>", "deliver.>", "backup", "out", "watch", "$JS.EVENT.>"]


class HubClient(natsraw.Client):
    """A client of the JetStream in the domain `hub`."""

    names_domain = False  # Whether it puts the domain into requests, as a library with that option does.

    def pub(self, subject: str, *args: Any, **options: Any) -> None:
        if self.names_domain and subject.startswith(("$JS.API.", "$KV.")):
            subject = "$JS.hub.API." + subject.removeprefix("$JS.API.")
        super().pub(subject, *args, **options)

    def js_pub(self, *args: Any, **options: Any) -> dict[str, Any]:
        """Returns the ack without its domain."""
        ack = super().js_pub(*args, **options)
        assert ack.pop("domain") == "hub"
        return ack


class Texts(NamedTuple):
    """One account's parts of the servers' configs."""

    at_hub: str = ""
    at_edge: str = ""
    remote: str = ""


class Servers:
    """The servers of one path: `hub` has the streams, and `edge` is the server before it, if the path has one."""

    def __init__(self, env: runner.Env, kind: str, faults: bool = False) -> None:
        """With `faults`, the hub has three nodes on every path, each with injection.MachineFaults."""
        self.env, self.kind, self.numbers = env, kind, itertools.count(1)
        size = 3 if faults or kind in (FOLLOWER, NO_JETSTREAM, FRONT) else 1
        self.hub = Cluster(env.server(name=f"n{i + 1}", start=False) for i in range(size))
        self.edge = env.server(name="edge", start=False) if kind in (NO_JETSTREAM, FRONT, LEAF) else None
        self.together: list[Path] = []  # Paths whose accounts exist side by side; otherwise each replaces the last.
        self.leaf_ports = {node.name: free_port() for node in self.hub}
        for node in self.hub if faults else ():
            injection.MachineFaults(node)
        for node in env.started:
            node.configure(self.config(node, "", ""))
        env.started.start()

    def config(self, node: Node, accounts: str, remote: str) -> str:
        lines = [f"accounts {{ IDLE {{ jetstream: enabled, users: [{{user: idle, password: p}}] }}\n{accounts} }}"]
        if node in self.hub or self.kind == LEAF:
            lines += [f"jetstream {{ store_dir: STORE, domain: {'hub' if node in self.hub else 'edge'} }}"]
        if self.kind in (FRONT, LEAF) and node is self.edge:
            lines += [f'leafnodes {{ reconnect: "50ms", remotes: [{remote}] }}']
        elif self.kind in (FRONT, LEAF):
            lines += [f"leafnodes {{ listen: 127.0.0.1:{self.leaf_ports[node.name]} }}"]
        if len(self.hub) > 1 and (node in self.hub or self.kind == NO_JETSTREAM):
            routes = ", ".join(f'"{each.route}"' for each in self.hub)
            lines += [f"cluster {{ name: hub, listen: 127.0.0.1:{node.route_port}, routes: [{routes}] }}"]
        return "\n".join(lines)

    def exited(self) -> list[str]:
        return [node.name for node in self.env.started if not node.running()]


class Path:
    """One test's account, as seen through one path."""

    def __init__(self, servers: Servers) -> None:
        self.servers, self.kind, self.env = servers, servers.kind, servers.env
        self.account = f"T{next(servers.numbers)}"
        self.clients: list[natsraw.Client] = []
        self.entry: Node | None = None  # The server that the path's clients connect to.
        self.texts = Texts()

    def differs(self, row: str) -> bool:
        """Returns whether this row of DIFFERENCES applies to the path."""
        return self.kind in DIFFERENCES[row].paths

    def configure(self, jetstream: str = "", permissions: str = "", more: str = "", login: str = "") -> "Path":
        """Creates the account, or changes it by a reload.

        `jetstream` has its JetStream limits, and `more` its other keys. `permissions` are those of the login by which
        the path enters the hub: the client's own, or the link's. `login` has further keys of that user.
        """
        servers, name = self.servers, self.account
        rights = f", permissions {{ {permissions} }}" if permissions else ""
        user = f"{{user: {name}, password: p{rights}{f', {login}' if login else ''}}}"
        users, guest = f"{{user: {name}-owner, password: p}}", ""
        if self.kind == IMPORT:
            exports = [f'{{service: "{subject}", response_type: stream}}' for subject in SERVICES]
            exports += [f'{{stream: "{subject}"}}' for subject in STREAMS]
            imports = [f'{{service: {{account: {name}, subject: "{subject}"}}}}' for subject in SERVICES]
            imports += [f'{{stream: {{account: {name}, subject: "{subject}"}}}}' for subject in STREAMS]
            more += f"\nexports: [{', '.join(exports)}]"
            guest = f"{name}-guest {{ users: [{user}], imports: [{', '.join(imports)}] }}"
        else:
            users += f", {user}"
        limits = f"{{ {jetstream} }}" if jetstream else "enabled"
        at_hub = f"{name} {{ jetstream: {limits}, users: [{users}]\n{more} }}\n{guest}"
        own = "jetstream: enabled, " * (self.kind == LEAF) + f"users: [{{user: {name}, password: p}}]"
        urls = ", ".join(f'"nats://{name}:p@127.0.0.1:{port}"' for port in servers.leaf_ports.values())
        at_edge = at_hub if self.kind == NO_JETSTREAM else f"{name} {{ {own} }}"
        self.texts = Texts(at_hub, at_edge, f"{{ urls: [{urls}], account: {name} }}")
        every = Texts(*map("\n".join, zip(*(path.texts for path in servers.together or [self]), strict=True)))
        for node in servers.hub:
            node.reload(servers.config(node, every.at_hub, ""))
        if servers.edge:
            servers.edge.reload(servers.config(servers.edge, every.at_edge, every.remote))
        self.entry = servers.edge or servers.hub[0]
        if self.kind == FOLLOWER:
            self.entry = servers.hub.others(servers.hub.leader())[0]
        with self.owner() as owner:
            eventually(lambda: owner.api("STREAM.NAMES", timeout=2), WAIT_S, "the account's JetStream")
        if self.kind in (FRONT, LEAF):
            eventually(lambda: self.linked(bool(permissions)), WAIT_S, "the link")
        elif self.kind == NO_JETSTREAM:
            with servers.edge.login(f"{name}-owner") as owner:
                eventually(lambda: owner.api("STREAM.NAMES", timeout=2), WAIT_S, "JetStream through the node")
        return self

    def linked(self, restricted: bool) -> bool:
        """Returns whether the link is up. Its permissions may keep the leaf from hearing of the hub's API."""
        page = self.entry.json(f"/leafz?subs=1&acc={self.account}")
        if self.kind == FRONT:
            return any(each["state"] == "served" for each in page.get("front") or ())
        return any(restricted or "$JS.hub.API." in str(link.get("subscriptions_list")) for link in page["leafs"] or ())

    def client(self, **options: Any) -> natsraw.Client:
        """Connects a client that uses the path."""
        if self.entry is None:
            self.configure()
        client = HubClient(self.entry.port, user=self.account, **{"pass": "p"}, **options)
        client.names_domain = self.differs("other-domain")
        self.clients.append(client)
        return client

    def owner(self) -> natsraw.Client:
        """Connects a client with all rights straight to the hub, to prepare a test and to see its effects."""
        if self.entry is None:
            self.configure()
        self.clients.append(self.servers.hub[0].login(f"{self.account}-owner"))
        return self.clients[-1]

    def close(self) -> None:
        for client in self.clients:
            client.close()
        if self.entry is not None and not self.servers.exited():
            with self.owner() as owner, contextlib.suppress(natsraw.NatsError):
                for stream in owner.api("STREAM.NAMES")["streams"] or ():
                    owner.api(f"STREAM.DELETE.{stream}")
