"""/metrics, the alert rules and the dashboard."""

import json
import re
import subprocess

import pytest

import monitoring
import monitoring_docs
import servers
from monitoring import new_node

MONITORING = monitoring_docs.ROOT / "deploy/monitoring"

# The names that the four dashboards of prometheus-nats-exporter query. Two use the prefix nats_ for all of them.
EXPORTER_NAMES = {
    "gnatsd_varz_": "connections cpu mem in_bytes in_msgs out_bytes out_msgs slow_consumers subscriptions "
    "jetstream_config_max_memory jetstream_config_max_storage jetstream_stats_memory jetstream_stats_storage",
    "jetstream_server_": "total_streams total_consumers",
    "jetstream_stream_": "last_seq total_bytes total_messages",
    "jetstream_consumer_": "num_pending num_ack_pending delivered_consumer_seq",
}


def promtool(*words, text=None):
    command = [monitoring.program("promtool"), *map(str, words)]
    done = subprocess.run(command, input=text, capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, (done.stdout + done.stderr).decode()


def series(node):
    """Returns each sample as its name and labels."""
    lines = node.text("/metrics").split("\n")
    return [line.rsplit(" ", 1)[0] for line in lines if line and not line.startswith("#")]


def populate(node):
    client = node.client()
    monitoring.stream(client, "S")
    monitoring.stream(client, "full", max_msgs=1, discard="new", sources=[{"name": "S"}])
    monitoring.stream(client, 'mirror"é', mirror={"name": "S"})
    monitoring.consumer(client, "S", "C")
    for _ in range(3):
        client.js_pub("S")
    client.double_ack(client.fetch("S", "C", 3)[0])
    return client


@pytest.fixture
def node(env):
    started = new_node(env).start()
    servers.eventually(lambda: started.metric("nats_gannet_disk_free_bytes"), 20, "the disk's figures")
    return started


def test_promtool_accepts_the_metrics(node):
    client = populate(node)
    body = b'{"stream_name": "S", "config": {"ack_policy": "explicit"}}'
    client.send(b"PUB $JS.API.CONSUMER.CREATE.S.not\xffutf8 reply %d\r\n%s\r\n" % (len(body), body))
    client.api("STREAM.INFO.S")
    promtool("check", "metrics", text=node.text("/metrics").encode())
    found = series(node)
    assert len(found) == len(set(found))


def test_by_account_has_sums_in_place_of_streams_and_consumers(node):
    client = node.client()
    for name in ("A", "B"):
        monitoring.stream(client, name)
        monitoring.consumer(client, name, "C")
        for _ in range(3):
            client.js_pub(name)
    client.fetch("A", "C", 1)
    text = node.text("/metrics?by=account")
    assert "stream_name=" not in text
    for name, value in {"streams": 2, "consumers": 2, "messages": 6, "pending": 5, "ack_pending": 1}.items():
        assert f'\nnats_gannet_account_{name}{{server_name="n1",account="APP"}} {value}\n' in text
    assert node.get("/metrics?by=stream").status == 400


def test_values_of_streams_consumers_and_the_node(node):
    client = populate(node)
    client.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", b"1", client.sub("waiting").subject)
    servers.eventually(lambda: node.metric("nats_consumer_num_waiting", consumer_name="C") == 1, 20, "a waiting pull")
    servers.eventually(lambda: node.metric("nats_stream_source_lag", source_name="S") == 2, 20, "the source's lag")
    servers.eventually(lambda: node.metric("nats_stream_mirror_lag", stream_name='mirror\\"é') == 0, 20, "the mirror")
    assert node.metric("nats_gannet_raft_role", role="leader") == node.metric("nats_gannet_raft_voters") == 1
    assert node.metric("nats_gannet_disk_size_bytes") == 10 << 30
    assert 0 < node.metric("nats_gannet_memory_budget_used_bytes") < node.metric("nats_gannet_memory_budget_bytes")
    assert node.metric("nats_gannet_backup_age_seconds") is None
    for histogram in ("sync", "commit", "apply", "loop_turn"):
        assert node.metric(f"nats_gannet_{histogram}_seconds_count") >= 3
        assert node.metric(f"nats_gannet_{histogram}_seconds_sum") > 0
    node.faults.set("clock_s", 1000)
    for event in ("ack", "delivery"):
        assert 1000 <= node.metric(f"nats_consumer_last_{event}_seconds", consumer_name="C") < 1200


def test_the_dashboards_of_the_exporter_find_their_names(node):
    populate(node)
    names = {sample.split("{")[0] for sample in series(node)}
    wanted = {prefix + name for prefix, all_names in EXPORTER_NAMES.items() for name in all_names.split()}
    assert wanted | {"nats_" + name.split("_", 1)[1] for name in wanted} <= names


def test_released_series_stay_and_new_ones_survive_a_restart(env, release):
    def by_label_names(samples):
        return {(s.split("{")[0], label) for s in samples for label, _ in servers.LABEL.findall(s)}

    node = new_node(env)
    node.binary = release.binary
    populate(node.start())
    released = series(node)
    node.stop()
    node.binary = env.binary
    runs = []
    for _ in range(2):
        node.start()
        servers.eventually(lambda: node.metric("nats_gannet_disk_free_bytes"), 20, "the disk's figures")
        runs.append(series(node))
        node.stop()
    assert by_label_names(released) <= by_label_names(runs[0])
    assert all('server_name="n1"' in sample for sample in runs[0] if not sample.startswith("nats_account_"))
    first, second = ({sample for sample in run if "server_id=" not in sample} for run in runs)
    assert first == second and 'nats_gannet_sync_seconds_count{server_name="n1"}' in first


def test_alert_rules(env, node):
    promtool("test", "rules", MONITORING / "alerts_test.yml")
    conditions = [c for c in json.loads(monitoring.doctor(env.binary, "--list").stdout) if "alert_for" in c]
    scraped = [sample for sample in series(node) if sample.startswith("nats_gannet_condition{")]

    def case(condition):
        """Only this condition holds, so only its alert fires."""
        values = {True: "1x20", False: "0x20"}
        labels = f'{{alertname="{monitoring_docs.alert_name(condition)}", severity="{condition["severity"]}"}}'
        firing = 'sum by (alertname, severity) (ALERTS{alertstate="firing"})'
        return {
            "interval": "5m",
            "input_series": [{"series": s, "values": values[f'"{condition["condition"]}"' in s]} for s in scraped],
            "promql_expr_test": [{"expr": firing, "eval_time": "70m", "exp_samples": [{"labels": labels, "value": 1}]}],
        }

    tests = {"rule_files": [str(MONITORING / "alerts.yml")], "evaluation_interval": "5m"}
    promtool("test", "rules", env.file("each.yml", json.dumps(tests | {"tests": [case(c) for c in conditions]})))


def test_the_dashboard_asks_valid_queries_for_metrics_that_exist(env, node):
    dashboard = json.loads((MONITORING / "dashboard.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    known = set(re.findall(r"^# TYPE (\S+)", node.text("/metrics"), re.M))
    asked = {name.removesuffix("_bucket") for query in queries for name in re.findall(r"\bnats_\w+", query)}
    assert len(asked) > 15 and asked <= known
    rules = [{"record": f"q{i}", "expr": q.replace("$__rate_interval", "1m")} for i, q in enumerate(queries)]
    promtool("check", "rules", env.file("queries.yml", json.dumps({"groups": [{"name": "all", "rules": rules}]})))
