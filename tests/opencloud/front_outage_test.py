"""OpenCloud while its front restarts or pauses."""

import signal
import time

import fronts
from checked_load import DROPPED_WORK, Load

PAUSE_SECONDS = 30


def test_five_restarts_of_the_front_repeat_no_event(cloud):
    with Load(cloud) as load:
        for _ in range(5):
            assert cloud.front.stop(signal.SIGTERM) == 0
            fronts.wait_served(cloud.front.start())
            load.advance()
    load.check()


def test_a_pause_of_the_front_repeats_no_event(cloud):
    with Load(cloud) as load:
        with load.outage():
            cloud.front.send_signal(signal.SIGSTOP)
            time.sleep(PAUSE_SECONDS)
            cloud.front.send_signal(signal.SIGCONT)
            fronts.wait_served(cloud.front)
        load.advance()
    load.check(*DROPPED_WORK)  # The services' calls time out during the pause.
