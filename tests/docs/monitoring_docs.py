#!/usr/bin/env python3
"""Writes the files that are generated from the tables of metrics and conditions.

usage: tests/docs/monitoring_docs.py [PATH_OF_GANNET]

The program tells the tables: HELP and TYPE lines of /metrics, and `gannet doctor --list`.
manual_test.py checks that the files in the repository are up to date.
"""

import json
import pathlib
import re
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))

import monitoring  # noqa: E402
import runner  # noqa: E402
import servers  # noqa: E402

ALERTS = ROOT / "deploy/helm/gannet/files/alerts.yml"
METRICS_PAGE = ROOT / "deploy/docs/metrics.md"
CONDITIONS_PAGE = ROOT / "deploy/docs/conditions.md"
MARK = "<!-- The rest of this page is written by tests/docs/monitoring_docs.py. -->\n"

# The first pattern that matches a name decides its section.
SECTIONS = (
    ("Consumers", r"nats_(gannet_)?consumer_"),
    ("Streams", r"nats_(gannet_)?stream_"),
    ("Accounts", r"nats_account_"),
    ("The node and its cluster", r"nats_gannet_"),
    ("The node, under the exporter's names", r"nats_"),
)

UNREACHABLE = """\
      - alert: GannetUnreachable
        expr: up == 0 and on (job, instance) max_over_time(nats_gannet_build_info[1d])
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A node does not answer scrapes"
          description: "{{ $labels.instance }} is stopped or unreachable. If all nodes are, no other alert can fire."
          action: "Start the node, or repair the network between it and Prometheus."
      - alert: GannetGone
        expr: max by (job, namespace) (max_over_time(nats_gannet_build_info[1d])) unless on (job, namespace) up
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No node of the cluster is left to scrape"
          description: "Prometheus finds none of the nodes any more. Their pods are deleted or pending."
          action: "Look at the StatefulSet's events. After a deliberate removal the alert ends within a day."
"""

Condition = dict[str, str]


def alert_name(condition: Condition) -> str:
    return "Gannet" + condition["condition"].title().replace("_", "")


def alert_rule(condition: Condition) -> str:
    # One node that is cut off has no quorum, while the others still serve. They report it as down.
    aggregate = "min" if condition["condition"] == "no_quorum" else "max"
    return f"""\
      - alert: {alert_name(condition)}
        expr: {aggregate} by (job, namespace) (nats_gannet_condition{{condition="{condition["condition"]}"}}) > 0
        for: {condition["alert_for"]}
        labels:
          severity: {condition["severity"]}
        annotations:
          summary: {json.dumps(condition["title"])}
          description: {json.dumps(condition["cause"] + " `gannet doctor` and the status page give the details.")}
          action: {json.dumps(condition["action"])}
"""


def alerts(conditions: list[Condition]) -> str:
    head = "# Written by tests/docs/monitoring_docs.py from broker/monitor/status/findings.c.\n"
    rules = "".join(alert_rule(condition) for condition in conditions if "alert_for" in condition)
    return f"{head}groups:\n  - name: gannet\n    rules:\n{UNREACHABLE}{rules}"


def conditions_table(conditions: list[Condition]) -> str:
    rows = [
        f"| `{c['condition']}` | {c['severity']} | {c.get('alert_for', 'no alert')} | {c['cause']} | {c['action']} |\n"
        for c in conditions
    ]
    return "\n| condition | severity | alert after | meaning | what to do |\n|---|---|---|---|---|\n" + "".join(rows)


def metrics_tables(scrape: str) -> str:
    families = re.findall(r"^# HELP (\S+) (.*)\n# TYPE \1 (\S+)$", scrape, re.M)
    aliases = {"nats_" + name.split("_", 1)[1]: name for name, _, _ in families if not name.startswith("nats_")}
    rows: dict[str, list[str]] = {title: [] for title, _ in SECTIONS}
    for name, meaning, kind in families:
        title = next((title for title, pattern in SECTIONS if re.match(pattern, name)), None)
        also = f" Also as `{aliases[name]}`." if name in aliases else ""
        if title is not None:
            rows[title].append(f"| `{name}` | {kind} | {meaning}{also} |\n")
    order = [SECTIONS[i][0] for i in (3, 1, 0, 2, 4)]
    return "".join(f"\n## {t}\n\n| name | type | meaning |\n|---|---|---|\n{''.join(rows[t])}" for t in order)


def with_rest(page: pathlib.Path, rest: str) -> str:
    return page.read_text().split(MARK)[0] + MARK + rest


def generate(node: servers.Node) -> dict[pathlib.Path, str]:
    """Returns what each generated file should contain. The node is running."""
    conditions = json.loads(monitoring.doctor(node.binary, "--list").stdout)
    return {
        ALERTS: alerts(conditions),
        METRICS_PAGE: with_rest(METRICS_PAGE, metrics_tables(node.text("/metrics"))),
        CONDITIONS_PAGE: with_rest(CONDITIONS_PAGE, conditions_table(conditions)),
    }


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        env = runner.Env(sys.argv[1] if len(sys.argv) > 1 else str(ROOT / "build/gannet"), folder)
        try:
            for path, text in generate(monitoring.new_node(env).start()).items():
                path.write_text(text)
        finally:
            env.close()


if __name__ == "__main__":
    main()
