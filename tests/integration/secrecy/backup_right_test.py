"""backup_users: which users of the system account may back up and restore."""

import re
from pathlib import Path

import pytest

import backups
import leaves
import natsraw
import planted
from servers import eventually, free_port

MANUAL = Path(__file__).parents[3] / "deploy/docs/backup.md"
RESTRICTED = "backup_users: [admin]\n"


def config(setting=""):
    """Returns a config whose user `monitor` has the permissions that the manual gives."""
    permissions = re.search(r"^ *permissions \{.*?^ *\}", MANUAL.read_text(), re.S | re.M)[0]
    return f"""{setting}jetstream {{ store_dir: STORE, domain: here }}
accounts {{
  A {{ jetstream: enabled, users: [{{user: a, password: a}}] }}
  $SYS {{ users: [{{user: admin, password: admin}}, {{user: other, password: other}},
                 {{user: service, password: service, permissions: {{allow_responses: true, publish: "mine"}}}},
                 {{user: monitor, password: monitor, {permissions}}}] }}
}}"""


@pytest.fixture
def node(env):
    env.only_gannet()
    started = env.server(start=False).configure(config()).start()
    backups.login(started).api("STREAM.CREATE.S", {"name": "S"})
    return started


def denied(client, subject):
    client.errors.clear()
    client.pub(subject, b"", reply="_INBOX.x")
    client.flush()
    return any("Permissions Violation" in error for error in client.errors)


def received(client, sub):
    client.flush()
    messages = []
    with pytest.raises(natsraw.Timeout):
        while True:
            messages.append(sub.next(0.2))
    return messages


def test_backup_users_alone_back_up_restore_and_see_the_data(env, node):
    secret = planted.text()
    owner = backups.login(node)
    owner.js_pub("S", secret)
    other = node.login("other", "other")
    everything = other.sub(">")

    def seen():
        return any(secret[4:20].encode() in message.data for message in received(other, everything))

    def tool(name, user, folder, status=0):
        return backups.tool(env, name, "--server", backups.url(node, user), "--dir", env.folder + folder, status=status)

    tool("backup", "other", "/open")
    assert not seen() and "backup_unrestricted" in node.conditions()

    node.reload(config(RESTRICTED))
    assert "backup_unrestricted" not in node.conditions()
    assert "Permissions Violation" in tool("backup", "other", "/refused", status=1)
    tool("backup", "admin", "/backup")
    owner.api("STREAM.DELETE.S")
    tool("restore", "other", "/backup", status=1)
    assert denied(other, "$JS.here.API.ACCOUNT.RESTORE.S")
    tool("restore", "admin", "/backup")
    assert backups.messages(owner, "S")
    assert not seen()
    assert other.request("$SYS.REQ.SERVER.PING").json()["server"]["name"] == node.name

    answer = node.login("admin", "admin").request("$SYS.REQ.BACKUP.OPEN")
    assert b"other users could read" in answer.data
    node.reload(config("backup_users: []\n"))
    tool("backup", "admin", "/backup", status=1)


def test_only_the_connection_that_opened_a_checkpoint_reads_it(node):
    admin, other = node.login("admin", "admin"), node.login("other", "other")
    manifest = admin.request("$SYS.REQ.BACKUP.OPEN", timeout=20).data
    first_file = manifest[9:17] + bytes(4)  # The checkpoint's id, and the number of the file.
    assert b"another connection" in other.request("$SYS.REQ.BACKUP.DIGEST", first_file).data
    assert admin.request("$SYS.REQ.BACKUP.DIGEST", first_file).data[:1] == b"+"


def test_neither_a_backup_nor_a_restore_crosses_a_link_of_the_system_account(env, node):
    port, secret = free_port(), planted.text()
    hub = leaves.start(env, "hub", config().replace("here", "there") + "\n" + leaves.listens(port))
    node.reload(config() + "\n" + leaves.dials(port, 'account: "$SYS"', "other:other"))
    leaves.wait_links(hub)
    owner, admin, far = backups.login(node), node.login("admin", "admin"), hub.login("other", "other")
    owner.js_pub("S", secret)
    everything = far.sub(">")
    leaves.reach(admin, far)
    where = "--server", backups.url(node, "admin"), "--dir", env.folder + "/backup"
    backups.tool(env, "backup", *where)
    owner.api("STREAM.DELETE.S")
    backups.tool(env, "restore", *where)
    leaves.reach(admin, far)
    assert not [m for m in everything.msgs if secret[4:20].encode() in m.data or "REQ.BACKUP" in m.subject]


def test_a_reply_subject_does_not_give_the_right(node):
    node.reload(config(RESTRICTED))
    service = node.login("service", "service")
    requests = service.sub("mine")
    for reply, refused in (("_INBOX.y", False), ("$SYS.REQ.BACKUP.OPEN", True)):
        service.pub("mine", reply=reply)
        assert denied(service, requests.next().reply) == refused


def test_the_manuals_monitoring_user_changes_nothing(env, node):
    node.reload(config(RESTRICTED))
    monitor = node.login("monitor", "monitor")
    server = monitor.request("$SYS.REQ.SERVER.PING.VARZ").json()["server"]["id"]
    assert monitor.request("$SYS.REQ.ACCOUNT.A.JSZ").json()["data"]
    eventually(lambda: node.run("doctor", backups.url(node, "monitor")).returncode == 0, 20, "doctor")
    for subject in ("$JS.API.ACCOUNT.PURGE.A", "$JS.API.SERVER.REMOVE", f"$SYS.REQ.SERVER.{server}.LDM"):
        assert denied(monitor, subject)
    monitor.pub("$SYS.REQ.SERVER.PING.LDM", b'{"cid": 1}', reply="_INBOX.x")
    monitor.pub("$SYS.REQ.SERVER.PING.RELOAD", reply="_INBOX.x")
    monitor.pub("$SYS.REQ.SERVER.PING", reply="$JS.API.ACCOUNT.PURGE.A")
    monitor.request("$SYS.REQ.SERVER.PING")
    assert backups.login(node).api("STREAM.NAMES")["streams"] == ["S"]
    assert node.log().count("Reloaded server configuration") == 1
