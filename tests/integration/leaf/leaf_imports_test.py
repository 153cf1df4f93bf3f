"""Imports across leaf links. The account OWNER exports, GUEST imports, and a link joins only one of them."""

import pytest

import js_helpers as js
import leaves
import servers
from leaves import PAIRS, WAIT_S, dials, listens, reach, start, wait_links

JETSTREAM = """
  exports: [{service: "$JS.hub.API.CONSUMER.>", response_type: stream}, {service: "$JS.FC.>"}, {stream: "out.>"}
            {service: "$JS.ACK.JOBS.work.>"}]
  |imports: [{service: {account: OWNER, subject: "$JS.hub.API.CONSUMER.>"}, to: "owner.API.CONSUMER.>"}
            {service: {account: OWNER, subject: "$JS.FC.>"}}, {stream: {account: OWNER, subject: "out.>"}}
            {service: {account: OWNER, subject: "$JS.ACK.JOBS.work.>"}}]"""
NEWS = 'exports: [{stream: "news.>"}] | imports: [{stream: {account: OWNER, subject: "news.>"}}]'


def accounts(sharing="|", both=""):
    """`sharing` has the settings of OWNER and of GUEST, with a bar between them."""
    owner, guest = sharing.split("|")
    return f"""accounts {{
      OWNER {{ users: [{{user: owner, password: p}}]\n {both}\n {owner} }}
      GUEST {{ users: [{{user: guest, password: p}}]\n {both}\n {guest} }} }}\n"""


def remote(port, account):
    return dials(port, f"account: {account}", f"{account.lower()}:p")


def jetstream_sites(env, programs, linked, sharing=JETSTREAM):
    """Returns OWNER's client at the hub, and the leaf. The imports are where the link leaves them to be made."""
    port, (above, below) = servers.free_port(), programs.split("-")

    def config(domain, imports):
        store = f"jetstream {{ store_dir: STORE, domain: {domain} }}\n"
        return store + accounts(sharing if imports else "|", "jetstream: enabled")

    hub = start(env, "hub", listens(port) + config("hub", linked == "GUEST"), above)
    edge = start(env, "edge", remote(port, linked) + config("edge", linked == "OWNER"), below)
    reach(edge.login(linked.lower()), hub.login(linked.lower()))
    return hub.login("owner"), edge


@pytest.mark.parametrize("linked", ["OWNER", "GUEST"])
@pytest.mark.parametrize("programs", PAIRS)
def test_mirrors_sources_and_push_consumers_get_messages_through_an_import(env, programs, linked):
    owner, edge = jetstream_sites(env, programs, linked)
    js.stream(owner, "LOG")
    for _ in range(40):  # Enough for flow control.
        owner.js_pub("LOG.line", b"x" * 100_000)
    guest = edge.login("guest")
    js.stream(guest, "M", subjects=[], mirror={"name": "LOG", "external": {"api": "owner.API", "deliver": "out.m"}})
    js.stream(guest, "S", sources=[{"name": "LOG", "external": {"api": "owner.API", "deliver": "out.s"}}])
    for name, group in (("plain", None), ("shared", "workers")):
        sub = guest.sub(f"out.{name}", group)
        js.consumer(owner, "LOG", name, deliver_subject=f"out.{name}", deliver_group=group, ack_policy="none")
        assert [msg.reply.split(".")[-4] for msg in sub.take(40, WAIT_S)] == [str(seq) for seq in range(1, 41)]
    servers.eventually(lambda: js.messages(guest, "M") == js.messages(guest, "S") == 40, WAIT_S, "the copies")


# A nats-server's import does not know the long form that an ack gets from a Gannet hub.
@pytest.mark.parametrize(
    ("programs", "linked"),
    [(pair, name) for pair in PAIRS for name in ("OWNER", "GUEST") if (pair, name) != ("gannet-nats", "OWNER")],
)
def test_an_imported_consumer_is_acknowledged_at_a_leaf(env, programs, linked):
    owner, edge = jetstream_sites(env, programs, linked)
    js.stream(owner, "JOBS")
    js.publish(owner, "JOBS.new", 3)
    guest, pending = edge.login("guest"), {}
    for name in ("other", "work"):
        js.consumer(owner, "JOBS", name)
        inbox = guest.sub(guest.new_inbox())
        guest.pub(f"owner.API.CONSUMER.MSG.NEXT.JOBS.{name}", b"3", inbox.subject)
        *first, last = inbox.take(3, WAIT_S)
        for msg in (*first, last):
            guest.ack(msg)
    guest.double_ack(last, WAIT_S)
    for name in ("other", "work"):
        pending[name] = js.info(owner, "JOBS", name)["num_ack_pending"]
    assert pending == {"other": 3, "work": 0}, "only the acks of `work` are exported"


def test_an_import_at_the_hub_takes_acks_from_one_leaf_to_another(env):
    port = servers.free_port()
    hub = start(env, "hub", listens(port) + accounts(JETSTREAM))
    store = "jetstream { store_dir: STORE, domain: hub }\n"
    owner = start(env, "data", dials(port, login="owner:p") + store).client()
    guest = start(env, "edge", dials(port, login="guest:p") + store.replace("hub", "edge")).client()
    js.stream(owner, "JOBS")
    js.publish(owner, "JOBS.new")
    js.consumer(owner, "JOBS", "work")
    reach(hub.login("owner"), owner)
    reach(guest, hub.login("guest"))
    inbox = guest.sub(guest.new_inbox())
    guest.pub("owner.API.CONSUMER.MSG.NEXT.JOBS.work", b"1", inbox.subject)
    guest.double_ack(inbox.next(WAIT_S), WAIT_S)
    assert js.info(owner, "JOBS", "work")["num_ack_pending"] == 0


def test_a_link_hears_the_importers_subscriptions_under_the_exporters_names(env):
    port = servers.free_port()
    sharing = """exports: [{stream: "news.*.*.>"}]
      | imports: [{stream: {account: OWNER, subject: "news.*.*.>"}, to: "in.$2.$1.>"}]"""
    hub = start(env, "hub", listens(port) + accounts(sharing))
    guest = hub.login("guest")
    early = guest.sub("in.a.b.c")
    guest.flush()
    link = leaves.RawLeaf(port, **{"user": "owner", "pass": "p"})

    def heard():
        guest.flush()
        assert link.flush()
        lines, link.lines = {line for line in link.lines if line.startswith("LS") and " news." in line}, []
        return lines

    assert heard() == {"LS+ news.b.a.c"}
    for subject, group in (("in.*.x.>", None), ("*.y.>", "q"), ("elsewhere.>", None), ("in.a.b", None)):
        guest.sub(subject, group)
    assert heard() == {"LS+ news.x.*.>", "LS+ news.*.y.> q 1"}
    hub.reload(listens(port) + accounts(sharing) + "max_connections: 100")
    assert not {line for line in heard() if line.startswith("LS-")}, "a reload leaves no gap"
    guest.unsub(early)
    assert heard() == {"LS- news.b.a.c"}
    hub.reload(listens(port) + accounts())
    assert heard() == {"LS- news.x.*.>", "LS- news.*.y.> q"}


@pytest.mark.parametrize("program", ["gannet", "nats"])
def test_each_subscriber_group_and_stream_of_an_importing_cluster_gets_one_copy_in_order(env, program):
    port = servers.free_port()
    hub = start(env, "hub", listens(port) + accounts(), program)
    config = remote(port, "OWNER") + "jetstream { store_dir: STORE }\n" + accounts(NEWS, "jetstream: enabled")
    guests = [edge.login("guest") for edge in leaves.cluster(env, "edge", [config] * 3)]
    wait_links(hub, 3)
    servers.eventually(lambda: js.stream(guests[0], "S", subjects=["news.item"]), WAIT_S, "JetStream")
    plain = [guest.sub("news.item") for guest in guests]
    members = [guest.sub("news.item", "workers") for guest in guests]
    owner, numbers = hub.login("owner"), [b"%d" % i for i in range(200)]
    for guest in guests:
        reach(owner, guest, "news")
    for number in numbers:
        owner.pub("news.item", number)
    for guest in guests:
        reach(owner, guest, "news")
    assert [[msg.data for msg in sub.msgs] for sub in plain] == [numbers] * 3
    assert sorted(msg.data for sub in members for msg in sub.msgs) == sorted(numbers)
    servers.eventually(lambda: js.messages(guests[0]) == 200, WAIT_S, "the stream")


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_leaf_imports_from_one_hub_to_another(env, nodes):
    ports = servers.free_port(), servers.free_port()
    east, west = (start(env, name, listens(port)) for name, port in zip(("east", "west"), ports, strict=True))
    linked = zip(ports, ("OWNER", "GUEST"), strict=True)
    remotes = ", ".join(f'{{url: "nats://127.0.0.1:{port}", account: {name}}}' for port, name in linked)
    config = f"leafnodes {{ remotes: [{remotes}] }}\n" + accounts(NEWS)
    edges = leaves.cluster(env, "edge", [config] * nodes) if nodes > 1 else [start(env, "edge", config)]
    for edge in edges:
        wait_links(edge, 2)
    sender, reader = east.client(), west.client()
    subs = reader.sub("news.item"), reader.sub("news.item", "workers")
    for edge in edges:
        reach(edge.login("guest"), reader)
    reach(sender, reader, "news")
    for _ in range(20):
        sender.pub("news.item")
    for sub in subs:
        sub.take(20, WAIT_S)
    reach(sender, reader, "news")
    assert not subs[0].msgs and not subs[1].msgs


@pytest.mark.parametrize("kind", ["stream", "service"])
@pytest.mark.parametrize("programs", PAIRS)
def test_opposite_imports_at_hub_and_leaf_send_no_message_in_circles(env, programs, kind):
    port, (above, below) = servers.free_port(), programs.split("-")
    exports, imports = f'exports: [{{{kind}: "news.>"}}]', 'imports: [{%s: {account: %s, subject: "news.>"}}]'
    hub = start(env, "hub", listens(port) + accounts(f"{exports} | {imports % (kind, 'OWNER')}"), above)
    remotes = ", ".join(f'{{url: "nats://{a.lower()}:p@127.0.0.1:{port}", account: {a}}}' for a in ("OWNER", "GUEST"))
    config = f"leafnodes {{ remotes: [{remotes}] }}\n" + accounts(f"{imports % (kind, 'GUEST')} | {exports}")
    edge = start(env, "edge", config, below)
    pairs = [(hub.login(user), edge.login(user)) for user in ("owner", "guest")]
    subs = [client.sub("news.item") for pair in pairs for client in pair]

    def settle():
        for up, down in pairs * 2:
            reach(up, down)
            reach(down, up)
        return [len(sub.msgs) for sub in subs]

    settle()
    for sub in subs:
        sub.client.pub("news.item")
    counts = settle()
    assert all(2 <= count <= 10 for count in counts) and settle() == counts


def test_a_request_that_crosses_a_link_and_an_import_is_mapped_once(env):
    port = servers.free_port()
    sharing = """exports: [{service: "ask.>"}], mappings { "ask.>": "ask.v2.>" }
      | imports: [{service: {account: OWNER, subject: "ask.>"}}]"""
    hub = start(env, "hub", listens(port) + accounts(sharing))
    asker, service = start(env, "edge", dials(port, login="guest:p")).client(), hub.login("owner").sub("ask.>")
    service.client.flush()
    reach(asker, hub.login("guest"))
    asker.pub("ask.price", b"", "answer")
    assert service.next(WAIT_S).subject == "ask.v2.price"


def sites(env, layout):
    """Returns clients of OWNER and GUEST at sites of their own, each on the last node of its site."""
    ports = [servers.free_port() for _ in range(3)]

    def config(domain, imports, more=""):
        store = f"jetstream {{ store_dir: STORE, domain: {domain} }}\n{more}\n"
        return store + accounts(JETSTREAM if imports else "|", "jetstream: enabled")

    if layout == "two leaves":
        start(env, "middle", listens(ports[0]) + accounts(JETSTREAM))
        data = [start(env, "data", remote(ports[0], "OWNER") + config("hub", False))]
        work = [start(env, "work", remote(ports[0], "GUEST") + config("edge", False))]
    elif layout == "stream at the leaf":
        work = [start(env, "work", listens(ports[0]) + config("edge", True))]
        data = [start(env, "data", remote(ports[0], "OWNER") + config("hub", False))]
    else:
        linked, nodes = "GUEST" if "hub imports" in layout else "OWNER", 1 if "long acks" in layout else 3
        more = "feature_flags { js_ack_fc_v2: true }" if "long acks" in layout else ""
        hubs = [listens(port, "no_advertise: true") + config("hub", linked == "GUEST", more) for port in ports]
        edge = remote(ports[0], linked) + config("edge", linked == "OWNER")
        if nodes == 1:
            data, work = [start(env, "data", hubs[0])], [start(env, "work", edge)]
        else:
            data, work = leaves.cluster(env, "data", hubs), leaves.cluster(env, "work", [edge] * nodes)
    clients = data[-1].login("owner"), work[-1].login("guest")
    for client in clients:
        servers.eventually(lambda client=client: client.api("STREAM.NAMES", timeout=2), WAIT_S, "JetStream")
    return clients


@pytest.mark.parametrize(
    "layout",
    ["two leaves", "stream at the leaf"]
    + [f"{kind}, {side} imports" for kind in ("clusters", "long acks") for side in ("hub", "leaf")],
)
def test_a_work_queue_is_worked_off_and_sourced_through_an_import(env, layout):
    owner, guest = sites(env, layout)
    for name in ("JOBS", "OUTBOX"):
        js.stream(owner, name, retention="workqueue")
    js.publish(owner, "JOBS.new", 50)
    js.publish(owner, "OUTBOX.new", 50)
    js.stream(guest, "S", sources=[{"name": "OUTBOX", "external": {"api": "owner.API", "deliver": "out.s"}}])
    jobs = guest.sub("out.jobs")
    js.consumer(owner, "JOBS", "work", deliver_subject="out.jobs")
    taken = jobs.take(50, WAIT_S)
    assert [int(msg.reply.split(".")[-4]) for msg in taken] == list(range(1, 51))
    for msg in taken:
        guest.ack(msg)

    def left():
        return js.messages(owner, "JOBS"), js.messages(owner, "OUTBOX"), js.messages(guest)

    servers.eventually(lambda: left() == (0, 0, 50), WAIT_S, "empty queues")


def test_a_mirror_names_the_subject_that_is_not_imported_until_it_is(env):
    lacking = JETSTREAM.replace("$JS.FC.>", "unused.>").replace("out.>", "out.flow.>")
    owner, edge = jetstream_sites(env, "gannet-gannet", "OWNER", lacking)
    js.stream(owner, "LOG")
    for _ in range(40):
        owner.js_pub("LOG.line", b"x" * 100_000)
    guest, missing = edge.login("guest"), {"flow": "$JS.FC.>", "deliver": "its deliver subject"}
    for name in missing:
        external = {"api": "owner.API", "deliver": f"out.{name}"}
        js.stream(guest, name, subjects=[], mirror={"name": "LOG", "external": external})

    def error(name):
        return guest.api(f"STREAM.INFO.{name}")["mirror"].get("error", {}).get("description", "")

    servers.eventually(lambda: all(text in error(name) for name, text in missing.items()), WAIT_S, "the errors")
    store = "jetstream { store_dir: STORE, domain: edge }\n"
    port = int(edge.json("/varz")["leaf"]["remotes"][0]["urls"][0].split(":")[1])
    edge.reload(remote(port, "OWNER") + store + accounts(JETSTREAM, "jetstream: enabled"))
    for name in missing:
        servers.eventually(lambda name=name: js.messages(guest, name) == 40 and not error(name), WAIT_S, name)
