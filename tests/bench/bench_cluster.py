"""bench_cluster - fresh servers of one kind for a measurement, and what the kernel has counted for them."""

import contextlib
import os
import shutil
import struct
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "lib"))

import certs  # noqa: E402
import natsraw  # noqa: E402
from servers import eventually, free_port  # noqa: E402

CONDITIONS = {"plain": "plain", "tls": "TLS", "network": "1 ms between nodes", "disk": "syncs of 2 ms"}
NETWORK_DELAY_US = 1000  # In each direction.
SYNC_DELAY_MS = 2  # Added to each sync. It cannot be injected into nats-server, which by default waits for none.


class Tools:
    """Builds the helper programs and certificates into a folder."""

    def __init__(self, folder: str) -> None:
        self.client, self.delay_line, self.inject = (f"{folder}/{name}" for name in ("client", "delay", "inject.so"))
        cc = ["cc", "-O2", "-D_GNU_SOURCE", "-o"]
        subprocess.check_call([*cc, self.client, f"{HERE}/bench_client.c", "-lssl", "-lcrypto"])
        subprocess.check_call([*cc, self.delay_line, f"{HERE}/delay_line.c", "-pthread"])
        subprocess.check_call([*cc, self.inject, f"{HERE}/../chaos/inject.c", "-shared", "-fPIC"])
        self.authority = certs.Authority(f"{folder}/ca")
        cert, key = self.authority.make("server")
        self.tls = f'cert_file: "{cert}", key_file: "{key}"'
        self.slow_syncs = f"{folder}/slow-syncs"
        with open(self.slow_syncs, "wb") as f:
            f.write(struct.pack("<i", SYNC_DELAY_MS).ljust(64, b"\0"))


class Cluster:
    def __init__(self, tools: Tools, binary: str, nodes: int, condition: str = "plain", jetstream: str = "") -> None:
        self.tools, self.condition = tools, condition
        self.dir = tempfile.mkdtemp(prefix="bench-")
        self.clients = [free_port() for _ in range(nodes)]
        self.routes = [free_port() for _ in range(nodes)]
        self.dialled = [free_port() for _ in range(nodes)] if condition == "network" else self.routes
        self.servers: list[subprocess.Popen] = []
        self.proxies: list[subprocess.Popen] = []
        try:
            for i in range(nodes):
                self.start(binary, i, jetstream)
            eventually(self.answers, 40, "JetStream on all servers", 0.1)
        except BaseException:
            self.stop()
            raise

    def config(self, i: int, jetstream: str) -> str:
        encrypted = self.condition == "tls"
        lines = [f'server_name: "n{i}"', f"listen: 127.0.0.1:{self.clients[i]}"]
        lines += ["jetstream {", f'store_dir: "{self.dir}/n{i}"', jetstream, "}"]
        lines += [f"tls {{ {self.tools.tls} }}"] * encrypted
        if len(self.routes) > 1:
            urls = ", ".join(f'"nats://127.0.0.1:{port}"' for port in self.dialled)
            lines += ["cluster {", "name: bench", f"listen: 127.0.0.1:{self.routes[i]}", f"routes: [{urls}]"]
            lines += [f'advertise: "127.0.0.1:{self.dialled[i]}"']
            lines += [f'tls {{ {self.tools.tls}, ca_file: "{self.tools.authority.ca}" }}'] * encrypted + ["}"]
        return "\n".join(lines) + "\n"

    def start(self, binary: str, i: int, jetstream: str) -> None:
        path = f"{self.dir}/n{i}.conf"
        with open(path, "w") as f:
            f.write(self.config(i, jetstream))
        if self.condition == "network":
            words = (self.tools.delay_line, self.dialled[i], self.routes[i], NETWORK_DELAY_US)
            self.proxies.append(subprocess.Popen([str(word) for word in words]))
        variables = dict(os.environ)
        if self.condition == "disk":
            variables |= {"LD_PRELOAD": self.tools.inject, "FAULT_CONTROL": self.tools.slow_syncs}
            variables |= {"FAULT_STORE": self.dir}
        with open(f"{self.dir}/n{i}.log", "w") as log:
            self.servers.append(subprocess.Popen([binary, "-c", path], stdout=log, stderr=log, env=variables))

    def answers(self) -> bool:
        tls = self.tools.authority.client() if self.condition == "tls" else None
        try:
            for port in self.clients:
                with contextlib.closing(natsraw.Client(port, tls=tls)) as client:
                    client.api("STREAM.NAMES", timeout=1)
        except (OSError, natsraw.NatsError):
            return False
        return True

    def figures(self, file: str, label: str) -> list[int]:
        values = []
        for server in self.servers:
            with open(f"/proc/{server.pid}/{file}") as f:
                values.append(int(f.read().split(label)[1].split()[0]))
        return values

    def cpu_s(self, main_thread: bool = False) -> list[float]:
        """Returns the CPU time of each server, or of its first thread, which is Gannet's event loop."""
        times = []
        for server in self.servers:
            with open(f"/proc/{server.pid}/task/{server.pid}/stat" if main_thread else f"/proc/{server.pid}/stat") as f:
                fields = f.read().rsplit(")", 1)[1].split()
            times.append((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"))
        return times

    def written(self) -> int:
        """Returns the bytes that went to the disk, or will."""
        return sum(self.figures("io", "\nwrite_bytes:"))

    def peak_mb(self) -> int:
        return max(self.figures("status", "VmHWM:")) * 1024 // 10**6

    def disk_mb(self) -> float:
        """Returns the size of the largest store."""
        folders = [f"{self.dir}/n{i}" for i in range(len(self.servers))]
        lines = subprocess.run(["du", "-sB1", *folders], capture_output=True, text=True).stdout.splitlines()
        return max(int(line.split()[0]) for line in lines) / 10**6

    def stop(self) -> None:
        for process in self.servers + self.proxies:
            process.kill()
            process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
        os.sync()  # The next servers must not wait for what these left to be written.
