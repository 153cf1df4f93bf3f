"""With the feature level held, all nodes can run the new version and still go back."""

import backups
import servers
from replicated import ACCOUNTS, Publisher, check_kept, make, voters


def level_of(node):
    return node.metric("nats_gannet_feature_level")


def raise_level(env, node, user="sys"):
    return servers.Node(env.binary, env.folder).run("raise-level", "--server", backups.url(node, user))


def test_max_feature_level_keeps_the_way_back_until_it_is_raised(env, release):
    nodes = env.cluster(3, "-c", env.file("accounts.conf", ACCOUNTS), binary=release.binary, start=False)
    for node in nodes:
        node.monitored()
    make(nodes.start().wait_jetstream()[0])
    nodes[2].variables["GANNET_MAX_FEATURE_LEVEL"] = release.level  # One node's setting holds the cluster.
    publisher = Publisher(nodes).start()

    def replace(some, binary):
        for node in some:
            node.stop()
            publisher.wait_acks(20, what=f"progress without {node.name}")
            node.binary = binary
            voters(node.start().wait_jetstream(), 3)

    replace(nodes, env.binary)
    nodes[0].wait_for(lambda found: "level_held" in found, "the held level")
    assert [level_of(node) for node in nodes] == [release.level] * 3
    replace(nodes[:1], release.binary)
    assert "earlier version" in raise_level(env, nodes[1]).stderr
    replace(nodes[2:], release.binary)
    nodes[1].wait_for(lambda found: "level_held" not in found, "the report of the earlier version")
    replace(nodes[1:2], release.binary)
    replace(nodes, env.binary)

    done = raise_level(env, nodes.others(nodes.leader())[0])
    assert done.stdout == f"The cluster is at feature level {env.level()}\n", done.stderr
    for node in nodes:
        node.wait_for(lambda found: "level_held" not in found, "the raised level")
        assert level_of(node) == node.json("/statusz")["feature_level"] == env.level()
    check_kept(publisher.finish(), nodes)


def test_only_the_system_account_raises_the_level(env):
    node = backups.start(env, "n", config=backups.ACCOUNTS + "max_feature_level: 4\n")[0]
    node.monitored().stop()
    backups.login(node.start()).close()
    assert "not in the system account" in raise_level(env, node, "a").stderr
    assert level_of(node) == 4
    node.wait_for(lambda found: "level_held" in found, "the held level")
    assert raise_level(env, node).returncode == 0
    assert level_of(node) == env.level()
