"""Shows that the lint turns red: each test puts bad files into a small repository with our lint scripts."""

import os
import shutil
import subprocess
import sys

import pytest

import linters
import runner
from sources import ROOT

COPIED = [".clang-format", ".clang-tidy", ".ruff.toml", ".gitignore", "deploy/cmake/commit.cmake", "tests/lib/tool"]
EXEMPT = "tests/lint/exempt.txt"


class Repository:
    def __init__(self, folder):
        self.folder = folder
        for path in [*COPIED, *(path.relative_to(ROOT) for path in ROOT.glob("tests/lint/*.py"))]:
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, folder / path)
        self.write({EXEMPT: ""})
        self.git("init")

    def write(self, files):
        for path, text in files.items():
            (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / path).write_text(text)

    def git(self, *arguments):
        settings = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *settings, *arguments], cwd=self.folder, check=True, capture_output=True)

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--message", "test")

    def linters(self, *paths):
        command = [sys.executable, "tests/lint/linters.py", *paths]
        environment = {**os.environ, "RUFF": shutil.which(linters.ruff()) or ""}
        return subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True)

    def findings(self, check, *arguments):
        """Runs one check of lint.py. Returns its findings as `path:line: message`."""
        module = check.split(".")[0]
        script = f"import {module}, sources\nfor p, i, m in {check}(sources.tracked(), *{arguments}):\n"
        command = [sys.executable, "-c", script + "    print(f'{p}:{i + 1}: {m}')"]
        return subprocess.check_output(command, cwd=self.folder / "tests/lint", text=True).splitlines()


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


C_GOOD = "int half(int n)\n{\n    return n / 2;\n}\n"
PYTHON_GOOD = "def half(n: int) -> int:\n    return n // 2\n"
SHELL_GOOD = '#!/bin/bash\nls "$1"\n'
GO_GOOD = 'package main\n\nimport "fmt"\n\nfunc main() { fmt.Printf("%d", 1) }\n'
SPOILED = {
    "c_layout": ("clang-format", "new/half.c", C_GOOD, C_GOOD.replace("    ", " ")),
    "c_division_by_zero": ("clang-tidy", "new/half.c", C_GOOD, C_GOOD.replace("/ 2", "/ (n - n)")),
    "c_name": ("clang-tidy", "new/half.h", "#pragma once\nint half(int n);\n", "#pragma once\nint Half(int n);\n"),
    "python_undefined_name": ("ruff", "new/half.py", PYTHON_GOOD, PYTHON_GOOD.replace("n //", "m //")),
    "python_no_annotation": ("ruff", "new/half.py", PYTHON_GOOD, PYTHON_GOOD.replace(": int", "")),
    "python_script": ("ruff", "new/run", "#!/usr/bin/env python3\n", "#!/usr/bin/env python3\nimport os\n"),
    "shell_unquoted": ("shellcheck", "new/run", SHELL_GOOD, SHELL_GOOD.replace('"', "")),
    "go_format": ("go vet", "new/main.go", GO_GOOD, GO_GOOD.replace("%d", "%s")),
}


@pytest.mark.parametrize(("linter", "path", "good", "bad"), SPOILED.values(), ids=SPOILED)
def test_a_bad_new_file_fails_unless_it_is_exempt(repository, linter, path, good, bad):
    if not shutil.which(linters.ruff() if linter == "ruff" else linter.split()[0]):
        raise runner.Missing(f"{linter} is not installed")
    repository.write({path: good, "new/go.mod": "module new\n\ngo 1.19\n"})
    done = repository.linters("new")
    assert done.returncode == 0 and f"ok   {linter}" in done.stdout, done.stdout + done.stderr

    repository.write({path: bad})
    done = repository.linters("new")
    assert done.returncode == 1 and f"FAIL {linter}" in done.stdout and " 1 failed" in done.stdout, done.stdout

    repository.write({EXEMPT: f"{path}\n"})
    assert repository.linters("new").returncode == 0


def test_the_exempt_list_only_shrinks(repository):
    def findings(*listed):
        repository.write({EXEMPT: "".join(f"{path}\n" for path in listed)})
        return repository.findings("exempt.check_exempt_list", "base")

    repository.write({"a.c": C_GOOD, "b.py": PYTHON_GOOD})
    repository.commit()
    repository.git("tag", "base")
    repository.write({"new.sh": SHELL_GOOD})
    assert findings("a.c", "b.py") == []
    assert findings("a.c", "new.sh") == [f"{EXEMPT}:2: new.sh may not be added: the list only shrinks"]

    repository.git("mv", "a.c", "moved.c")
    assert findings("a.c") == [f"{EXEMPT}:1: a.c does not exist; run tests/lint/exempt.py"]
    assert findings("moved.c") == []
    repository.commit()
    assert findings("moved.c") == []
    assert findings("b.py", "moved.c") == [f"{EXEMPT}:1: b.py may not be added: the list only shrinks"]
    repository.commit()
    assert len(findings("b.py", "moved.c")) == 1


@pytest.mark.parametrize(
    ("check", "upper", "lower"),
    [
        ("layout.check_engine_order", "broker/js", "broker/js/api"),
        ("layout.check_engine_order", "broker/js/consumer", "broker/js/stream"),
        ("layout.check_engine_order", "broker/js/api", "broker/js/codec"),
        ("layout.check_broker_order", "broker", "broker/monitor"),
        ("layout.check_broker_order", "broker/leaf", "broker/js/api"),
        ("layout.check_auth_order", "broker/auth/callout", "broker/auth"),
        ("layout.check_log_is_independent", "raft", "raft/log"),
    ],
)
def test_includes_and_calls_run_one_way(repository, check, upper, lower):
    repository.write(
        {
            f"{upper}/up.h": "void up(void);\n",
            f"{upper}/up.c": f'#include "{lower}/down.h"\nvoid up(void) {{ down(0); }}\n',
            f"{lower}/down.h": "void down(struct hooks *h);\n",
            f"{lower}/down.c": "void down(struct hooks *h) { h->up(); /* up() */ }\n",
        }
    )
    assert repository.findings(check) == []
    repository.write({f"{lower}/down.c": f'#include "{upper}/up.h"\n\nvoid down(struct hooks *h) {{ up(); }}\n'})
    assert repository.findings(check) == [
        f"{lower}/down.c:1: {lower} may not use {upper}/up.h of {upper}",
        f"{lower}/down.c:3: {lower} may not use up of {upper}",
    ]


@pytest.mark.parametrize(
    ("upper", "lower"),
    [("store/state/stream", "store/state/paged"), ("store/state", "store"), ("store/blocks", "store/kv"),
     ("raft", "raft/peers"), ("broker/monitor", "broker/monitor/status")],
)
def test_calls_run_one_way_between_ordered_folders(repository, upper, lower):
    repository.write(
        {
            f"{upper}/up.h": "void up(void);\n",
            f"{upper}/up.c": "void up(void) { down(); }\n",
            f"{lower}/down.c": f'#include "{upper}/up.h"\nvoid down(void) {{}}\n',
        }
    )
    assert repository.findings("layout.check_call_order") == []
    repository.write({f"{lower}/down.c": "void down(void) { up(); }\n"})
    assert repository.findings("layout.check_call_order") == [f"{lower}/down.c:1: {lower} may not use up of {upper}"]


def test_the_engine_and_the_connections_do_not_know_each_other(repository):
    repository.write({"broker/js/a.h": "struct conn;\n", "broker/client/b.c": '#include "broker/js/a.h"\n'})
    assert len(repository.findings("layout.check_broker_order")) == 1
    assert len(repository.findings("layout.check_engine_knows_no_connection")) == 1


def test_a_folder_has_at_most_22_sources(repository):
    counts = {"raft": 22, "cmd": 23}
    repository.write({f"{folder}/f{n}.c": "" for folder, count in counts.items() for n in range(count)})
    assert repository.findings("layout.check_folder_size") == ["cmd:1: 23 .c files, at most 22"]


def test_a_header_has_at_most_60_prototypes_and_one_of_the_engine_40(repository):
    def header(count):
        return "".join(f"NODISCARD int f{n}(const char *format, ...) PRINTF_LIKE(1, 2);\n" for n in range(count))

    repository.write({"broker/js/full.h": header(40), "broker/js/api/over.h": header(41)})
    repository.write({"store/full.h": header(60), "store/over.h": header(61)})
    assert repository.findings("layout.check_header_size") == [
        "broker/js/api/over.h:1: 41 prototypes, at most 40",
        "store/over.h:1: 61 prototypes, at most 60",
    ]


def test_a_warning_needs_a_code(repository):
    lines = ['LOG(INF, "a");', 'LOG_CODE(WRN, X, "b");', 'LOG_NATS(ERR, "c");', 'LOG(WRN, "d");', 'LOG(\nFTL, "e");']
    repository.write({"raft/a.c": "\n".join(lines)})
    findings = repository.findings("layout.check_plain_warnings")
    assert [finding.split(" ")[0] for finding in findings] == ["raft/a.c:4:", "raft/a.c:5:"]


README = "# a\n\n| file | job |\n|---|---|\n| `one.h .c`, `two` | `things` |\n| [`sub/`](sub) `*_test.py` | more |\n"
LISTED = dict.fromkeys(("a/one.h", "a/one.c", "a/two.h", "a/two.c", "a/sub/x.c", "a/x_test.py", "a/data.txt"), "")


def test_a_readme_names_each_source_of_its_folder(repository):
    repository.write({**LISTED, "a/README.md": README})
    assert repository.findings("readmes.check_readme_lists") == []
    repository.write({"a/one_more.c": "", "a/new/y.c": "", "a/run": SHELL_GOOD})
    assert repository.findings("readmes.check_readme_lists") == [
        f"a/README.md:1: {name} is not named" for name in ("new", "one_more.c", "run")
    ]


def test_a_readme_names_no_file_that_is_gone(repository):
    repository.write({**LISTED, "a/README.md": README + "\nStart at `sub/x.c`, then `one.c`.\n"})
    assert repository.findings("readmes.check_readme_lists") == []
    for name in ("one.c", "two.c", "two.h"):
        (repository.folder / "a" / name).rename(repository.folder / "a/sub" / name)
    (repository.folder / "a/sub/x.c").unlink()
    assert repository.findings("readmes.check_readme_lists") == [
        "a/README.md:5: one.c is not in a",
        "a/README.md:5: two is not in a",
        "a/README.md:8: sub/x.c does not exist",
    ]


def test_no_file_imports_a_test_module(repository):
    repository.write(
        {
            "tests/lib/helper.py": "import os\n",
            "tests/a/one_test.py": "import helper\n",
            "tests/a/two_test.py": "from one_test import make\n\n\ndef test_it():\n    import a.one_test\n",
            "tests/b/run": "#!/usr/bin/env python3\nfrom a import two_test\n",
        }
    )
    found = repository.findings("python_imports.check_tests_are_not_imported")
    places = [line.split(": ")[0] for line in found]
    assert places == ["tests/a/two_test.py:1", "tests/a/two_test.py:5", "tests/b/run:2"]
