"""The `full` and `cache` resolvers."""

import json
import time
from pathlib import Path

import pytest

import backups
import natsraw
import nkeys
from configured import check, delivered, sign_claims, wait_closed
from logins import FULL, JETSTREAM, Service, Tenants, outcome
from servers import Cluster, eventually

UPDATED = "jwt updated"
REVOKE_ALL = {"*": 2000}


@pytest.fixture
def op(env):
    env.only_gannet()
    return Tenants()


def attempt(op, node, account):
    return outcome(lambda: op.login(node, account))


def restart(node):
    node.stop()
    node.start()


def stored(op, node):
    return set(op.ask(node, "CLAIMS.LIST").json()["data"]) - {op.system.public}


def test_a_push_is_on_all_nodes_when_it_is_answered_and_outlives_them(env, op):
    nodes = op.start(env, 3, "{ type: full, allow_delete: true, timeout: 20s }")
    assert op.push(nodes[0], op.a, limits={"streams": 1}) == UPDATED
    clients = [op.login(node, op.a) for node in nodes]
    clients[0].api("STREAM.CREATE.S", {"name": "S"})
    clients[1].js_pub("S", "kept")
    assert "error" in clients[2].request("$JS.API.STREAM.CREATE.T", b'{"name":"T"}').json()
    assert op.push(nodes[1], op.a, revocations=REVOKE_ALL) == UPDATED
    assert [attempt(op, node, op.a) for node in nodes] == ["refused"] * 3
    assert all("Revoked" in wait_closed(client) for client in clients)
    nodes[2].kill()
    assert op.push(nodes[0], op.a) == op.push(nodes[0], op.b) == UPDATED
    assert op.delete(nodes[0], op.b) == "deleted 1 accounts"
    nodes[0].stop()
    nodes[1].kill()
    nodes[2].wipe()
    for node in nodes.start():
        eventually(lambda n=node: attempt(op, n, op.a) == "accepted" and attempt(op, n, op.b) == "refused", 60)
    assert op.login(nodes[2], op.a).api("STREAM.INFO.S")["state"]["messages"] == 1


def test_a_push_with_a_fault_is_refused(env, op):
    node = op.start(env, 1)[0]

    def imports(issuer=op.b, importer=op.a, subject="s", **more):
        token = nkeys.token(issuer, importer, "activation", {"subject": subject, "kind": "stream"})
        return {"imports": [{"type": "stream", "account": op.b.public, "subject": "s", "token": token, **more}]}

    for claims, reason in (
        (imports(issuer=nkeys.Key("A")), "not from the exporting account"),
        (imports(importer=op.b), "for another account"),
        (imports(subject="t"), "for another import"),
        (imports(token="x"), "activation is invalid"),
        (imports(to="a", local_subject="b"), "both to and local_subject"),
        (imports(share=True), "has share"),
        ({"mappings": {"a": [{"subject": "b", "weight": 50}] * 2}}, "one destination twice"),
        ({"exports": [{"type": "stream", "subject": each} for each in ("a.>", "a.b")]}, "contains another"),
        ({"exports": [{"type": "stream", "subject": "a.*", "account_token_position": 1}]}, "not that of a *"),
        ({"authorization": {"allowed_accounts": ["*"]}}, "no auth_users"),
    ):
        assert reason in op.push(node, op.a, **claims)
    assert stored(op, node) == set()
    exports = [{"type": "stream", "subject": "a.*", "account_token_position": 2}]
    assert op.push(node, op.a, exports=exports, **imports()) == UPDATED


def test_a_push_cannot_raise_storage_above_the_server_s(env, op):
    node = op.start(env, 1)[0]
    assert op.push(node, op.a, limits={"disk_storage": 2 << 20}) == UPDATED
    node.reload(node.config_text.replace("jetstream {", "jetstream { max_file_store: 1MB,"))
    assert "above the server's max_file_store" in op.push(node, op.b, limits={"disk_storage": 2 << 20})
    assert op.push(node, op.a, limits={"disk_storage": 2 << 20}, revocations=REVOKE_ALL) == UPDATED


def test_wrong_pushes_and_deletions_are_refused(env, op):
    node, now, stranger = op.start(env, 1)[0], int(time.time()), nkeys.Key("O")
    old = nkeys.account(op.key, op.a, issued=now - 100)
    assert op.change(node, "CLAIMS.UPDATE", old) == op.push(node, op.a, revocations=REVOKE_ALL) == UPDATED
    good = nkeys.account(op.key, op.a, issued=now + 60)
    for subject, body, reason in (
        ("CLAIMS.UPDATE", old, "has a newer JWT"),
        ("CLAIMS.UPDATE", nkeys.account(stranger, op.a), "no trusted operator"),
        ("CLAIMS.UPDATE", nkeys.account(op.a, op.a), "no trusted operator"),
        ("CLAIMS.UPDATE", good.rsplit(".", 1)[0] + old[old.rindex(".") :], "bad signature"),
        ("CLAIMS.UPDATE", nkeys.url64(b'{"typ":"JWT","alg":"none"}') + good[good.index(".") :], "algorithm"),
        ("CLAIMS.UPDATE", nkeys.account(op.key, op.a, issued=now + 3600), "in the future"),
        ("CLAIMS.UPDATE", nkeys.account(op.key, op.a, mappings={"a.*": [{"subject": "$2"}]}), "mapping"),
        ("CLAIMS.UPDATE", op.jwt, "not an account's JWT"),
        ("CLAIMS.UPDATE", "", "not a JWT"),
        (f"ACCOUNT.{op.b.public}.CLAIMS.UPDATE", good, "another account"),
        ("CLAIMS.DELETE", sign_claims(stranger, {"sub": stranger.public}), "no trusted operator"),
        ("CLAIMS.DELETE", good, "not self signed"),
        ("CLAIMS.DELETE", op.jwt, "no list of accounts"),
    ):
        assert reason in op.change(node, subject, body)
    assert "has a newer JWT" in op.delete(node, op.a, iat=now - 50)
    assert "has expired" in op.delete(node, op.a, exp=now - 1)
    assert "system account" in op.delete(node, op.a, op.system)
    assert stored(op, node) == {op.a.public} and attempt(op, node, op.a) == "refused"


def test_limit_and_allow_delete_bound_what_the_operator_may_do(env, op):
    node = op.start(env, 1, "{ type: full, limit: 2 }")[0]
    eventually(lambda: op.ask(node, f"ACCOUNT.{op.system.public}.CLAIMS.LOOKUP").data)
    assert op.push(node, op.a) == op.push(node, op.a, name="again") == UPDATED
    assert "limit of accounts" in op.push(node, op.b)
    assert "delete must be enabled" in op.delete(node, op.a)


def test_a_deletion_closes_connections_and_imports_but_keeps_streams(env, op):
    node = op.start(env, 1)[0]
    link = {"subject": "news", "type": "stream"}
    assert op.push(node, op.b, imports=[{**link, "account": op.a.public}]) == op.push(node, op.a, exports=[link])
    jwt = op.ask(node, f"ACCOUNT.{op.a.public}.CLAIMS.LOOKUP").data.decode()
    a, news = op.login(node, op.a), op.login(node, op.b).sub("news")
    a.api("STREAM.CREATE.S", {"name": "S"})
    node.reload()
    assert delivered(a, news, "news") == ["news"]
    op.delete(node, op.a)
    assert "Revoked" in wait_closed(a)
    assert stored(op, node) == {op.b.public} and not op.ask(node, f"ACCOUNT.{op.a.public}.CLAIMS.LOOKUP").data
    assert op.change(node, f"ACCOUNT.{op.a.public}.CLAIMS.UPDATE", jwt) == UPDATED
    assert op.login(node, op.a).api("STREAM.INFO.S")
    assert delivered(op.login(node, op.a), news, "news") == ["news"]


def test_a_push_disturbs_no_client_of_another_account(env, op):
    node = op.start(env, 1)[0]
    op.push(node, op.a)
    other = node.client(jwt=op.bearer(op.a), protocol=1)
    other.flush()
    other.infos.clear()
    op.push(node, op.b, limits={"payload": 10})
    client = node.client(jwt=op.bearer(op.b), protocol=1)
    op.push(node, op.b, limits={"payload": 20})
    client.flush()
    other.flush()
    assert client.info["max_payload"] == 20 and not other.infos
    assert other.request("$SYS.REQ.ACCOUNT.PING.CONNZ").json()["data"]["num_connections"] == 1


def test_dir_and_preloads_count_only_while_they_are_newer(env, op):
    folder, now = Path(env.folder, "jwts"), int(time.time())
    folder.mkdir()
    (folder / f"{op.b.public}.jwt").write_text(nkeys.account(op.key, op.b, issued=now - 10))
    (folder / "bad.jwt").write_text("x")
    op.account(op.a, issued=now - 10)
    resolver = f'{{ type: full, allow_delete: true, dir: "{folder}" }}'
    node = op.start(env, 1, resolver)[0]
    assert "bad.jwt is skipped" in node.log()
    eventually(lambda: stored(op, node) == {op.a.public, op.b.public})
    op.push(node, op.a, revocations=REVOKE_ALL)
    op.delete(node, op.b)
    for again in (node.reload, lambda: restart(node)):
        again()
        assert attempt(op, node, op.a) == attempt(op, node, op.b) == "refused"
    op.account(op.a, issued=now + 60)
    op.configure([node], resolver)
    node.reload()
    assert attempt(op, node, op.a) == "accepted"
    eventually(lambda: op.ask(node, f"ACCOUNT.{op.a.public}.CLAIMS.LOOKUP").data.decode() == op.accounts[op.a.public])


def test_each_node_judges_a_stored_jwt_by_its_own_config(env, op):
    node = op.start(env, 1)[0]
    assert op.push(node, op.a) == op.push(node, op.b) == UPDATED
    op.configure([node], more=f"{JETSTREAM}\nresolver_pinned_accounts: [{op.a.public}]")
    node.reload()
    assert (attempt(op, node, op.a), attempt(op, node, op.b)) == ("accepted", "refused")
    Tenants().configure([node])
    restart(node)
    node.wait_log("ACCOUNT-JWT-REFUSED")
    node.wait_for(lambda found: "recent_error" in found, "the condition")
    assert attempt(op, node, op.a) != "accepted"


def test_a_reload_drops_the_accounts_of_a_removed_signing_key(env, op):
    signing = nkeys.Key("O")

    def with_keys(*keys):
        claims = {"system_account": op.system.public, "signing_keys": list(keys)}
        return env.file("operator.jwt", nkeys.token(op.key, op.key, "operator", claims))

    op.jwt = f'"{with_keys(signing.public)}"'
    node = op.start(env, 1)[0]
    assert op.change(node, "CLAIMS.UPDATE", nkeys.account(signing, op.a)) == op.push(node, op.b) == UPDATED
    client = op.login(node, op.a)
    with_keys()
    node.reload()
    assert (attempt(op, node, op.a), attempt(op, node, op.b)) == ("refused", "accepted")
    assert "Revoked" in wait_closed(client)


def with_one_that_looks_up(env, op, resolver):
    """Returns a node with the log, and one without JetStream that has this resolver."""
    nodes = Cluster(env.server(name=name, start=False) for name in ("n1", "n2", "n3"))
    op.configure(nodes)
    nodes[2].configure(nodes[2].config_text.replace(JETSTREAM, "").replace(FULL, resolver))
    nodes.start()
    nodes[2].wait_peers(2)
    return nodes[0], nodes[2]


@pytest.mark.parametrize("resolver", ["{ type: cache, timeout: 20s }", FULL.replace("}", ", timeout: 20s }")])
def test_a_node_without_jetstream_looks_accounts_up(env, op, resolver):
    member, plain = with_one_that_looks_up(env, op, resolver)
    link = {"subject": "news", "type": "stream"}
    op.push(member, op.a, exports=[link])
    op.push(member, op.b, imports=[{**link, "account": op.a.public}])
    assert attempt(op, plain, nkeys.Key("A")) == "refused"
    client, news = op.login(plain, op.a), op.login(member, op.b).sub("news")
    eventually(lambda: delivered(client, news, "news"))
    answers = op.login(plain, op.system).sub("answers")
    answers.client.pub("$SYS.REQ.CLAIMS.UPDATE", nkeys.account(op.key, op.a, revocations=REVOKE_ALL), "answers")
    assert {m.json()["server"]["name"] for m in answers.take(3, 20) if "data" in m.json()} == {"n1", "n2", "n3"}
    assert "Revoked" in wait_closed(client)
    other = op.login(plain, op.b)
    op.delete(plain, op.b)
    assert "Revoked" in wait_closed(other)


@pytest.mark.parametrize("resolver", ["{ type: cache, ttl: 100ms }", "{ type: full, interval: 100ms }"])
def test_ttl_and_interval_find_a_change_that_was_not_pushed(env, op, resolver):
    member, plain = with_one_that_looks_up(env, op, resolver)
    op.push(member, op.a)
    eventually(lambda: attempt(op, plain, op.a) == "accepted")
    client = op.login(plain, op.a)
    op.account(op.a, issued=int(time.time()) + 60, revocations=REVOKE_ALL)
    member.reload(member.config_text + "\n" + op.preload())
    assert "Revoked" in wait_closed(client)


def test_timeout_lets_known_accounts_in_while_nobody_answers(env, op):
    node = op.start(env, 1, "{ type: cache, timeout: 100ms }")[0]
    assert attempt(op, node, op.a) == "closed"
    service = op.login(node, op.system)
    lookups = service.sub(f"$SYS.REQ.ACCOUNT.{op.a.public}.CLAIMS.LOOKUP")
    service.flush()
    assert attempt(op, node, op.a) == "closed"
    service.pub(lookups.next().reply, nkeys.account(op.key, op.a))
    service.flush()
    assert attempt(op, node, op.a) == "accepted"


def test_connz_shows_a_jwt_unless_its_scope_makes_it_a_bearer_token(env, op):
    scoped, user = nkeys.Key("A"), nkeys.Key("U")
    scope = {"kind": "user_scope", "key": scoped.public, "template": {"bearer_token": True}}
    op.account(op.a, signing_keys=[scope])
    plain, secret = nkeys.user(op.a, user), nkeys.user(scoped, user, issuer_account=op.a.public)
    for resolver in ("MEMORY", FULL):
        node = op.start(env, 1, resolver)[0]
        with nkeys.login(node.port, natsraw.Client, user, plain), node.client(jwt=secret):
            shown = node.text("/connz?auth=1")
            assert plain in shown and secret not in shown


def test_a_pushed_account_may_have_a_callout(env, op):
    node, user = op.start(env, 1)[0], nkeys.Key("U")
    op.push(node, op.a, authorization={"auth_users": [user.public], "allowed_accounts": ["*"]})
    op.push(node, op.b)
    service = Service(node.client(jwt=nkeys.user(op.a, user, bearer_token=True)), op.a)
    client = service.login(node.client(connect=False), lambda call: call.accept(op.b), jwt=op.bearer(op.a))
    op.delete(node, op.a)
    assert "Revoked" in wait_closed(client)


def test_a_restore_brings_the_accounts_before_the_streams(env, op):
    source, folder, admin, newer = op.start(env, 1)[0], env.folder + "/backup", nkeys.Key("U"), nkeys.Key("A")
    for account in (op.a, op.b, newer):
        op.push(source, account, issued=int(time.time()) - 10)
    op.login(source, op.a).api("STREAM.CREATE.S", {"name": "S"})
    creds = env.file("admin.creds", nkeys.creds(admin, nkeys.user(op.system, admin)))

    def tool(node, *words, status=0):
        login = ("--server", f"nats://127.0.0.1:{node.port}", "--creds", creds)
        return backups.tool(env, *words, "--dir", folder, *login, status=status)

    tool(source, "backup")
    target = op.start(env, 3)[0]
    op.push(target, newer, revocations=REVOKE_ALL)
    assert "has no account" in tool(target, "restore", "--no-jwts", status=1)
    tool(target, "restore")
    assert op.login(target, op.a).api("STREAM.INFO.S")
    assert (attempt(op, target, op.b), attempt(op, target, newer)) == ("accepted", "refused")
    assert "needs the resolver `full`" in tool(op.start(env, 1, "MEMORY")[0], "restore", status=1)


@pytest.mark.parametrize("known", [False, True])
def test_a_restore_keeps_a_deleted_account_out(env, op, known):
    source = op.start(env, 1, "{ type: full, allow_delete: true }")[0]
    admin, issued = nkeys.Key("U"), int(time.time()) - 10
    for account in (op.a, op.b):
        op.push(source, account, issued=issued)
        op.login(source, account).api("STREAM.CREATE.S", {"name": "S"})
    op.delete(source, op.b)
    creds = env.file("admin.creds", nkeys.creds(admin, nkeys.user(op.system, admin)))

    def tool(node, *words):
        login = ("--server", f"nats://127.0.0.1:{node.port}", "--creds", creds)
        return backups.tool(env, *words, "--dir", env.folder + "/backup", *login)

    tool(source, "backup")
    tool(source, "restore", "--replace")  # There the deleted account still has its stream.
    target = op.start(env, 1)[0]
    if known:
        op.push(target, op.b, issued=issued)
    assert "its 1 streams are left out" in tool(target, "restore")
    assert op.login(target, op.a).api("STREAM.INFO.S")
    assert attempt(op, target, op.b) == "refused"
    tool(target, "backup")  # It has the operator's request too.
    third = op.start(env, 1)[0]
    op.push(third, op.b, issued=issued)
    tool(third, "restore")
    assert attempt(op, third, op.b) == "refused"
    max(Path(env.folder).glob("backup/*.backup")).unlink()
    op.push(target, op.b)
    tool(target, "restore", "--account", op.b.public)
    assert op.login(target, op.b).api("STREAM.INFO.S")


def test_a_restored_deletion_needs_the_request_of_the_operator(env, op):
    nodes = op.start(env, 3)
    issued, stranger, later = int(time.time()) - 10, nkeys.Key("O"), nkeys.Key("A")
    for account in (op.a, op.b):
        op.push(nodes[0], account, issued=issued)
    op.login(nodes[0], op.b).api("STREAM.CREATE.S", {"name": "S"})

    def order(account, signer=op.key, at=issued):
        return sign_claims(signer, {"sub": signer.public, "iat": at, "nats": {"accounts": [account.public]}})

    def restore(account, text):
        body = json.dumps({"issued": issued, "order": text})
        return op.change(nodes[1], f"BACKUP.{account.public}.DELETED", body)

    assert "lacks the operator's signed request" in restore(op.a, "")
    assert "no trusted operator" in restore(op.a, order(op.a, signer=stranger))
    assert "does not cover" in restore(op.a, order(op.b))
    assert "does not cover" in restore(op.a, order(op.a, at=issued - 1))
    assert "in use" in restore(op.b, order(op.b))
    restore(later, "")
    assert op.push(nodes[0], later, issued=issued - 1) == UPDATED
    assert {attempt(op, nodes[1], account) for account in (op.a, op.b, later)} == {"accepted"}
    assert restore(op.a, order(op.a)) == "deleted 1 accounts"
    assert attempt(op, nodes[1], op.a) == "refused"


@pytest.mark.releases_below(5)
def test_pushes_wait_for_the_upgrade_of_a_release(env, op, release):
    nodes = Cluster(env.server(name=f"n{i}", start=False, binary=release.binary) for i in range(3))
    op.account(op.a, limits={"mem_storage": -1, "disk_storage": -1})
    op.configure(nodes, "MEMORY")
    nodes.start()
    eventually(lambda: op.login(nodes[0], op.a).api("STREAM.CREATE.S", {"name": "S"}), 30)
    op.configure(nodes)
    for node in nodes:
        node.binary = env.binary
        restart(node)
        eventually(lambda n=node: op.login(n, op.a).api("STREAM.INFO.S"), 30)
        if node is nodes[1]:
            assert "older version" in op.push(node, op.b)
            assert "older version" in op.delete(node, op.a)
    eventually(lambda: op.push(nodes[0], op.b) == UPDATED, 30)
    eventually(lambda: stored(op, nodes[2]) == {op.a.public, op.b.public})


def test_a_node_that_ran_alone_keeps_its_accounts_when_it_grows(env, op):
    first = op.start(env, 1)[0]
    op.push(first, op.a)
    first.stop()
    nodes = Cluster([first, *(env.server(name=name, start=False) for name in ("n2", "n3"))])
    op.configure(nodes)
    for node in nodes.start():
        eventually(lambda n=node: attempt(op, n, op.a) == "accepted", 30)


def test_full_without_a_log_is_refused(env, op):
    status, said = check(env, op.config().replace("MEMORY", FULL))
    assert status == 1 and "enable jetstream" in said
