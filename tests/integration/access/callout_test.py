"""Authorization callout, with a config file and in operator mode, and the templates of scoped signing keys."""

import time
from pathlib import Path

import pytest

import natsraw
import nkeys
from configured import Operator, check, delivered, jwt_login, secure, start, wait_closed
from logins import SUBJECT, Call, CurveKey, Service, outcome
from servers import eventually

KEY, OTHER = nkeys.Key("A"), nkeys.Key("A")
ACCOUNTS = """accounts {
  AUTH { jetstream: enabled, users: [{user: service, password: p}, {user: bystander, password: p}] }
  APP { users: [{user: known, password: p}], default_permissions { publish: { deny: "denied" } } }
  OPS { users: [{user: ops, password: p}] }
}
"""


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def config(more="", timeout=10, issuer=KEY):
    callout = f"issuer: {issuer.public}, account: AUTH, auth_users: [service]\n{more}"
    return f"{ACCOUNTS}authorization {{ timeout: {timeout}, auth_callout {{ {callout} }} }}\n"


def stranger(node, **options):
    return node.client(connect=False, **options)


def identity(client):
    return client.request("$SYS.REQ.USER.INFO").json()["data"]


def test_a_jwt_without_a_name_keeps_the_clients_own(env):
    node = start(env, config() + "log_logins: true")
    service = Service(node.login("service"), KEY)
    ann = service.login(stranger(node), lambda call: call.accept(aud="APP", name=None), user="ann")
    assert identity(ann)["user"] == "ann" and '"method":"callout"' in node.log().split('"user":"ann"')[0]
    bearer = service.login(stranger(node), lambda call: call.accept(aud="APP", name=None), user="t0k", auth_token="t0k")
    assert identity(bearer)["user"].startswith("U") and "t0k" not in node.log()


def test_the_services_account_hears_of_a_refusal(env):
    node = start(env, config())
    client = node.login("service")
    refusals = client.sub("$SYS.ACCOUNT.CLIENT.AUTH.ERR")
    call = Service(client, KEY).begin(stranger(node), user="bob", **{"pass": "secret"})
    call.reply(call.answer({"error": "on leave"}))
    event = refusals.next(10)
    assert "on leave" in event.json()["reason"] and "secret" not in str(event.json())
    assert (event.json()["client"]["user"], event.json()["client"]["host"]) == ("bob", "127.0.0.1")


def test_the_service_decides_account_name_rights_and_expiry(env):
    node = start(env, config())
    service = Service(node.login("service"), KEY)
    client = stranger(node)
    call = service.begin(client, user="ann", name="app", auth_token="t", **{"pass": "secret"})
    assert (call.claims["iss"], call.claims["sub"]) == (client.info["server_id"], KEY.public)
    assert call.claims["aud"] == "nats-authorization-request" and call.claims["exp"] > call.claims["iat"]
    assert call.nats["connect_opts"] == {
        "user": "ann",
        "pass": "secret",
        "auth_token": "t",
        "name": "app",
        "protocol": 0,
    }
    assert call.nats["client_info"]["host"] == "127.0.0.1"
    call.reply(call.accept(aud="APP", name="Ann", nats={"pub": {"deny": ["closed"]}}))
    assert (identity(client)["account"], identity(client)["user"]) == ("APP", "Ann")
    assert delivered(client, client.sub("*"), "closed", "denied") == ["denied"]
    plain = service.login(stranger(node), lambda call: call.accept(aud="APP"))
    assert delivered(plain, plain.sub("*"), "closed", "denied") == ["closed"]
    brief = service.login(stranger(node), lambda call: call.accept(aud="APP", exp=int(time.time()) + 3))
    assert "User Authentication Expired" in wait_closed(brief)
    assert "secret" not in node.log()


def unsigned(answer):
    return answer.rsplit(b".", 1)[0] + b"."


def with_algorithm(answer, name):
    return nkeys.url64(f'{{"typ":"JWT","alg":"{name}"}}'.encode()).encode() + answer[answer.index(b".") :]


def wrong_answers(good, earlier):
    """Returns the reason and the maker of each answer. `good` makes a user JWT that would be accepted."""
    now, someone = int(time.time()), nkeys.Key("U").public
    return [
        ("service refused: no", lambda c: c.answer({"error": "no", "jwt": good(c)})),
        ("without a reason", lambda c: b""),
        ("not a JWT", lambda c: b"eyJ"),
        ("signer that is not trusted", lambda c: c.answer({"jwt": good(c)}, OTHER)),
        ("bad signature", lambda c: unsigned(c.answer({"jwt": good(c)}))),
        ("algorithm", lambda c: with_algorithm(c.answer({"jwt": good(c)}), "none")),
        ("for another server", lambda c: c.answer({"jwt": good(c)}, aud=nkeys.Key("N").public)),
        ("answer is for another login", lambda c: earlier),
        ("user JWT is for another login", lambda c: c.answer({"jwt": good(c, sub=someone)})),
        ("answer has expired", lambda c: c.answer({"jwt": good(c)}, exp=now - 1)),
        ("user JWT has expired", lambda c: c.answer({"jwt": good(c, exp=now - 1)})),
        ("user JWT has expired", lambda c: c.answer({"jwt": good(c, nbf=now + 600)})),
        ("no authorization response", lambda c: good(c).encode()),
        ("not from this address", lambda c: c.answer({"jwt": good(c, nats={"src": ["10.0.0.0/8"]})})),
        ("connection type", lambda c: c.answer({"jwt": good(c, nats={"allowed_connection_types": ["MQTT"]})})),
    ]


def refuses_all(node, service, good, more, **options):
    answers = []
    service.login(stranger(node), lambda c: answers.append(c.answer({"jwt": good(c)})) or answers[0], **options)
    for reason, answer in wrong_answers(good, answers[0]) + more:
        assert outcome(lambda a=answer: service.login(stranger(node), a, **options)) == "refused", reason
        assert reason in [line for line in node.log().splitlines() if "Login: " in line][-1]


def test_wrong_answers_are_refused(env):
    node = start(env, config() + "log_logins: true")
    more = [
        ("issuer did not issue", lambda c: c.accept(OTHER, aud="APP")),
        ("issuer did not issue", lambda c: c.accept(aud="APP", nats={"issuer_account": OTHER.public})),
        ("no configured account", lambda c: c.accept(aud="NONE")),
        ("no configured account", lambda c: c.accept()),
    ]
    refuses_all(node, Service(node.login("service"), KEY), lambda c, **claims: c.user(aud="APP", **claims), more)


def test_only_the_first_answer_counts_and_a_waiting_login_delays_no_other(env):
    node = start(env, config())
    service = Service(node.login("service"), KEY)
    waiting, leaving = stranger(node), stranger(node)
    call, left = service.begin(waiting), service.begin(leaving)
    service.login(stranger(node), lambda c: c.accept(aud="APP"))
    leaving.close()
    left.reply(left.accept(aud="APP"))
    service.client.pub(call.msg.reply, call.answer({"error": "no"}))
    call.reply(call.accept(aud="APP"))
    assert "Authorization Violation" in wait_closed(waiting)
    service.begin(stranger(node))
    assert node.stop() == 0


def test_an_absent_service_causes_no_authorization_error(env):
    node = start(env, config(timeout=0.3))
    assert outcome(lambda: node.login("known")) == "closed"
    node.wait_log("no callout service is connected")
    node.reload(config())
    early = stranger(node)
    early.send(b"CONNECT {}\r\n")
    service = Service(node.login("service"), KEY)
    call = Call(service)
    call.reply(call.accept(aud="APP"))
    early.flush()
    node.reload(config(timeout=0.3))
    assert outcome(lambda: node.login("known")) == "closed"
    node.wait_log("did not answer in time")


def test_allowed_accounts_and_auth_users_decide_who_is_asked_about(env):
    node = start(env, config("allowed_accounts: [APP]"))
    service = Service(node.login("service"), KEY)
    assert identity(node.login("ops"))["account"] == "OPS"
    assert outcome(lambda: node.login("service", "wrong")) == outcome(lambda: node.login("ops", "wrong")) == "refused"
    for user in ("known", "unknown"):
        assert service.begin(stranger(node), user=user, **{"pass": "p"}).nats["connect_opts"]["user"] == user


def test_only_the_service_sees_requests(env):
    node = start(env, config("allowed_accounts: [APP]") + "jetstream { store_dir: STORE }")
    service = Service(node.login("service"), KEY)
    others = [node.login("bystander"), service.login(stranger(node), lambda c: c.accept(aud="AUTH"))]
    others[0].api("STREAM.CREATE.S", {"name": "S", "subjects": ["$SYS.REQ.USER.*"], "no_ack": True})
    subs = [client.sub("$SYS.>") for client in others]
    for client in [*others, service.client]:
        client.pub(SUBJECT, b"forged")
        client.flush()
        assert "Permissions Violation for Publish" in client.errors[-1]
    waiting = stranger(node)
    call = service.begin(waiting)
    for client in others:
        client.pub(call.msg.reply, b"")
        client.flush()
    call.reply(call.accept(aud="APP"))
    waiting.flush()
    for sub in subs:
        sub.client.flush()
        assert not sub.msgs
    assert others[0].api("STREAM.INFO.S")["state"]["messages"] == 0


def test_a_right_to_respond_does_not_allow_a_forged_request(env):
    node = start(env, config())
    service = Service(node.login("service"), KEY)
    rights = {"pub": {"allow": ["own"]}, "resp": {"max": 1}}
    client = service.login(stranger(node), lambda c: c.accept(aud="AUTH", nats=rights))
    own = client.sub("own")
    client.pub("own", b"", SUBJECT)
    own.next()
    client.pub(SUBJECT, b"forged", "own")
    client.flush()
    service.client.flush()
    assert not service.requests.msgs and "Permissions Violation for Publish" in client.errors[-1]


def test_a_consumer_delivers_no_forged_request(env):
    node = start(env, config("allowed_accounts: [APP]") + "jetstream { store_dir: STORE }")
    service, client = Service(node.login("service"), KEY), node.login("bystander")
    client.api("STREAM.CREATE.S", {"name": "S"})
    client.js_pub("S", "forged")
    client.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"name": "C", "deliver_subject": SUBJECT}})
    eventually(lambda: client.api("CONSUMER.INFO.S.C")["delivered"]["stream_seq"] == 1)
    assert service.begin(stranger(node), user="ann").nats["connect_opts"]["user"] == "ann"


def test_xkey_encrypts_the_request_and_takes_both_forms_of_answer(env):
    xkey = CurveKey()
    node = start(env, config(f"xkey: {xkey.public}"))
    service = Service(node.login("service"), KEY, xkey)

    def sealed(call, key=xkey, signer=KEY):
        return key.seal(call.answer({"jwt": call.user(aud="APP")}, signer), call.nats["server_id"]["xkey"])

    service.login(stranger(node), sealed)
    service.login(stranger(node), lambda c: c.accept(aud="APP"))
    for answer in (lambda c: sealed(c, key=CurveKey()), lambda c: sealed(c, signer=OTHER), lambda c: b"xkv1"):
        assert outcome(lambda a=answer: service.login(stranger(node), a)) == "refused"


def test_a_reload_keeps_users_unless_issuer_or_account_are_gone(env):
    node = start(env, ACCOUNTS)
    known = node.login("known")
    node.reload(config())
    assert "Authorization Violation" in wait_closed(known)
    service = Service(node.login("service"), KEY)
    app, ops = (service.login(stranger(node), lambda c, a=a: c.accept(aud=a)) for a in ("APP", "OPS"))
    node.reload(config().replace("OPS {", "RENAMED {"))
    assert "Revoked" in wait_closed(ops)
    assert delivered(app, app.sub("*"), "open", "denied") == ["open"]
    node.reload(config(issuer=OTHER))
    assert "Revoked" in wait_closed(app)


def test_the_service_gets_the_verified_certificates(env):
    node = secure(env, "verify_and_map: true", config())
    node.start()
    as_service = node.ca.client(node.ca.make("a", "DNS:service"))
    service = Service(node.login("service", tls=as_service), KEY)
    pair = node.ca.make("b", "DNS:unknown")
    client = stranger(node, tls=node.ca.client(pair))
    call = service.begin(client)
    assert call.nats["client_tls"]["verified_chains"] == [[Path(pair[0]).read_text(), Path(node.ca.ca).read_text()]]
    call.reply(call.accept(aud="APP"))
    client.flush()
    node.reload()
    assert identity(client)["account"] == "APP"


def test_the_service_may_be_on_another_node(env):
    nodes = [env.server(name=name, start=False) for name in ("n1", "n2")]
    for node in nodes:
        routes = ", ".join(f'"nats://127.0.0.1:{other.route_port}"' for other in nodes)
        node.configure(
            config() + f"cluster {{ name: c, listen: 127.0.0.1:{node.route_port}, routes: [{routes}] }}"
        ).start()
    service = Service(nodes[0].login("service"), KEY)
    assert identity(service.login(stranger(nodes[1]), lambda c: c.accept(aud="APP")))["account"] == "APP"


def test_wrong_settings_are_errors(env):
    for text, said in (
        (config().replace(KEY.public, nkeys.Key("U").public), "issuer must be"),
        (config(f"xkey: {KEY.public}"), "xkey must be"),
        (config().replace("[service]", "[]"), "auth_users must"),
        (config().replace("account: AUTH", "account: X"), '"X" is not configured'),
        (config("allowed_accounts: [Y]"), '"Y" is not configured'),
        (Operator().config(config().removeprefix(ACCOUNTS)), "auth_callout can't be used with an operator"),
    ):
        status, output = check(env, text)
        assert status == 1 and said in output, output


def test_operator_mode_places_users_in_allowed_accounts(env):
    op, service_key, signing, xkey = Operator(), nkeys.Key("U"), nkeys.Key("A"), CurveKey()
    settings = {"auth_users": [service_key.public], "allowed_accounts": [op.b.public], "xkey": xkey.public}
    op.account(op.a, authorization=settings, signing_keys=[signing.public])
    op.account(OTHER)
    sentinel = nkeys.user(op.a, nkeys.Key("U"), bearer_token=True)
    node = start(env, op.config("log_logins: true\nauthorization { timeout: 10 }"))
    service = Service(nkeys.login(node.port, natsraw.Client, service_key, nkeys.user(op.a, service_key)), signing, xkey)
    more = [
        ("allowed_accounts", lambda c: c.accept(OTHER)),
        ("account did not issue", lambda c: c.accept(KEY, nats={"issuer_account": op.b.public})),
        ("signer that is not trusted", lambda c: c.answer({"jwt": c.user(op.b), "issuer_account": op.b.public})),
    ]
    refuses_all(node, service, lambda c, **claims: c.user(op.b, **claims), more, jwt=sentinel)
    client = service.login(stranger(node), lambda c: c.accept(op.b), jwt=sentinel)
    inside = service.login(stranger(node), lambda c: c.accept(op.a), jwt=sentinel)
    inside.sub(SUBJECT)
    inside.flush()
    assert "Permissions Violation" in inside.errors[0]
    jwt_login(node, OTHER)
    node.reload()
    assert identity(client)["account"] == op.b.public
    op.account(op.a, authorization={"auth_users": [service_key.public]})
    node.reload(op.config())
    assert "Revoked" in wait_closed(client)
    eventually(lambda: identity(inside)["account"] == op.a.public)


def test_tags_and_names_fill_the_template_of_a_scope(env):
    op, scoped = Operator(), nkeys.Key("A")

    def scope(**template):
        keys = [{"kind": "user_scope", "key": scoped.public, "template": template}]
        op.account(op.a, name="shop", tags=["region:eu"], signing_keys=keys)
        return op.config()

    def login(name="ann", tags=("team:a", "team:b")):
        return jwt_login(node, scoped, name=name, tags=list(tags), issuer_account=op.a.public)

    allow = ["u.{{name()}}", "t.{{ tag(team) }}.{{account-tag(region)}}", "{{account-name()}}.{{Account-Subject()}}"]
    node = start(env, scope(pub={"allow": allow}))
    everything = jwt_login(node, op.a).sub(">")
    subjects = ["u.ann", "t.a.eu", "t.b.eu", f"shop.{op.a.public}"]
    ann = login()
    assert delivered(ann, everything, "u.bob", "t.c.eu", "t.a.us", *subjects) == subjects
    assert delivered(login(tags=()), everything, "t.a.eu", "u.ann") == ["u.ann"]
    for widening in ({"name": "*"}, {"name": "a.>"}, {"name": "a b"}, {"tags": ["team:*"]}):
        assert outcome(lambda w=widening: login(**w)) == "refused"
    node.reload(scope(pub={"allow": ["{{tag(missing)}}"]}))
    assert delivered(ann, everything, "u.ann", "x") == []
    for template, reason in (
        ({"deny": ["{{tag(missing)}}"]}, "a denied subject needs"),
        ({"allow": ["{{colour()}}"]}, "unknown {{function}}"),
        ({"allow": [".".join(["{{tag(team)}}"] * 13)]}, "too many subjects"),
    ):
        node.reload(scope(sub=template))
        assert outcome(login) == "refused" and reason in node.log()
