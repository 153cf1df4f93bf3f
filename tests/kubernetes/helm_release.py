"""A release of the chart in a namespace of its own, with client pods at its fronts."""

import collections
import json
import os
import re
import secrets
from pathlib import Path

import runner
import servers
from charts import CHART
from shell import ROOT, attempt, manual_block, run

HARMLESS = ("calls", "reconnects")
ROLLOUT = ("statefulset/gannet", "daemonset/gannet-front-ocis")
FRONT_URL = "nats://ocis:$(PASSWORD)@gannet-front-ocis:9233"


def needs_own_cluster(why: str) -> None:
    if "PODS_OWN_CLUSTER" not in os.environ:
        raise runner.Missing(f"only the test's own cluster {why}")


def power(action: str, node: str) -> None:
    """Switches a node "off", or lets it "boot"."""
    run(ROOT / "tests/kubernetes/cluster", action, node.removeprefix("n"))


class Release:
    def __init__(self) -> None:
        if "PODS_KUBECONFIG" not in os.environ:
            raise runner.Missing("these tests need tests/kubernetes/run")
        self.namespace = "gannet-test-" + secrets.token_hex(3)
        self.scope = ["--kubeconfig", os.environ["PODS_KUBECONFIG"], "--namespace", self.namespace]
        self.clients: list[str] = []
        self.kubectl("create", "namespace", self.namespace)
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")
        nodes = self.get("nodes")["items"]
        self.machines = [m["metadata"]["name"] for m in nodes if not m["spec"].get("taints")]

    def kubectl(self, *words: object, manifest: dict | None = None) -> str:
        return run("kubectl", *self.scope, *words, input=json.dumps(manifest))

    def helm(self, *words: object) -> str:
        return run("helm", *self.scope, *words)

    def get(self, *words: str) -> dict:
        return json.loads(self.kubectl("get", *words, "-o", "json"))

    def page(self, pod: str, port: int, path: str = "") -> dict:
        proxy = f"/api/v1/namespaces/{self.namespace}/pods/{pod}:{port}/proxy/"
        return json.loads(self.kubectl("get", "--raw", proxy + path))

    def paste(self, containing: str, folder: Path = ROOT) -> str:
        """Runs a block of the manual's page, in this release's namespace."""
        script = manual_block("kubernetes.md", containing).replace("REGISTRY", "localhost").replace("TAG", "test")
        script = re.sub(r"(?<=-n )gannet|(?<=--namespace )gannet|(?<=\.)gannet(?=\.svc)", self.namespace, script)
        return run("sh", "-ec", script, cwd=folder, env=os.environ | {"KUBECONFIG": os.environ["PODS_KUBECONFIG"]})

    def upgrade(self, *settings: str, chart: Path = CHART) -> None:
        self.helm("upgrade", "--install", "--reuse-values", "gannet", chart, "--set", ",".join(settings))

    def settle(self) -> None:
        for name in ROLLOUT:
            self.kubectl("rollout", "status", name, "--timeout=300s")

    def wait_for_test(self, passes: bool, text: str = "") -> None:
        """Repeats `helm test` until it has that result and says the text."""
        said = [""]

        def test() -> bool:
            done = attempt("helm", *self.scope, "test", "gannet", "--logs")
            said[0] = done.stdout + done.stderr
            return (done.returncode == 0) == passes and text in done.stdout

        try:
            servers.eventually(test, 120, f"a helm test that {'passes' if passes else 'fails'}", every=1)
        finally:
            print(said[0])

    def start_client(self, name: str, machine: str, url: str = FRONT_URL) -> None:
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
                {"name": "URL", "value": url},
            ],
        }
        security = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
        # A restart would lose the counts.
        spec = {"nodeName": machine, "restartPolicy": "Never", "securityContext": security, "containers": [container]}
        metadata = {"name": name, "labels": {"app.kubernetes.io/name": "load"}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
        self.kubectl("create", "-f", "-", manifest=pod)
        self.kubectl("wait", "--for=condition=Ready", f"pod/{name}", "--timeout=120s")
        self.clients.append(name)

    def start_clients(self) -> None:
        """Starts one on each of three machines, named after its place in `machines`."""
        for index, machine in enumerate(self.machines[:3]):
            self.start_client(f"load{index}", machine)

    def check_load(self, *expected: str) -> None:
        """Waits for more calls of each client. Since the last check each must have counted exactly these events."""
        counts = {client: collections.Counter(self.page(client, 8080)) for client in self.clients}
        enough = {client: counts[client]["calls"] + 60 for client in self.clients}

        def has_enough(client: str) -> bool:
            counts[client].update(self.page(client, 8080))
            return counts[client]["calls"] > enough[client] and all(counts[client][e] for e in expected)

        for client in self.clients:
            servers.eventually(lambda client=client: has_enough(client), 90, f"calls of {client}", every=1)
        for client in self.clients:
            assert set(counts[client]) - set(HARMLESS) == set(expected), f"{counts}\n{self.logs()}"

    def logs(self, selector: str = "app.kubernetes.io/name", lines: int = 60) -> str:
        words = ["logs", "-l", selector, "--prefix", f"--tail={lines}", "--ignore-errors"]
        return attempt("kubectl", *self.scope, *words).stdout

    def close(self) -> None:
        pods = attempt("kubectl", *self.scope, "describe", "pods").stdout
        (ROOT / "tests/out" / f"{self.namespace}.log").write_text(self.logs(lines=1000) + pods)
        self.kubectl("delete", "namespace", self.namespace, "--wait=false")
