"""The chart's real pods, while a client at a front counts each failed request."""

import contextlib
import os
import re

import pytest
from helm_release import Release, power

import certs
import runner
import servers
from charts import tls_secret
from shell import ROOT, attempt, run

pytestmark = pytest.mark.time_limit(900)
FRONTED = ["front.accounts={ocis}", "resources.requests.cpu=100m"]
RELEASED = "1ba43819"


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
        result.upgrade("replicas=1", *FRONTED, *settings)
        result.helm("test", "gannet")
        result.settle()
        result.start_client("load", result.machines[0])
        result.upgrade("replicas=3")
        result.settle()
        yield result


def test_one_node_grows_to_three(pods):
    pods.check_load()
    # A new node misses its own route until DNS has its name.
    servers.eventually(lambda: "All is well" in pods.helm("test", "gannet", "--logs"), 90, "no finding", every=1)


def test_five_nodes_shrink_to_three_and_a_drain_follows_at_once(pods):
    pods.upgrade("replicas=5")
    pods.settle()
    machine = pods.get("pod", "gannet-2")["spec"]["nodeName"]
    servers.eventually(lambda: re.search(r"gannet-4 \S+ is a voter", pods.logs()), 60, "five voters", every=1)
    pods.upgrade("replicas=3")
    try:
        only = "--pod-selector=statefulset.kubernetes.io/pod-name=gannet-2"
        pods.kubectl("drain", machine, only, "--delete-emptydir-data", "--timeout=120s")
        pods.kubectl("wait", "--for=delete", "pod/gannet-3", "pod/gannet-4", "--timeout=120s")
        pods.check_load()
    finally:
        pods.kubectl("uncordon", machine)
    pods.settle()


def test_the_fronts_roll_and_log_no_error(pods):
    pods.kubectl("rollout", "restart", "daemonset/gannet-front-ocis")
    pods.settle()
    pods.check_load()
    assert pods.get("events", "--field-selector=reason=FailedPreStopHook")["items"] == []


@pytest.mark.parametrize("update", range(int(os.environ.get("PODS_UPDATES", "1"))))
def test_the_nodes_roll_with_a_renewed_certificate(pods, authority, update):
    issue_certificate(pods, authority)
    pods.kubectl("rollout", "restart", "statefulset/gannet")
    pods.settle()
    pods.check_load()
    assert "[ERR]" not in pods.logs()


def test_a_killed_client_leaves_the_registry(pods):
    pods.start_client("killed", pods.machines[1])
    pods.kubectl("delete", "pod", "killed", "--grace-period=0", "--force")
    pods.check_load("withdrawn killed")


def test_a_deleted_volume_is_replaced(pods):
    pods.kubectl("delete", "pvc", "data-gannet-0", "--wait=false")
    pods.kubectl("delete", "pod", "gannet-0")
    pods.kubectl("wait", "--for=create", "--for=condition=Ready", "pod/gannet-0", "--timeout=240s")
    pods.settle()
    pods.check_load()


def test_a_power_cut_withdraws_that_machines_client_and_fails_helm_test(pods):
    if "PODS_OWN_CLUSTER" not in os.environ:
        raise runner.Missing("only a machine of the test's own cluster can be switched off")
    machine = pods.machines[-1]
    pods.start_client("lost", machine)
    power("off", machine)
    try:
        pods.check_load("withdrawn lost")
        pods.kubectl("cordon", machine)

        def reported():
            done = attempt("helm", *pods.scope, "test", "gannet", "--logs")
            return done.returncode != 0 and "front_missing" in done.stdout

        servers.eventually(reported, 120, "a report of the front", every=1)
    finally:
        power("boot", machine)
        pods.kubectl("uncordon", machine)
    pods.settle()
    pods.check_load()


def test_the_upgrade_from_the_released_chart_and_image(tmp_path):
    script = 'git archive "$0" deploy/helm/gannet deploy/monitoring | tar -xC "$1"'
    run("sh", "-ec", script, RELEASED, tmp_path, cwd=ROOT)
    with contextlib.closing(Release()) as pods:
        pods.upgrade(*FRONTED, chart=tmp_path / "deploy/helm/gannet")
        pods.settle()
        pods.start_client("load", pods.machines[0])
        pods.upgrade("image.tag=test")
        pods.settle()
        pods.check_load()
        pods.helm("test", "gannet")
