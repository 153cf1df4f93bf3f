"""jwt_test - operator mode: accounts from a memory resolver, users that show a JWT and sign the nonce."""
import json
import time

import natsraw
import nkeys
import servers
from natsraw import Closed, NoResponders, refused


class World:
    """An operator with accounts SYS, A and B, and a server's config for them."""

    def __init__(self, env, **operator):
        self.env = env
        self.operator, self.sys, self.a, self.b = (nkeys.Key(k) for k in "OAAA")
        self.operator_jwt = nkeys.token(self.operator, self.operator, "operator", operator, "op")
        self.jwts = {self.sys.public: nkeys.account(self.operator, self.sys, "SYS"),
                     self.a.public: nkeys.account(self.operator, self.a, "A"),
                     self.b.public: nkeys.account(self.operator, self.b, "B")}

    def set(self, key, signer=None, **claims):
        self.jwts[key.public] = nkeys.account(signer or self.operator, key, "x", **claims)

    def write(self, more=""):
        preload = "\n".join(f"  {k}: {v}" for k, v in self.jwts.items())
        return self.env.file("op.conf", f"operator: {self.operator_jwt}\nsystem_account: {self.sys.public}\n"
                             f"resolver: MEMORY\nresolver_preload: {{\n{preload}\n}}\n{more}")

    def start(self, jetstream=False, more="", ready=True):
        node = self.env.server("-c", self.write(more), jetstream=jetstream, start=False)
        node.start(wait=False)
        if ready:
            node.wait_ready()
        return node


def login(node, account, user=None, issuer=None, sign=True, **claims):
    user = user or nkeys.Key("U")
    jwt = nkeys.user(issuer or account, user, "u", **claims)
    return nkeys.login(node.port, natsraw.Client, user if sign else None, jwt)


def test_users_of_accounts_log_in_by_jwt(env):
    world = World(env)
    node = world.start()
    a, again, b = login(node, world.a), login(node, world.a), login(node, world.b)
    subs = again.sub("x"), b.sub("x")
    again.flush()
    b.flush()
    a.pub("x", "1")
    a.flush()
    assert subs[0].next().data == b"1" and subs[1].none()
    user = nkeys.Key("U")
    jwt = nkeys.user(world.a, user)
    stranger, other = nkeys.Key("A"), nkeys.Key("U")
    for wrong in (lambda: node.client(),
                  lambda: node.login("a", "b"),
                  lambda: node.client(jwt=jwt),
                  lambda: nkeys.login(node.port, natsraw.Client, other, jwt),
                  lambda: nkeys.login(node.port, natsraw.Client, user, jwt[:-4] + "AAAA"),
                  lambda: nkeys.login(node.port, natsraw.Client, user, "not.a.jwt"),
                  lambda: login(node, stranger),
                  lambda: login(node, world.a, issuer=world.b, issuer_account=world.a.public),
                  lambda: login(node, world.a, expires=int(time.time()) - 10)):
        assert "Authorization Violation" in refused(wrong)


def test_permissions_and_limits_of_a_user_hold(env):
    world = World(env)
    world.set(world.b, default_permissions={"pub": {"allow": ["d.>"]}})
    node = world.start()
    a = login(node, world.a, pub={"allow": ["p.>"], "deny": ["p.no"]}, sub={"allow": ["s.>"]}, subs=2, payload=100)
    a.pub("p.yes", "")
    a.sub("s.1")
    a.flush()
    assert not a.errors, a.errors
    for wrong in (lambda: a.pub("p.no", ""), lambda: a.pub("q", ""), lambda: a.sub("q")):
        before = len(a.errors)
        wrong()
        a.flush()
        assert len(a.errors) == before + 1 and "Permissions Violation" in a.errors[-1], a.errors
    a.sub("s.2")
    a.flush()
    a.sub("s.3")
    a.flush()
    assert "maximum subscriptions" in a.errors[-1], a.errors
    a.pub("p.yes", "x" * 101)
    assert "Maximum Payload" in refused(a.flush) or not env.is_gannet()
    b = login(node, world.b)
    b.pub("d.1", "")
    b.flush()
    assert not b.errors
    b.pub("e.1", "")
    b.flush()
    assert len(b.errors) == 1


def test_credentials_expire(env):
    world = World(env)
    world.set(world.b, expires=int(time.time()) + 3)
    node = world.start()
    a = login(node, world.a, expires=int(time.time()) + 2)
    b = login(node, world.b)

    def ended(client):
        try:
            client.wait(lambda: False, 8, "")
        except Closed as e:
            return str(e)
    assert "User Authentication Expired" in ended(a)
    assert "Account Authentication Expired" in ended(b)
    refused(lambda: login(node, world.b))


def test_signing_keys_speak_for_their_account_and_scopes_decide(env):
    world = World(env)
    plain, scoped = nkeys.Key("A"), nkeys.Key("A")
    scope = {"kind": "user_scope", "key": scoped.public, "role": "worker",
             "template": {"pub": {"allow": ["w.>"]}, "sub": {}, "subs": -1, "data": -1, "payload": -1}}
    world.set(world.a, signing_keys=[plain.public, scope])
    node = world.start()
    login(node, world.a, issuer=plain, issuer_account=world.a.public)
    assert "Authorization Violation" in refused(lambda: login(node, world.a, issuer=plain))
    assert "Authorization Violation" in refused(
        lambda: login(node, world.a, issuer=plain, issuer_account=world.b.public))
    user = nkeys.Key("U")
    jwt = nkeys.token(scoped, user, "user", {"issuer_account": world.a.public})
    worker = nkeys.login(node.port, natsraw.Client, user, jwt)
    worker.pub("w.1", "")
    worker.flush()
    assert not worker.errors
    worker.pub("x.1", "")
    worker.flush()
    assert len(worker.errors) == 1
    jwt = nkeys.token(scoped, user, "user", {"issuer_account": world.a.public, "pub": {"allow": [">"]}})
    assert "Authorization Violation" in refused(lambda: nkeys.login(node.port, natsraw.Client, user, jwt))


def test_operators_sign_with_their_keys_and_nobody_else_does(env):
    signer = nkeys.Key("O")
    world = World(env, signing_keys=[signer.public])
    world.set(world.b, signer=signer)
    login(world.start(), world.b)
    inner = nkeys.Key("A")
    world = World(env, signing_keys=[signer.public], strict_signing_key_usage=True)
    for key in (world.sys, world.a, world.b):
        world.set(key, signer=signer, signing_keys=[inner.public])
    node = world.start()
    login(node, world.a, issuer=inner, issuer_account=world.a.public)
    assert "Authorization Violation" in refused(lambda: login(node, world.a))
    env.only_gannet("a nats-server starts, and admits no client")
    for break_it, text in ((lambda w: w.set(w.a, signer=nkeys.Key("O")), "no trusted operator signed it"),
                           (lambda w: w.jwts.update({w.a.public: w.jwts[w.b.public]}), "the JWT is that of"),
                           (lambda w: w.jwts.update({w.a.public: w.jwts[w.a.public][:-3] + "AAA"}), "signature")):
        world = World(env)
        break_it(world)
        node = world.start(ready=False)
        assert node.process.wait(10) != 0
        assert text in node.log(), node.log()
    world = World(env, strict_signing_key_usage=True)
    assert world.start(ready=False).process.wait(10) != 0


def test_what_is_not_supported_is_refused_at_start(env):
    env.only_gannet()
    for claims, more, text in (
            ({"mappings": {"a.*": [{"subject": "b.$2"}]}}, "", "mapping of"),
            ({"authorization": {"auth_users": ["U"], "xkey": "X"}}, "", "malformed xkey"),
            ({"limits": {"tiered_limits": {"X": {"mem_storage": 1}}}}, "", "tiered"),
            ({}, "authorization { user: a, password: b }", "can't be used with an operator"),
            ({}, "no_auth_user: x", "can't be used with an operator"),
            ({}, "accounts { X { } }", "can't be used with an operator"),
            ({}, "resolver: URL(http://x)", "only MEMORY"),
            ({}, "resolver: { type: full, dir: x }", "enable jetstream")):
        world = World(env)
        world.set(world.a, **claims)
        node = world.start(more=more, ready=False)
        assert node.process.wait(10) != 0
        assert text in node.log(), node.log()


def api(client, subject, **body):
    return json.loads(client.request(f"$JS.API.{subject}", json.dumps(body)).data)


def test_jetstream_limits_of_a_tier_hold(env):
    world = World(env)
    world.set(world.a, limits={"tiered_limits": {"R1": {"disk_storage": 5000, "streams": 1, "consumer": -1}}})
    world.set(world.b, limits={"tiered_limits": {"R3": {"disk_storage": -1}}})
    node = world.start(jetstream=True)
    a = login(node, world.a)
    assert "error" not in api(a, "STREAM.CREATE.S", name="S", subjects=["s"], max_bytes=2000)
    tier = api(a, "INFO")["tiers"]["R1"]
    limits = tier["limits"]
    assert (tier["streams"], tier["reserved_storage"], limits["max_storage"]) == (1, 2000, 5000), tier
    assert (limits["max_streams"], limits["max_consumers"], limits["max_ack_pending"]) == (1, -1, -1), limits
    assert api(a, "STREAM.CREATE.T", name="T", subjects=["t"])["error"]["err_code"] == 10027
    assert api(a, "STREAM.UPDATE.S", name="S", subjects=["s"], max_bytes=6000)["error"]["err_code"] == 10047
    none = api(login(node, world.b), "STREAM.CREATE.S", name="S", subjects=["s"])
    assert none["error"]["err_code"] == 10120, none


def test_tiers_share_what_they_grant(env):
    env.only_gannet("a nats-server counts each tier alone")
    world = World(env)
    one = {"disk_storage": 5000, "mem_storage": -1, "streams": 2, "disk_max_stream_bytes": 4000}
    three = {"disk_storage": 2000, "streams": 3, "consumer": 9}
    world.set(world.a, limits={"tiered_limits": {"R1": one, "R3": three}})
    tiers = api(login(world.start(jetstream=True), world.a), "INFO")["tiers"]
    assert tiers["R1"] == tiers["R3"]
    limits = tiers["R1"]["limits"]
    assert (limits["max_storage"], limits["max_memory"], limits["max_streams"]) == (7000, -1, 5), limits
    assert (limits["storage_max_stream_bytes"], limits["max_consumers"]) == (4000, 9), limits


def test_revoked_users_are_closed_and_stay_out(env):
    env.only_gannet("a nats-server forgets its flags at a reload")
    world = World(env)
    node = world.start()
    bad, good = nkeys.Key("U"), nkeys.Key("U")
    a, kept = login(node, world.a, bad), login(node, world.a, good)
    world.set(world.a, revocations={bad.public: int(time.time()) + 5})
    world.write()
    node.reload()
    assert "User Authentication Revoked" in refused(a.flush)
    kept.flush()
    assert "Authorization Violation" in refused(lambda: login(node, world.a, bad))
    world.set(world.a, revocations={bad.public: int(time.time()) - 100})
    world.write()
    node.reload()
    login(node, world.a, bad)
    world.jwts.pop(world.a.public)
    world.write()
    node.reload()
    refused(kept.flush)


def test_bearer_tokens_need_no_signature(env):
    world = World(env)
    world.set(world.b, limits={"disallow_bearer": True})
    node = world.start()
    login(node, world.a, sign=False, bearer_token=True)
    assert "Authorization Violation" in refused(lambda: login(node, world.a, sign=False))
    assert "Authorization Violation" in refused(lambda: login(node, world.b, sign=False, bearer_token=True))


def test_users_come_from_where_and_how_they_may(env):
    world = World(env)
    node = world.start()
    login(node, world.a, src=["10.0.0.0/8", "127.0.0.0/8"])
    login(node, world.a, allowed_connection_types=["STANDARD"])
    login(node, world.a, allowed_connection_types=["STANDARD", "QUIC"])
    assert "Authorization Violation" in refused(lambda: login(node, world.a, allowed_connection_types=["QUIC"]))
    login(node, world.a, times=[{"start": "00:00:00", "end": "23:59:59"}])
    for claims in ({"src": ["10.0.0.0/8"]}, {"allowed_connection_types": ["WEBSOCKET"]},
                   {"times": [{"start": "00:00:00", "end": "00:00:00"}]}):
        assert "Authorization Violation" in refused(lambda c=claims: login(node, world.a, **c)), claims


def test_accounts_import_by_their_jwts(env):
    world = World(env)
    activation = nkeys.token(world.a, world.b, "activation", {"subject": "priv.*", "kind": "stream"})
    stale = nkeys.token(world.sys, world.b, "activation", {"subject": "other", "kind": "stream"})
    world.set(world.a, exports=[
        {"name": "s", "subject": "pub.>", "type": "stream"},
        {"name": "p", "subject": "priv.*", "type": "stream", "token_req": True},
        {"name": "o", "subject": "other", "type": "stream", "token_req": True},
        {"name": "svc", "subject": "svc", "type": "service", "response_type": "Singleton"}])
    world.set(world.b, imports=[
        {"name": "s", "subject": "pub.>", "account": world.a.public, "local_subject": "from.a.>", "type": "stream"},
        {"name": "p", "subject": "priv.*", "account": world.a.public, "token": activation, "type": "stream"},
        {"name": "svc", "subject": "svc", "account": world.a.public, "local_subject": "ask", "type": "service"},
        *([{"name": "o", "subject": "other", "account": world.a.public, "token": stale, "type": "stream"}]
          if env.is_gannet() else [])])  # another server lets nobody into the whole account
    node = world.start()
    a, b = login(node, world.a), login(node, world.b)
    sub, req = b.sub(">"), a.sub("svc")
    a.flush()
    b.flush()
    for subject in ("pub.x", "priv.y", "other"):
        a.pub(subject, subject)
    a.flush()
    assert sorted(m.subject for m in sub.take(2)) == ["from.a.x", "priv.y"] and sub.none()
    inbox = b.new_inbox()
    answers = b.sub(inbox)
    b.pub("ask", "?", reply=inbox)
    a.pub(req.next().reply, "!")
    a.flush()
    assert answers.next().data == b"!"


def test_mappings_of_a_jwt_hold(env):
    world = World(env)
    world.set(world.a, mappings={"in.*": [{"subject": "out.$1", "weight": 100}]})
    a = login(world.start(), world.a)
    sub = a.sub(">")
    a.pub("in.x", "")
    assert sub.next().subject == "out.x"


def test_jetstream_limits_of_an_account_hold(env):
    world = World(env)
    js = {"mem_storage": 0, "disk_storage": 10000, "streams": 1, "consumer": 1, "max_ack_pending": 50,
          "disk_max_stream_bytes": 5000, "max_bytes_required": True}
    world.set(world.a, limits=js)
    node = world.start(jetstream=True)
    a, b = login(node, world.a), login(node, world.b)

    def api(client, subject, body=""):
        data = json.dumps(body) if body else ""
        return json.loads(client.request(f"$JS.API.{subject}", data, timeout=5).data)

    def ready():
        info = api(a, "INFO")
        return info.get("limits", {}).get("max_streams") == 1 and info
    limits = servers.eventually(ready, 10, "JetStream's limits")["limits"]
    assert (limits["max_storage"], limits["max_memory"], limits["max_ack_pending"], limits["max_bytes_required"],
            limits["storage_max_stream_bytes"]) == (10000, 0, 50, True, 5000), limits
    refuses = ({"name": "S"}, {"name": "S", "max_bytes": 6000}, {"name": "S", "max_bytes": 1000, "storage": "memory"})
    for config in refuses:
        assert "error" in api(a, "STREAM.CREATE.S", {"subjects": ["s"], **config}), config
    assert "error" not in api(a, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "max_bytes": 1000})
    assert "error" in api(a, "STREAM.CREATE.T", {"name": "T", "subjects": ["t"], "max_bytes": 1000})
    made = {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit", "max_ack_pending": 60}}
    assert "error" in api(a, "CONSUMER.DURABLE.CREATE.S.C", made)
    made["config"]["max_ack_pending"] = 50
    assert "error" not in api(a, "CONSUMER.DURABLE.CREATE.S.C", made)
    made["config"]["durable_name"] = "D"
    assert "error" in api(a, "CONSUMER.DURABLE.CREATE.S.D", made)
    try:
        assert api(b, "INFO")["error"]["err_code"] == 10039
    except NoResponders:
        assert not env.is_gannet()


def test_users_of_a_jwt_work_through_every_node(env):
    world = World(env)
    nodes = env.cluster(3, "-c", world.write())
    a, b = login(nodes[0], world.a), login(nodes[2], world.a)
    sub = b.sub("x")
    b.flush()

    def crosses():
        a.pub("x", "1")
        return sub.next(0.3)
    servers.eventually(crosses, 10, "the message")


def test_what_jwts_say_is_shown(env):
    world = World(env)
    world.set(world.a, exports=[{"name": "s", "subject": "pub.>", "type": "stream", "token_req": True}])
    node = world.start()
    a, system = login(node, world.a, expires=int(time.time()) + 100), login(node, world.sys)
    data = a.request("$SYS.REQ.USER.INFO", "", timeout=5).json()["data"]
    assert data["account"] == world.a.public and data["user_name"] == "u", data
    assert 0 < data["expires"] <= 100 * 10**9, data
    detail = system.request(f"$SYS.REQ.ACCOUNT.{world.a.public}.INFO", "", timeout=5).json()["data"]
    detail = detail.get("account_detail", detail)
    assert detail["name_tag"] == "x" and detail["issuer_key"] == world.operator.public, detail
    assert detail["exports"][0]["subject"] == "pub.>" and detail["exports"][0]["token_req"] is True, detail
    conns = system.request("$SYS.REQ.SERVER.PING.CONNZ", json.dumps({"auth": True}), timeout=5).json()["data"]
    shown = [c for c in conns["connections"] if c.get("account") == world.a.public][0]
    assert shown["issuer_key"] == world.a.public and shown["name_tag"] == "x", shown


def test_a_configured_jwt_with_a_fault_gets_a_warning(env):
    env.only_gannet()
    world = World(env)
    world.set(world.a, mappings={"a": [{"subject": "b", "weight": 50}] * 2})
    node = world.start()
    assert "a mapping has one destination twice" in node.log()
    login(node, world.a)
