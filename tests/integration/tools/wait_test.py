"""GANNET_WAIT lets doctor wait for a cluster, and salvage for its node to stop."""

import os
import subprocess

from servers import eventually


def start(node, *words, wait="120"):
    variables = {**os.environ, "GANNET_WAIT": wait}
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.Popen([node.binary, *words], env=variables, text=True, **streams)


def test_doctor_waits_for_an_answer_and_a_quorum(env):
    env.only_gannet()
    nodes = list(env.cluster(3).wait_jetstream())
    for node in nodes:
        node.stop()
    url = nodes[0].monitored().url
    doctor = start(nodes[0], "doctor", url)
    assert "cannot connect" in doctor.stderr.readline()
    nodes[0].start(wait=False)
    eventually(lambda: "no_quorum" in nodes[0].conditions(), 60, "the finding")
    impatient = start(nodes[0], "doctor", url, wait="2")
    assert "no_quorum" in impatient.communicate(timeout=60)[0]
    assert (impatient.returncode, doctor.poll()) == (2, None)
    for node in nodes[1:]:
        node.start()
    said = doctor.communicate(timeout=60)[0]
    assert doctor.returncode in (0, 1), said


def test_salvage_waits_until_the_node_has_stopped(env):
    env.only_gannet()
    node = env.server()
    node.wait_jetstream()
    salvage = start(node, "salvage", "--store", node.store)
    assert "is in use" in start(node, "salvage", "--store", node.store, wait="2").communicate(timeout=60)[0]
    assert salvage.poll() is None
    node.stop()
    said = salvage.communicate(timeout=60)
    assert salvage.returncode == 0, said


def test_a_wait_that_is_no_number_is_refused(env):
    env.only_gannet()
    node = env.server()
    doctor = start(node, "doctor", node.url, wait="1m")
    assert "GANNET_WAIT must be" in doctor.communicate(timeout=60)[1]
    assert doctor.returncode == 3
