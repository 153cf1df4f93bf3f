"""nodes - the cluster under test: processes, their disks, and what is done to them.

With images each node's store lies on an ext4 file system of its own in a file, so that a power loss can be had:
the file holds what the disk was told to keep, and nothing of the kernel's page cache. Small ones are soon full.
"""
import os
import shutil
import signal
import subprocess
import threading
import time
from pathlib import Path

import disks
import natsraw
import servers

# fault: (bytes, how it is mounted). commit=600: the file system writes what it must, hardly anything by its own timer.
IMAGES = {"power-loss": (2 << 30, "loop,commit=600"), "fill": (256 << 20, "loop")}
IMAGES["power-all"] = IMAGES["power-deferred"] = IMAGES["power-loss"]
DAMAGE_EXITS = (74, 75)  # A node with a damaged file may exit with these, but must not crash.
ACCOUNTS = """
accounts { SYS { users [ {user: sys, password: sys} ] }, A { users [ {user: a, password: a} ], jetstream: enabled } }
system_account: SYS
no_auth_user: a
"""


class Image:
    """An ext4 file system in a file, mounted as the node's disk."""

    def __init__(self, node, size, options):
        self.path, self.disk, self.options = os.path.join(node.folder, "disk.img"), disk_of(node), options
        with open(self.path, "wb") as f:
            f.truncate(size)
        run("mkfs.ext4", "-q", "-m", "0", self.path)
        self.mount()

    def mount(self):
        run("mount", "-o", self.options, self.path, self.disk)

    def unmount(self):
        subprocess.run(["umount", "-l", self.disk], check=False, stderr=subprocess.DEVNULL)

    def lose_page_cache(self, copy):
        """The image as it was copied takes the disk's place; call it with the process dead."""
        self.unmount()
        os.replace(copy, self.path)
        self.mount()


def disk_of(node):
    return os.path.dirname(node.store)


def run(*args):
    subprocess.run(args, check=True, stdout=subprocess.DEVNULL)


def can_mount(folder):
    """Whether this user may mount an image here; tried, since neither root nor tools alone tell it."""
    image, point = os.path.join(folder, "probe.img"), os.path.join(folder, "probe")
    try:
        os.makedirs(point, exist_ok=True)
        with open(image, "wb") as f:
            f.truncate(16 << 20)
        run("mkfs.ext4", "-q", image)
        run("mount", "-o", "loop", image, point)
        run("umount", point)
        return True
    except (OSError, subprocess.CalledProcessError):
        return False
    finally:
        if os.path.exists(image):
            os.unlink(image)


class Nodes:
    """All nodes; who is down on purpose; events of the run with their times."""

    def __init__(self, binary, folder, size, image, with_admin=False):
        args = ["-c", os.path.join(folder, "accounts.conf")] if with_admin else []
        names = [f"n{i + 1}" for i in range(size)]
        self.all = servers.Cluster(servers.Node(binary, os.path.join(folder, name), name, args) for name in names)
        if size > 1:
            self.all.join("chaos")
        self.meant, self.events, self.deaths = set(), [], []
        self.lock = threading.Lock()
        self.keys = []
        self.damaged, self.copies = set(), {}  # see faults.py
        if with_admin:
            with open(os.path.join(folder, "accounts.conf"), "w") as f:
                f.write(ACCOUNTS)
        for node in self.all:
            node.store = os.path.join(node.folder, "disk", "store")
            os.makedirs(disk_of(node), exist_ok=True)
        self.images = {node: Image(node, *image) for node in self.all} if image else {}

    def encrypt(self):
        """Gives all nodes a key. Each restart after a fault then changes it."""
        self.keys = [Path(self.all[0].folder).parent / name for name in ("one.key", "other.key")]
        for path in self.keys:
            path.write_text(os.urandom(16).hex())
        for node in self.all:
            node.args = ["--store_key_file", str(self.keys[0]), "--store_prev_key_file", str(self.keys[1]), *node.args]

    def __iter__(self):
        return iter(self.all)

    def __len__(self):
        return len(self.all)

    def start(self, which=None):
        which = self.all if which is None else which
        for node in which:
            node.start(wait=False)
        for node in which:
            try:
                node.wait_ready()
            except RuntimeError:
                if node.running() or node.name not in self.damaged:
                    raise
                node.start()  # once, as in look_for_deaths
            self.meant.discard(node.name)
        return self

    def launch(self, node):
        """Its clients try it from now on, ready or not."""
        self.note("start", [node])
        node.start(wait=False)
        self.meant.discard(node.name)

    def up(self):
        return [n for n in self.all if n.name not in self.meant]

    def note(self, what, which):
        self.events.append({"t": time.monotonic(), "what": what, "nodes": [n.name for n in which]})

    def kill(self, which):
        """All at the same moment, each as a crash."""
        self.meant.update(n.name for n in which)
        self.note("kill", which)
        servers.Cluster(which).kill()

    def freeze(self, which):
        self.meant.update(n.name for n in which)
        self.note("pause", which)
        for node in which:
            node.send_signal(signal.SIGSTOP)

    def thaw(self, which):
        for node in which:
            node.send_signal(signal.SIGCONT)
            self.meant.discard(node.name)
        self.note("continue", which)

    def pause(self, which, seconds):
        self.freeze(which)
        time.sleep(seconds)
        self.thaw(which)

    def crash(self, which):
        """With what they hadn't synced, when they have images."""
        if self.images:
            self.cut_power(which)
        else:
            self.kill(which)

    def fill(self, which, leave, seconds):
        """Somebody else's file takes what is left, and what comes free meanwhile; then it is deleted."""
        self.meant.update(n.name for n in which)
        self.note("fill", which)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for node in which:
                disks.fill(disk_of(node), leave)
            time.sleep(0.1)
        for node in self.up() or self.all:
            servers.eventually(lambda n=node: self.ask("STREAM.MSG.GET.THREE", {"seq": 1}, node=n), 5,
                               f"a read through {node.name} while disks are full")
        for node in which:
            disks.free(disk_of(node))
            self.meant.discard(node.name)
        self.note("free", which)

    def cut_power(self, which):
        self.meant.update(n.name for n in which)
        self.note("power", which)
        for node in which:
            node.send_signal(signal.SIGSTOP)
        copies = [self.images[n].path + ".crash" for n in which]
        jobs = [subprocess.Popen(["cp", "--sparse=always", self.images[n].path, c]) for n, c in zip(which, copies)]
        bad = [j for j in jobs if j.wait() != 0]
        for node in which:
            os.kill(node.process.pid, signal.SIGKILL)
        for node, copy in zip(which, copies):
            node.process.wait()
            if not bad:
                self.images[node].lose_page_cache(copy)
        if bad:
            raise RuntimeError("an image can't be copied")

    def revive(self, which):
        self.note("start", which)
        for node in which if self.keys else ():
            node.args[1], node.args[3] = node.args[3], node.args[1]
        self.start(which)

    def look_for_deaths(self):
        """A process that ended though nobody killed it; each is told once. Who ended over a damaged file is started again,
        as an operating system does."""
        for node in self.up():
            if node.process.poll() in DAMAGE_EXITS and node.name in self.damaged:
                print(f"  {node.name} has a damaged file and ended with {node.process.returncode}", flush=True)
                self.revive([node])
            elif node.process.poll() is not None:
                tail = "\n    ".join(node.log().splitlines()[-12:])
                self.deaths.append(f"{node.name} ended by itself with {node.process.returncode}:\n    {tail}")
                self.meant.add(node.name)
        return self.deaths

    def eventually(self, condition, timeout, what):
        """As servers.eventually. A node can meet a damaged file long after the fault, and must be started again then."""
        def supervised():
            self.look_for_deaths()
            return condition()
        return servers.eventually(supervised, timeout, what)

    def ask(self, subject, body=None, node=None, timeout=5.0):
        with (node or self.up()[0]).client(timeout=timeout) as client:
            return client.api(subject, body, timeout)

    def remove(self, node):
        """As an operator does, at another node; True when it is no member any more."""
        admin = next(n for n in self.up() if n is not node).login("sys", "sys")
        try:
            return admin.api("SERVER.REMOVE", {"peer": node.name}, timeout=8)["success"]
        except natsraw.ApiError as e:
            if e.err_code == 10044:  # an answer was lost
                return True
            raise
        finally:
            admin.close()

    def leader(self, stream):
        return servers.eventually(
            lambda: (self.ask(f"STREAM.INFO.{stream}", timeout=3).get("cluster") or {}).get("leader"), 30, "a leader")

    def named(self, name):
        return self.all.named(name)

    def healed(self, stream):
        """Every node answers for itself, and says that all replicas are up to date."""
        for node in self.all:
            cluster = self.ask(f"STREAM.INFO.{stream}", node=node, timeout=3).get("cluster") or {}
            replicas = cluster.get("replicas") or []
            good = [r for r in replicas if r.get("current") and not r.get("offline") and not r.get("lag", 0) > 200]
            if len(self.all) > 1 and not (cluster.get("leader") and len(good) == len(self.all) - 1):
                return False
        return True

    def wait_healed(self, stream, timeout=60.0):
        """How long it took."""
        start = time.monotonic()

        def healed():
            if self.look_for_deaths():
                raise AssertionError(self.deaths[-1])
            return self.healed(stream)
        servers.eventually(healed, timeout, "that all nodes are up to date", every=0.1)
        return time.monotonic() - start

    def close(self):
        self.all.kill()
        for image in self.images.values():
            image.unmount()


def keep_stores(nodes):
    """Stores that lie on images are copied out, so that they can be looked at without mounting."""
    for node in nodes.images:
        if os.path.isdir(node.store):
            target = os.path.join(node.folder, "store")
            shutil.copytree(node.store, target, dirs_exist_ok=True)
