"""Features of random set-ups: servers, links, imports, mappings and permissions, and probes of who gets a message."""

import collections
import contextlib
import time
from typing import Any

from setup_script import Earlier, feature
from setup_world import ACCOUNTS, Inapplicable, Site, Sites, Violation, World, add_once

import natsraw

PLACE = Earlier("leaf", "front", plain="hub")
SITE = Earlier("leaf", plain="hub")  # A place with JetStream.
NODE = [0, 1, 2, 3]
SUBJECTS = ["news.a", "help.a", "own.a", "news.b"]
PATTERNS = ["news.>", "help.>", "own.>", "from.>"]
PURGES = ["$JS.API.STREAM.PURGE.*", "$JS.hub.API.STREAM.PURGE.*"]
COPIES_MAX = 32  # Imports at several sites can give a subscriber a message several times, but not this often.
STORE_KEY = "0123456789abcdef0123456789abcdef"
JETSTREAM_KEYS = {"key": STORE_KEY, "read_leases": True, "deferred_sync": "10s"}
POLICIES: dict[str, Any] = {
    "age": {"set": {"max_age": "720h", "duplicate_window": "1s"}},
    "markers": {"set": {"gannet.delete_marker_age": "100ms"}},
    "window": {"consumer": "*", "set": {"max_ack_pending": 3}},
    "extend": {"consumer": "*", "set": {"gannet.extend_ack_wait": True}},
    "by_key": {"consumer": "*", "set": {"gannet.max_ack_pending_per_subject": 1}},
    "profile": "ocis",
}


def other(account: str) -> str:
    return "B" if account == "A" else "A"


@feature(
    0,
    setting=True,
    nodes=["1", "3", "3+plain", "3+remote", "1", "1"],
    jetstream=[None, *JETSTREAM_KEYS, None],
)
def hub(sites: Sites, nodes: str, jetstream: str | None) -> None:
    """The first step of every script. A fourth node has no JetStream, or is a second site."""
    sites["hub"] = Site.new("hub", "hub", size=int(nodes[0]), further=nodes[2:])
    if jetstream and (jetstream != "deferred_sync" or nodes == "1"):
        sites["hub"].config["jetstream"][jetstream] = JETSTREAM_KEYS[jetstream]


@feature(0, setting=True, accounts=["A", "AB"])
def leaf(sites: Sites, name: str, accounts: str) -> None:
    """A leaf with a JetStream domain of its own."""
    sites[name] = Site.new("leaf", name, linked=accounts)


@feature(0, setting=True, accounts=["A", "AB"])
def front(sites: Sites, name: str, accounts: str) -> None:
    """A leaf without JetStream."""
    sites[name] = Site.new("front", None, linked=accounts)


@feature(0.5, compared=False, setting=True, front=Earlier("front"))
def copied_front(sites: Sites, front: str) -> None:
    """Another front with the same server name, as after copying a config file. The hub may refuse it."""
    sites[f"{front}-copy"] = Site.new("front", None, linked=sites[front].linked, server_name=front, reliable=False)


@feature(0.7, compared=False, setting=True, then="probe", leaf=Earlier("leaf"))
def dial_back(sites: Sites, leaf: str) -> None:
    """The hub dials a leaf in account B, which closes a loop if the leaf links that account too."""
    if leaf not in sites["hub"].dials_back:
        sites["hub"].dials_back.append(leaf)


@feature(3, setting=True, then="probe", at=PLACE, kind=["stream", "service", "prefixed", "stream"], exporter=["A", "B"])
def share(sites: Sites, name: str, at: str, kind: str, exporter: str) -> None:
    """One account exports `news.>` as a stream or `help.>` as a service, and the other imports it."""
    site, member, subject = sites[at], *(("service", "help.>") if kind == "service" else ("stream", "news.>"))
    earlier = [each for account in ACCOUNTS for each in site.account(account).get("imports", ())]
    if any(each.get(member, {}).get("subject") == subject for each in earlier):
        raise Inapplicable  # A config with a repeated import, or a cycle of them, is refused.
    add_once(site.account(exporter), "exports", {member: subject})
    imported = {member: {"account": exporter, "subject": subject}} | ({"prefix": "from"} if kind == "prefixed" else {})
    add_once(site.account(other(exporter)), "imports", imported)


@feature(
    1.5,
    setting=True,
    then="probe",
    at=PLACE,
    account=["A", "B"],
    rule=["news.a news.b", "help.> own.>", "own.a news.a", "own.* help.$1", "help.a help.b", "news.* own.$1"],
)
def mapping(sites: Sites, name: str, at: str, account: str, rule: str) -> None:
    source, destination = rule.split()
    rules = sites[at].account(account).setdefault("mappings", {})
    if any(each.split(".")[0] == source.split(".")[0] for each in rules):
        raise Inapplicable  # Which of two matching rules applies is not defined.
    rules[source] = destination


@feature(
    2,
    setting=True,
    then="probe",
    at=PLACE,
    account=["A", "B"],
    user=["limited", "link"],
    action=["publish", "subscribe"],
    subject=["news.a", "news.>", "help.>", "*.a", "*.b", "own.*", *PURGES],
)
def deny(sites: Sites, name: str, at: str, account: str, user: str, action: str, subject: str) -> None:
    permissions = sites["hub" if user == "link" else at].user(account, user).setdefault("permissions", {})
    add_once(permissions.setdefault(action, {}), "deny", subject)


@feature(0.5, setting=True, then="probe", at=PLACE, account=["A", "B"], subject=["news.a", "help.>", "*.b"])
def allow(sites: Sites, name: str, at: str, account: str, subject: str) -> None:
    permissions = sites[at].user(account, "limited").setdefault("permissions", {})
    add_once(permissions.setdefault("publish", {}), "allow", subject)


@feature(0.3, setting=True, at=PLACE)
def payload_limit(sites: Sites, name: str, at: str) -> None:
    sites[at].account("B")["limits"] = {"max_payload": 2000}


@feature(2, compared=False, setting=True, at=SITE, rule=list(POLICIES))
def policy(sites: Sites, name: str, at: str, rule: str) -> None:
    """A policy for all streams or all consumers of a site, also those of copies. None of them removes a message."""
    if rule == "profile":
        sites[at].config["profile"] = POLICIES[rule]
    else:
        add_once(sites[at].config, "policies", {"stream": "*"} | POLICIES[rule])


@feature(1, tolerant=True, then="probe", step=Earlier("share", "mapping", "deny", "allow", "payload_limit", "policy"))
def withdraw(world: World, step: str) -> None:
    """Removes an earlier setting."""
    world.edit(step, None)


def imports_of(world: World) -> list[tuple[str, str]]:
    """Returns the importer and the subject of each import that probes can meet."""
    found = []
    for site in world.sites.values():
        for account in ACCOUNTS:
            for each in site.account(account).get("imports", ()):
                found += [(account, (each.get("stream") or each["service"])["subject"])]
    return [each for each in found if each[1] in PATTERNS]


def maps_for_denied_link(site: Site) -> bool:
    """Returns whether an account has mappings, and a login of links that may not publish some subject."""
    return any(
        "mappings" in site.account(name) and "publish" in site.user(name, "link").get("permissions", {})
        for name in ACCOUNTS
    )


def renames_for_denied_link(site: Site) -> bool:
    """Returns whether an account has an import with a prefix, and a login of links that may not get some subject."""
    return any(
        any("prefix" in each for each in site.account(name).get("imports", ()))
        and "subscribe" in site.user(name, "link").get("permissions", {})
        for name in ACCOUNTS
    )


def exceeds_limit_of_other_leaf(world: World, at: str, size: int) -> bool:
    leaves = [site for name, site in world.sites.items() if name not in ("hub", at) and "B" in site.linked]
    return any(size > site.account("B").get("limits", {}).get("max_payload", size) for site in leaves)


@feature(
    2,
    at=PLACE,
    node=NODE,
    account=["A", "B"],
    user=["free", "limited"],
    subject=SUBJECTS,
    size=[10, 10, 10, 3000],
    to=Earlier("leaf", "front", plain=None),
    readers=["free", "limited", "group", "free"],
    asks=[False, True],
)
def probe(
    world: World,
    at: str,
    node: int,
    account: str,
    user: str,
    subject: str,
    size: int,
    to: str | None,
    readers: str,
    asks: bool,
) -> dict[str, int] | None:
    """Publishes one message, and counts its copies and answers. Both accounts subscribe at `to`, or everywhere."""
    imports = imports_of(world)
    if len({importer for importer, _ in imports}) > 1 and len(world.sites) > 1:
        world.only_gannet()  # A message can circle between nats-servers for ever.
    places = [to] if to else [name for name, site in world.sites.items() if site.reliable]
    with contextlib.ExitStack() as stack:
        subs = []
        for place in places:
            for name in ACCOUNTS:
                reader = stack.enter_context(world.connect(place, name, readers.replace("group", "free"), node + 1))
                group = f"group{name}" if readers == "group" else None
                subs += [(group or f"{name} at {place}", reader.sub(pattern, group)) for pattern in PATTERNS]
                reader.flush(world.patience)
        sender = stack.enter_context(world.connect(at, account, user, node))
        answers = sender.sub(sender.new_inbox())
        world.sync()
        world.sync()
        with contextlib.suppress(natsraw.Closed):  # A message above a limit ends the connection.
            sender.pub(subject, b"x" * size, answers.subject if asks else None)
            sender.flush(world.patience)
        got = collect(world, subs)
        if not imports and max(got.values(), default=0) > 1:
            raise Violation("a subscriber gets a message twice", dict(got))
        with contextlib.suppress(natsraw.Closed):
            sender.flush(world.patience)
        mapped = any("mappings" in site.account(name) for site in world.sites.values() for name in ACCOUNTS)
        if readers == "group" and mapped and len(world.sites) > 1:
            return None  # A nats-server sends a mapped message back over its link if a group subscribes there.
        if at != "hub" and maps_for_denied_link(world.sites["hub"]):
            return None  # Only Gannet applies a link's deny to the mapped subject too (leaf-nodes.md).
        if len(world.sites) > 1 and renames_for_denied_link(world.sites["hub"]):
            return None  # A nats-server may apply the deny to the exporter's subject too (leaf-nodes.md).
        if exceeds_limit_of_other_leaf(world, at, size):
            return None  # A nats-server closes its link to the hub, and Gannet takes the message (leaf-nodes.md).
        if readers == "group" and len(set(imports)) < len(imports):
            return None  # Both sides of a link import it, and a group is not one across an import (compatibility.md).
        return dict(got) | {"answered": any(message.data for message in answers.msgs)}


def collect(world: World, subs: list[tuple[str, natsraw.Sub]]) -> dict[str, Any]:
    """Counts and answers what the subscriptions get, until twice nothing more has come."""
    got: collections.Counter[str] = collections.Counter()
    quiet = 0
    while quiet < 2:
        time.sleep(0.03)
        world.sync()
        quiet += 1
        for client in {sub.client for _, sub in subs}:
            client.flush(world.patience)
        for reader, sub in subs:
            while sub.msgs:
                message, quiet = sub.msgs.popleft(), 0
                got[f"{reader} gets {message.subject}"] += 1
                if max(got.values()) > COPIES_MAX:
                    raise Violation("a message circles", dict(got))
                if message.reply:
                    sub.client.pub(message.reply, "answer")
    return got
