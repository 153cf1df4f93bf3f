"""Each condition is produced, and `gannet doctor` names it."""

import hashlib
import http.server
import json
import pathlib
import subprocess
import threading
import time

import pytest

import certs
import monitoring
import servers
from monitoring import doctor, new_node
from ocis_service import ocis_node

DAY_S = 24 * 3600


def examine(env, *words):
    """Returns doctor's exit status, and the details of each condition as one text."""
    done = doctor(env.binary, "--json", *words)
    assert done.returncode < 3, done.stderr
    return done.returncode, {f["condition"]: " ".join(f["details"]) for f in json.loads(done.stdout)["findings"]}


def expect(env, node, condition, text):
    """Waits until doctor names the condition with this text. Returns its exit status."""

    def named():
        status, found = examine(env, node.url) if condition in node.conditions() else (0, {})
        return text in found.get(condition, "") and status

    return servers.eventually(named, 40, f"{condition} with {text!r}", every=0.1)


def test_troubles_of_one_node_are_seen_from_another(env):
    leader, follower, victim = nodes = monitoring.start(monitoring.cluster(env))
    client = leader.client()
    monitoring.stream(client, "S")
    monitoring.consumer(client, "S", "C")
    for node in nodes:
        node.wait_for(lambda found: not found, "health")
    for url in (follower.url, monitoring.system_url(follower)):
        done = doctor(env.binary, url)
        assert (done.returncode, done.stdout[:11]) == (0, "All is well"), done

    victim.faults.set("clock_s", 90)
    victim.faults.set("free_percent", 7)
    victim.faults.set("sync_ms", 150)
    for observer in (follower, victim):
        assert expect(env, observer, "clock_wrong", f"{victim.name} is 90 s ahead") == 1
    expect(env, follower, "disk_filling", f"{victim.name} has 716.8 MiB of 10.0 GiB")
    servers.eventually(lambda: client.js_pub("S") and "disk_slow" in follower.conditions(), 40, "slow", every=0.1)
    expect(env, follower, "disk_slow", f"on {victim.name}")
    servers.eventually(lambda: client.js_pub("S") and "DISK-SLOW" in victim.log(), 40, "a log line", every=0.1)
    quick = victim.metric("nats_gannet_sync_seconds_bucket", le="0.1")
    assert victim.metric("nats_gannet_sync_seconds_count") >= quick + 3

    victim.faults.set("sync_ms", 600_000)
    client.js_pub("S")
    client.js_pub("S")
    expect(env, follower, "follower_lags", f"{victim.name} is ")

    victim.kill()
    assert expect(env, follower, "node_down", victim.name) == 1
    leader.kill()
    assert expect(env, follower, "no_quorum", f"{follower.name} has no leader") == 2
    assert follower.metric("nats_gannet_condition", condition="no_quorum") == 1
    assert doctor(env.binary, follower.url, "--ignore", "no_quorum").returncode == 1


def test_two_open_nodes_of_two_versions(env, release):
    if release.level == env.level():
        pytest.skip("the release may be this version")
    new, old = nodes = monitoring.cluster(env, size=2, host="0.0.0.0")
    old.binary = release.binary
    monitoring.start(nodes)
    expect(env, new, "voter_count", "2 voters")
    expect(env, new, "cluster_port_open", new.name)
    expect(env, new, "mixed_versions", old.name)
    new.kill()
    assert "voter_count" in examine(env, "--store", new.store)[1]


def test_consumers_streams_certificate_and_backup(env):
    cert, key = certs.Authority(env.folder + "/ca").make("server", days=20)
    node = new_node(env, config=f'allow_non_tls: true\ntls {{ cert_file: "{cert}", key_file: "{key}" }}').start()
    client = node.client()
    monitoring.stream(client, "main-queue")
    monitoring.stream(client, "bounded", max_age=365 * DAY_S * 10**9, sources=[{"name": "main-queue"}])
    monitoring.request_all(client, [("main-queue", b"event")] * 10_001)
    monitoring.consumer(client, "main-queue", "stuck\x1b[2J", max_ack_pending=1)
    monitoring.consumer(client, "main-queue", "pull")
    monitoring.consumer(client, "main-queue", "push", deliver_subject="nowhere")
    monitoring.consumer(client, "main-queue", "paused", pause_until="2200-01-01T00:00:00Z")
    monitoring.consumer(client, "main-queue", "idle", deliver_policy="new")
    assert len(client.fetch("main-queue", "stuck\x1b[2J", 1)) == 1
    assert not {"certificate_expires", "no_recent_backup"} & node.conditions()

    node.faults.set("clock_s", 8 * DAY_S + 60)
    status, found = examine(env, node.url)
    found.pop("disk_slow", None)  # A loaded machine may have one.
    assert status == 1
    assert {condition: detail.split(" (")[0] for condition, detail in found.items()} == {
        "certificate_expires": "A certificate of n1 expires in 12.0 days.",
        "consumer_blocked": "stuck\x1b[2J of stream main-queue",
        "consumer_unattended": "pull of stream main-queue",
        "stream_unlimited": "main-queue",
        "no_recent_backup": "No backup is known, and the oldest stream is 8 days old.",
    }
    assert node.metric("nats_gannet_condition", condition="consumer_unattended") == 2
    assert node.metric("nats_gannet_condition", condition="stream_unlimited") == 1
    text = doctor(env.binary, node.url).stdout
    assert "stuck?[2J" in text and "Cause:" in text and "Action: Set a limit" in text

    pathlib.Path(node.store, "jetstream", "log", "last-backup").write_text(f"{int(time.time()) + 7 * DAY_S}\n")
    node.wait_for(lambda found: "no_recent_backup" not in found, "the backup")
    assert DAY_S <= node.metric("nats_gannet_backup_age_seconds") < 2 * DAY_S


def test_a_following_backup_that_stops_is_reported(env):
    node = new_node(env).start()
    server = f"nats://admin:secret@127.0.0.1:{node.port}"
    command = [env.binary, "backup", "--follow", "--dir", env.folder + "/backup", "--server", server]
    with subprocess.Popen(command) as tool:
        try:
            assert servers.eventually(lambda: node.metric("nats_gannet_backup_lag_seconds"), 60, "the metric") < 60
            assert "backup_lags" not in node.conditions()
        finally:
            tool.terminate()
    node.faults.set("clock_s", 120)
    node.wait_for(lambda found: "backup_lags" in found, "the condition")
    assert node.metric("nats_gannet_backup_lag_seconds") >= 120


@pytest.mark.parametrize("words", [[], ["--follow"]])
def test_the_error_of_a_backup_reaches_doctor_and_the_log(env, words):
    node = new_node(env).start()
    taken = pathlib.Path(env.folder, "a\nfile")
    taken.touch()
    assert "recent_error" not in node.conditions()
    server = f"nats://admin:secret@127.0.0.1:{node.port}"
    assert node.run("backup", *words, "--dir", str(taken / "backup"), "--server", server).returncode == 1
    node.wait_for(lambda found: "recent_error" in found, "the condition")
    assert "BACKUP-TOOL-FAILED" in doctor(env.binary, node.url).stdout
    assert any("file/backup" in line and "BACKUP-TOOL-FAILED" in line for line in node.log().splitlines())


def test_no_backup_is_asked_for_without_a_system_user(env, monkeypatch):
    accounts = monitoring.ACCOUNTS.replace("users: [{user: admin, password: secret}]", "")
    monkeypatch.setattr(monitoring, "ACCOUNTS", accounts)
    cert, key = certs.Authority(env.folder + "/ca").make("server", days=20)
    node = new_node(env, config=f'allow_non_tls: true\ntls {{ cert_file: "{cert}", key_file: "{key}" }}').start()
    monitoring.stream(node.client(), "S")
    node.faults.set("clock_s", 8 * DAY_S)
    found = examine(env, node.url)[1]
    assert "certificate_expires" in found  # The node has seen the days pass.
    assert "no_recent_backup" not in found


def test_the_time_of_a_backup_reaches_all_nodes_and_survives_a_restart(env):
    first, second = monitoring.start(monitoring.cluster(env, size=2))
    pathlib.Path(first.store, "jetstream", "log", "last-backup").write_text(f"{int(time.time()) - 9 * DAY_S}\n")
    monitoring.stream(first.client(), "S")
    expect(env, second, "no_recent_backup", "The last backup is 9 days old")
    saved = pathlib.Path(second.store, "jetstream", "log", "last-backup")
    servers.eventually(lambda: saved.exists() and saved.read_text(), 20, "the file")
    first.kill()
    second.kill()
    second.start(wait=False)
    assert servers.eventually(lambda: second.metric("nats_gannet_backup_age_seconds"), 20, "its age") >= 9 * DAY_S


def test_a_full_disk_is_critical(env):
    node = new_node(env).start()
    node.faults.set("free_percent", 2)
    assert expect(env, node, "disk_full", "n1 refuses publishes") == 2


def test_a_node_with_space_says_that_the_others_lack_it(env):
    nodes = monitoring.start(monitoring.cluster(env))
    for node in nodes[1:]:
        node.faults.set("free_percent", 2)
    expect(env, nodes[0], "disk_full", "n1 refuses publishes, as a majority is below disk_reserve")


def contents(folder):
    files = (path for path in pathlib.Path(folder).rglob("*") if path.is_file())
    return {path: (path.stat().st_mtime_ns, hashlib.md5(path.read_bytes()).digest()) for path in files}


def test_a_stopped_node_is_examined_without_a_change(env):
    node = new_node(env).start()
    client = node.client()
    monitoring.stream(client, "main-queue")
    monitoring.request_all(client, [("main-queue", b"event")] * 10_001)
    running = doctor(env.binary, "--store", node.store)
    assert running.returncode == 3 and "a running node uses it" in running.stderr
    aside = pathlib.Path(node.store, "jetstream", "damaged-20260101T000000a", "data")
    aside.mkdir(parents=True)
    (aside / "old.sst").write_bytes(bytes(1 << 20))
    expect(env, node, "quarantined_data", "n1 keeps 1.0 MiB")
    assert node.metric("nats_gannet_quarantines") == 1
    node.stop()

    before = contents(node.store)
    status, found = examine(env, "--store", node.store, "--ignore", "disk_filling")
    assert (status, set(found)) == (1, {"quarantined_data", "stream_unlimited"})
    assert contents(node.store) == before

    pathlib.Path(node.store, "jetstream", "data", "CURRENT").write_text("nonsense")
    before = contents(node.store)
    status, found = examine(env, "--store", node.store)
    assert status == 2 and "The state in" in found["corrupt_store"]
    assert contents(node.store) == before


def test_the_debug_port_is_found_by_the_settings_of_the_service(env):
    node = ocis_node(env, NATS_DEBUG_TOKEN="s3cret").start()
    done = node.run("doctor", "--ignore", "disk_filling", "--ignore", "disk_slow")
    assert (done.returncode, done.stdout[:11]) == (0, "All is well"), done
    done = doctor(env.binary, f"http://127.0.0.1:{node.http_port}")
    assert done.returncode == 3 and "NATS_DEBUG_TOKEN" in done.stderr


def test_doctor_passes_a_proxy_that_needs_http_1_1(env):
    node = new_node(env).start()

    class Proxy(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = json.dumps(node.json(self.path)).encode()
            chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (body[:9], body[9:], b""))
            passed = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks
            refused = b"HTTP/1.1 426 Upgrade Required\r\nContent-Length: 0\r\n\r\n"
            self.wfile.write(passed if self.request_version == "HTTP/1.1" else refused)

    with http.server.HTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.handle_request, daemon=True).start()
        done = doctor(env.binary, f"http://127.0.0.1:{proxy.server_port}")
    assert done.returncode < 2 and "n1" in done.stdout, done


def test_what_cannot_be_examined_ends_with_status_3(env):
    node = new_node(env).start()
    for words, reason in (
        ([f"http://127.0.0.1:{servers.free_port()}"], "cannot connect"),
        ([f"http://127.0.0.1:{node.port}"], "no usable HTTP answer"),
        ([f"{node.url}/elsewhere"], "no such endpoint"),
        ([f"nats://127.0.0.1:{node.port}"], "system account"),
        (["--store", env.folder], "not a store"),
        ([node.url, "--ignore", "nonsense"], "no condition"),
        ([node.url, "--store", node.store], "usage"),
    ):
        done = doctor(env.binary, *words)
        assert (done.returncode, done.stdout) == (3, "") and reason in done.stderr, done
