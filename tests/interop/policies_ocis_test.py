"""The start-up calls of ocis and OpenCloud succeed under policies, and their configs show no drift."""

import programs

POLICIES = """
profile: ocis
policies: [
  { stream: "*", set { max_age: 30s, max_bytes: 100GB, max_msgs: 100, max_msgs_per_subject: 7, duplicate_window: 1h } }
  { consumer: "*", set { ack_wait: 1h, max_deliver: 3, max_ack_pending: 2, inactive_threshold: 24h } }
  { consumer: "*", set { gannet.dead_letter: dead, gannet.max_ack_pending_per_subject: 1 } }
]
"""


def test_opencloud_starts_under_policies(env):
    env.only_gannet()
    nodes = env.cluster(3, "-c", env.file("policies.conf", POLICIES)).wait_jetstream()
    for node in nodes:
        node.wait_log("Policies in effect")
    urls = ",".join(f"nats://127.0.0.1:{node.port}" for node in nodes)
    for case in "ocis opencloud starts", "ocis opencloud endpoint", "ocis stream", "ocis race":
        assert f"ok {case}" in programs.call([*programs.natsgo(), urls, case])
