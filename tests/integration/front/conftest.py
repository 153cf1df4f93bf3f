"""The fixture that the tests of fronts share."""

import contextlib

import pytest

import fronts
from servers import WAIT_S, eventually


@pytest.fixture
def make_hub(env):
    """Starts a hub that has the stream S. `prepare` sees each node before its start."""
    env.only_gannet()

    def make(size=1, more="", login=None, prepare=None):
        hub = stack.enter_context(contextlib.closing(fronts.Hub(env, size, more)))
        for node in hub.nodes if prepare else ():
            prepare(node)
        hub.nodes.start()
        client = hub.nodes[0].login(login) if login else hub.nodes.wait_jetstream()[0]
        eventually(lambda: client.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>", "$KV.S.>"]}), 2 * WAIT_S)
        return hub

    with contextlib.ExitStack() as stack:
        yield make
