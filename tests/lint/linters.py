#!/usr/bin/env python3
"""Runs clang-format, clang-tidy, ruff, shellcheck and go vet on the files that exempt.txt does not list."""

import argparse
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import exempt
from sources import ROOT, language_of, text_of, tracked

GENERATED = ROOT / "build" / "lint"
C_FLAGS = ["-xc", "-std=gnu17", "-D_GNU_SOURCE", "-w", f"-I{ROOT}", f"-I{GENERATED}"]
# The analyzer's default of 225,000 steps a function takes seconds for each file.
C_FLAGS += ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=25000"]


@dataclass
class Call:
    linter: str
    command: list[str]
    folder: Path = ROOT


def ruff() -> str:
    """Installs ruff if necessary. If that fails, the ruff on PATH is used, or reported as missing."""
    found = subprocess.run([ROOT / "tests/lib/tool", "ruff"], stdout=subprocess.PIPE, text=True, check=False)
    return found.stdout.strip() or "ruff"


def c_calls(paths: list[str], fix: bool) -> Iterator[Call]:
    yield Call("clang-format", ["clang-format", *(["-i"] if fix else ["--dry-run", "--Werror"]), *paths])
    header = f"-DHEADER={GENERATED}/generated/commit.h"
    subprocess.run(["cmake", f"-DSOURCE={ROOT}", header, "-P", ROOT / "deploy/cmake/commit.cmake"], check=True)
    for path in paths:
        # A header without `#pragma once` is a table for a macro and does not compile alone.
        if path.endswith(".c") or "#pragma once" in text_of(path):
            yield Call("clang-tidy", ["clang-tidy", "--quiet", path, "--", *C_FLAGS])


def calls(paths: list[str], fix: bool) -> Iterator[Call]:
    def written_in(language: str) -> list[str]:
        return [path for path in paths if language_of(path) == language]

    if c_files := written_in("c"):
        yield from c_calls(c_files, fix)
    if python_files := written_in("python"):
        options = ["--no-cache", "--quiet", "--output-format=concise", *(["--fix"] if fix else [])]
        yield Call("ruff", [ruff(), "check", *options, *python_files])
    if shell_files := written_in("shell"):
        yield Call("shellcheck", ["shellcheck", "--external-sources", "--format=gcc", *shell_files])
    for package in sorted({(ROOT / path).parent for path in written_in("go")}):
        yield Call("go vet", ["go", "vet", "."], package)


def passes(call: Call) -> bool:
    done = subprocess.run(call.command, cwd=call.folder, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        output = re.sub(r"(?m)^\d+ warnings? generated\.\n", "", done.stdout + done.stderr)
        print(output.replace(f"{ROOT}/", ""), end="", flush=True)
    return done.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="*", type=Path, help="only these files or folders")
    parser.add_argument("--fix", action="store_true", help="let clang-format and ruff rewrite the files")
    options = parser.parse_args()
    for path in options.paths:
        if not path.exists():
            parser.error(f"{path} does not exist")
    wanted = [path.resolve() for path in options.paths] or [ROOT]
    new = sorted(set(tracked()) - exempt.listed())
    planned = list(calls([path for path in new if any(map((ROOT / path).is_relative_to, wanted))], options.fix))
    missing = "FAIL" if os.environ.get("CI") else "skip"
    results = {call.linter: "ok" if shutil.which(call.command[0]) else missing for call in planned}
    for linter in results:
        if results[linter] != "ok":
            print(f"{linter} is not installed")
    planned = [call for call in planned if results[call.linter] == "ok"]
    # With --fix, clang-format must have finished before clang-tidy reads the files.
    with ThreadPoolExecutor(1 if options.fix else len(os.sched_getaffinity(0))) as pool:
        results |= {call.linter: "FAIL" for call, passed in zip(planned, pool.map(passes, planned)) if not passed}
    for linter, result in results.items():
        print(f"{result:4} {linter}")
    counts = Counter(results.values())
    print(f"{counts['ok']} passed, {counts['FAIL']} failed, {counts['skip']} skipped")
    return 1 if counts["FAIL"] else 0


if __name__ == "__main__":
    sys.exit(main())
