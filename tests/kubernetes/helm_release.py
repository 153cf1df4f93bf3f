"""A release of the chart in a namespace of its own, with client pods at its fronts."""

import collections
import json
import os
import secrets
from pathlib import Path

import runner
import servers
from charts import CHART
from shell import ROOT, attempt, run

HARMLESS = ("calls", "reconnects")
ROLLOUT = ("statefulset/gannet", "daemonset/gannet-front-ocis")


def power(action: str, node: str) -> None:
    """Switches a node "off", or lets it "boot"."""
    run(ROOT / "tests/kubernetes/cluster", action, node.removeprefix("n"))


class Release:
    def __init__(self) -> None:
        if "PODS_KUBECONFIG" not in os.environ:
            raise runner.Missing("these tests need tests/kubernetes/run")
        self.namespace = "gannet-test-" + secrets.token_hex(3)
        self.scope = ["--kubeconfig", os.environ["PODS_KUBECONFIG"], "--namespace", self.namespace]
        self.kubectl("create", "namespace", self.namespace)
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")
        self.machines = [m["metadata"]["name"] for m in self.get("nodes")["items"] if not m["spec"].get("taints")]

    def kubectl(self, *words: object, manifest: dict | None = None) -> str:
        return run("kubectl", *self.scope, *words, input=json.dumps(manifest))

    def helm(self, *words: object) -> str:
        return run("helm", *self.scope, *words)

    def get(self, *words: str) -> dict:
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def upgrade(self, *settings: str, chart: Path = CHART) -> None:
        self.helm("upgrade", "--install", "--reuse-values", "gannet", chart, "--set", ",".join(settings))

    def settle(self) -> None:
        for name in ROLLOUT:
            self.kubectl("rollout", "status", name, "--timeout=300s")

    def start_client(self, name: str, machine: str) -> None:
        password = {"secretKeyRef": {"name": "gannet-passwords", "key": "account-ocis"}}
        container = {
            "name": "load",
            "image": "localhost/load:1",
            "imagePullPolicy": "Never",
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
            "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
            "env": [
                {"name": "NAME", "value": name},
                {"name": "PASSWORD", "valueFrom": password},
                {"name": "URL", "value": "nats://ocis:$(PASSWORD)@gannet-front-ocis:9233"},
            ],
        }
        security = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
        spec = {"nodeName": machine, "securityContext": security, "containers": [container]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
        self.kubectl("create", "-f", "-", manifest=pod)
        self.kubectl("wait", "--for=condition=Ready", f"pod/{name}", "--timeout=120s")

    def check_load(self, *expected: str) -> None:
        """Waits for more calls of the client "load". Since the last check it may have counted only these events."""
        counts: collections.Counter[str] = collections.Counter()

        def collect() -> int:
            path = f"/api/v1/namespaces/{self.namespace}/pods/load:8080/proxy/"
            counts.update(json.loads(self.kubectl("get", "--raw", path)))
            return counts["calls"]

        enough = collect() + 60
        servers.eventually(lambda: collect() > enough and all(counts[e] for e in expected), 90, "calls", every=1)
        events = {what for what in counts if what not in HARMLESS}
        assert events == set(expected), f"{counts}\n{self.logs()}"

    def logs(self) -> str:
        words = ["logs", "-l", "app.kubernetes.io/name=gannet", "--prefix", "--tail=60", "--ignore-errors"]
        return attempt("kubectl", *self.scope, *words).stdout

    def close(self) -> None:
        pods = attempt("kubectl", *self.scope, "describe", "pods").stdout
        (ROOT / "tests/out" / f"{self.namespace}.log").write_text(self.logs() + pods)
        self.kubectl("delete", "namespace", self.namespace, "--wait=false")
