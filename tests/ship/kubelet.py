"""Does for a rendered chart what the StatefulSet controller and the kubelet would do, with containers.py.

Commands, variables, volumes, users, probes and hooks all come from the manifests. Probes run more often than the
manifests ask, and the first failed liveness probe fails the test.
"""

import base64
import os
import re
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import servers
from containers import Container, Engine, Spec
from shell import attempt, run

IMAGE_ENTRYPOINT = ["nats-server"]
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def find(objects: list[dict], kind: str, name: str | None = None) -> dict:
    return next(o for o in objects if o["kind"] == kind and name in (None, o["metadata"]["name"]))


def files_of(volume: dict, objects: list[dict]) -> dict[str, bytes]:
    """Returns the files of a volume, or of one source of a projected volume."""
    if "projected" in volume:
        return {k: v for source in volume["projected"]["sources"] for k, v in files_of(source, objects).items()}
    if "configMap" in volume:
        return {k: v.encode() for k, v in find(objects, "ConfigMap", volume["configMap"]["name"])["data"].items()}
    source = volume["secret"]
    data = find(objects, "Secret", source.get("secretName") or source["name"])["data"]
    items = source.get("items") or [{"key": key, "path": key} for key in data]
    return {item["path"]: base64.b64decode(data[item["key"]]) for item in items}


def project(folder: Path, files: dict[str, bytes], mode: int, group: int) -> None:
    """Replaces the files of a volume at once, as the kubelet does: each is a link through the link `..data`."""
    version = Path(tempfile.mkdtemp(prefix="..", dir=folder))
    version.chmod(0o755)
    for name, content in files.items():
        (version / name).write_bytes(content)
        (version / name).chmod(mode)
        os.chown(version / name, 0, group)
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")
    (folder / "..next").symlink_to(version.name)
    (folder / "..next").replace(folder / "..data")


def expand(text: str, variables: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda match: variables.get(match[1], match[0]), text)


class Pod:
    def __init__(self, owner: "StatefulSet", name: str, template: dict | None = None) -> None:
        """Starts a pod of the StatefulSet, or one from another template of the same release."""
        self.owner, self.name, self.ready = owner, name, False
        self.claims = [] if template else owner.manifest["spec"].get("volumeClaimTemplates") or []
        self.spec = (template or owner.manifest["spec"]["template"])["spec"]
        self.main = self.spec["containers"][0]
        self.security = self.spec.get("securityContext") or {}
        self.folder = owner.engine.folder / name
        self.sidecars: list[subprocess.Popen] = []
        self.update_volumes()
        variables = self.variables()
        command = self.main.get("command", IMAGE_ENTRYPOINT) + self.main.get("args", [])
        uid = self.security.get("runAsUser", owner.image_user)
        spec = Spec(owner.rootfs, [expand(word, variables) for word in command], variables=variables)
        spec.user = f"{uid}:{self.security.get('fsGroup', uid)}"
        spec.mounts = {mount["mountPath"]: self.folder / mount["name"] for mount in self.main.get("volumeMounts", ())}
        spec.mounts.update({f"/{name}": program for name, program in owner.sidecars.items()})
        self.container: Container = owner.engine.start(name, spec)

    def variables(self) -> dict[str, str]:
        result: dict[str, str] = {}
        for variable in self.main["env"]:
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = {"metadata.name": self.name, "spec.nodeName": "machine"}[source["fieldRef"]["fieldPath"]]
            elif "secretKeyRef" in source:
                reference = source["secretKeyRef"]
                value = files_of({"secret": reference}, self.owner.objects)[reference["key"]].decode()
            else:
                value = expand(variable["value"], result)
            result[variable["name"]] = value
        return result

    def update_volumes(self) -> None:
        group = self.security.get("fsGroup", 0)
        claims = [{"name": claim["metadata"]["name"], "persistentVolumeClaim": {}} for claim in self.claims]
        for volume in claims + self.spec.get("volumes", []):
            folder = self.folder / volume["name"]
            folder.mkdir(parents=True, exist_ok=True)
            if "emptyDir" in volume:
                folder.chmod(0o777)
            elif "persistentVolumeClaim" in volume:
                # A new file system belongs to root. Only fsGroup opens it to another user.
                os.chown(folder, 0, group)
                folder.chmod(0o2775 if group else 0o755)
            else:
                source = next(value for key, value in volume.items() if key != "name")
                project(folder, files_of(volume, self.owner.objects), source.get("defaultMode", 0o644), group)

    def start_sidecars(self) -> None:
        for sidecar in self.spec["containers"][1:]:
            if sidecar["name"] in self.owner.sidecars:
                command = [*self.container.enter(), f"/{sidecar['name']}", *sidecar["args"]]
                with (self.folder / f"{sidecar['name']}.log").open("a") as log:
                    self.sidecars.append(subprocess.Popen(command, stdout=log, stderr=log))

    def act_as_reloader(self) -> None:
        """Sends SIGHUP to the process in the pid file, as the official chart's reloader does after a change."""
        for sidecar in (container for container in self.spec["containers"] if container["name"] == "reloader"):
            pid_file = sidecar["args"][sidecar["args"].index("-pid") + 1]
            run(*self.container.enter(), "/bin/sh", "-ec", 'read -r pid <"$0" || :; kill -HUP "$pid"', pid_file)

    def get(self, port: int, path: str) -> str:
        with OPENER.open(f"http://{self.container.address}:{port}{path}", timeout=10) as response:
            return response.read().decode()

    def probe(self, kind: str) -> bool:
        assert self.container.process.poll() is None, f"{self.name} has exited:\n{self.container.log()[-3000:]}"
        request = self.main[kind]["httpGet"]
        port = next(port["containerPort"] for port in self.main["ports"] if port["name"] == request["port"])
        try:
            self.get(port, request["path"])
        except OSError:
            return False
        return True

    def terminate(self) -> None:
        if "lifecycle" in self.main:
            hook = self.main["lifecycle"]["preStop"]["exec"]["command"]
            done = attempt(*self.container.enter(), *hook, env=self.container.variables)
            # A node without clients exits at once, and the kernel then kills the hook with the container.
            assert done.returncode in (0, -signal.SIGKILL), done.stderr
        self.container.send_signal(signal.SIGTERM)
        status = self.container.process.wait(self.spec.get("terminationGracePeriodSeconds", 30))
        assert status == 0, self.container.log()[-3000:]
        for sidecar in self.sidecars:
            sidecar.wait()


class StatefulSet:
    def __init__(self, engine: Engine, rootfs: Path, image_user: int = 1000) -> None:
        self.engine, self.rootfs, self.image_user = engine, rootfs, image_user
        self.sidecars: dict[str, Path] = {}  # The program of each other container that shall run.
        self.objects: list[dict] = []
        self.manifest: dict = {}
        self.pods: list[Pod] = []
        self.local: dict[str, Pod] = {}  # The endpoint of each Service with node-local traffic.

    def publish_names(self) -> None:
        """A pod's name resolves while it exists, a Service's name to the pods that are ready."""
        names = [(f"{p.name}.{self.manifest['spec']['serviceName']}", p) for p in self.pods]
        for service in (o for o in self.objects if o["kind"] == "Service" and o["spec"].get("clusterIP") != "None"):
            if service["spec"].get("internalTrafficPolicy") != "Local":
                names += [(service["metadata"]["name"], pod) for pod in self.pods if pod.ready]
        names += self.local.items()
        suffixes = ("", f".{self.manifest['metadata'].get('namespace', 'default')}.svc")
        self.engine.set_names([(pod.container.address, name + suffix) for name, pod in names for suffix in suffixes])

    def wait_ready(self) -> None:
        self.publish_names()
        for pod in (pod for pod in self.pods if not pod.ready):
            servers.eventually(lambda p=pod: p.probe("startupProbe"), 120, f"startup of {pod.name}", every=0.1)
            pod.start_sidecars()
            servers.eventually(lambda p=pod: self.alive() and p.probe("readinessProbe"), 120, pod.name, every=0.1)
            pod.ready = True
            self.publish_names()

    def alive(self) -> bool:
        for pod in self.pods:
            assert not pod.ready or pod.probe("livenessProbe"), f"the kubelet would restart {pod.name}"
        return True

    def terminate(self, pod: Pod) -> None:
        pod.ready = False
        self.publish_names()
        pod.terminate()
        self.alive()

    def apply(self, objects: list[dict]) -> None:
        """Installs or upgrades. The upgrade must leave the pod template alone, so that no pod restarts."""
        manifest = find(objects, "StatefulSet")
        assert not self.manifest or manifest["spec"]["template"] == self.manifest["spec"]["template"]
        self.objects, self.manifest = objects, manifest
        while len(self.pods) > manifest["spec"]["replicas"]:
            self.terminate(self.pods[-1])
            self.pods.pop()
        for pod in self.pods:
            pod.update_volumes()
            pod.act_as_reloader()
        for index in range(len(self.pods), manifest["spec"]["replicas"]):
            self.pods.append(Pod(self, f"{manifest['metadata']['name']}-{index}"))
        self.wait_ready()

    def restart(self, index: int) -> None:
        self.terminate(self.pods[index])
        self.pods[index] = Pod(self, self.pods[index].name)
        self.wait_ready()

    def replace_front(self, name: str) -> None:
        """Starts a pod of the DaemonSet, and then stops the one before it, as a rolling update with a surge does."""
        old, template = self.local.get(name), find(self.objects, "DaemonSet", name)["spec"]["template"]
        new = Pod(self, f"{name}-{len(self.engine.containers)}", template)
        for kind in ("startupProbe", "readinessProbe"):
            servers.eventually(lambda kind=kind: new.probe(kind), 60, new.name, every=0.1)
        self.local[name] = new
        self.publish_names()
        if old:
            old.terminate()

    def run_job(self, name: str, template: dict) -> tuple[int, str]:
        """Returns the exit status and the standard error of a pod that runs once."""
        container = Pod(self, name, template).container
        return container.process.wait(120), container.log()

    def rolling_restart(self) -> None:
        for index in reversed(range(len(self.pods))):
            self.restart(index)
