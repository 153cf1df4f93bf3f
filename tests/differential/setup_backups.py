"""Features of random set-ups: backups, and restores after a mistake or to a new server."""

import datetime
import json
import re
import subprocess
from pathlib import Path

from setup_ledger import SECRET, Stream
from setup_routing import NODE, STORE_KEY
from setup_script import Earlier, feature
from setup_streams import STREAM
from setup_world import Inapplicable, Violation, World

from servers import Node


def key_flags(world: World, key: bool = False) -> list[str]:
    file = Path(world.env.folder, "key")
    if not file.exists():
        file.write_text(STORE_KEY)
    return ["--key-file", str(file)] if key or "key" in world.sites["hub"].config["jetstream"] else []


def tool(world: World, node: Node, *words: str, key: bool = False) -> subprocess.CompletedProcess[str]:
    server = [] if "--store" in words else ["--server", f"nats://sys:p@127.0.0.1:{node.port}"]
    return node.run(*words, *key_flags(world, key), *server, timeout=180)


def back_up(world: World, node: int = 0, key: bool = False, stopped: bool = False) -> str:
    """Returns the folder of a new backup. With `key`, the tool gets a key even if the hub has none."""
    folder, keyed = f"{world.env.folder}/backup{next(world.numbers)}", "key" in world.sites["hub"].config["jetstream"]
    source = world.voters()[node % len(world.voters())]
    if stopped:
        world.until("JetStream does not answer", lambda: world.unanswered("hub", world.voters().index(source)))
        source.stop()
    done = tool(world, source, "backup", "--dir", folder, *(["--store", source.store] * stopped), key=key)
    if stopped:
        source.start()
        world.settle()
    if done.returncode != 0 and key and not keyed:
        raise Inapplicable
    if done.returncode != 0:
        raise Violation("a backup fails", done.stdout + done.stderr)
    readable = any(SECRET in file.read_bytes() for file in Path(folder).rglob("*") if file.is_file())
    if readable and (keyed or (key and "encrypt" not in (done.stdout + done.stderr).lower())):
        raise Violation("a backup with a key is readable", done.stdout)
    return folder


@feature(1.5, compared=False, stream=STREAM, node=NODE, key=[False, True], stopped=[False, True, False])
def backup(world: World, stream: str, node: int, key: bool, stopped: bool) -> None:
    """Restores a backup of the hub to a new server, which must have all that was acknowledged before it began."""
    ledger = world.ledger
    with ledger.lock:
        chosen = [each for each in ledger.streams.values() if each.site == "hub" and not each.origin]
        owed = {each.name: set(each.owed) for each in chosen}
    if not chosen:
        raise Inapplicable
    folder = back_up(world, node, key, stopped)
    fresh = world.env.server(name="restored", start=False)
    accounts = json.dumps(world.sites["hub"].config["accounts"])
    fresh.configure(f"jetstream {{ store_dir: STORE, domain: hub }}\nsystem_account: SYS\naccounts: {accounts}").start()
    done = tool(world, fresh, "restore", "--dir", folder, key=key)
    if done.returncode != 0:
        raise Violation("a backup does not restore", done.stdout + done.stderr)
    with fresh.login("A-free") as client:
        for each in chosen:
            if missing := owed[each.name] - {message.id for message in ledger.read(each, client)}:
                raise Violation("a restored stream lacks messages", f"{each.name}: {sorted(missing)[:10]}")
    fresh.kill()


@feature(1.5, compared=False, then="publish", stream=STREAM, mistake=["DELETE", "PURGE"])
def undo(world: World, stream: str, mistake: str) -> None:
    """Backs up, deletes or purges a stream, and restores it. The tool may refuse only if the stream still exists."""
    target = world.ledger[stream]
    if target.site != "hub":
        raise Inapplicable
    world.ledger.stop_loads()
    world.ledger.verify()
    folder = back_up(world)
    world.api("hub", f"STREAM.{mistake}.{target.name}")
    done = tool(world, world.node("hub"), "restore", "--dir", folder, "--resume")
    if done.returncode != 0 and mistake == "DELETE":
        raise Violation("a backup does not restore", done.stdout + done.stderr)
    if done.returncode != 0:
        target.owed.clear()
    if missing := target.owed - {message.id for message in world.ledger.read(target)}:
        raise Violation("a restore reports success without the messages", f"{len(missing)} missing; {done.stdout}")


@feature(0.5, compared=False, then="publish")
def follow(world: World, name: str) -> None:
    """Runs `gannet backup --follow` for the rest of the script."""
    folder = Path(world.env.folder, f"backup-{name}")
    urls = ",".join(f"nats://sys:p@127.0.0.1:{node.port}" for node in world.voters())
    command = [world.env.binary, "backup", "--follow", "--dir", str(folder), "--server", urls, *key_flags(world)]
    with open(Path(world.env.folder, f"{name}.log"), "wb") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
    world.cleanup.callback(process.wait)
    world.cleanup.callback(process.kill)
    world.until("a following backup does not start", lambda: not list(folder.glob("*.backup")))


def archived_now(world: World, folder: str) -> str:
    """Returns the present time, once a following backup has reached it."""
    instant = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")

    def lack() -> bool:
        listing = world.node("hub").run("backup", "list", "--dir", folder, *key_flags(world)).stdout
        return max(re.findall(r" to (\S+)", listing), default="") <= instant

    world.until("a following backup is stuck", lack)
    return instant


@feature(
    1.5,
    compared=False,
    then="publish",
    follow=Earlier("follow"),
    stream=STREAM,
    mistake=["PURGE", "DELETE"],
    beside=[True, False],
)
def rewind(world: World, follow: str, stream: str, mistake: str, beside: bool) -> None:
    """Purges or deletes a stream, and restores the instant before that in its place.

    First the instant goes `beside` the stream, or else `--undo` must bring the messages back.
    """
    target, folder = world.ledger[stream], f"{world.env.folder}/backup-{follow}"
    if target.site != "hub":
        raise Inapplicable
    world.ledger.stop_loads()
    world.ledger.verify()

    def restore(until: str, *words: str) -> None:
        words += ("--dir", folder, "--until", until, "--account", "A", "--stream", target.name)
        done = tool(world, world.node("hub"), "restore", *words)
        if done.returncode != 0:
            raise Violation("an instant does not restore", done.stderr + done.stdout)

    def check(restored: Stream) -> None:
        if missing := target.owed - {message.id for message in world.ledger.read(restored)}:
            raise Violation("a restored instant lacks messages", f"{restored.name}: {sorted(missing)[:10]}")

    old = Stream("hub", "A", {"name": f"old{next(world.numbers)}"})
    # After an outage of the hub the tool may take a new backup, and the time before that cannot be restored.
    archived_now(world, folder)
    instant = archived_now(world, folder)
    world.api("hub", f"STREAM.{mistake}.{target.name}")
    if beside:
        restore(instant, "--as", old.name)
        check(old)
    elif not target.origin and not any(each.origin for each in world.ledger.streams.values()):
        archived_now(world, folder)
        listing = world.node("hub").run("backup", "list", "--dir", folder, *key_flags(world)).stdout
        number = re.findall(rf"stream {re.escape(target.name)} of account A  #(\d+)", listing)
        done = tool(world, world.node("hub"), "restore", "--dir", folder, "--undo", number[-1]) if number else None
        if done and done.returncode == 0:
            check(target)
        elif done and "needs feature level" not in done.stderr:
            raise Violation("an undo fails", done.stderr + done.stdout)
    restore(instant, "--replace")
    check(target)
