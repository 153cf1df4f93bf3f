"""The status page in Chromium. With --keep the screenshots stay in tests/out."""

import base64
import contextlib
import json
import urllib.error

import pytest

import browser
import fronts
import monitoring
import servers
from ocis_service import ocis_node

MARKUP = '<img src=x onerror="document.title=1"><script>document.title=1</script> & <b>bold</b>'
ENTER = "\ue007"


@pytest.fixture
def page(env):
    env.only_gannet()
    opened = browser.Browser(env.folder)
    try:
        opened.resize(1100, 1250)
        yield opened
        assert opened.script_errors() == []
    finally:
        opened.close()


def register(client, name, address):
    """Writes a service as go-micro's NATS store does, and returns its subject."""
    key = f"{name}@{address}@7.1.0"
    service = {"name": name, "version": "7.1.0", "metadata": {"key": "hidden-value"}, "nodes": [{"address": address}]}
    subject = "$KV.service-registry." + base64.b32encode(f"service-registry_{key}".encode()).decode()
    client.js_pub(subject, json.dumps({"key": key, "data": base64.b64encode(json.dumps(service).encode()).decode()}))
    return subject


def make_registry(client):
    monitoring.stream(client, "KV_service-registry", subjects=["$KV.service-registry.>"], max_msgs_per_subject=1)
    register(client, "com.owncloud.web.proxy", "10.0.0.7:9200")
    register(client, "com.owncloud.api.gateway", "10.0.0.8:9142")


def test_the_page_follows_a_cluster_from_healthy_to_down(env, page):
    leader, follower, other = monitoring.start(monitoring.cluster(env))
    client = leader.client()
    make_registry(client)
    monitoring.stream(client, "main-queue", description=MARKUP)
    for name in ("audit", "search", "thumbnails"):
        monitoring.consumer(client, "main-queue", name, max_ack_pending=2, filter_subject="main-queue")
    page.open(follower.url + "/")
    page.wait_text("#headline", "All is well")
    page.wait_text("#summary", "3 of 3 nodes up")
    assert sorted(page.texts("#nodes td[data-title=Role]")) == ["Follower", "Follower", "Leader"]
    servers.eventually(lambda: all("GiB" in t for t in page.texts("#nodes td[data-title='Free disk']")), 30, "disks")
    assert page.texts("#registries td[data-title=Address]") == ["10.0.0.8:9142", "10.0.0.7:9200"]
    assert any(MARKUP in text for text in page.texts("#streams td"))
    assert page.run("return document.querySelectorAll('#streams img, #streams b, #streams script').length") == 0
    assert page.run("return document.title").startswith("All is well")
    page.screenshot("healthy")

    monitoring.request_all(client, [("main-queue", b"event")] * 50)
    assert len(client.fetch("main-queue", "thumbnails", 2)) == 2
    page.wait_text("#consumers tbody tr", "Blocked")
    assert page.texts("#consumers tbody td")[0].startswith("thumbnails")
    assert page.texts("#streams tbody td")[0].startswith("main-queue")
    page.wait_text("[data-condition=consumer_blocked]", "raise max_ack_pending")
    assert page.run("return document.querySelector('#plots polyline').points.length") > 1
    assert any(sample["in_rate"] for sample in leader.json("/statusz")["history"][1:])
    page.screenshot("blocked")

    other.kill()
    page.wait_text("[data-condition=node_down]", f"{other.name} is not connected")
    assert "Down" in page.texts("#nodes td[data-title=Role]")
    page.screenshot("node-down")
    page.resize(375, 1900)
    assert page.run("return document.documentElement.scrollWidth") <= 375
    page.screenshot("phone")

    page.type("#match", "sear")
    servers.eventually(lambda: len(page.texts("#consumers tbody tr")) == 1, 20, "one consumer")
    leader.kill()
    page.wait_text("#headline", "No quorum")
    follower.kill()
    page.wait_text("#headline", "does not answer")


def test_the_debug_port_shows_nothing_without_its_token(env, page):
    node = ocis_node(env, NATS_DEBUG_TOKEN="s3cret").start()
    client = node.client()
    make_registry(client)
    client.js_pub(register(client, "stopped", "10.0.0.9:1"), headers={"KV-Operation": "DEL"})
    client.js_pub("$KV.service-registry.other", "not a service")
    url = f"http://127.0.0.1:{node.http_port}/"
    with pytest.raises(urllib.error.HTTPError, match="401"):
        servers.DIRECT.open(url + "statusz")
    assert "hidden-value" not in node.get("/statusz", "s3cret")[1]
    page.open(url)
    page.wait_text("#headline", "A token is needed")
    assert "owncloud" not in page.call("/source")
    page.type("#token", "wrong" + ENTER)
    page.wait_text("#headline", "The token is wrong")
    page.type("#token", "s3cret" + ENTER)
    page.wait_text("#registries", "com.owncloud.web.proxy")
    assert len(page.texts("#registries tbody tr")) == 2
    assert page.texts("#endpoints a") == ["leafz", "statusz", "policyz", "metrics"]


def test_both_sides_show_a_front_and_its_links(env, page):
    with contextlib.closing(fronts.Hub(env)) as hub:
        front = hub.front()
        page.open(front.url + "/")
        page.wait_text("#hub", "Waits for the hub")
        front.wait_for(lambda found: found == {"front_waits"}, "the missing hub")
        assert monitoring.doctor(env.binary, front.url).returncode == 2
        assert (front.get("/readyz").status, front.get("/healthz").status) == (503, 200)
        assert front.metric("nats_gannet_condition", condition="no_quorum") is None

        hub.nodes.start()
        page.wait_text("#hub", "n1, n2, n3")
        page.wait_text("#headline", "All is well")
        assert front.get("/readyz").status == 200
        serving = hub.nodes.named(fronts.wait_served(front))
        page.open(hub.nodes.others(serving)[0].url + "/")
        page.wait_text("#fronts-count", "1 in the cluster")
        page.open(serving.url + "/")
        page.wait_text("#fronts", "f1")


def test_the_page_shows_policies_and_suggests_the_profile(env, page):
    rule = '{ name: "<b>keep</b>", stream: main-queue, set { max_age: 720h } }'
    node = ocis_node(env, GANNET_POLICIES=rule).start().wait_jetstream()
    monitoring.stream(node.client(), "main-queue")
    page.open(node.url + "/")
    page.wait_text("#streams", "max_age 720h (<b>keep</b>)")
    page.wait_text("#policies", "max_age 720h")
    page.wait_text("#suggestions", "GANNET_PROFILE=ocis")
