"""OpenCloud's NATS_MONITORING_ variables open the monitoring port beside the debug port."""

import socket
import ssl
import urllib.request

import pytest

import servers
from ocis_service import ocis_node


def status(url, context=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(url, timeout=10) as answer:
        return answer.status


def test_the_monitoring_port_has_all_endpoints_and_the_debug_port_stays(env):
    port = servers.free_port()
    node = ocis_node(env, NATS_MONITORING_ENABLED="true", NATS_MONITORING_HTTP_PORT=str(port)).start()
    servers.eventually(lambda: status(f"http://127.0.0.1:{port}/connz") == 200, what="the monitoring port")
    assert node.get("/connz").status == 404 and node.get("/healthz").text == "OK"


def test_the_port_is_closed_unless_it_is_enabled(env):
    port = servers.free_port()
    node = ocis_node(env, NATS_MONITORING_HTTP_PORT=str(port)).start()
    node.wait_log("set NATS_MONITORING_ENABLED=true")
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port), 5)


def test_the_port_takes_the_clients_certificate(env):
    port = servers.free_port()
    settings = {"NATS_MONITORING_ENABLED": "true", "NATS_MONITORING_HTTP_PORT": str(port)}
    node = ocis_node(env, NATS_MONITORING_ENABLE_TLS="true", **settings)
    assert "needs NATS_EVENTS_ENABLE_TLS" in node.run("server", "-t").stderr
    node.variables["NATS_EVENTS_ENABLE_TLS"] = "true"
    node.start(wait=False).wait_log("Server is ready")
    context = ssl.create_default_context(cafile=f"{node.folder}/data/nats/tls.crt")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    servers.eventually(lambda: status(f"https://127.0.0.1:{port}/varz", context) == 200, what="the monitoring port")
