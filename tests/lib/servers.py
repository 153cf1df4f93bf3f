"""servers - server processes for tests: started with a folder and ports of their own, ended by their pid."""
import errno
import functools
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any, NamedTuple

import exits
import natsraw

READY_S = 70.0  # a node that lacks much lets clients in after a minute at most
WAIT_S = 20.0
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
SAMPLE = re.compile(r"(\w+)\{(.*)\} (\S+)")
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
_reservations = []


def free_port():
    """Reserves a free port, below the range that outgoing connections use.

    The reservation is an abstract Unix socket named after the port. It keeps tests in other processes from choosing
    the port while its server is down, and the kernel drops it when this process exits.
    """
    while True:
        port = 20000 + int.from_bytes(os.urandom(2), "big") % 12000
        reservation = socket.socket(socket.AF_UNIX)
        try:
            reservation.bind(f"\0gannet-test-port-{port}")
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
        except OSError as error:
            reservation.close()
            if error.errno != errno.EADDRINUSE:
                raise
            continue
        _reservations.append(reservation)
        return port


def release_ports():
    while _reservations:
        _reservations.pop().close()


class Page(NamedTuple):
    """An answer of the monitoring port."""

    status: int
    text: str
    headers: Any

    def json(self):
        return json.loads(self.text)


class Node:
    """One server process. Its folder and ports stay the same when it is started again.

    A test may change `binary`, `args`, `variables` and `wrapper` before each start.
    """

    def __init__(self, binary, folder, name="n1", args=(), jetstream=True):
        self.binary, self.folder, self.name, self.args = binary, folder, name, list(args)
        self.host, self.port = "127.0.0.1", free_port()
        self.jetstream = jetstream
        self.flags = True  # Whether flags give the address, the name and the store. Otherwise `args` is all.
        self.variables = {}  # Changes to the environment of the process. None removes a variable.
        self.wrapper = []  # A command that executes the server, such as prlimit.
        self.config = Path(folder, "server.conf")
        self.config_text = None  # What `configure` was last given.
        self.faults = None  # See injection.py.
        self.process = None
        os.makedirs(folder, exist_ok=True)
        self.log_path = os.path.join(folder, "server.log")
        self.store = os.path.join(folder, "store")

    # ---- settings ----

    @functools.cached_property
    def http_port(self):
        return free_port()

    @functools.cached_property
    def route_port(self):
        return free_port()

    @property
    def route(self):
        return f"nats://127.0.0.1:{self.route_port}"

    @property
    def url(self):
        """The URL of the monitoring port."""
        return f"http://{self.host}:{self.http_port}"

    def monitored(self):
        """Opens the monitoring port from the next start on."""
        self.args += ["-m", str(self.http_port)]
        return self

    def join(self, seeds, cluster="c1", host="127.0.0.1"):
        """Opens the route port, and dials these nodes, from the next start on."""
        self.args += ["--cluster_name", cluster, "--cluster", f"nats://{host}:{self.route_port}"]
        if seeds:
            self.args += ["--routes", ",".join(seed.route for seed in seeds)]
        return self

    def without_flags(self, *args):
        """Makes these words the whole command line."""
        self.flags, self.args = False, list(args)
        return self

    def configure(self, text):
        """Replaces all flags by a config file with the name, the client and monitoring ports, and this text.

        In the text, STORE stands for the node's store directory.
        """
        self.config_text = text
        head = f"server_name: {self.name}\nlisten: {self.host}:{self.port}\nhttp: {self.host}:{self.http_port}\n"
        fresh = self.config.with_suffix(".new")
        fresh.write_text(head + text.replace("STORE", f'"{self.store}"') + "\n")
        fresh.replace(self.config)
        return self.without_flags("-c", str(self.config))

    def command(self):
        flags = ["-a", self.host, "-p", str(self.port), "-n", self.name]
        if self.jetstream:
            flags += ["-js", "-sd", self.store]
        return [*self.wrapper, self.binary, *(flags if self.flags else ()), *self.args]

    def environment(self):
        return {name: str(value) for name, value in (os.environ | self.variables).items() if value is not None}

    # ---- the process ----

    def start(self, wait=True):
        assert not self.running(), "runs already"
        self.process = exits.Process(self.name, self.command(), self.environment(), self.log_path)
        return self.wait_ready() if wait else self

    def probe(self):
        """Raises an error while the node does not accept clients."""
        if self.config_text is None:
            self.client(timeout=1.0, connect=False).close()
        else:  # The config may demand TLS before the greeting.
            socket.create_connection((self.host, self.port), 1.0).close()
            self.json("/varz")  # The server opens all its ports before it answers.

    def wait_ready(self, timeout=READY_S):
        end = time.monotonic() + timeout
        while time.monotonic() < end:
            if not self.running():
                raise RuntimeError(f"{self.name} ended with {self.process.wait()}:\n{self.log()[-2000:]}")
            try:
                self.probe()
                return self
            except (OSError, natsraw.NatsError):
                time.sleep(0.02)
        raise RuntimeError(f"{self.name} isn't ready after {timeout} s:\n{self.log()[-2000:]}")

    def running(self):
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number):
        self.process.send_signal(number)

    def reload(self, text=None):
        """Reloads the config and waits until that is done. A text first goes to `configure`."""
        done = self.log().count("Reloaded server configuration")
        if text is not None:
            self.configure(text)
        self.send_signal(signal.SIGHUP)
        eventually(lambda: self.log().count("Reloaded server configuration") > done, WAIT_S, "the reload")

    def kill(self):
        """As a crash: no last word."""
        if self.running():
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
            self.process.reap()

    def stop(self, number=signal.SIGINT, timeout=20.0):
        """As an operator does; returns the exit status."""
        if self.running():
            self.process.send_signal(number)
        try:
            return self.process.reap(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            raise RuntimeError(f"{self.name} didn't end within {timeout} s:\n{self.log()[-2000:]}") from None

    def restart(self, binary=None):
        """Stops the node, starts it again, perhaps as another version, and waits for JetStream."""
        self.stop(timeout=30)
        self.binary = binary or self.binary
        return self.start().wait_jetstream()

    def log(self):
        with open(self.log_path, errors="replace") as f:
            return f.read()

    def wait_log(self, text, timeout=WAIT_S):
        eventually(lambda: text in self.log(), timeout, f"{text!r} in the log of {self.name}")

    def figure(self, file, name):
        """Returns a number of /proc/PID/FILE, such as VmRSS of status, which is in KiB."""
        return int(Path(f"/proc/{self.process.pid}/{file}").read_text().split(f"\n{name}:")[1].split()[0])

    def cpu_seconds(self, main_thread=False):
        """Returns the CPU time of the process, or of its first thread, which is Gannet's event loop."""
        folder = f"/proc/{self.process.pid}" + (f"/task/{self.process.pid}" if main_thread else "")
        fields = Path(folder, "stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    # ---- the store ----

    def wipe(self):
        """As a new disk, for a server that doesn't run."""
        shutil.rmtree(self.store)

    def run(self, *words, timeout=30):
        """Runs another command of the node's program, in the node's environment."""
        return subprocess.run([self.binary, *words], env=self.environment(), capture_output=True, text=True,
                              timeout=timeout, check=False)

    def salvage(self, *words, store=None):
        """The tool on its store, or on a copy; for a server that doesn't run."""
        return self.run("salvage", "--store", store or self.store, *words, timeout=None)

    def quarantined(self):
        """Returns the quarantine folders and the marks that lead to one."""
        names = ("damaged*", "emptied")
        return [path for name in names for path in glob.glob(os.path.join(self.store, "jetstream", name))]

    # ---- clients ----

    def client(self, **options):
        return natsraw.Client(self.port, **{"host": self.host, **options})

    def login(self, user, password="p", **options):
        return self.client(user=user, **{"pass": password}, **options)

    def api(self, subject, body=None, timeout=8.0):
        """Sends one JetStream request through a new connection."""
        with self.client() as client:
            return client.api(subject, body, timeout)

    def wait_jetstream(self, timeout=30.0):
        eventually(lambda: self.api("INFO", timeout=2) and self.api("STREAM.NAMES", timeout=2), timeout,
                   f"{self.name}'s JetStream")
        return self

    def publish(self, count=1, timeout=60.0, subject="s"):
        """Publishes messages, retrying until each is acknowledged. Returns the last sequence."""
        def once(message_id):
            with self.client() as client:
                return client.js_pub(subject, b"event", headers={"Nats-Msg-Id": message_id})
        acks = [eventually(functools.partial(once, os.urandom(8).hex()), timeout, "an ack") for _ in range(count)]
        return acks[-1]["seq"]

    def messages(self, timeout=60.0, stream="S"):
        info = eventually(lambda: self.api(f"STREAM.INFO.{stream}"), timeout, f"stream info of {self.name}")
        return info["state"]["messages"]

    # ---- the monitoring port ----

    def get(self, path, token=None, timeout=30.0):
        """Returns the Page, whatever its status."""
        headers = {} if token is None else {"Authorization": f"Bearer {token}"}
        try:
            answer = DIRECT.open(urllib.request.Request(self.url + path, headers=headers), timeout=timeout)
        except urllib.error.HTTPError as error:
            answer = error
        with answer:
            return Page(answer.status, answer.read().decode(), answer.headers)

    def text(self, path):
        """Returns the body of a page that must have the status 200."""
        page = self.get(path)
        if page.status != 200:
            raise OSError(f"{path} of {self.name} has the status {page.status}: {page.text[:200]}")
        return page.text

    def json(self, path):
        return json.loads(self.text(path))

    def healthy(self):
        return self.get("/healthz").status == 200

    def meta(self):
        return self.get("/jsz").json().get("meta_cluster", {})

    def members(self):
        meta = self.meta()
        return {meta.get("leader"), *(replica["name"] for replica in meta.get("replicas") or ())}

    def peers(self):
        return len({route["remote_name"] for route in self.json("/routez")["routes"] or []})

    def wait_peers(self, count):
        eventually(lambda: self.peers() == count, WAIT_S, f"{count} peers of {self.name}")

    def samples(self, name):
        """Returns the labels and the value of each sample of a metric."""
        found = (SAMPLE.fullmatch(line) for line in self.text("/metrics").split("\n"))
        return [(dict(LABEL.findall(m[2])), float(m[3])) for m in found if m and m[1] == name]

    def metric(self, name, **wanted):
        """Returns the value of the one sample with these labels, or None."""
        values = [value for labels, value in self.samples(name) if wanted.items() <= labels.items()]
        assert len(values) <= 1, (name, values)
        return values[0] if values else None

    def conditions(self):
        return {finding["condition"] for finding in self.json("/statusz")["findings"]}

    def wait_for(self, check, what):
        """Waits until `check` accepts the node's conditions."""
        eventually(lambda: check(self.conditions()), 40, f"{what} on {self.name}", every=0.1)


class Cluster(list):
    """A list of nodes. As a context manager it kills them at the end."""

    @classmethod
    def of(cls, binary, folder, size=3, args=(), name="c1"):
        """Returns the nodes n1, n2 ... with routes to each other. They are not started yet."""
        return cls(Node(binary, os.path.join(folder, f"n{i + 1}"), f"n{i + 1}", args) for i in range(size)).join(name)

    def __getitem__(self, index):
        found = super().__getitem__(index)
        return Cluster(found) if isinstance(index, slice) else found

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def join(self, name="c1", host="127.0.0.1"):
        """Gives each node routes to all nodes, from its next start on."""
        for node in self:
            node.join(self, name, host)
        return self

    def start(self, wait=True):
        for node in self:
            node.start(wait=False)
        for node in self if wait else ():
            node.wait_ready()
        return self

    def running(self):
        return Cluster(node for node in self if node.running())

    def others(self, *nodes):
        return Cluster(node for node in self if node not in nodes)

    def named(self, name):
        return next((node for node in self if node.name == name), None)

    def send_signal(self, number):
        for node in self:
            node.send_signal(number)

    def kill(self):
        self.running().send_signal(signal.SIGSTOP)  # No node may outlive another by an election.
        for node in self:
            node.kill()

    def wait_jetstream(self, timeout=30.0):
        """Until every running node answers an API request."""
        for node in self.running():
            node.wait_jetstream(timeout)
        return self

    def leader(self, stream=None):
        """Waits for the leader of a stream, or without one for the node whose monitoring port says that it leads."""
        def find():
            if stream is not None:
                info = self.running()[0].api(f"STREAM.INFO.{stream}", timeout=3)
                return self.named(info.get("cluster", {}).get("leader"))
            return next((node for node in self.running() if node.meta().get("leader") == node.name), None)
        return eventually(find, 60, "a leader", every=0.05)


def eventually(condition, timeout=10.0, what="the condition", every=0.02):
    """Repeats until the condition is true; errors of the client count as not yet. Returns its value."""
    end, last = time.monotonic() + timeout, None
    while True:
        try:
            value = condition()
            if value:
                return value
            last = value
        except (natsraw.NatsError, OSError) as e:
            last = e
        if time.monotonic() > end:
            raise AssertionError(f"{what} didn't come within {timeout} s; last: {last!r}")
        time.sleep(every)
