"""Checks on the layout of the C sources: the order of folders, and the sizes of folders and headers."""

import collections
import os
import re
import subprocess
from collections.abc import Iterator

from sources import ROOT, Finding, text_of, without_comments


def below(top: str, names: str) -> list[str]:
    return [top, *(f"{top}/{name}" for name in names.split())]


# In each list, a folder may use itself and the folders after it.
ENGINE_ORDER = below("broker/js", "api consumer stream common codec")
# Each of these includes its subfolders. Folders on one level use neither each other nor a level before theirs.
BROKER_LEVELS = ["", "monitor", "loss", "front", "leaf", "peers", "client js", "auth", "core", "account"]
# auth.h declares the functions of `methods`, so a name in a header is no use here.
AUTH_ORDER = [*below("broker/auth", "methods callout issuers resolver")[1:], "broker/auth"]
CMD_ORDER = below("cmd", "ocis tool/backup tool/import tool conf node common")
# The folders of these lists share their structs through one header, so only calls are checked, not includes.
CALL_ORDERS = [
    below("store/state", "undo stream consumer paged common config command")
    + below("store", "upkeep messages subjects blocks cache kv"),
    below("raft", "catchup peers libraft log"),
    below("broker/monitor", "status common"),
]
FOLDER_SOURCES_MAX = 22
HEADER_PROTOTYPES_MAX = 60
ENGINE_HEADER_PROTOTYPES_MAX = 40


def c_files(files: list[str], folder: str) -> list[str]:
    return [path for path in files if path.startswith(f"{folder}/") and path.endswith((".c", ".h"))]


def symbols(paths: list[str], kinds: str) -> list[tuple[str, str, bool]]:
    """Returns path, name and whether it is static, for each symbol of the given ctags kinds."""
    command = ["ctags", "-x", "--language-force=C", f"--c-kinds={kinds}", "-D", "NODISCARD=", "-D", "PRINTF_LIKE(a,b)="]
    command += ["--_xformat=%F\t%N\t%{file}", "-L", "-"]
    done = subprocess.run(command, input="\n".join(paths), cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    rows = (line.split("\t") for line in done.stdout.splitlines())
    return [(path, name, scope == "file") for path, name, scope in rows]


def uses(users: list[str], providers: list[str]) -> Iterator[tuple[str, int, str, str]]:
    """Yields path, line index, name and provider for each include of a provider or use of one of its symbols."""
    home = {name: path for path, name, static in symbols(providers, "fv") if not static}
    own = {(path, name) for path, name, _ in symbols(users, "fvlzm")}
    for path in users:
        for index, line in enumerate(text_of(path).splitlines()):
            if (include := re.match(r'\s*#\s*include\s+"([^"]+)"', line)) and include[1] in providers:
                yield path, index, include[1], include[1]
        for index, line in enumerate(without_comments(text_of(path)).splitlines()):
            for name in re.findall(r"(?<!struct )(?<!enum )(?<!->)(?<![.\w])\w+", line):
                if name in home and (path, name) not in own:
                    yield path, index, name, home[name]


def against_order(files: list[str], order: list[str], includes: bool) -> Iterator[Finding]:
    paths = sorted({path for folder in order for path in c_files(files, folder)})
    rank = {path: order.index(folder) for path in paths if (folder := os.path.dirname(path)) in order}
    for path in paths:
        if path not in rank:
            yield path, 0, "this folder has no place in an order of tests/lint/layout.py"
    for path, index, name, provider in uses(list(rank), list(rank)):
        in_code = name != provider and path.endswith(".c") and provider.endswith(".c")
        if rank[provider] < rank[path] and (includes or in_code):
            yield path, index, f"{os.path.dirname(path)} may not use {name} of {os.path.dirname(provider)}"


def check_engine_order(files: list[str]) -> Iterator[Finding]:
    yield from against_order(files, ENGINE_ORDER, includes=True)


def check_broker_order(files: list[str]) -> Iterator[Finding]:
    levels = {name: level for level, names in enumerate(BROKER_LEVELS) for name in names.split(" ")}
    folder = {path: path.split("/")[1] if path.count("/") > 1 else "" for path in c_files(files, "broker")}
    for path in [path for path in folder if folder[path] not in levels]:
        yield path, 0, "this folder has no place in an order of tests/lint/layout.py"
        del folder[path]
    for path, index, name, provider in uses(list(folder), list(folder)):
        if folder[provider] != folder[path] and levels[folder[provider]] <= levels[folder[path]]:
            yield path, index, f"{os.path.dirname(path)} may not use {name} of {os.path.dirname(provider)}"


def check_auth_order(files: list[str]) -> Iterator[Finding]:
    for path, index, what in against_order(files, AUTH_ORDER, includes=True):
        if path.endswith(".c") or ".h of " in what or "no place" in what:
            yield path, index, what


def check_engine_knows_no_connection(files: list[str]) -> Iterator[Finding]:
    for path in c_files(files, "broker/js"):
        code = without_comments(text_of(path))
        for match in re.finditer(r"\bstruct conn\b|\bsender_conn\b", code):
            yield path, code.count("\n", 0, match.start()), "the engine knows a struct sender, and no connection"


def check_cmd_order(files: list[str]) -> Iterator[Finding]:
    yield from against_order(files, CMD_ORDER, includes=True)


def check_call_order(files: list[str]) -> Iterator[Finding]:
    above_base = [path for path in files if not path.startswith("store/base/")]
    for order in CALL_ORDERS:
        yield from against_order(above_base, order, includes=False)


def check_log_is_independent(files: list[str]) -> Iterator[Finding]:
    log = c_files(files, "raft/log")
    for path, index, name, _ in uses(log, [path for path in c_files(files, "raft") if path not in log]):
        yield path, index, f"raft/log may not use {name} of raft"


def check_folder_size(files: list[str]) -> Iterator[Finding]:
    counts = collections.Counter(os.path.dirname(path) for path in files if path.endswith(".c"))
    for folder, count in counts.items():
        if count > FOLDER_SOURCES_MAX:
            yield folder, 0, f"{count} .c files, at most {FOLDER_SOURCES_MAX}"


def check_header_size(files: list[str]) -> Iterator[Finding]:
    headers = [path for path in files if path.endswith(".h")]
    for path, count in collections.Counter(path for path, _, _ in symbols(headers, "p")).items():
        most = ENGINE_HEADER_PROTOTYPES_MAX if path.startswith(f"{ENGINE_ORDER[0]}/") else HEADER_PROTOTYPES_MAX
        if count > most:
            yield path, 0, f"{count} prototypes, at most {most}"


def check_plain_warnings(files: list[str]) -> Iterator[Finding]:
    for path in files:
        if path.endswith((".c", ".h")) and not path.startswith("tests/"):
            code = without_comments(text_of(path))
            for match in re.finditer(r"\bLOG\(\s*(WRN|ERR|FTL)\b", code):
                message = f"LOG({match[1]}) has no code; use LOG_CODE, or LOG_NATS for nats-server's own wording"
                yield path, code.count("\n", 0, match.start()), message
