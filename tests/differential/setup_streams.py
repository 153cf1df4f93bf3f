"""Features of random set-ups: streams, copies, publishers and consumers."""

import collections
import contextlib
import functools
import json
import time
from typing import Any

from setup_ledger import Stream, body_of, id_of
from setup_routing import NODE, PLACE, PURGES, SITE
from setup_script import Earlier, feature
from setup_world import Inapplicable, Site, Sites, Violation, World, add_once

import natsraw

SECOND = 10**9
STREAM = Earlier("stream")
BYTES_MAX = 1_500_000  # In one step.
# The last tokens of the subjects of one step's messages, in turn.
KEYS = {
    "plain": ["a", "b"],
    "many": [f"k{number}" for number in range(50)],
    "long": ["a", "a" + "x" * 3950],
    "tokens": ["a", "a" + ".t" * 200],
    "odd": ["a", "a>b", "ü*", "a.>"],
}


def api_prefix(world: World, stream: Stream, at: str) -> str:
    """Returns the prefix with which a client at this place reaches the stream's JetStream."""
    home = "hub" if world.sites[at].kind == "front" else at
    return "$JS.API" if home == stream.site else f"$JS.{stream.site}.API"


def export_stream(world: World, stream: Stream, at: str) -> str:
    """Lets account B at this place read a stream of account A. Returns the prefix of its requests."""
    api, prefix = api_prefix(world, stream, at), f"via.{at}.{stream.site}"

    def setting(sites: Sites) -> None:
        exporter, importer = sites[at].account("A"), sites[at].account("B")
        services = {f"{api}.CONSUMER.>": f"{prefix}.CONSUMER.>", f"$JS.ACK.{stream.name}.>": None, "$JS.FC.>": None}
        for subject, to in services.items():
            add_once(exporter, "exports", {"service": subject, "response_type": "stream"})
            imported = {"service": {"account": "A", "subject": subject}}
            add_once(importer, "imports", imported | ({"to": to} if to else {}))
        add_once(exporter, "exports", {"stream": f"out.{at}.>"})
        add_once(importer, "imports", {"stream": {"account": "A", "subject": f"out.{at}.>"}})

    world.edit(f"export {stream.name} at {at}", setting)
    return prefix


@feature(
    0.7,
    then="publish",
    at=SITE,
    kind=["limits", "interest", "workqueue", "bucket", "memory", "interest", "bucket"],
    first_seq=[0, 1000, 2**32 - 2, 2**53 - 2, 2**63 - 3, 2**64 - 9, 0, 0, 0],
)
def stream(world: World, name: str, at: str, kind: str, first_seq: int) -> None:
    if f"{at}-copy" in world.sites:
        raise Inapplicable  # Two leaves answer for that domain.
    config: dict[str, Any] = {"name": name, "subjects": [f"stored.{name}.>"], "first_seq": first_seq}
    config |= {"allow_direct": True, "allow_msg_ttl": True}
    if kind == "bucket":
        config |= {"name": f"KV_{name}", "subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 1, "discard": "new"}
    else:
        config |= {"storage": kind} if kind == "memory" else {"retention": kind}
    if first_seq > 2**53 or kind == "memory":  # nats-server is restarted for each edit.
        world.only_gannet()
    try:
        world.api(at, f"STREAM.CREATE.{config['name']}", config)
    except natsraw.ApiError:
        if first_seq < 2**53:
            raise
        return
    made = world.ledger.streams[name] = Stream(at, "A", config)
    made.comparable = made.keeps


@feature(
    3,
    then="publish",
    stream=STREAM,
    at=SITE,
    account=["A", "B", "A"],
    kind=["mirror", "source"],
    key=[None, "a"],
    room=[None, 3, None],
)
def copy(world: World, name: str, stream: str, at: str, account: str, kind: str, key: str | None, room: int) -> None:
    """A mirror or source. With `room` it is full after so many messages, until an edit or the end of the script."""
    origin = world.ledger[stream]
    world.ledger.stop_loads()
    source: dict[str, Any] = {"name": origin.name} | ({"filter_subject": origin.subject(key)} if key else {})
    if account == "B":
        source["external"] = {"api": export_stream(world, origin, at), "deliver": f"out.{at}.{name}"}
    elif at != origin.site:
        source["external"] = {"api": api_prefix(world, origin, at)}
    config = {"name": name, "allow_direct": True, "allow_msg_ttl": True}
    config |= {"mirror": source} if kind == "mirror" else {"sources": [source]}
    if room:
        world.only_gannet()  # A full copy of a nats-server skips messages.
        config |= {"max_msgs": room, "discard": "new"}
    world.api(at, f"STREAM.CREATE.{name}", config, account)
    made = world.ledger.streams[name] = Stream(at, account, config, origin, source.get("filter_subject"))
    made.owed = {number for number in origin.owed if made.takes(world.ledger.subjects[number])}
    origin.copies.append(made)

    def unheard() -> Any:
        info = world.api(at, f"STREAM.INFO.{name}", account=account)
        state = info.get("mirror") or info["sources"][0]
        return state.get("active", -1) < 0 and state

    if not origin.keeps:  # The origin keeps messages for a copy once it knows the copy.
        world.until("a copy does not reach its origin", unheard)


@feature(1.5, copy=Earlier("copy"), widen=[True, False], room=[None, 5])
def edit_copy(world: World, copy: str, widen: bool, room: int | None) -> None:
    """Gives a copy more room, and a source a wider filter."""
    made = world.ledger[copy]
    world.ledger.stop_loads()
    if made.config.get("discard") == "new":
        made.config |= {"max_msgs": made.config["max_msgs"] + room} if room else {"max_msgs": -1, "discard": "old"}
    if widen and made.filter and "sources" in made.config:
        made.config["sources"][0]["filter_subject"] = made.origin.subject(">")
        made.comparable = False  # Only the messages that both filters take are owed.
    world.api(made.site, f"STREAM.UPDATE.{made.name}", made.config, made.account)


@feature(0.7, compared=False, then="publish", copy=Earlier("copy"))
def copied_leaf(world: World, copy: str) -> None:
    """Another leaf with the same domain gets the same copy, as in a trial restore. Only the first copy is checked."""
    made = world.ledger[copy]
    name, streams = f"{made.site}-copy", world.ledger.streams.values()
    if made.site == "hub" or made.account == "B" or any(not s.origin and s.site == made.site for s in streams):
        raise Inapplicable
    world.edit(name, lambda sites: sites.update({name: Site.new("leaf", made.site, linked="A")}))
    with contextlib.suppress(natsraw.ApiError):
        world.api(name, f"STREAM.CREATE.{made.name}", made.config)


def send(world: World, client: natsraw.Client, at: str, stream: Stream, keys: list[str], **how: Any) -> list[Any]:
    """Publishes a message for each key without waiting in between. Returns the ack of each, or None, or the status."""
    ledger, size, ttl = world.ledger, how.get("size", 10), how.get("ttl")
    prefix = api_prefix(world, stream, at)
    prefix = prefix + "." if stream.is_bucket and prefix != "$JS.API" else ""
    inbox = client.sub(client.new_inbox() + ".*")
    numbers = [ledger.sent(stream, stream.subject(key), bool(ttl)) for key in keys]
    headers = {"Nats-TTL": ttl} if ttl else None
    answers: dict[int, Any] = {}
    with contextlib.suppress(natsraw.Timeout, natsraw.Closed):
        for number in numbers:
            reply = inbox.subject[:-1] + str(number)
            client.pub(prefix + ledger.subjects[number], body_of(number, size), reply, headers)
        while len(answers) < len(numbers):
            message = inbox.next(how["timeout"])
            answers[int(message.subject.rsplit(".", 1)[1])] = message.status or message.json()
        client.unsub(inbox)
    latest = set(dict(zip(keys, numbers)).values())
    for number, answer in answers.items():
        if isinstance(answer, dict) and "error" in answer:
            ledger.refused.add(number)
        elif isinstance(answer, dict):
            ledger.acknowledged(stream, number, number in latest)
    return [answers.get(number) for number in numbers]


def sequences(answers: list[Any]) -> list[int]:
    return [each["seq"] for each in answers if isinstance(each, dict) and "error" not in each]


@feature(
    3,
    tolerant=True,
    stream=STREAM,
    at=PLACE,
    node=NODE,
    count=[10, 1, 40, 300],
    size=[10, 20_000, 1_000_000, 10],
    keys=[*KEYS, "plain", "plain"],
    ttl=[None, "1s", "1", "+1s", ".02m", "1000000µs", None, None, None, None, None],
)
def publish(world: World, stream: str, at: str, node: int, count: int, size: int, keys: str, ttl: str | None) -> None:
    """Each message must be acknowledged, in order, unless something impairs the set-up or a value is at an edge."""
    target, count = world.ledger[stream], min(count, BYTES_MAX // size)
    if target.is_bucket:
        world.ledger.stop_loads()
    if keys not in ("plain", "many") or ttl not in (None, "1s", "1"):
        world.only_gannet()
    if not world.repairs and (world.sites[at].kind == "leaf" or target.site != "hub"):
        world.until("a stream's subject is unknown at a leaf", functools.partial(unknown, world, target, at))
    names = [KEYS[keys][number % len(KEYS[keys])] for number in range(count)]
    timeout = 1 if world.repairs else world.patience + count * size * world.seconds_per_byte
    try:
        client = world.connect(at, node=node)
    except (natsraw.NatsError, OSError):
        if world.repairs:
            raise Inapplicable from None
        raise
    with client:
        answers = send(world, client, at, target, names, size=size, ttl=ttl, timeout=timeout)
    stored = sequences(answers)
    if stored != sorted(set(stored)):
        raise Violation("a connection's publishes are out of order", stored)
    edge = keys not in ("plain", "many") or ttl or target.config["first_seq"] > 2**53
    if len(stored) < count:
        target.comparable = False
        if world.sites[at].kind != "front" or f"silent {at}" not in world.repairs:  # A front drops what it never sent.
            target.doubtful |= {target.subject(key) for key in names}
        failed = [each for each in answers if not sequences([each]) and not (edge and each)]
        if failed and not world.repairs:
            raise Violation("a publish is not acknowledged", f"{len(failed)} of {count}: {failed[0]}; {client.errors}")


def unknown(world: World, stream: Stream, at: str) -> bool:
    """Returns whether a publish from this place finds no stream. The stream refuses this one."""
    prefix = api_prefix(world, stream, at)
    subject = (prefix + "." if stream.is_bucket and prefix != "$JS.API" else "") + stream.subject("a")
    return not world.client(at).request(subject, b"0", world.patience, {"Nats-Expected-Stream": "none"}).data


@feature(1.5, compared=False, stream=STREAM, at=PLACE, node=NODE)
def load(world: World, stream: str, at: str, node: int) -> None:
    """Publishes in the background during the next steps."""
    target = world.ledger[stream]
    if target.is_bucket:
        raise Inapplicable  # A value without an ack may overtake a later one.
    connect = functools.partial(world.connect, at, node=node)
    world.ledger.in_background(connect, lambda client: send(world, client, at, target, ["a", "b"], timeout=1))
    time.sleep(0.2)


@feature(1.5, compared=False, then="load", stream=STREAM, at=PLACE, node=NODE, by_key=[False, True])
def background_work(world: World, stream: str, at: str, node: int, by_key: bool) -> None:
    """A worker pulls during the next steps. It misses no message, and gets none again after a confirmed ack."""
    target, name = world.ledger[stream], f"worker{next(world.numbers)}"
    if not target.keeps:
        raise Inapplicable
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 2 * SECOND}
    config |= {"metadata": {"gannet.max_ack_pending_per_subject": "1"}} if by_key else {}
    world.api(target.site, f"CONSUMER.CREATE.{target.name}.{name}", {"stream_name": target.name, "config": config})
    got, confirmed, again = set(), set(), set()

    def turn(client: natsraw.Client, prefix: str = api_prefix(world, target, at)) -> None:
        inbox, before = client.sub(client.new_inbox()), set(confirmed)
        request = {"batch": 20, "expires": SECOND // 10}
        client.pub(f"{prefix}.CONSUMER.MSG.NEXT.{target.name}.{name}", json.dumps(request), inbox.subject)
        for _ in range(request["batch"]):
            if (message := inbox.next(2)).status:
                break
            seq = natsraw.ack_info(message)["stream_seq"]
            got.add(id_of(message.data))
            again.update({seq} & before)
            client.double_ack(message, 2)
            confirmed.add(seq)
        client.unsub(inbox)

    def lack() -> int:
        turn(world.client(target.site), "$JS.API")
        return len(target.owed - got)

    def check() -> None:
        world.until("a consumer skips messages", lack)
        world.api(target.site, f"CONSUMER.DELETE.{target.name}.{name}")
        if again:
            raise Violation("a message comes again after its ack was confirmed", sorted(again)[:10])

    world.ledger.in_background(functools.partial(world.connect, at, node=node), turn)
    world.ledger.checks.append(check)


@feature(1, stream=STREAM, at=PLACE, node=NODE, user=["free", "limited"], domain=[False, True])
def purge(world: World, stream: str, at: str, node: int, user: str, domain: bool) -> None:
    """Asks for a purge. If the user or a link on the way may not, the stream must keep its messages."""
    target = world.ledger[stream]
    world.ledger.stop_loads()
    world.ledger.verify()
    prefix = f"$JS.{target.site}.API" if domain else api_prefix(world, target, at)
    logins = [world.sites[at].user("A", user)] + [world.sites["hub"].user("A", "link")] * (at != target.site)
    rules = [login.get("permissions", {}).get("publish", {}) for login in logins]
    denied = {subject for rule in rules for subject in rule.get("deny", ())} & set(PURGES)
    if denied or world.sites["hub"].user("A", "link").get("permissions", {}).get("subscribe"):
        world.only_gannet()  # In nats-server a deny rule covers only one spelling of a request.
    if target.site != "hub" and at != target.site and (denied or "permissions" in logins[-1]):
        raise Inapplicable
    with world.connect(at, user=user, node=node) as client, contextlib.suppress(natsraw.Timeout, natsraw.NoResponders):
        refusable = denied or "allow" in rules[0]
        client.request(f"{prefix}.STREAM.PURGE.{target.name}", timeout=0.5 if refusable else world.patience)
    if not denied or target.site != "hub" or (denied == {PURGES[1]} and not domain and at == "hub"):
        target.owed.clear()
    elif target.owed and not world.api("hub", f"STREAM.INFO.{target.name}")["state"]["messages"]:
        raise Violation("a denied request is carried out", f"{prefix} despite {sorted(denied)}")


def dead_letter_stream(world: World, site: str) -> str:
    world.api(site, "STREAM.CREATE.DEAD", {"name": "DEAD", "subjects": [f"dead.{site}"]})
    return f"dead.{site}"


@feature(
    3,
    stream=STREAM,
    at=PLACE,
    node=NODE,
    account=["A", "B"],
    mode=["pull", "push"],
    slowed=[False, True, False],
    by_key=[False, True],
    fails=[False, True],
)
def work(world: World, stream: str, at: str, node: int, account: str, **how: Any) -> None:
    """A worker gets each message once and acknowledges it. If it `fails`, it terminates every other one."""
    target, ledger, name = world.ledger[stream], world.ledger, f"worker{next(world.numbers)}"
    ledger.stop_loads()
    config: dict[str, Any] = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 600 * SECOND, "metadata": {}}
    if how["slowed"] or how["by_key"] or how["fails"]:
        world.only_gannet()
        config["metadata"]["gannet.dead_letter"] = dead_letter_stream(world, target.site)
    if how["by_key"]:
        config["metadata"]["gannet.max_ack_pending_per_subject"] = "1"
    if how["slowed"]:
        world.edit(f"slowed {account} {at}", lambda s: s[at].user(account, "slowed").update(max_msgs_per_second=40))
        config |= {"ack_wait": SECOND, "max_deliver": 4} if not world.seconds_per_byte else {}
    prefix = export_stream(world, target, at) if account == "B" else api_prefix(world, target, at)
    letters = dead_letters(world, target.site)
    with world.connect(at, account, "slowed" if how["slowed"] else "free", node) as client:
        inbox = client.sub(f"out.{at}.{name}" if how["mode"] == "push" else client.new_inbox())
        config |= {"deliver_subject": inbox.subject} if how["mode"] == "push" else {}
        client.flush(world.patience)
        world.sync()
        world.api(target.site, f"CONSUMER.CREATE.{target.name}.{name}", {"stream_name": target.name, "config": config})
        pull = None if how["mode"] == "push" else f"{prefix}.CONSUMER.MSG.NEXT.{target.name}.{name}"
        got, terminated = consume(world, target, name, inbox, pull, how["fails"])
    world.api(target.site, f"CONSUMER.DELETE.{target.name}.{name}")
    if missed := sorted(target.owed - {number for number, _ in got}):
        raise Violation("a consumer skips messages", missed[:10])
    if "max_deliver" not in config and (doubled := [key for key, count in got.items() if count > 1]):
        raise Violation("a consumer delivers a message twice", doubled[:10])
    ledger.dead += terminated
    if (made := dead_letters(world, target.site) - letters) > len(terminated):
        raise Violation("an acknowledged job becomes a dead letter", f"{made} letters, {len(terminated)} terminated")


def dead_letters(world: World, site: str) -> int:
    with contextlib.suppress(natsraw.ApiError):
        return world.api(site, "STREAM.INFO.DEAD")["state"]["last_seq"]
    return 0


def consume(
    world: World, stream: Stream, name: str, inbox: natsraw.Sub, pull: str | None, fails: bool
) -> tuple[collections.Counter[tuple[int, int]], list[int]]:
    """Works until the consumer is done. Returns how often each message and sequence came, and the terminated ones."""
    got: collections.Counter[tuple[int, int]] = collections.Counter()
    terminated: list[int] = []
    client, asked = inbox.client, [0, 0.0]  # How many messages the open pull may bring, and when it was sent.

    def lack() -> Any:
        while True:
            if pull and (asked[0] <= 0 or time.monotonic() > asked[1] + 2):
                asked[:] = 100, time.monotonic()
                client.pub(pull, json.dumps({"batch": 100, "expires": SECOND}), inbox.subject)
            if inbox.none(0.05):
                break
            message = inbox.msgs.popleft()
            if message.status is None:
                key = id_of(message.data), natsraw.ack_info(message)["stream_seq"]
                asked[0] -= 1
                got[key] += 1
                ends = fails and key[0] % 2 == 1
                terminated.extend([key[0]] * ends)
                client.ack(message, b"+TERM" if ends else b"+ACK")
            elif message.status == 408:
                asked[0] = 0
        info = world.api(stream.site, f"CONSUMER.INFO.{stream.name}.{name}")
        left = {key: info[key] for key in ("num_pending", "num_ack_pending") if info[key]}
        return left and left | {"received": len(got)}

    try:
        world.until("a consumer is stuck", lack)
    except Violation as error:
        if error.kind == "a consumer is stuck" and got and "num_pending" not in str(error):
            raise Violation("a worker's acks do not arrive", error) from None
        raise
    return got, terminated


@feature(1.5, compared=False, stream=STREAM)
def redrive(world: World, stream: str) -> None:
    """Sends the dead letters at a stream's site back. Each may be stored once more, and replaces no newer value."""
    site, ledger = world.ledger[stream].site, world.ledger
    if not dead_letters(world, site):
        raise Inapplicable
    ledger.stop_loads()
    node = world.node(site)
    node.run("redrive", "DEAD", "--all", "--server", f"nats://A-free:p@127.0.0.1:{node.port}", timeout=120)
    ledger.redriven = collections.Counter(ledger.dead)
    ledger.verify()


@feature(1, compared=False, at=Earlier("front", plain="hub"))
def lose_instance(world: World, at: str) -> None:
    """Of two writers of owned keys, one leaves. Its key is withdrawn, and the other's stays."""
    config = {"name": "KV_owned", "subjects": ["$KV.owned.>"], "metadata": {"gannet.owned_keys": "true"}}
    world.api("hub", "STREAM.CREATE.KV_owned", config)

    def is_withdrawn(key: str) -> bool:
        message = world.api("hub", "STREAM.MSG.GET.KV_owned", {"last_by_subj": f"$KV.owned.{key}"})["message"]
        return not message.get("data")

    with world.connect(at) as living:
        living.js_pub("$KV.owned.living", b"address", timeout=world.patience)
        with world.connect(at) as leaving:
            leaving.js_pub("$KV.owned.leaving", b"address", timeout=world.patience)
        world.until("the key of a client that has left stays", lambda: not is_withdrawn("leaving"))
        if is_withdrawn("living"):
            raise Violation("the key of a living client is withdrawn")
    world.api("hub", "STREAM.DELETE.KV_owned")
