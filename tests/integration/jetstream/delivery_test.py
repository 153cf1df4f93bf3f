"""Edge cases of consumers and requests. Tests without only_gannet pass on nats-server too."""

import hashlib
import json
import string

import pytest

from js_helpers import SECOND, consumer, info, messages, publish, sequences, state, stream
from natsraw import ApiError
from servers import eventually

NEXT = "$JS.API.CONSUMER.MSG.NEXT.S.c"


@pytest.fixture
def c(path):
    """A client of a new account that has the stream S."""
    client = path.client()
    stream(client, "S")
    return client


def pull(c, body):
    inbox = c.sub(c.new_inbox())
    c.pub(NEXT, body if isinstance(body, bytes) else json.dumps(body), inbox.subject)
    return inbox


def test_an_awaited_ack_keeps_a_pull_consumer(c):
    publish(c, "S.a")
    consumer(c, "S", "c", inactive_threshold=SECOND // 2, ack_wait=60 * SECOND)
    (job,) = c.fetch("S", "c", 1, 10)
    consumer(c, "S", "idle", inactive_threshold=2 * SECOND)
    eventually(lambda: "idle" not in c.api("CONSUMER.NAMES.S")["consumers"])
    c.double_ack(job)
    eventually(lambda: state(c, "S")["consumer_count"] == 0)


def test_a_start_beyond_the_end_is_honoured(c):
    publish(c, "S.a", 2)
    assert consumer(c, "S", "c", deliver_policy="by_start_sequence", opt_start_seq=5)["num_pending"] == 0
    publish(c, "S.a", 4)
    assert info(c, "S", "c")["num_pending"] == 2
    assert sequences(c.fetch("S", "c", 2, 10)) == [5, 6]


def test_a_watcher_beyond_the_end_gets_the_next_message(path, c):
    path.env.only_gannet()
    inbox = c.sub("watch")
    watcher = {"durable_name": "", "ack_policy": "none", "deliver_subject": "watch", "mem_storage": True}
    consumer(c, "S", "c", deliver_policy="by_start_sequence", opt_start_seq=50, **watcher)
    publish(c, "S.a")
    assert sequences([inbox.next(10)]) == [1]


def test_a_moved_push_consumer_redelivers_first(c):
    publish(c, "S.a", 2)
    old = c.sub("deliver.old")
    consumer(c, "S", "c", deliver_subject="deliver.old", ack_wait=600 * SECOND)
    old.take(2)
    c.unsub(old)
    eventually(lambda: not info(c, "S", "c").get("push_bound"))
    publish(c, "S.a")
    new = c.sub("deliver.new")
    consumer(c, "S", "c", deliver_subject="deliver.new", ack_wait=600 * SECOND)
    assert sequences(new.take(3, 10)) == [1, 2, 3]


@pytest.mark.parametrize("policy", ["all", "last_per_subject"])
def test_filters_may_overlap_in_part(c, policy):
    for subject in ("S.a.x", "S.a.y", "S.b.x", "S.b.y"):
        publish(c, subject)
    assert consumer(c, "S", "c", filter_subjects=["S.a.*", "S.*.y"], deliver_policy=policy)["num_pending"] == 3
    assert sequences(c.fetch("S", "c", 3, 10)) == [1, 2, 4]
    with pytest.raises(ApiError, match="10138"):
        consumer(c, "S", "d", filter_subjects=["S.a.*", "S.a.y"])


def test_a_refused_pull_is_not_pinned(c):
    consumer(c, "S", "c", priority_policy="pinned_client", priority_groups=["g"])
    c.js_pub("S.a", bytes(500))
    assert pull(c, {"batch": 1, "group": "g", "max_bytes": 100}).next(10).status == 409
    assert pull(c, {"batch": 1, "group": "g"}).next(10).header("Nats-Pin-Id")


def test_a_waiting_overflow_pull_joins_in_at_its_threshold(c):
    consumer(c, "S", "c", priority_policy="overflow", priority_groups=["g"])
    publish(c, "S.a", 6)
    standby = pull(c, {"batch": 1, "group": "g", "min_ack_pending": 2})
    eventually(lambda: info(c, "S", "c")["num_waiting"] == 1)
    pull(c, {"batch": 100, "group": "g"})
    assert sequences([standby.next(10)]) == [3]


@pytest.mark.parametrize(("body", "count"), [(b"+NXT", 1), (b"", 1), (b" 2\r\n", 2)])
def test_a_plain_body_needs_no_priority_group(c, body, count):
    consumer(c, "S", "c", priority_policy="overflow", priority_groups=["g"])
    publish(c, "S.a", 3)
    assert sequences(pull(c, body).take(count, 10)) == [1, 2][:count]
    assert info(c, "S", "c")["num_ack_pending"] == count


def test_a_pull_may_come_just_before_its_subscription(path, c):
    path.env.only_gannet()  # nats-server wins or loses this race by chance
    consumer(c, "S", "c")
    publish(c, "S.a")
    c.pub(NEXT, b"1", "late.inbox")
    assert sequences([c.sub("late.inbox").next(10)]) == [1]


def test_long_ack_subjects_may_have_more_tokens(path, c):
    consumer(c, "S", "c")
    publish(c, "S.a")
    (message,) = c.fetch("S", "c", 1, 10)
    digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
    account = "".join(digits[byte % 62] for byte in hashlib.sha256(path.account.encode()).digest()[:8])
    short = ".".join(message.reply.split(".")[-7:])
    long = message.reply if path.differs("other-domain") else f"$JS.ACK.hub.{account}.{short}"
    c.request(long + ".more.to.come", b"+ACK")
    assert info(c, "S", "c")["num_ack_pending"] == 0


@pytest.mark.parametrize("retention", ["limits", "interest"])
def test_a_consumer_without_acks_keeps_what_an_ended_pull_missed(env, retention):
    env.only_gannet()
    c = env.server().client()
    stream(c, "S", retention=retention)
    consumer(c, "S", "c", ack_policy="none")
    publish(c, "S.a", 20)
    got = []
    for _ in range(20):
        inbox = pull(c, b"1")
        c.flush()  # the delivery is proposed by now, and its sync is usually still running
        c.unsub(inbox)
        c.flush()
        got += inbox.msgs
    got += pull(c, {"batch": 20}).take(20 - len(got), 10)
    assert sorted(sequences(got)) == list(range(1, 21))
    eventually(lambda: messages(c, "S") == (20 if retention == "limits" else 0))


def test_positions_skip_purged_messages(c):
    consumer(c, "S", "c", filter_subject="S.a")
    for subject in ("S.b", "S.a", "S.a", "S.b"):
        publish(c, subject)
    assert len(c.fetch("S", "c", 1, 10)) == 1
    c.api("STREAM.PURGE.S", {"filter": "S.a"})
    after = info(c, "S", "c")
    assert (after["delivered"]["stream_seq"], after["ack_floor"]["stream_seq"]) == (4, 4)


@pytest.mark.parametrize(("replicas", "floor", "delivered"), [(1, 1, 1), (3, 3, 4)])
def test_positions_skip_filtered_messages_only_with_several_replicas(env, replicas, floor, delivered):
    c = env.cluster(replicas).wait_jetstream()[0].client() if replicas > 1 else env.server().wait_jetstream().client()
    stream(c, "S", num_replicas=replicas)
    consumer(c, "S", "c", filter_subject="S.a")
    for subject in ("S.a", "S.b", "S.b"):
        publish(c, subject)
    c.double_ack(pull(c, {"batch": 2}).next(10))
    eventually(lambda: info(c, "S", "c")["ack_floor"]["stream_seq"] == floor)
    publish(c, "S.b")
    assert c.fetch("S", "c", 1, 0.2) == []
    eventually(lambda: info(c, "S", "c")["delivered"]["stream_seq"] == delivered)


def test_a_heartbeat_names_the_last_message_that_the_filter_passed(c):
    beats = c.sub("out")
    consumer(c, "S", "c", filter_subject="S.a", deliver_subject="out", idle_heartbeat=SECOND // 10)
    publish(c, "S.b", 2)
    eventually(lambda: beats.next().header("Nats-Last-Stream") == "2")


def test_an_update_keeps_the_flow_control_request_that_acks(c):
    stream(c, "Q", retention="workqueue")
    publish(c, "Q.a")
    out = c.sub("out")
    config = {"deliver_subject": "out", "ack_policy": "flow_control"}
    consumer(c, "Q", "c", **config)
    while (request := out.next(10)).status != 100:
        pass
    consumer(c, "Q", "c", description="changed", **config)
    reply = request.reply or request.header("Nats-Consumer-Stalled")
    c.pub(reply, headers={"Nats-Last-Consumer": "1", "Nats-Last-Stream": "1"})
    eventually(lambda: messages(c, "Q") == 0)


@pytest.mark.parametrize("ack_policy", ["explicit", "none"])
def test_a_reset_lists_the_last_message_of_each_subject_again(env, ack_policy):
    node = env.server().wait_jetstream()
    c = node.client()
    stream(c, "S")
    for key in "abcd":
        publish(c, f"S.{key}")
    consumer(c, "S", "c", filter_subject="S.*", deliver_policy="last_per_subject", ack_policy=ack_policy)
    [first] = c.fetch("S", "c", 1)
    if ack_policy == "explicit":
        c.double_ack(first)
    eventually(lambda: info(c, "S", "c")["ack_floor"]["stream_seq"] == 1)
    publish(c, "S.b", 2)
    reset = c.api("CONSUMER.RESET.S.c")
    assert (reset["reset_seq"], reset["num_pending"]) == (2, 3)
    assert sequences(c.fetch("S", "c", 1)) == [3]
    c = node.restart().wait_jetstream().client()
    assert sequences(c.fetch("S", "c", 2)) == [4, 6]
    assert info(c, "S", "c")["num_pending"] == 0


def test_a_message_without_interest_sets_the_last_time(c):
    stream(c, "I", retention="interest")
    publish(c, "I.a")
    assert state(c, "I")["messages"] == 0 and not state(c, "I")["last_ts"].startswith("0001")


def test_deleted_details_lists_every_gap(c):
    stream(c, "O", max_msgs_per_subject=1)
    publish(c, "O.first")
    for _ in range(100_010):
        c.pub("O.again")
    publish(c, "O.again")
    assert c.api("STREAM.INFO.O", {"deleted_details": True})["state"]["deleted"] == list(range(2, 100_012))


def test_a_direct_batch_is_as_large_as_the_client_may_be_behind(env):
    c = env.server("-c", env.file("pending.conf", "max_pending: 12MB")).wait_jetstream().client()
    stream(c, "S", allow_direct=True)
    for _ in range(15):
        c.js_pub("S.a", bytes(1_000_000))
    answers = c.sub("answers")
    c.pub("$JS.API.DIRECT.GET.S", json.dumps({"seq": 1, "batch": 100}), "answers")
    *got, end = answers.take(14, 30)
    assert [m.status for m in got] == [None] * 13 and end.header("Nats-Num-Pending") == "2"


def test_ttls_of_stored_messages_count_once_they_are_allowed(c):
    stream(c, "O", allow_msg_ttl=True)
    for ttl in ("1s", "never", "1h"):
        c.js_pub("O.a", headers={"Nats-TTL": ttl})
    config = stream(c, "M", subjects=[], mirror={"name": "O"})
    c.js_pub("O.a", headers={"Nats-TTL": "2s"})
    eventually(lambda: state(c, "M")["last_seq"] == 4 and messages(c, "O") == 2)
    assert messages(c, "M") > 2
    c.api("STREAM.UPDATE.M", {**config, "allow_msg_ttl": True})
    eventually(lambda: messages(c, "M") == 2)


def test_member_names_match_in_any_case(c):
    config = {"NAME": "T", "Max_Msgs": 7, "MetaData": {"Key": "Value"}, "Sources": [{"Name": "S"}], "Max_Age": SECOND}
    made = c.api("STREAM.CREATE.T", config)["config"]
    assert (made["max_msgs"], made["max_age"], made["sources"][0]["name"]) == (7, SECOND, "S")
    assert made["metadata"]["Key"] == "Value"
    body = {"Stream_Name": "S", "Config": {"Durable_Name": "d", "Ack_Policy": "explicit"}}
    made = c.api("CONSUMER.CREATE.S.d", body)["config"]
    assert (made["durable_name"], made["ack_policy"]) == ("d", "explicit")


def test_a_client_cannot_claim_to_be_a_source(c):
    with pytest.raises(ApiError, match="10227"):
        c.js_pub("S.a", headers={"Nats-Stream-Source": "X 9 > > x"})


def test_a_restored_stream_keeps_its_message_ids(c):
    c.js_pub("S.a", b"x", headers={"Nats-Msg-Id": "id"})
    chunks = c.sub("backup")
    snapshot = c.api("STREAM.SNAPSHOT.S", {"deliver_subject": "backup"})
    data = []
    while (chunk := chunks.next(10)).data:
        data.append(chunk.data)
        if chunk.reply:
            c.pub(chunk.reply)
    c.api("STREAM.DELETE.S")
    target = c.api("STREAM.RESTORE.S", {key: snapshot[key] for key in ("config", "state")})["deliver_subject"]
    for part in [*data, b""]:
        c.request(target, part)
    assert c.js_pub("S.a", b"x", headers={"Nats-Msg-Id": "id"})["duplicate"]


def test_the_first_pull_in_a_new_cluster_is_served_on_every_node(env):
    clients = [node.client() for node in env.cluster().wait_jetstream()]
    stream(clients[0], "S", num_replicas=3)
    publish(clients[0], "S.a", 3)
    consumer(clients[0], "S", "c")
    assert sequences([pull(c, {"batch": 1, "no_wait": True}).next(10) for c in clients]) == [1, 2, 3]


def test_the_code_for_deleting_a_future_message_depends_on_the_storage(env):
    c = env.server().client()
    for storage, code in (("file", 10057), ("memory", 10043)):
        stream(c, storage, storage=storage)
        publish(c, storage + ".a")
        answer = c.request("$JS.API.STREAM.MSG.DELETE." + storage, b'{"seq": 2}', 10).json()
        assert answer["error"]["err_code"] == code
