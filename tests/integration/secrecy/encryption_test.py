"""Encryption at rest: what the files show, changes of key, wrong keys, and the tools."""

import json
import os
import random
import time
from pathlib import Path

import pytest

import backups
import damage
import monitoring
import planted
import replicated
from ocis_service import ocis_node
from servers import eventually

EXIT_KEY = 78
OLD, NEW = planted.text(), planted.text()
ACCOUNTS = """
accounts { A { jetstream: enabled, users: [{user: a, password: a}] }, $SYS { users: [{user: sys, password: sys}] } }
no_auth_user: a
"""


@pytest.fixture(autouse=True)
def only_gannet(env):
    env.only_gannet()


def keys(node, **given):
    """Sets the keys of the node's next start."""
    settings = "".join(f', {name}: "{value}"' for name, value in given.items())
    node.config.write_text(f"{ACCOUNTS}jetstream {{ raft_log_max: 1MB, memory_budget: 16MB{settings} }}\n")
    return node


def cluster(env, size=3, **given):
    nodes = env.cluster(size, start=False) if size > 1 else [env.server(name="one", start=False)]
    for node in nodes:
        node.monitored().args += ["-c", str(node.config)]
        keys(node, **given)
    return nodes


def single(env, **given):
    return cluster(env, 1, **given)[0].start().wait_jetstream()


def plant(node):
    """Stores a text in each place that holds a user's words. Returns the texts."""
    name, description, subject, header, message_id, body, consumer = texts = [planted.text() for _ in range(7)]
    replicated.make(node, name, [f"{subject}.>"], description=description, storage="memory", num_replicas=1)
    with node.client() as client:
        client.js_pub(f"{subject}.x", body, headers={"Nats-Msg-Id": message_id, "Note": header})
        backups.add_consumer(client, name, consumer)
    return texts


def check_planted(node, texts):
    message = eventually(lambda: node.api(f"STREAM.MSG.GET.{texts[0]}", {"seq": 1}), 30, "the message")["message"]
    assert message["subject"] == f"{texts[2]}.x"


def load(node, count=1500):
    replicated.make(node, "LOAD", ["load"], num_replicas=1)
    with node.client() as client:
        backups.fill(client, "load", count, 2000)


def encryption(node):
    return {each["name"]: each.get("encryption") for each in node.json("/statusz")["nodes"]}


def wait_encryption(node, state):
    eventually(lambda: set(encryption(node).values()) == {state}, 90, f"encryption {state}", every=0.1)


def refused(node):
    """Checks that a start ends with the status for a wrong key, and changes no file."""
    before = planted.contents(node.store)
    assert node.start(wait=False).process.wait(30) == EXIT_KEY, node.log()[-1000:]
    assert planted.contents(node.store) == before
    assert "STORE-KEY" in node.log()


def test_key_hides_all_texts_after_load_checkpoint_crash_quarantine_and_backup(env):
    first, second, third = nodes = cluster(env, key=OLD)
    keys(third, key=NEW)  # Each node may have a key of its own.
    nodes.start().wait_jetstream()
    texts = plant(first)
    third.stop()
    load(first, 4000)
    for node in (first, second):  # A clean stop flushes, so the log is trimmed.
        node.restart()
    load(first, 1000)
    third.start()
    third.wait_log("is fetched and verified", 60)
    check_planted(third, texts)
    third.stop()
    table = max(Path(damage.store_dir(third), "data").glob("MANIFEST-*"))
    damage.flip(str(table), 60)
    third.start()
    eventually(third.quarantined, 60, "the quarantine")
    eventually(lambda: any("damaged-" in path for path in third.quarantined()), 60, "the quarantined state")
    texts += plant(first)
    backups.tool(env, "backup", "--server", backups.url(first), "--dir", f"{env.folder}/backup",
                 "--key-file", env.file("old.key", OLD + "\n"))
    texts += plant(first)
    nodes.kill()
    for folder in [f"{env.folder}/backup", *(node.store for node in nodes)]:
        assert planted.found(folder, [*texts, OLD, NEW]) == set()
    assert not any(key in node.log() for key in (OLD, NEW) for node in nodes)
    for node in nodes.start():
        check_planted(node, texts[-7:])
        assert node.messages(stream="LOAD") == 5000


def test_prev_key_switches_on_changes_and_switches_off_node_by_node(env):
    nodes = cluster(env).start().wait_jetstream()
    replicated.make(nodes[0])
    texts = plant(nodes[0])
    load(nodes[0])
    publisher = replicated.Publisher(nodes).start()

    def roll(**given):
        for node in nodes:
            node.stop()
            keys(node, **given).start(wait=False)
            time.sleep(random.uniform(0, 1.0) ** 3 * 2)  # Any moment is right: at the key file, or in the rewrite.
            node.kill()
            node.start().wait_jetstream()
            publisher.wait_acks(5)
            yield node

    assert {text for text, _ in planted.found(nodes[0].store, texts)} == set(texts), "the search finds nothing"
    for node in roll(key=OLD):
        if node is nodes[0]:
            nodes[2].wait_for(lambda found: "unencrypted_data" in found, "the nodes without a key")
    wait_encryption(nodes[0], "on")
    assert [planted.found(node.store, texts) for node in nodes] == [set()] * 3
    assert "no unencrypted data is left" in monitoring.doctor(env.binary, nodes[0].url).stdout
    list(roll(key=NEW, prev_key=OLD))
    wait_encryption(nodes[0], "on")
    list(roll(prev_key=NEW))
    wait_encryption(nodes[0], "off")
    acked = publisher.finish()
    nodes.kill()
    for node in nodes:
        keys(node).start(wait=False)
    for node in nodes.wait_jetstream():
        check_planted(node, texts)
        assert node.messages(stream="LOAD") == 1500
        assert not node.quarantined()
    replicated.check_kept(acked, nodes)


def test_a_wrong_or_missing_key_changes_nothing(env):
    nodes = cluster(env, key=OLD).start().wait_jetstream()
    node = nodes[0]
    texts = plant(node)
    node.kill()
    for given in ({"key": NEW}, {}, {"key": NEW, "prev_key": NEW + "x"}, {"prev_key": NEW}):
        refused(keys(node, **given))
    first, second = (Path(damage.store_dir(node), name) for name in ("keys", "keys.copy"))
    for spoil in (lambda: damage.flip(str(first), 80), second.unlink, first.unlink):
        spoil()
        check_planted(keys(node, key=OLD).start(), texts)
        assert first.read_bytes() == second.read_bytes()
        node.stop()
    first.unlink()
    second.unlink()
    refused(node)
    refused(keys(node))
    for path in (first, second):  # Those of a peer open with the same key, but hold other data keys.
        path.write_bytes(Path(damage.store_dir(nodes[1]), path.name).read_bytes())
    assert keys(node, key=OLD).start(wait=False).process.wait(30) == EXIT_KEY
    assert "another store's" in node.log() and not node.quarantined()


def test_a_corrupt_encrypted_log_heals(env):
    nodes = cluster(env, key=OLD).start().wait_jetstream()
    texts = plant(nodes[0])
    nodes[0].stop()
    damage.flip(f"{damage.store_dir(nodes[0])}/log/00000001.log", 2 * 4096 + 100)
    check_planted(nodes[0].start(), texts)
    eventually(lambda: any("damaged-" in path for path in nodes[0].quarantined()), 60, "the quarantine")
    check_planted(nodes[0].restart(), texts)
    assert planted.found(nodes[0].store, texts) == set()


def test_key_file_serves_backup_verify_restore_salvage_and_doctor(env):
    old, new = (("--key-file", env.file(f"{i}.key", key + "\n")) for i, key in enumerate((OLD, NEW)))
    node = single(env, key_file=old[1])
    texts = plant(node)
    folder = ("--dir", f"{env.folder}/backup")
    backups.tool(env, "backup", "--server", backups.url(node), *folder, status=EXIT_KEY)
    backups.tool(env, "backup", "--server", backups.url(node), *folder, *old)
    assert "1 messages" in backups.tool(env, "backup", "verify", *folder, *old)
    backups.tool(env, "backup", "verify", *folder, *new, status=EXIT_KEY)
    backups.tool(env, "backup", "list", *folder)

    node.stop()
    for wrong in ((), new):
        assert node.salvage(*wrong).returncode == EXIT_KEY
        assert "STORE-KEY" in node.run("doctor", "--store", node.store, *wrong).stderr
    assert json.loads(node.run("doctor", "--json", "--store", node.store, *old).stdout)["findings"] == []
    damage.flip(f"{damage.store_dir(node)}/log/00000001.log", 2 * 4096 + 100)
    node.variables["GANNET_STORE_KEY"] = OLD
    assert "the log was damaged" in node.salvage().stdout
    check_planted(node.start(), texts)

    node.stop()
    node.wipe()
    keys(node, key=NEW).start().wait_jetstream()
    backups.tool(env, "restore", "--server", backups.url(node), *folder, *new, status=EXIT_KEY)
    backups.tool(env, "restore", "--server", backups.url(node), *folder, *old)
    check_planted(node, texts)
    assert planted.found(node.store, texts) | planted.found(folder[1], texts) == set()


def test_a_key_never_gives_a_clear_backup(env, monkeypatch):
    node = single(env)
    texts = plant(node)
    words = ("backup", "--server", backups.url(node), "--dir", f"{env.folder}/backup")
    said = backups.tool(env, *words, "--key-file", env.file("key", OLD), status=EXIT_KEY)
    assert "does not encrypt its store" in said
    monkeypatch.setenv("GANNET_STORE_KEY", OLD)
    assert "does not encrypt its store" in backups.tool(env, *words, status=EXIT_KEY)
    assert planted.found(words[-1], texts) == set()
    monkeypatch.delenv("GANNET_STORE_KEY")
    monkeypatch.setenv("GANNET_STORE_PREV_KEY", OLD)
    backups.tool(env, *words)


def test_prev_key_file_and_the_variables_of_ocis(env):
    node = ocis_node(env, GANNET_STORE_KEY=OLD).start().wait_jetstream()
    node.store = f"{node.folder}/data/nats"
    texts = plant(node)
    assert OLD not in node.run("config", "server").stdout
    node.stop()
    assert planted.found(node.store, texts) == set()
    node.variables |= {"GANNET_STORE_KEY": None, "GANNET_STORE_KEY_FILE": env.file("new.key", NEW)}
    refused(node)
    node.variables["GANNET_STORE_PREV_KEY_FILE"] = env.file("old.key", OLD)
    assert "jetstream.prev_key_file" in node.run("config", "server").stdout
    check_planted(node.start(), texts)


def test_cipher_and_keys_are_checked_and_never_shown(env):
    node = single(env, key=OLD, prev_key=NEW, cipher="chachapoly")
    shown = node.run("config", "-c", str(node.config)).stdout + node.text("/varz") + node.text("/jsz?config=1")
    keys(node, key=NEW, prev_key=OLD).send_signal(1)
    node.wait_log("reload not supported for jetstream.key")
    assert not any(key in shown + node.log() for key in (OLD, NEW))
    empty = env.file("empty.key", "\n")
    for given, text in (
        ({"key": ""}, "is empty"),
        ({"key_file": empty}, "is empty"),
        ({"key_file": empty + "x"}, "No such file"),
        ({"key": OLD, "key_file": empty}, "exclude each other"),
        ({"cipher": "des"}, "must be aes"),
    ):
        done = keys(node, **given).run("-t", "-c", str(node.config))
        assert done.returncode == 1 and text in done.stderr and OLD not in done.stderr, done


def test_what_stays_unencrypted_gives_a_warning(env):
    def warnings(node):
        done = node.run("-t", *node.command()[1:])
        assert done.returncode == 0 and OLD not in done.stderr, done
        return done.stderr

    assert "cross the routes unencrypted" in warnings(cluster(env, key=OLD)[0])
    node = cluster(env, 1, key=OLD)[0]
    node.variables["GANNET_STORE_KEY"] = OLD
    assert "encrypted" not in warnings(node)
    assert "the store is not encrypted" in warnings(keys(node))


@pytest.mark.parametrize("writer", ["0.3.0", "this version"])
def test_a_key_means_the_same_in_a_variable_and_in_a_file(env, writer):
    node = ocis_node(env)
    node.binary = env.released(writer) if writer == "0.3.0" else env.binary
    node.variables["GANNET_STORE_KEY"] = OLD + "\n"
    texts = plant(node.start().wait_jetstream())
    for variable, file in ((None, env.file("key", OLD + "\n")), (OLD, None), (OLD + "\r\n", None)):
        node.variables |= {"GANNET_STORE_KEY": variable, "GANNET_STORE_KEY_FILE": file}
        check_planted(node.restart(env.binary), texts)
    node.stop()
    node.variables["GANNET_STORE_KEY"] = OLD + " "
    node.store = f"{node.folder}/data"
    refused(node)


def test_a_key_of_only_a_line_end_opens_its_store_but_encrypts_no_new_one(env):
    node = ocis_node(env, GANNET_STORE_KEY="\n")
    done = node.run("server")
    assert done.returncode != 0 and "Give the node a real key" in done.stdout + done.stderr
    node.binary = env.released("0.3.0")
    texts = plant(node.start().wait_jetstream())
    check_planted(node.restart(env.binary), texts)
    assert "protects nothing" in node.run("server", "-t").stderr


def test_a_process_with_a_key_dumps_no_core(env):
    dumped = []
    for given, variable in (({}, None), ({"key": OLD}, None), ({}, OLD)):
        node = cluster(env, 1, **given)[0]
        node.variables["GANNET_STORE_KEY"] = variable
        node.wrapper = ["prlimit", "--core=unlimited", "env", "--default-signal=QUIT", "-C", node.folder]
        node.variables["ASAN_OPTIONS"] = "disable_coredump=1"
        node.start().send_signal(3)  # SIGQUIT
        dumped.append(os.WCOREDUMP(os.waitpid(node.process.pid, 0)[1]))
        node.process.returncode = 0
        for core in Path(node.folder).glob("core*"):
            core.unlink()
        node.wipe()
    if not dumped[0]:
        pytest.skip("no process dumps core here")
    assert dumped == [True, False, False]


def test_a_release_is_converted_and_opens_the_store_only_after_switching_off(env, release):
    node = cluster(env, 1)[0]
    node.variables["GANNET_MAX_FEATURE_LEVEL"] = str(release.level)
    node.config.write_text(ACCOUNTS)
    node.binary = release.binary
    texts = plant(node.start().wait_jetstream())
    load(node.restart())
    wait_encryption(keys(node, key=OLD).restart(env.binary), "on")
    check_planted(node.restart(), texts)
    node.stop()
    assert planted.found(node.store, texts) == set()
    before = planted.contents(node.store)
    node.config.write_text(ACCOUNTS)
    node.binary = release.binary
    assert node.start(wait=False).process.wait(30) != 0
    assert planted.contents(node.store) == before
    node.binary = env.binary
    wait_encryption(keys(node, prev_key=OLD).start(), "off")
    node.kill()
    node.config.write_text(ACCOUNTS)
    node.binary = release.binary
    check_planted(node.start(), texts)
    assert node.messages(stream="LOAD") == 1500


def test_a_release_catches_up_from_encrypted_peers(env, release):
    first, second, old = nodes = cluster(env, key=OLD)
    old.config.write_text(ACCOUNTS)
    old.binary = release.binary
    texts = plant(nodes.start().wait_jetstream()[0])
    old.stop()
    load(first, 4000)
    first.restart()
    second.restart()
    load(first, 1000)
    old.start()
    eventually(lambda: Path(damage.store_dir(old), "data", "CHECKPOINT").exists(), 60, "the checkpoint")
    check_planted(old, texts)
