#!/usr/bin/env python3
"""The list of files that predate the linters, and the check that it only shrinks.

Run this script after moving or deleting a listed file (git mv, git rm). It updates exempt.txt.
"""

import subprocess
from collections.abc import Iterator

from sources import ROOT, Finding, git

LIST = "tests/lint/exempt.txt"
LAST_COMMIT_WITHOUT_LINTERS = "d599d4c"


def listed() -> set[str]:
    return set((ROOT / LIST).read_text().split())


def follow(paths: set[str], changes: str) -> set[str]:
    """Applies the renames and deletions in the output of `git diff --name-status` to the paths."""
    rows = [line.split("\t") for line in changes.splitlines()]
    removed = {row[1] for row in rows if row[0].startswith(("R", "D"))}
    return (paths - removed) | {row[2] for row in rows if row[0].startswith("R") and row[1] in paths}


def allowed(base: str) -> set[str]:
    """Returns the files of the base commit under today's paths, without those that a commit took off the list."""
    paths = set(git("ls-tree", "-r", "--name-only", base).splitlines())
    log = git("log", "--reverse", "--first-parent", "-m", "-M", "--name-status", "--format=%x00%H", f"{base}..HEAD")
    for entry in log.split("\0")[1:]:
        commit, _, changes = entry.partition("\n")
        paths = follow(paths, changes)
        if {f"A\t{LIST}", f"M\t{LIST}"} & set(changes.splitlines()):
            paths &= set(git("show", f"{commit}:{LIST}").split())
    return follow(paths, git("diff", "-M", "--name-status", "HEAD"))


def check_exempt_list(files: list[str], base: str = LAST_COMMIT_WITHOUT_LINTERS) -> Iterator[Finding]:
    try:
        old = allowed(base)
    except subprocess.CalledProcessError:
        yield LIST, 0, f"this check needs the history since {base}; in a shallow clone, run git fetch --unshallow"
        return
    for index, path in enumerate((ROOT / LIST).read_text().splitlines()):
        if path not in files:
            yield LIST, index, f"{path} does not exist; run tests/lint/exempt.py"
        elif path not in old:
            yield LIST, index, f"{path} may not be added: the list only shrinks"


def update() -> None:
    """Lists moved files under their new paths and drops deleted files."""
    taken_off = set(git("show", f"HEAD:{LIST}").split()) - listed()
    paths = allowed(LAST_COMMIT_WITHOUT_LINTERS) - taken_off
    (ROOT / LIST).write_text("".join(f"{path}\n" for path in sorted(paths)))


if __name__ == "__main__":
    update()
