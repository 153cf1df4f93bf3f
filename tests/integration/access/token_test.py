"""Logins with tokens of OpenID Connect. Every issuer is a file or a mock on the loopback address."""

import hashlib
import hmac
import itertools
import json
import select
import socket
import time
from pathlib import Path

import pytest

import certs
import injection
from configured import Operator, check, delivered, start, wait_closed
from logins import ALGORITHMS, Issuer, SigningKey, key_set, outcome
from servers import eventually

NAME = "urn:test:issuer"
KEY = SigningKey()
USERS = """accounts {
  APP { users: [{user: app, permissions: {publish: {deny: closed}}}
                {user: web, allowed_connection_types: [WEBSOCKET]}] }
  OPS { users: [{user: ops, password: p}] }
}
log_logins: true
"""
EVERYONE = '{ match: {sub: "*"}, user: app }'


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def config(source, rules=EVERYONE):
    issuer = f"{{ {source}, audience: nats, rules: [{rules}] }}"
    return f"{USERS}authorization {{ timeout: 10, token_issuers: [{issuer}] }}"


def from_file(env, *keys):
    return f'issuer: "{NAME}", keys_file: "{env.file("keys.json", key_set(*keys))}"'


def by_discovery(issuer):
    return f'issuer: "{issuer.url}", ca_file: "{issuer.authority.ca}"'


def attempt(node, token):
    return outcome(lambda: node.client(auth_token=token))


def last_login(node):
    return json.loads(node.log().rpartition("Login: ")[2].splitlines()[0])


def test_each_algorithm_logs_in_by_token_or_password(env):
    keys = [SigningKey(algorithm, algorithm) for algorithm in ALGORITHMS]
    node = start(env, config(from_file(env, *keys)))
    for key in keys:
        client = node.client(auth_token=key.token(NAME, aud=["other", "nats"], padding="x" * 10000))
        assert delivered(client, client.sub("*"), "open", "closed") == ["open"]
        data = node.login("any", key.token(NAME, {"kid": None})).request("$SYS.REQ.USER.INFO").json()["data"]
        assert (data["user"], data["account"]) == ("ann", "APP")
    assert outcome(lambda: node.login("ops")) == "accepted"
    assert outcome(lambda: node.login("app", "")) == outcome(lambda: node.client(user="app")) == "refused"
    assert attempt(node, keys[0].token(NAME, padding="x" * 20000)) == "refused"
    assert "User Authentication Expired" in wait_closed(
        node.client(auth_token=keys[0].token(NAME, exp=time.time() + 3))
    )


def test_wrong_tokens_are_refused(env):
    now, weak = int(time.time()), SigningKey("RS256", "weak", 1024)
    node = start(env, config(from_file(env, KEY, weak)))
    node.wait_log("Read the keys")
    forger, secret = SigningKey(), json.dumps(KEY.jwk()).encode()
    for reason, token in (
        ("wrong signature", weak.token(NAME)),
        ("issuer is not configured", KEY.token(NAME + "/")),
        ("issuer is not configured", KEY.token(None)),
        ("another audience", KEY.token(NAME, aud="nats2")),
        ("another audience", KEY.token(NAME, aud=None)),
        ("has expired", KEY.token(NAME, exp=now - 1)),
        ("no expiry", KEY.token(NAME, exp=None)),
        ("not valid yet", KEY.token(NAME, nbf=now + 600)),
        ("wrong signature", forger.token(NAME, {"jwk": forger.jwk()})),
        ("wrong signature", SigningKey("EdDSA").token(NAME)),
        ("wrong signature", KEY.token(NAME, {"alg": "none"}, lambda _: b"")),
        ("wrong signature", KEY.token(NAME, {"alg": "HS256"}, lambda m: hmac.digest(secret, m, hashlib.sha256))),
        ("wrong signature", KEY.token(NAME, {"alg": "RS256"})),
        ("wrong signature", KEY.token(NAME, sign=lambda _: bytes(64))),
        ("wrong signature", KEY.token(NAME, {"crit": ["x"]})),
        ("no rule", KEY.token(NAME, sub=None)),
    ):
        assert attempt(node, token) == "refused", reason
        assert reason in last_login(node)["reason"]
        assert token not in node.log()


def test_a_token_may_begin_30_seconds_ahead(env):
    node = start(env, config(from_file(env, KEY)))
    assert attempt(node, KEY.token(NAME, nbf=int(time.time()) + 30)) == "accepted"
    assert attempt(node, KEY.token(NAME, nbf=int(time.time()) + 45)) == "refused"
    assert "not valid yet" in last_login(node)["reason"]


def test_the_first_matching_rule_names_the_user(env):
    rules = """{ match: {groups: [admins, root], verified: true}, user: ops }
               { match: {"/kubernetes.io/namespace": prod, sub: "system:serviceaccount:*"}, user: app }
               { match: {sub: browser}, user: web }"""
    node = start(env, config(from_file(env, KEY), rules))
    pod = {"sub": "system:serviceaccount:prod:a", "kubernetes.io": {"namespace": "prod"}}
    for user, claims in (
        ("ops", {"groups": ["staff", "root"], "verified": True, **pod}),
        ("app", {"groups": ["root"], "verified": False, **pod}),
        (None, {**pod, "kubernetes.io": {"namespace": "production"}}),
        (None, {**pod, "sub": "*", "groups": "*", "verified": "*"}),
        (None, {"sub": "browser"}),
    ):
        attempt(node, KEY.token(NAME, **claims))
        assert last_login(node).get("as") == user
    client = node.client(auth_token=KEY.token(NAME, **pod, nats={"pub": {"allow": [">"]}}))
    assert delivered(client, client.sub("*"), "open", "closed") == ["open"]


def test_a_key_with_an_algorithm_verifies_no_other(env):
    key = SigningKey("PS256")
    keys = env.file("keys.json", json.dumps({"keys": [{**key.jwk(), "alg": "PS256"}]}))
    node = start(env, config(f'issuer: "{NAME}", keys_file: "{keys}"'))
    assert attempt(node, key.token(NAME)) == "accepted"
    key.algorithm = "RS256"
    assert attempt(node, key.token(NAME)) == "refused"


def test_rules_match_a_word_of_the_scope_and_numbers(env):
    rules = '{ match: {scope: "nats:admin"}, user: ops }, { match: {tenant: [42, "1.5"]}, user: app }'
    node = start(env, config(from_file(env, KEY), rules))
    for user, claims in (
        ("ops", {"scope": "openid nats:admin email"}),
        ("ops", {"scope": ["nats:admin"]}),
        (None, {"scope": "openid nats:administrator", "tenant": "7 42"}),
        ("app", {"tenant": 42}),
        ("app", {"tenant": [7, 1.5]}),
        (None, {"tenant": 420}),
    ):
        attempt(node, KEY.token(NAME, **claims))
        assert last_login(node).get("as") == user, claims


def test_keys_come_through_a_proxy_that_needs_http_1_1(env):
    with Issuer(env.folder + "/issuer", KEY, names="DNS:localhost") as issuer:
        issuer.behind_proxy = True
        url = issuer.url.replace("127.0.0.1", "localhost")
        node = start(env, config(f'issuer: "{NAME}", keys_url: "{url}/keys", ca_file: "{issuer.authority.ca}"'))
        assert attempt(node, KEY.token(NAME)) == "accepted"


def test_https_proxy_has_no_effect(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer, socket.create_server(("127.0.0.1", 0)) as proxy:
        url = f"http://127.0.0.1:{proxy.getsockname()[1]}"
        node = env.server(start=False).configure(config(by_discovery(issuer)))
        node.variables |= {"HTTPS_PROXY": url, "https_proxy": url, "NO_PROXY": None, "no_proxy": None}
        assert attempt(node.start(), KEY.token(issuer.url)) == "accepted"
        assert not select.select([proxy], [], [], 0)[0], "the node connected to the proxy"


def test_the_keys_are_read_again_every_15_minutes(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node = env.server(start=False).configure(config(by_discovery(issuer)))
        injection.SkippedTime(node)
        node.start().wait_log("Read the keys")
        # All keys have one id, because a token with an unknown id causes a read too.
        for withdrawn, current in itertools.pairwise([KEY, SigningKey(), SigningKey()]):
            token = withdrawn.token(issuer.url, exp=time.time() + 3600)
            issuer.pages["/keys"] = key_set(current)
            node.faults.skip(13 * 60)
            time.sleep(0.5)  # An early read would happen in this time.
            assert attempt(node, token) == "accepted"
            node.faults.skip(2 * 60)
            eventually(lambda token=token: attempt(node, token) == "refused", 20, "the end of the withdrawn key")
            assert "wrong signature" in last_login(node)["reason"]


def test_redirects_are_followed_and_the_nodes_token_stays_with_its_server(env):
    with Issuer(env.folder + "/issuer") as issuer, Issuer(env.folder + "/other", KEY) as other:
        issuer.redirects = {"/keys": "/moved", "/moved": other.url + "/keys"}
        both = env.file("both.pem", "".join(Path(each.authority.ca).read_text() for each in (issuer, other)))
        source = f'issuer: "{NAME}", keys_url: "{issuer.url}/keys", ca_file: "{both}"'
        node = start(env, config(f'{source}, token_file: "{env.file("token", "own")}"'))
        assert attempt(node, KEY.token(NAME)) == "accepted"
        assert issuer.requests == [("/keys", "Bearer own"), ("/moved", "Bearer own")]
        assert other.requests == [("/keys", None)]


def test_a_key_verifies_only_if_its_operations_allow_it(env):
    keys = {operation: SigningKey("EdDSA", operation) for operation in ("verify", "encrypt")}
    listed = json.dumps({"keys": [{**key.jwk(), "key_ops": [operation]} for operation, key in keys.items()]})
    node = start(env, config(f'issuer: "{NAME}", keys_file: "{env.file("keys.json", listed)}"'))
    assert attempt(node, keys["verify"].token(NAME, {"alg": "Ed25519"})) == "accepted"
    assert attempt(node, keys["encrypt"].token(NAME)) != "accepted"


@pytest.mark.parametrize("left", ["[]", "null", '[{"kty": "oct", "k": "AA"}]'])
def test_a_withdrawn_key_stops_working_also_if_no_key_is_left(env, left):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node = start(env, config(by_discovery(issuer)) + "\njetstream { store_dir: STORE }")
        assert attempt(node, KEY.token(issuer.url)) == "accepted"
        issuer.pages["/keys"] = f'{{"keys": {left}}}'
        node.reload()
        node.wait_log("has no usable key")
        assert attempt(node, KEY.token(issuer.url)) != "accepted"
    node.stop()
    assert attempt(node.start(), KEY.token(issuer.url)) != "accepted"


def start_with_saved_keys(env, issuer):
    node = env.server(start=False).configure(config(by_discovery(issuer)) + "\njetstream { store_dir: STORE }")
    node.variables["GANNET_MAX_FEATURE_LEVEL"] = "5"  # Version 0.3.0 can then open the store.
    assert attempt(node.start(), KEY.token(issuer.url)) == "accepted"
    [saved] = Path(node.store).rglob("issuer-*.json")
    return node, saved


def name_in_0_3_0(saved):
    return saved.with_name(saved.name.rsplit("-", 1)[0] + ".json")


def block_saving(saved):
    Path(f"{name_in_0_3_0(saved)}.new", "in the way").mkdir(parents=True)


def test_current_keys_stay_saved_while_they_can_be_neither_replaced_nor_read(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node, saved = start_with_saved_keys(env, issuer)
        node.stop()
        block_saving(saved)
        volume = Path(env.folder, "volume")
        volume.mkdir()
        saved.symlink_to(saved.rename(volume / "keys"))
        absent = volume.rename(Path(env.folder, "absent"))
        node.start().wait_log("Cannot save the keys")
        absent.rename(volume)
    node.stop()
    assert attempt(node.start(), KEY.token(issuer.url)) == "accepted"


def restart_as(node, binary):
    node.stop()
    node.binary = binary
    return node.start()


def test_keys_that_0_3_0_saved_outlast_an_upgrade_on_a_disk_that_refuses_writes(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node, saved = start_with_saved_keys(env, issuer)
        saved.unlink()
        restart_as(node, env.released("0.3.0"))
        eventually(name_in_0_3_0(saved).exists)
        block_saving(saved)
        restart_as(node, env.binary).wait_log("Cannot save the keys")
    assert attempt(restart_as(node, env.binary), KEY.token(issuer.url)) == "accepted"


def test_a_key_that_was_withdrawn_during_a_return_to_0_3_0_stays_withdrawn(env):
    second = SigningKey(kid="two")
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node, saved = start_with_saved_keys(env, issuer)
        issuer.pages["/keys"] = key_set(second)
        restart_as(node, env.released("0.3.0"))
        eventually(name_in_0_3_0(saved).exists)
    for digest in range(20):  # A directory has no fixed order, so the outdated file gets many places.
        Path(str(saved).rsplit("-", 1)[0] + f"-{digest:016x}.json").write_text(saved.read_text())
    restart_as(node, env.binary)
    assert attempt(node, second.token(issuer.url)) == "accepted"
    assert attempt(node, KEY.token(issuer.url)) != "accepted"


def test_an_issuer_gets_more_time_after_a_read_has_failed(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        issuer.delay_s = 4
        node = start(env, config(f'issuer: "{NAME}", keys_url: "{issuer.url}/keys", ca_file: "{issuer.authority.ca}"'))
        node.wait_log("no answer in time")
        node.reload()
        node.wait_log("Read the keys", 30)
        assert attempt(node, KEY.token(NAME)) == "accepted"


def test_a_stop_abandons_a_request_for_keys(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        issuer.redirects = {"/keys": "/keys"}
        issuer.delay_s = 2.5
        node = start(env, config(f'issuer: "{NAME}", keys_url: "{issuer.url}/keys", ca_file: "{issuer.authority.ca}"'))
        eventually(lambda: issuer.requests)
        assert node.stop() == 0
        assert len(issuer.requests) < 4, "the node followed all redirects"


def test_a_withdrawn_key_does_not_return_after_a_failed_save(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node, saved = start_with_saved_keys(env, issuer)
        block_saving(saved)
        issuer.pages["/keys"] = key_set(SigningKey(kid="two"))
        node.reload()
        node.wait_log("Cannot save the keys")
    node.stop()
    assert attempt(node.start(), KEY.token(issuer.url)) != "accepted"


def test_the_warning_of_an_issuer_that_keeps_failing_is_repeated(env):
    with Issuer(env.folder + "/issuer") as issuer:
        issuer.pages.clear()
        node = start(env, config(by_discovery(issuer)))

        def warned_twice():
            node.reload()  # Each reload reads the keys again.
            return node.log().count("Cannot read the keys") == 2

        eventually(warned_twice, 60)
        assert len(issuer.requests) > 10


@pytest.mark.parametrize(("location", "path"), [("new", "/realm/new"), ("?v=2", "/realm/keys?v=2")])
def test_a_redirect_may_be_relative(env, location, path):
    with Issuer(env.folder + "/issuer") as issuer:
        issuer.redirects, issuer.pages = {"/realm/keys?v=1/1": location}, {path: key_set(KEY)}
        source = f'issuer: "{NAME}", keys_url: "{issuer.url}/realm/keys?v=1/1", ca_file: "{issuer.authority.ca}"'
        assert attempt(start(env, config(source)), KEY.token(NAME)) == "accepted"


def test_a_keys_file_may_begin_with_a_byte_order_mark(env):
    path = env.file("keys.json", "\ufeff" + key_set(KEY))
    assert attempt(start(env, config(f'issuer: "{NAME}", keys_file: "{path}"')), KEY.token(NAME)) == "accepted"


def test_a_reload_takes_a_keys_file_without_keys(env):
    node = start(env, config(from_file(env, KEY)))
    assert attempt(node, KEY.token(NAME)) == "accepted"
    node.reload(config(from_file(env)))
    node.wait_log("so its tokens are refused")
    assert attempt(node, KEY.token(NAME)) != "accepted"


def test_a_reload_applies_permissions_and_ends_what_a_changed_rule_admitted(env):
    source = from_file(env, KEY)
    node = start(env, config(source))
    client = node.client(auth_token=KEY.token(NAME))
    node.reload(config(source, EVERYONE + ", {match: {a: b}, user: ops}").replace("deny: closed", "deny: open"))
    assert delivered(client, client.sub("*"), "open", "closed") == ["closed"]
    node.reload(config(source, "{match: {sub: ann}, user: ops}, " + EVERYONE))
    assert "Authorization Violation" in wait_closed(client)
    node.reload(config(source, "{match: {sub: ann}, user: ops}"))
    assert outcome(lambda: node.client(user="app")) == "refused"


def test_discovery_follows_a_new_key_once_a_minute_and_outlives_the_issuer(env):
    second, third = SigningKey(kid="two"), SigningKey(kid="three")
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node = start(env, config(by_discovery(issuer)))
        node.wait_log("Read the keys")
        assert attempt(node, KEY.token(issuer.url, {"jku": issuer.url + "/other"})) == "accepted"
        issuer.pages["/keys"] = key_set(KEY, second)
        assert attempt(node, second.token(issuer.url)) == "accepted"
        assert [attempt(node, third.token(issuer.url)) for _ in range(3)] == ["closed"] * 3
        assert [path for path, _ in issuer.requests] == ["/.well-known/openid-configuration", "/keys"] * 2
    node.reload()
    node.wait_log("ISSUER-KEYS-UNAVAILABLE")
    assert attempt(node, KEY.token(issuer.url)) == attempt(node, second.token(issuer.url)) == "accepted"


def test_a_restart_uses_the_saved_keys_only_while_the_issuer_is_down(env):
    second = SigningKey(kid="two")
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node = start(env, config(by_discovery(issuer)) + "\njetstream { store_dir: STORE }")
        assert attempt(node, KEY.token(issuer.url)) == "accepted"
        issuer.pages["/keys"] = key_set(second)
        node.stop()
        node.start()
        assert attempt(node, KEY.token(issuer.url)) == "refused"
    node.stop()
    node.start()
    assert attempt(node, second.token(issuer.url)) == "accepted"
    assert attempt(node, KEY.token(issuer.url)) == "closed"


def test_a_hanging_issuer_delays_only_logins_with_an_unknown_key(env):
    second = SigningKey(kid="two")
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        node = start(env, config(by_discovery(issuer)))
        node.wait_log("Read the keys")
        issuer.answers.clear()
        waiting = node.client(connect=False)
        waiting.send(f"CONNECT {json.dumps({'auth_token': second.token(issuer.url)})}\r\n".encode())
        eventually(lambda: len(issuer.requests) == 3)
        assert attempt(node, KEY.token(issuer.url)) == "accepted"
        assert "Authorization" not in wait_closed(waiting)
        node.wait_log("ISSUER-KEYS-UNAVAILABLE")


def test_keys_url_gets_the_nodes_own_token_which_names_the_issuer(env):
    with Issuer(env.folder + "/issuer", KEY) as issuer:
        own = Path(env.file("token", KEY.token(NAME, aud="api") + "\n"))
        node = start(
            env, config(f'keys_url: "{issuer.url}/keys", ca_file: "{issuer.authority.ca}", token_file: "{own}"')
        )
        node.wait_log("Read the keys")
        assert attempt(node, KEY.token(NAME)) == "accepted"
        first = own.read_text().strip()
        own.write_text("rotated")
        assert attempt(node, SigningKey(kid="two").token(NAME)) == "refused"
        assert issuer.requests == [("/keys", f"Bearer {first}"), ("/keys", "Bearer rotated")]


@pytest.mark.parametrize("fault", ["authority", "name", "issuer", "plain", "missing", "large", "loop", "to plain"])
def test_keys_from_a_doubtful_source_are_not_used(env, fault):
    with Issuer(env.folder + "/issuer", KEY, names="DNS:other" if fault == "name" else "IP:127.0.0.1") as issuer:
        document = {"issuer": issuer.url + ("/x" if fault == "issuer" else ""), "jwks_uri": issuer.url + "/keys"}
        if fault == "plain":
            document["jwks_uri"] = document["jwks_uri"].replace("https", "http")
        issuer.pages["/.well-known/openid-configuration"] = json.dumps(document)
        if fault == "authority":
            issuer.authority = certs.Authority(env.folder + "/other")
        if fault in ("loop", "to plain"):
            issuer.redirects["/keys"] = "/keys" if fault == "loop" else issuer.url.replace("https", "http") + "/keys"
        if fault in ("missing", "large"):
            issuer.pages["/keys"] = None if fault == "missing" else " " * 300000 + key_set(KEY)
        node = start(env, config(by_discovery(issuer)))
        assert attempt(node, KEY.token(issuer.url)) == "closed"
        node.wait_log("ISSUER-KEYS-UNAVAILABLE")


def test_wrong_settings_are_errors(env):
    source = from_file(env, KEY)
    for text, said in (
        (config(source).replace("audience: nats,", ""), "needs an audience"),
        (config(source, ""), "needs an audience, rules"),
        (config(source, "{match: {}, user: app}"), "at least one claim"),
        (config(source, "{match: {a: b}, user: nobody}"), "must be a configured user"),
        (config('issuer: "http://127.0.0.1:1"'), "https:// URL"),
        (config(f'issuer: a, keys_file: "{env.file("empty", "{}")}"'), 'no JWK set, {"keys":[...]}'),
        (config(f'issuer: a, keys_file: "{env.file("cut", "{" + chr(10) + "keys")}"'), "line 2 has no valid JSON"),
        (config(source + ', keys_url: "https://127.0.0.1:1"'), "not both"),
        (Operator().config(config(source).removeprefix(USERS)), "token_issuers can't be used with an operator"),
    ):
        status, output = check(env, text)
        assert status == 1 and said in output, output
