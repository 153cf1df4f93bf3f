"""The chart's real pods, while a client at each front counts its failed requests and the withdrawn instances."""

import contextlib
import os
import re

import pytest
import yaml
from helm_release import Release, needs_own_cluster, power

import certs
import servers
from charts import tls_secret
from shell import ROOT, run

pytestmark = pytest.mark.time_limit(900)
FRONTED = ["front.accounts={ocis}", "resources.requests.cpu=100m"]
NODES = "app.kubernetes.io/component=server"
RELEASED = "1ba43819"
TOKEN_SECONDS = 600  # Kubernetes issues no shorter ones.


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return certs.Authority(str(tmp_path_factory.mktemp("authority")))


def issue_certificate(pods, authority):
    pods.kubectl("apply", "-f", "-", manifest=tls_secret(authority, "clients", [f"gannet.{pods.namespace}.svc"]))


@pytest.fixture(scope="module")
def pods(authority):
    """Three nodes that have grown from one. Their certificate has one name, and the fronts log in with tokens."""
    with contextlib.closing(Release()) as result:
        issue_certificate(result, authority)
        settings = ["image.tag=test", "profile=ocis", "tls.clients.secretName=clients", "front.token=true"]
        result.upgrade("replicas=1", *FRONTED, *settings, f"podLabels.test={result.namespace}")
        result.helm("test", "gannet")
        result.settle()
        result.start_clients()
        result.upgrade("replicas=3")
        result.settle()
        yield result


@pytest.fixture(scope="module")
def short_tokens():
    """A second release, whose links no test interrupts. Its tokens age while the tests of the first one run."""
    with contextlib.closing(Release()) as result:
        tokens = ["front.token=true", f"front.tokenSeconds={TOKEN_SECONDS}"]
        result.upgrade(*FRONTED, "image.tag=test", "profile=ocis", *tokens)
        result.settle()
        result.start_clients()
        yield result


def test_fronts_log_in_with_tokens(short_tokens):
    short_tokens.check_load()
    assert "GANNET_HUB_PASSWORD" not in short_tokens.kubectl("get", "daemonset", "-o", "yaml")


def test_one_node_grows_to_three(pods):
    pods.check_load()
    pods.wait_for_test(True, "All is well")  # A new node misses its own route until DNS has its name.


def test_five_nodes_shrink_to_three_and_a_drain_follows_at_once(pods):
    pods.upgrade("replicas=5")
    pods.settle()
    machine = pods.get("pod", "gannet-2")["spec"]["nodeName"]
    servers.eventually(lambda: re.search(r"gannet-4 \S+ is a voter", pods.logs(NODES)), 60, "five voters", every=1)
    pods.upgrade("replicas=3")
    try:
        # A drain looks at all namespaces.
        only = f"--pod-selector=statefulset.kubernetes.io/pod-name=gannet-2,test={pods.namespace}"
        pods.kubectl("drain", machine, only, "--delete-emptydir-data", "--timeout=120s")
        pods.kubectl("wait", "--for=delete", "pod/gannet-3", "pod/gannet-4", "--timeout=120s")
        pods.check_load()
    finally:
        pods.kubectl("uncordon", machine)
    pods.settle()


def test_running_nodes_take_a_renewed_certificate(pods, authority):
    def ends():
        return {pods.page(f"gannet-{i}", 8222, "varz")["tls_cert_not_after"] for i in range(3)}

    def containers():
        return [pod["status"]["containerStatuses"][0]["containerID"] for pod in pods.get("pods", "-l", NODES)["items"]]

    old, running = ends(), containers()
    issue_certificate(pods, authority)
    servers.eventually(lambda: not ends() & old, 240, "the new certificate on all nodes", every=2)
    pods.helm("test", "gannet")
    pods.check_load()
    assert containers() == running


def test_the_fronts_roll_and_log_no_error(pods):
    pods.kubectl("rollout", "restart", "daemonset/gannet-front-ocis")
    pods.settle()
    pods.check_load()
    assert pods.get("events", "--field-selector=reason=FailedPreStopHook")["items"] == []
    assert "[ERR]" not in pods.logs()


@pytest.mark.parametrize("update", range(int(os.environ.get("PODS_UPDATES", "1"))))
def test_the_nodes_roll_with_a_renewed_certificate(pods, authority, update):
    issue_certificate(pods, authority)
    pods.kubectl("rollout", "restart", "statefulset/gannet")
    pods.settle()
    pods.check_load()
    assert "[ERR]" not in pods.logs()


def test_a_killed_client_leaves_the_registry(pods):
    pods.start_client("killed", pods.machines[1])
    pods.kubectl("delete", "pod", pods.clients.pop(), "--grace-period=0", "--force")
    pods.check_load("withdrawn killed")


def test_a_deleted_volume_is_replaced(pods):
    old = pods.get("pvc", "data-gannet-0")["spec"]["volumeName"]
    pods.kubectl("delete", "pvc", "data-gannet-0", "--wait=false")
    pods.kubectl("delete", "pod", "gannet-0")
    pods.kubectl("wait", "--for=create", "--for=condition=Ready", "pod/gannet-0", "--timeout=240s")
    pods.settle()
    pods.check_load()
    assert pods.get("pvc", "data-gannet-0")["spec"]["volumeName"] != old


def test_fronts_come_back_with_new_tokens_when_theirs_expire(short_tokens):
    def expired():
        return set(re.findall(r'"(gannet-front\S+)" closed: .*Expired', short_tokens.logs(NODES, 1000)))

    fronts = len(short_tokens.machines)
    servers.eventually(lambda: len(expired()) == fronts, TOKEN_SECONDS + 60, "the end of each token", every=5)
    short_tokens.check_load()
    short_tokens.helm("test", "gannet")


def test_a_power_cut_withdraws_that_machines_client_and_fails_helm_test(pods):
    needs_own_cluster("can switch a machine off")
    machine = pods.machines[2]
    pods.check_load()
    lost = pods.clients.pop()
    power("off", machine)
    try:
        pods.check_load(f"withdrawn {lost}")
        pods.kubectl("cordon", machine)
        pods.wait_for_test(False, "(front_missing)")
    finally:
        power("boot", machine)
        pods.kubectl("uncordon", machine)
        # The machine's old state counts until its kubelet reports. While it is tainted, the next release would put two
        # nodes on another machine, where Kubernetes does not start them again.
        pods.kubectl("wait", "--for=jsonpath={.status.phase}=Failed", f"pod/{lost}", "--timeout=240s")
        servers.eventually(lambda: not pods.get("node", machine)["spec"].get("taints"), 120, "its return", every=1)
    pods.settle()
    pods.wait_for_test(True)
    pods.check_load()


def test_the_upgrade_from_the_released_chart_and_image(tmp_path):
    script = 'git archive "$0" deploy/helm/gannet deploy/monitoring | tar -xC "$1"'
    run("sh", "-ec", script, RELEASED, tmp_path, cwd=ROOT)
    with contextlib.closing(Release()) as pods:
        pods.upgrade(*FRONTED, chart=tmp_path / "deploy/helm/gannet")
        pods.settle()
        pods.start_clients()
        pods.upgrade("image.tag=test")
        pods.settle()
        pods.check_load()
        pods.helm("test", "gannet")


def test_the_manuals_commands_work_as_pasted(tmp_path):
    with contextlib.closing(Release()) as pods:
        assert "Succeeded" in pods.paste("helm install")
        pods.paste("messagingSystem", tmp_path)
        values = yaml.safe_load((tmp_path / "ocis-values.yaml").read_text())
        pods.start_client("load", pods.machines[0], values["messagingSystem"]["external"]["endpoint"])
        pods.check_load()
        needs_own_cluster("is known to allow larger volumes")
        pods.paste("--cascade=orphan")
        pods.settle()
        pods.check_load()
        sizes = [claim["spec"]["resources"]["requests"]["storage"] for claim in pods.get("pvc")["items"]]
        assert sizes == ["50Gi"] * 3
