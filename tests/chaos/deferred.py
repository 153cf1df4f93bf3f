"""A single node with deferred_sync loses power or is killed, and must come back with an exact earlier state.

One client writes numbered values, one at a time, in turn to a stream and to a bucket of a few keys. The state after n
writes is therefore known, and both must show the same n.
"""

from __future__ import annotations

import random
import time
from pathlib import Path

import check
import natsraw
import nodes as nodes_of
import replicated
import servers

KEYS = 7
DEFERRED_S = 1.0
SYNCS = "nats_gannet_sync_seconds_count"


def state_after(values: list[str]) -> tuple[list[str], list[str]]:
    """Returns the messages of the stream and of the bucket."""
    return values[0::2], values[1::2][-KEYS:]


def write(client: natsraw.Client, values: list[str], rng: random.Random) -> None:
    number = len(values)
    values.append(f"{number} {rng.randbytes(rng.choice((10, 1000, 20000))).hex()}")
    client.js_pub(f"kv.{number // 2 % KEYS}" if number % 2 else "s.p", values[-1], 30)


def read_state(node: servers.Node) -> tuple[list[str], list[str]]:
    """Creates the streams first, because a power cut may have taken them."""
    replicated.make(node, num_replicas=1)
    replicated.make(node, "KV", ["kv.>"], num_replicas=1, max_msgs_per_subject=1)
    return list(replicated.contents(node).values()), list(replicated.contents(node, "KV").values())


def write_past_a_sync(node: servers.Node, values: list[str], rng: random.Random) -> int:
    """Writes until a sync has covered some values, and then more. Returns how many it covered."""
    with node.client() as client:
        for _ in range(rng.randrange(1, 600)):
            write(client, values, rng)
        safe, syncs = len(values), node.metric(SYNCS)
        end = time.monotonic() + 60
        while node.metric(SYNCS) < syncs + 2:  # The first may have begun before the last value.
            assert time.monotonic() < end, "the node does not sync"
            write(client, values, rng)
        for _ in range(rng.randrange(1, 200)):
            write(client, values, rng)
    return safe


def one_run(nodes: nodes_of.Nodes, seed: int, faults: int) -> check.Findings:
    findings, rng, values, lost = check.Findings(), random.Random(seed), [], 0
    (node,) = nodes
    config = Path(node.folder) / "deferred.conf"
    config.write_text(f'jetstream {{ deferred_sync: "{DEFERRED_S}s" }}')
    node.args += ["-c", str(config)]
    node.monitored()
    try:
        nodes.start()
        read_state(node)
        for number in range(faults):
            safe = write_past_a_sync(node, values, rng)
            if number % 3 == 1:
                safe = len(values)
                nodes.kill([node])
            else:
                nodes.cut_power([node])
            nodes.revive([node])
            state = read_state(node)
            kept = max((int(value.split()[0]) + 1 for value in state[0] + state[1]), default=0)
            if kept < safe or state != state_after(values[:kept]):
                findings.add("C1", f"fault {number}: not the state after {safe} to {len(values)} writes, last {kept}")
                break
            lost += len(values) - kept
            del values[kept:]
        print(f"  {len(values)} writes kept; the power cuts took {lost}")
    except (AssertionError, RuntimeError, OSError, natsraw.NatsError) as error:
        findings.add("run", repr(error))
    finally:
        nodes.close()
    return findings
