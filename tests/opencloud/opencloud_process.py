"""OpenCloud's processes, with their events, registry, caches and stores on one front."""

import os
from pathlib import Path

import runner
from servers import Node

HOST, PORT = "127.0.0.1", 9200
URL = f"http://localhost:{PORT}"
USER, PASSWORD = "admin", "admin"


def variables(folder: Path, front: Node) -> dict[str, str | None]:
    address = f"{front.host}:{front.port}"
    inherited = (name for name in os.environ if name.startswith(("OC_", "OCIS_", "MICRO_", "PROXY_", "NATS_")))
    return dict.fromkeys(inherited) | {
        "HOME": str(folder),
        "OC_CONFIG_DIR": str(folder / "config"),
        "OC_BASE_DATA_PATH": str(folder / "data"),
        "OC_URL": URL,
        "OC_INSECURE": "true",
        "OC_LOG_LEVEL": "warn",
        "OC_LOG_COLOR": "false",
        "OC_EXCLUDE_RUN_SERVICES": "nats,web,idp",  # The tests use no browser.
        "OC_EVENTS_ENDPOINT": address,
        "OC_CACHE_STORE": "nats-js-kv",
        "OC_CACHE_STORE_NODES": address,
        "OC_CACHE_DISABLE_PERSISTENCE": "true",
        "OC_PERSISTENT_STORE": "nats-js-kv",
        "OC_PERSISTENT_STORE_NODES": address,
        "MICRO_REGISTRY": "nats-js-kv",
        "MICRO_REGISTRY_ADDRESS": address,
        "PROXY_HTTP_ADDR": f"{HOST}:{PORT}",
        "PROXY_TLS": "false",
        "PROXY_ENABLE_BASIC_AUTH": "true",
        "IDM_ADMIN_PASSWORD": PASSWORD,
        "IDM_CREATE_DEMO_USERS": "false",
    }


def process(env: runner.Env, name: str, front: Node, *words: str) -> Node:
    """Returns a process that is not started yet. All processes of a test share their config and their files."""
    node = env.server(name=name, start=False, binary=runner.program_from("OPENCLOUD")).without_flags(*words)
    node.variables = variables(Path(env.folder, "opencloud"), front)
    return node


def all_services(env: runner.Env, front: Node) -> Node:
    """Writes OpenCloud's config, and returns the process that runs all services."""
    node = process(env, "opencloud", front, "server")
    done = node.run("init", "--insecure", "true", "--admin-password", PASSWORD, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    return node


def one_service(env: runner.Env, front: Node, service: str) -> Node:
    """Returns a process that runs a further instance of one service, on ports of its own."""
    node = process(env, service, front, service, "server")
    node.variables[f"{service.upper()}_GRPC_ADDR"] = f"{HOST}:{node.port}"
    node.variables[f"{service.upper()}_DEBUG_ADDR"] = f"{HOST}:{node.http_port}"
    return node
