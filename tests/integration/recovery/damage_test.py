"""damage_test - bytes of a node's files are changed behind its back: nothing wrong is served, and it heals."""
import base64
import glob
import os
import shutil
import struct
import subprocess
import tempfile

import pytest

import backups
import natsraw
from backups import snapshot
from damage import (
    CLASSES,
    MESSAGES,
    change,
    check_contents,
    damage_block,
    data_file,
    fill,
    flip,
    payload,
    quarantined,
    settle,
    store_dir,
    tables_with,
)
from natsraw import ApiError
from replicated import all_current, alone, contents, joining, leader_of, make, three
from runner import Skip
from servers import eventually


def direct(client, seq, timeout=6.0):
    return client.request("$JS.API.DIRECT.GET.S", b'{"seq": %d}' % seq, timeout)


def cluster_with_data(env, **config):
    nodes = three(env, allow_direct=True, **config)
    fill(nodes[0])
    return nodes


def restart_damaged(node, damage, *args):
    settle(node)
    damage(node, *args)
    node.start().wait_jetstream()


def test_a_damaged_block_is_repaired_for_who_reads_it(env):
    nodes = cluster_with_data(env)
    restart_damaged(nodes[2], damage_block)
    c = nodes[2].client()
    for seq in (699, 700, 701):
        m = direct(c, seq)
        assert m.data.decode() == payload(seq), m.headers
    assert "is damaged on disk" in nodes[2].log() and "repaired: sequences" in nodes[2].log()
    check_contents(nodes[2])
    nodes[2].restart()
    check_contents(nodes[2])
    assert nodes[2].log().count("is damaged on disk") == 1


def test_a_backup_waits_for_a_damaged_block(env):
    nodes = three(env, "jetstream { scrub_rate: 0 }\n")
    fill(nodes[0])
    restart_damaged(nodes[2], damage_block)
    repaired, intact = (backups.archived_messages(snapshot(nodes[i].client(), "S")[1]) for i in (2, 0))
    assert repaired == intact
    assert "repaired: sequences" in nodes[2].log()


def test_a_backup_fails_when_no_node_has_the_block(env):
    nodes = three(env, "jetstream { scrub_rate: 0 }\n")
    fill(nodes[0])
    for node in nodes:
        restart_damaged(node, damage_block)
    c = nodes[2].client()
    sub = c.sub("backup")
    c.api("STREAM.SNAPSHOT.S", {"deliver_subject": "backup"})
    while (msg := sub.next(20)).data:
        c.pub(msg.reply, b"")
    assert msg.status == 500, msg


def test_consumers_wait_for_a_damaged_message_and_skip_nothing(env):
    nodes = cluster_with_data(env)
    restart_damaged(nodes[2], damage_block)
    check_contents(nodes[2])  # an ordered consumer's: local to the node
    assert "repaired: sequences" in nodes[2].log()
    restart_damaged(nodes[2], damage_block, 1500)
    c = nodes[2].client()
    c.api("CONSUMER.DURABLE.CREATE.S.D", {"stream_name": "S", "config": {
        "durable_name": "D", "ack_policy": "explicit", "max_ack_pending": 5000}})
    inbox = c.new_inbox()
    sub = c.sub(inbox)
    c.pub("$JS.API.CONSUMER.MSG.NEXT.S.D", '{"batch": 2000, "expires": 30000000000}', reply=inbox)
    got = sub.take(MESSAGES, 30)
    assert [natsraw.ack_info(m)["stream_seq"] for m in got] == list(range(1, MESSAGES + 1))
    assert all(m.data.decode() == payload(i + 1) for i, m in enumerate(got))
    assert nodes[2].log().count("repaired: sequences") >= 2


def test_a_damaged_message_is_an_error_while_nobody_can_give_it(env):
    nodes = cluster_with_data(env)
    for _ in range(2):  # the first stop may find a flush under way
        for node in nodes:
            node.stop()
        for node in nodes:
            node.start(wait=False)
        nodes.wait_jetstream()
    for node in nodes:
        node.stop()
    for node in nodes:
        damage_block(node)
        node.start(wait=False)
    for node in nodes:
        node.wait_jetstream()
    c = nodes[0].client()
    m = direct(c, 700, 10.0)
    assert m.status == 500, m.headers
    with pytest.raises(ApiError) as caught:
        c.api("STREAM.MSG.GET.S", {"seq": 700}, timeout=10)
    assert caught.value.code == 503, caught.value
    assert direct(c, 1900).data.decode() == payload(1900)
    assert "no connected peer has a good copy" in nodes[0].log()


def test_a_single_node_says_what_it_can_not_read(env):
    node = env.server()
    make(node, allow_direct=True, num_replicas=1)
    fill(node)
    restart_damaged(node, damage_block)
    c = node.client()
    m = direct(c, 700)
    assert m.status == 500, m.headers
    assert direct(c, 1).data.decode() == payload(1)
    assert "is damaged on disk" in node.log()


# ---- every class of file, at restart ----


def check_healed(node, before):
    """It serves what it should; when it had to set its store aside, that came back from the others."""
    check_contents(node)
    if len(quarantined(node)) > before:
        assert "was moved to" in node.log()


def every_damage(env, kind):
    find, at = CLASSES[kind]
    nodes = three(env, allow_direct=True)
    fill(nodes[0], MESSAGES // 2)
    node = nodes[2]
    node.stop()
    with open(find(node), "rb") as f:
        old = f.read()
    node.start().wait_jetstream()
    c = nodes[0].client()
    for i in range(MESSAGES // 2 + 1, MESSAGES + 1):
        c.js_pub("s.p", payload(i), 5.0)
    check_contents(node)
    node.stop()
    for how in ("flip", "truncate", "zero", "delete", "old"):
        change(find(node), how, at, old)
        before = len(quarantined(node))
        node.start()
        check_healed(node, before)
        settle(node)
    for other in nodes:
        if other is not node:
            check_contents(other)


def single_refuses(env, kind, hows=("flip", "truncate", "zero", "delete")):
    """A node that is alone doesn't start on a damaged store, names the place, and changes nothing."""
    find, at = CLASSES[kind]
    node = env.server()
    make(node, allow_direct=True, num_replicas=1)
    fill(node)
    node.stop()
    good = os.path.join(node.folder, "good")
    shutil.copytree(store_dir(node), good)
    for how in hows:
        path = find(node)
        change(path, how, at, b"")
        damaged = tree(store_dir(node))
        node.start(wait=False)
        assert node.process.wait(20) == 75, (kind, how, node.log()[-1500:])
        assert "no other node has a copy" in node.log() and "gannet salvage --store" in node.log()
        assert tree(store_dir(node)) == damaged or kind != "log", (kind, how)
        shutil.rmtree(store_dir(node))
        shutil.copytree(good, store_dir(node))
    node.start().wait_jetstream()
    check_contents(node)


def test_salvage_keeps_the_state_behind_a_damaged_log(env):
    node = env.server()
    make(node, allow_direct=True, num_replicas=1)
    fill(node)
    settle(node)
    flip(data_file(node, "log/*.log"), 3 * 4096 + 100)
    node.start(wait=False)
    assert node.process.wait(20) == 75
    out = node.salvage()
    assert out.returncode == 0 and "what came after it, and only that, is lost" in out.stdout, out
    assert any(glob.glob(os.path.join(q, "log", "*.log")) for q in quarantined(node))
    for _ in range(2):
        node.start().wait_jetstream()
        check_contents(node)
        make(node, name="T", subjects=["t.>"], num_replicas=1)
        assert node.client().js_pub("t.1", "goes on", 5.0)["stream"] == "T"
        node.stop()
    out = node.salvage()
    assert out.returncode == 0 and "nothing is damaged" in out.stdout, out


@pytest.mark.parametrize("flushed", [False, True])
def test_salvage_keeps_every_message_before_the_damage(env, flushed):
    node = env.server()
    make(node, num_replicas=1)
    if flushed:
        node.restart()
    bodies = [os.urandom(100) for _ in range(60)]
    with node.wait_jetstream().client() as client:
        for body in bodies:
            client.js_pub("s.q", body)
    node.kill()
    path = data_file(node, "log/00000001.log")
    with open(path, "rb") as log:
        flip(path, log.read().index(bodies[40][:16]))
    out = node.salvage()
    assert out.returncode == 0 and "entries of it from the log" in out.stdout, out
    for count in (40, 41):
        with node.start().wait_jetstream().client() as client:
            assert client.js_pub("s.q", b"later")["seq"] == count + 1
            assert base64.b64decode(client.api("STREAM.MSG.GET.S", {"seq": 40})["message"]["data"]) == bodies[39]
        node.kill()


def test_salvage_by_root_leaves_the_servers_files(env):
    """Else the server, which is a user of its own, could not open what was saved."""
    if os.geteuid() != 0:
        raise Skip("it takes root")
    node = env.server()
    make(node, num_replicas=1)
    node.stop()
    with tempfile.TemporaryDirectory() as top:
        os.chmod(top, 0o755)
        store = shutil.copytree(node.store, os.path.join(top, "store"))
        subprocess.run(["chown", "-R", "65534:65534", store], check=True)
        out = node.salvage(store=store)
        assert out.returncode == 0 and "nothing is damaged" in out.stdout, out
        found = subprocess.run(["find", store, "!", "-user", "65534"], capture_output=True, text=True, check=True)
        assert found.stdout == "", found.stdout


def test_salvage_gives_up_what_cannot_be_read(env):
    """Nobody else has it, and the node ends whenever one of those messages is to go: also for its age."""
    node = env.server()
    make(node, allow_direct=True, num_replicas=1)
    fill(node, 1000)
    fill(node, 1000, subject="s.q")
    c = node.client()
    c.api("CONSUMER.DURABLE.CREATE.S.d", {"stream_name": "S", "config": {
        "durable_name": "d", "ack_policy": "explicit", "filter_subject": "s.q"}})
    settle(node)
    for path, _ in tables_with(node, payload(700).encode())[:1]:
        with open(path, "rb") as f:
            flip(path, f.read().rfind(payload(700).encode()) + 20)  # the second one
    node.start().wait_jetstream()
    try:
        node.client().api("STREAM.MSG.DELETE.S", {"seq": 1700}, timeout=10)
    except natsraw.NatsError:
        pass
    assert node.process.wait(20) == 75
    node.start(wait=False)
    assert node.process.wait(20) == 75
    out = node.salvage("--forgo-damaged-messages")
    assert out.returncode == 0 and "could not be read, and are given up" in out.stdout, out
    gone = int(out.stdout.split()[0])
    assert 0 < gone < 200, out
    for _ in range(2):
        node.start().wait_jetstream()
        c = node.client()
        state = c.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]
        assert (state["messages"], state["last_seq"]) == (2000 - gone, 2000), state
        assert state["subjects"] == {"s.p": 1000, "s.q": 1000 - gone}, state
        assert c.api("CONSUMER.INFO.S.d")["num_pending"] == 1000 - gone
        assert direct(c, 1001).data.decode() == payload(1) and len(contents(node)) == 2000 - gone
        node.stop()
    node.start().wait_jetstream()
    assert node.client().api("STREAM.PURGE.S", {"filter": "s.q"})["purged"] == 1000 - gone


def test_salvage_gives_up_nothing_that_others_have(env):
    nodes = three(env)
    nodes[2].stop()
    out = nodes[2].salvage("--forgo-damaged-messages")
    assert out.returncode != 0 and "other nodes have copies" in out.stdout, out


def holders(node):
    """How many have what it has, as it notes beside its store every ten seconds."""
    with open(os.path.join(store_dir(node), "boots"), "rb") as f:
        return int.from_bytes(f.read()[4:8], "little")


def test_salvage_makes_no_second_cluster_of_a_member(env):
    """Who only wants to look must not get a node that takes messages beside the others."""
    nodes = three(env)
    fill(nodes[0])
    node = nodes[2]
    eventually(lambda: holders(node) == 3, 30, "a note of the other nodes")
    settle(node)
    flip(data_file(node, "log/*.log"), 3 * 4096 + 100)
    out = node.salvage()
    assert out.returncode != 0 and "other nodes have copies" in out.stdout, out
    assert not quarantined(node)
    node.start().wait_jetstream()
    check_contents(node)


def test_salvage_replays_a_whole_log_into_a_new_state(env):
    node = env.server()
    make(node, allow_direct=True, num_replicas=1)
    fill(node)
    settle(node)
    flip(data_file(node, "data/MANIFEST-*"), 40)
    node.start(wait=False)
    assert node.process.wait(20) == 75
    out = node.salvage()
    assert out.returncode == 0 and "nothing is lost" in out.stdout, out
    node.start().wait_jetstream()
    check_contents(node)


def tree(folder):
    out = {}
    for at, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(at, name)
            if os.path.relpath(path, folder).startswith("log"):
                with open(path, "rb") as f:
                    out[path] = hash(f.read())
    return out


def test_a_damaged_log_is_set_aside(env):
    every_damage(env, "log")


def test_a_damaged_vote_file_is_set_aside(env):
    every_damage(env, "meta")


def test_damaged_tables_are_repaired_or_set_aside(env):
    every_damage(env, "blocks")


def test_damaged_rows_of_state_are_set_aside(env):
    every_damage(env, "state")


def test_a_damaged_manifest_is_set_aside(env):
    every_damage(env, "manifest")


def test_a_damaged_current_file_is_set_aside(env):
    every_damage(env, "current")


def test_damaged_options_do_no_harm(env):
    every_damage(env, "options")


def test_damaged_identity_and_lock_do_no_harm(env):
    every_damage(env, "identity")


def test_a_damaged_boots_file_does_no_harm(env):
    every_damage(env, "boots")


def test_two_damaged_states_heal_at_once_and_keep_their_votes(env):
    nodes = cluster_with_data(env)
    for node, kind in ((nodes[1], "manifest"), (nodes[2], "current")):
        settle(node)
        find, at = CLASSES[kind]
        change(find(node), "zero", at, b"")
    for node in nodes[1:]:
        node.start(wait=False)
    for node in nodes:
        node.wait_jetstream(60.0)
        check_contents(node)
    make(nodes[1], name="T", subjects=["t.>"])
    assert nodes[2].client().js_pub("t.1", "goes on", 5.0)["seq"] == 1
    for node in nodes[1:]:
        assert "This node starts empty" not in node.log()
        assert len(quarantined(node)) == 1
        settle(node)
        node.start()
        check_contents(node)


def test_a_damaged_node_that_names_no_others_heals_from_them(env):
    """They dial it: its config has no routes."""
    first = alone(env)
    first.wait_jetstream()
    make(first, num_replicas=1)
    fill(first)
    for name in ("n2", "n3"):
        joining(env, name, [first])
    def holders():
        with open(os.path.join(store_dir(first), "boots"), "rb") as f:
            return struct.unpack("<II", f.read(8))[1]
    eventually(lambda: holders() == 3, 60, "three that have the data")
    settle(first)
    os.truncate(data_file(first, "data/CURRENT"), 0)
    first.start()
    check_contents(first)
    assert "this node keeps voting" in first.log(), first.log()[-3000:]


def test_a_single_node_refuses_a_damaged_log(env):
    single_refuses(env, "log")


def test_a_single_node_refuses_a_damaged_vote_file(env):
    single_refuses(env, "meta", ("flip", "truncate", "delete"))


def test_a_single_node_refuses_a_damaged_manifest(env):
    single_refuses(env, "manifest", ("flip", "zero", "delete"))


# ---- while it runs ----

def test_damage_is_found_by_the_scrub_while_nobody_reads(env):
    nodes = three(env, "jetstream { scrub_rate: 200MB }\n", allow_direct=True)
    fill(nodes[0])
    restart_damaged(nodes[2], damage_block)
    nodes[2].wait_log("repaired: sequences")
    check_contents(nodes[2])


def test_a_node_that_meets_damage_in_its_log_starts_again_empty(env):
    """The scrub begins a second after the start, and is slow here: it mustn't be past the place by then."""
    nodes = three(env, "jetstream { scrub_rate: 60KB }\n", allow_direct=True)
    fill(nodes[0])
    node = nodes[2]
    node.stop()
    node.start()
    path = data_file(node, "log/*.log")
    with open(path, "rb") as f:
        written = len(f.read().rstrip(b"\0"))
    flip(path, written * 3 // 4 // 4096 * 4096 + 100)
    before = len(quarantined(node))
    eventually(lambda: len(quarantined(node)) > before, 60, "the scrub, and a new start")
    assert node.running(), "the same process, started again in place"
    check_healed(node, before)
    check_contents(nodes[0])


def spoil(node):
    tool = os.path.join(os.path.dirname(os.path.realpath(node.binary)), "tests", "log_spoil")
    return subprocess.run([tool, os.path.join(store_dir(node), "log")], capture_output=True, text=True,
                          check=True).stdout.strip()


def test_an_entry_that_was_wrong_before_its_checksum_heals(env):
    """One node can't apply what the others could: they have it right, and give their state."""
    nodes = three(env, allow_direct=True)
    fill(nodes[0])
    node = nodes[2]
    settle(node)
    node.start().wait_jetstream()
    c = nodes[0].client()
    for i in range(20):
        c.js_pub("s.p", payload(MESSAGES + 1 + i), 5.0)
    eventually(lambda: len(contents(node)) == MESSAGES + 20, 20, "all of it")
    node.kill()
    entry = spoil(node)
    node.start()
    node.wait_log(f"entry {entry}: a command can't be decoded")
    node.wait_log("a peer's checkpoint replaces it", 40)
    got = eventually(lambda: contents(node), 30, "the messages")
    assert got == contents(nodes[0]) and len(got) == MESSAGES + 20
    assert "This node starts empty" not in node.log()
    assert node.log().count("can't be decoded") == 1


def test_an_entry_that_nobody_can_apply_costs_nobody_its_data(env):
    nodes = three(env, allow_direct=True)
    fill(nodes[0], 50)
    eventually(lambda: all(len(contents(n)) == 50 for n in nodes), 20, "all of it")
    for node in nodes:
        node.kill()
    for node in nodes:
        spoil(node)
    for node in nodes:
        node.start(wait=False)
    for node in nodes:
        node.wait_log("can't be decoded", 30)
        node.wait_log("this node keeps voting", 30)
        assert node.running() and not quarantined(node)
        assert glob.glob(os.path.join(store_dir(node), "log", "*.log"))


def test_a_leader_that_can_give_no_copy_hands_over_and_heals(env):
    """Its files are damaged where only a start reads them; another node needs its state, and has to get it from a third."""
    nodes = three(env, allow_direct=True)
    fill(nodes[0])
    leader = next(n for n in nodes if n.name == leader_of(nodes[0]))
    victim, third = (n for n in nodes if n is not leader)
    victim.stop()
    third.stop()  # or it would give the copy, and the leader never be asked
    flip(data_file(victim, "data/MANIFEST-*"), 20)
    flip(data_file(leader, "data/MANIFEST-*"), 20)
    victim.start(wait=False)
    leader.wait_log("checksum mismatch", 30)
    third.start(wait=False)
    for node in (victim, leader):
        node.wait_log("a peer's checkpoint replaces it", 60)
        check_contents(node)
    eventually(lambda: all_current(victim), 30, "three that are current")


def test_a_node_that_has_just_joined_again_keeps_its_vote_when_its_state_is_damaged(env):
    nodes = cluster_with_data(env)
    node = nodes[2]
    for kind in ("meta", "current"):
        node.stop()
        change(CLASSES[kind][0](node), "flip" if kind == "current" else "delete", CLASSES[kind][1], None)
        node.start(wait=False)
        node.wait_jetstream(60)
        eventually(lambda: all_current(node), 60, "three that are current")
        check_contents(node)
    assert node.log().count("This node starts empty") == 1 and "this node keeps voting" in node.log()
