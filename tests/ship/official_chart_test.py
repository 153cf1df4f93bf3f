"""The official nats chart with Gannet's image. NATS_CHART names the chart's folder."""

import os
from pathlib import Path

import pytest

import certs
import natsraw
import runner
import servers
from charts import render, tls_secret
from kubelet import StatefulSet
from shell import TOOLS

IMAGE = {"container": {"image": {"repository": "localhost/gannet", "tag": "root"}}}
JETSTREAM = {"cluster": {"enabled": True}, "jetstream": {"enabled": True, "memoryStore": {"enabled": True}}}


@pytest.fixture
def chart():
    if not os.environ.get("NATS_CHART"):
        raise runner.Skip("give tests/ship/run the folder of the official nats chart")
    return Path(os.environ["NATS_CHART"])


def test_full_its_defaults_pass_the_probes_and_route_a_message(chart, engine, rootfs):
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(render(IMAGE, chart, "nats"))
    assert nodes.alive()
    client = natsraw.Client(4222, nodes.pods[0].container.address)
    subscription = client.sub("a")
    client.pub("a", "hello")
    assert subscription.next().data == b"hello"
    client.close()
    nodes.rolling_restart()


@pytest.mark.time_limit(400)
def test_full_the_image_without_root_needs_only_an_fs_group(chart, engine, rootfs):
    security = {"merge": {"spec": {"securityContext": {"fsGroup": 1000}}}}
    nodes = StatefulSet(engine, rootfs)
    nodes.apply(render({**IMAGE, "config": JETSTREAM, "podTemplate": security}, chart, "nats"))
    with engine.load(rootfs, "nats://nats:4222") as report:
        nodes.rolling_restart()
    assert report["Reconnects"] >= 6


@pytest.mark.time_limit(400)
def test_full_tls_auth_reloader_and_exporter_in_a_rolling_restart(chart, engine, rootfs):
    authority = certs.Authority(str(engine.folder))
    given = [tls_secret(authority, "clients", ["nats"]), tls_secret(authority, "nodes", ["*.nats-headless"])]
    users = [{"user": "ocis", "password": "first"}]
    config = {
        **JETSTREAM,
        "cluster": {
            "enabled": True,
            "routeURLs": {"user": "route", "password": "secret"},
            "tls": {"enabled": True, "secretName": "nodes"},
        },
        "nats": {"tls": {"enabled": True, "secretName": "clients"}},
        "merge": {"accounts": {"OCIS": {"jetstream": "enabled", "users": users}}},
    }
    values = {**IMAGE, "config": config, "tlsCA": {"enabled": True, "secretName": "nodes"}}
    values["promExporter"] = {"enabled": True}
    nodes = StatefulSet(engine, rootfs, image_user=0)
    nodes.sidecars = {"prom-exporter": TOOLS / "prometheus-nats-exporter"}
    nodes.apply(given + render(values, chart, "nats"))
    with engine.load(rootfs, "nats://ocis:first@nats:4222", authority.ca) as report:
        nodes.rolling_restart()
        users.append({"user": "added", "password": "second"})
        servers.eventually(lambda: nodes.pods[0].get(7777, "/metrics"), 60, "the exporter", every=0.5)
        nodes.apply(given + render(values, chart, "nats"))
        login = {"user": "added", "pass": "second", "tls": authority.client(verify=False)}
        for pod in nodes.pods:
            servers.eventually(lambda p=pod: natsraw.Client(4222, p.container.address, **login), 60, every=0.2)
            metrics = pod.get(7777, "/metrics")
            assert "nats_varz_connections{" in metrics
            assert 'stream_name="main-queue"' in metrics
    assert report["Reconnects"] >= 6
