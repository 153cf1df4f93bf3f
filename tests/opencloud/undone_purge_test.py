"""An operator purges the event history by mistake, and undoes that while OpenCloud keeps running."""

import re
import subprocess

import cloud_user
import monitoring
from following import Follower
from servers import eventually


def upload(cloud, prefix):
    names = {f"{prefix}-{i}.txt" for i in range(5)}
    for name in names:
        cloud_user.upload(f"reports/{name}", name.encode())
        assert cloud_user.download(f"reports/{name}") == name.encode()
    cloud.wait_idle()
    return names


def shown():
    return [cloud_user.name_in(activity) for activity in cloud_user.activities("reports")]


def test_old_and_new_activities_are_shown_after_the_undo(env, cloud):
    node = cloud.nodes[0]
    with Follower(env) as follower:
        where = ("--dir", str(follower.folder), "--server", monitoring.system_url(node))
        follower.process = subprocess.Popen([env.binary, "backup", "--follow", *where], stdout=subprocess.DEVNULL)
        follower.moment()
        cloud_user.make_folder("reports")
        old = upload(cloud, "old")
        before = shown()
        assert old <= set(before)
        cloud.client().api("STREAM.PURGE.KV_eventhistory")
        new = upload(cloud, "new")
        assert cloud.missing_in_history()
        listed = eventually(lambda: re.search(r"purge .* KV_eventhistory .*#(\d+)", follower.listing()), 60, every=0.5)
        done = node.run("restore", *where, "--undo", listed[1], timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr
    assert not cloud.missing_in_history()
    assert sorted(shown()) == sorted([*before, *new])
