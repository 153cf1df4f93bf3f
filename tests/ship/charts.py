"""Renders charts, and makes the objects that their values refer to."""

import base64
import json
from pathlib import Path

import yaml

import certs
from apiserver import NAMESPACE
from shell import ROOT, run

CHART = ROOT / "deploy/helm/gannet"


def parse(manifests: str) -> list[dict]:
    return [document for document in yaml.safe_load_all(manifests) if document]


def render(values: dict, chart: Path = CHART, release: str = "gannet") -> list[dict]:
    return parse(run("helm", "template", release, chart, "-n", NAMESPACE, "-f", "-", input=json.dumps(values)))


def secret(name: str, data: dict[str, str]) -> dict:
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "data": encoded}


def tls_secret(authority: certs.Authority, name: str, hosts: list[str]) -> dict:
    cert, key = authority.make(name, ",".join(f"DNS:{host}" for host in hosts))
    files = {"tls.crt": cert, "tls.key": key, "ca.crt": authority.ca}
    return secret(name, {key: Path(path).read_text() for key, path in files.items()})
