#!/usr/bin/env python3
"""Prints the arguments of tests/run, one on each line, for the tests that the changes since a commit can affect."""

import argparse
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The start of a path, and the integration tests or kinds that show its behaviour. The longest match counts.
# A C file also selects the unit tests of its folder.
AFFECTS = {
    "broker/": "core cluster/cluster_test.py",
    "broker/account/": "access/accounts_test.py access/rights_test.py access/jwt_test.py",
    "broker/auth/": "access",
    "broker/client/": "core access/hostile_test.py",
    "broker/core/": "core access/accounts_test.py",
    "broker/front/": "cluster/front_test.py config/ocis_front_test.py",
    "broker/js/": "jetstream",
    "broker/leaf/": "leaf",
    "broker/monitor/": "monitoring",
    "cluster/": "cluster/cluster_test.py cluster/forming_test.py cluster/members_test.py",
    "cluster/net/": "core access/tls_test.py",
    "cluster/recovery/": "recovery/catchup_test.py recovery/damage_test.py recovery/recover_test.py",
    "cmd/": "config",
    "cmd/node/": "cluster/cluster_test.py upgrade",
    "cmd/tool/": "tools",
    "raft/": "cluster/cluster_test.py cluster/leases_test.py",
    "store/": "jetstream/js_test.py recovery/damage_test.py",
    "store/base/cipher/": "secrecy",
    "store/state/": "jetstream",
    "deploy/": "--ship",
    "deploy/docs/": "../docs",
    "README.md": "../docs",
    "CMakeLists.txt": "core/core_test.py",
    ".github/workflows/": "--ship",
    "tests/chaos/": "--chaos --controls",
    "tests/conftest.py": "core/harness_test.py",
    "tests/differential/": "jetstream/differential_test.py",
    "tests/docs/": "../docs",
    "tests/fuzz/": "--corpus",
    "tests/golden/": "core/golden_test.py",
    "tests/interop/": "../interop",
    "tests/ship/": "--ship",
    "tests/sim/": "--sim",
}
KIND_OF_FOLDER = {"integration": "--integration", "docs": "--integration", "interop": "--interop", "unit": "--unit"}


def git(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)


def changed_files(base: str | None) -> list[str]:
    base = base or git("merge-base", "HEAD", "@{upstream}").stdout.strip() or "HEAD"
    difference = git("diff", "--name-only", "--no-renames", "-z", base, "--")
    if difference.returncode != 0:
        sys.exit(f"{base} is not a commit")
    untracked = git("ls-files", "--others", "--exclude-standard", "-z")
    return sorted(set((difference.stdout + untracked.stdout).split("\0")) - {""})


def users_of(helper: Path) -> list[str]:
    """Returns the tests that import or include a file of tests/lib or tests/unit."""
    pattern = rf"^(import|from) {helper.stem}\b|[/\"]{helper.stem}\.h\""
    return git("grep", "-lE", pattern, "--", "tests/*_test.py", "tests/*_test.c").stdout.split()


def tests_of(name: str) -> Iterator[str]:
    """Yields the kinds and the paths of tests that a changed file can affect."""
    path = Path(name)
    if path.stem.endswith("_test") and name.startswith(tuple(f"tests/{folder}/" for folder in KIND_OF_FOLDER)):
        yield name
    elif name.startswith(("tests/lib/", "tests/unit/")):
        yield from users_of(path)
    elif path.name != "README.md" or name == "README.md":
        start = max((start for start in AFFECTS if name.startswith(start)), key=len, default=None)
        for word in AFFECTS[start].split() if start else ():
            yield word if word.startswith("--") else os.path.normpath(f"tests/integration/{word}")
        if path.suffix in (".c", ".h", ".cc"):
            yield from (str(test.relative_to(ROOT)) for test in (ROOT / "tests/unit" / path.parent).glob("*_test.c"))


def arguments(files: Iterable[str]) -> list[str]:
    """Returns the kinds and then the paths. The linters check the changed files, which are among the paths."""
    kinds, paths = set(), set()
    for name in files:
        kinds.add("--lint")
        for word in [name, *tests_of(name)]:
            if word.startswith("--"):
                kinds.add(word)
            elif (ROOT / word).exists():
                parts = Path(word).parts
                kind = KIND_OF_FOLDER.get(parts[1]) if parts[0] == "tests" and len(parts) > 1 else None
                if kind is None:
                    paths.add(word)
                elif (ROOT / word).is_dir() or Path(word).stem.endswith("_test"):
                    kinds.add(kind)
                    paths.add(word)
    outermost = {path for path in paths if not any(str(folder) in paths for folder in Path(path).parents)}
    return sorted(kinds) + sorted(outermost)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("base", nargs="?", help="default: where HEAD left its upstream branch, or HEAD")
    for word in arguments(changed_files(parser.parse_args().base)):
        print(word)


if __name__ == "__main__":
    main()
