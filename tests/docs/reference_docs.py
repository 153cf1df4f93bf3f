#!/usr/bin/env python3
"""Writes the manual's tables of log codes, exit statuses, limits and API endpoints from the source.

usage: tests/docs/reference_docs.py

manual_test.py checks that the pages in the repository are up to date.
"""

import pathlib
import re
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
DOCS = ROOT / "deploy/docs"
FOLDERS = ("cmd", "broker", "cluster", "raft", "store")
MARK = "<!-- The rest of this page is written by tests/docs/reference_docs.py. -->\n"
LIMITS_H = "store/base/limits.h"

EXITS = {
    "EXIT_USAGE": "The flags or the config are wrong, or the node cannot start with them.",
    "EXIT_BUG": "An internal check failed.",
    "EXIT_MEMORY": "The node could not get memory or a thread.",
    "EXIT_DISK": "A read, write or sync failed.",
    "EXIT_CORRUPT": "The store is corrupt, or was not written by Gannet.",
    "EXIT_RAFT": "Raft cannot continue safely on this node.",
    "EXIT_KEY": "The store is [encrypted](encryption.md), and the key is wrong or missing. Nothing was changed.",
    "EXIT_FENCED": "Another process runs under this node's name.",
}

# Section, then rows of file, constant and what it limits. Every constant of limits.h needs a row.
LIMITS = {
    "Messages": (
        (LIMITS_H, "LIMIT_PAYLOAD_BYTES", "highest `max_payload`"),
        (LIMITS_H, "LIMIT_CONTROL_LINE_BYTES", "highest `max_control_line`"),
        (LIMITS_H, "LIMIT_HEADER_BYTES", "headers of a stored message"),
        (LIMITS_H, "LIMIT_STORED_SUBJECT_BYTES", "subject of a stored message, if `max_control_line` allows it"),
        (LIMITS_H, "LIMIT_SEQUENCE", "sequence of a message; a stream that has reached it refuses messages"),
        (LIMITS_H, "LIMIT_SUBJECT_BYTES", "a subject in a stream's config, a filter, or the result of a transform"),
        (LIMITS_H, "LIMIT_SUBJECT_BYTES", "a subject that passes from one Gannet to another, over a route or link"),
        ("broker/js/stream/atomic.c", "ATOMIC_MESSAGES_MAX", "messages of an atomic batch"),
        (LIMITS_H, "LIMIT_ATOMIC_BYTES", "size of an atomic batch"),
        ("broker/js/stream/atomic.c", "ATOMIC_PER_STREAM", "open atomic batches of a stream, on each node"),
        ("broker/js/stream/atomic.c", "ATOMIC_PER_NODE", "open atomic batches of a node"),
        ("broker/js/stream/atomic.c", "ATOMIC_TOTAL_BYTES", "size of a node's open atomic batches"),
        ("broker/js/stream/fast.c", "FAST_PER_STREAM", "open fast batches of a stream, on each node"),
    ),
    "Fronts": (
        ("broker/front/front_queue.h", "FRONT_QUEUE_BYTES", "waiting requests of a front, before it stops reading"),
        (LIMITS_H, "LIMIT_SESSIONS", "sessions of fronts in an account"),
        (LIMITS_H, "LIMIT_SESSION_IDLE_S", "seconds for which the hub keeps the session of an absent front"),
        (LIMITS_H, "LIMIT_SESSION_OWN_BYTES", "unconfirmed results of each session"),
        (LIMITS_H, "LIMIT_SESSION_SHARED_BYTES", "further such results of all sessions of an account"),
        (LIMITS_H, "LIMIT_SESSION_BYTES", "the most that one session takes of those"),
        (LIMITS_H, "LIMIT_SESSION_CONSUMERS", "consumers that one absent front keeps from expiring"),
        (LIMITS_H, "LIMIT_PARKED", "answers that stopped fronts have left with the cluster"),
        (LIMITS_H, "LIMIT_PARKED_BYTES", "the size of those answers"),
        (LIMITS_H, "LIMIT_PARKED_S", "seconds for which such an answer waits for its client"),
    ),
    "Streams and consumers": (
        (LIMITS_H, "LIMIT_SOURCING_CONSUMERS", "copies in other domains that read one stream"),
        (
            LIMITS_H,
            "LIMIT_REMOTE_COPY_BYTES",
            "messages from other domains that wait to be stored; at most a quarter of the memory budget",
        ),
        (LIMITS_H, "LIMIT_NAME_BYTES", "name of a stream or consumer"),
        ("store/state/config/stream_fields.c", "LIST_MAX", "subjects in a stream's config; sources of a stream"),
        ("store/state/config/stream_rules.c", "TRANSFORMS_MAX", "subject transforms of a source or mirror"),
        ("store/state/config/transform.h", "TRANSFORM_TOKENS_MAX", "tokens on either side of a transform"),
        ("store/state/config/consumer_fields.c", "FILTERS_MAX", "filters of a consumer"),
        ("store/state/config/fields.h", "FIELDS_OVERLAPPING_MAX", "filters of a consumer, if any two of them overlap"),
        ("store/state/config/stream_fields.c", "DESCRIPTION_BYTES_MAX", "description of a stream"),
        ("store/state/config/consumer_fields.c", "DESCRIPTION_BYTES_MAX", "description of a consumer"),
        ("store/state/config/stream_fields.c", "METADATA_BYTES_MAX", "metadata of a stream"),
        ("store/state/config/consumer_fields.c", "METADATA_BYTES_MAX", "metadata of a consumer"),
        ("broker/js/consumer/pull.c", "PULL_ACCOUNT_BYTES", "waiting pull requests of an account, on each node"),
        ("broker/js/api/multi_last.h", "DIRECT_MULTI_MAX", "subjects in the answer to one `multi_last` get"),
        ("broker/js/api/api_stream.c", "INFO_DELETED_MAX", "gaps of a stream whose info is asked to list them"),
        ("broker/js/common/js.h", "JS_TRANSFERS_MAX", "running stream backups of an account on a node; also restores"),
    ),
    "Accounts and configs": (
        ("broker/core/imports.h", "IMPORTS_DEPTH_MAX", "accounts that one message passes through"),
        ("broker/core/imports.h", "IMPORTS_REPLIES_MAX", "unanswered imported requests of an account, on each node"),
        ("broker/core/imports.c", "ASKED_BYTES_MAX", "their reply subjects; beyond either limit the oldest is dropped"),
        ("broker/auth/jwt.h", "JWT_BYTES_MAX", "a JWT"),
        ("store/state/stream/account_jwt.h", "ACCOUNT_JWT_BYTES_MAX", "all account JWTs of the resolver `full`"),
        ("broker/auth/claims_template.h", "CLAIMS_TEMPLATE_SUBJECTS_MAX", "subjects that a list of a scope expands to"),
        ("broker/auth/auth_wait.h", "AUTH_WAITS_MAX", "waiting logins of a node: callout, issuer, resolver"),
        ("cmd/conf/conf_logins.c", "ISSUERS_MAX", "token issuers"),
        ("broker/auth/issuers/jws.h", "JWS_BYTES_MAX", "an issuer's token"),
        ("broker/auth/issuers/jws.h", "JWS_KEYS_MAX", "keys of an issuer"),
        ("broker/auth/issuers/jws.h", "JWS_KEY_SET_BYTES_MAX", "an issuer's key set"),
        ("cluster/net/sock_proxy.h", "SOCK_PROXY_HEADER_BYTES_MAX", "a PROXY header"),
        ("cmd/conf/conf_text.h", "CONF_TEXT_BYTES_MAX", "a config file"),
    ),
    "Cluster": (
        (LIMITS_H, "LIMIT_VOTERS", "voters"),
        ("raft/membership.h", "MEMBERSHIP_COUNT_MAX", "members with JetStream: voters and standbys"),
    ),
    "Internal": (
        (LIMITS_H, "LIMIT_BATCH_BYTES", "a Raft entry, unless one command is larger"),
        (LIMITS_H, "LIMIT_ENTRY_BYTES", "a Raft entry with one large command"),
        (LIMITS_H, "LIMIT_LOG_ENTRIES", "entries in the Raft log"),
        (LIMITS_H, "LIMIT_FRAME_BYTES", "a frame between nodes"),
        (LIMITS_H, "LIMIT_STREAM_CHUNK_BYTES", "a chunk of log entries between nodes"),
        (LIMITS_H, "LIMIT_PEER_WINDOW_BYTES", "unacknowledged log entries to one follower"),
        (LIMITS_H, "LIMIT_TABLES_SHARE", "a RocksDB keeps open at most the limit of open files divided by this"),
    ),
}


def read(path: str) -> str:
    return (ROOT / path).read_text()


def table(head: tuple[str, ...], rows: Iterable[tuple[str, ...]]) -> str:
    lines = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n" for row in (head, *rows)]
    return "\n" + lines[0] + "|---" * len(head) + "|\n" + "".join(lines[1:])


def log_codes() -> dict[str, list[str]]:
    """Returns word, meaning and action by the name of each code."""
    string = r'"(?:[^"\\]|\\.)*"'
    codes = {}
    for path in sorted(path for folder in FOLDERS for path in (ROOT / folder).rglob("*_codes.h")):
        for name, rest in re.findall(r"^LOGGER_CODE(?:_UNDER)?\((\w+),(.*?)\);$", path.read_text(), re.S | re.M):
            arguments = re.findall(rf"(?:{string}\s*)+", rest)
            texts = ["".join(part[1:-1] for part in re.findall(string, a)).replace('\\"', '"') for a in arguments]
            word, *wider, meaning, action = texts
            codes[name] = [word, meaning + "".join(f" `{code}` follows it on the line." for code in wider), action]
    return codes


def log_codes_table() -> str:
    rows = ((f"`{word}`", meaning, action) for word, meaning, action in sorted(log_codes().values()))
    return table(("code", "meaning", "what to do"), rows)


def exits_table() -> str:
    codes = log_codes()
    code_of = dict(re.findall(r"\[(EXIT_\w+)\] = LOG_(\w+)", read("store/base/check.c")))
    statuses = re.findall(r"^ +(EXIT_\w+) = (\d+),", read("store/base/check.h"), re.M)
    rows = [(status, EXITS[name], f"`{codes[code_of[name]][0]}`") for name, status in statuses]
    unit_status = limit_value("cmd/common/systemd.c", "EXIT_NOT_CONFIGURED")
    rows.insert(1, (unit_status, "Under systemd, the config is wrong. The unit fails instead of restarting.", ""))
    return table(("status", "meaning", "log code"), [("0", "The node was asked to stop.", ""), *rows])


def limit_value(path: str, name: str) -> str:
    define = re.search(rf"^#define {name} +(.*?) *(/\*.*)?$", read(path), re.M)
    if define is None:
        raise ValueError(f"{path} does not define {name}: correct its row in LIMITS")
    if size := re.fullmatch(r"([KMG])IB\((\d+)\)", define[1]):
        return f"{size[2]} {size[1]}iB"
    number = re.fullmatch(r"\(?(\d+)u?(?: << (\d+))?\)?", define[1])
    if number is None:
        raise ValueError(f"{path}: the value of {name} is not a number or a size")
    return f"{int(number[1]) << int(number[2] or 0):,}" + (" bytes" if "BYTES" in name else "")


def limits_tables() -> str:
    listed = {name for rows in LIMITS.values() for _, name, _ in rows}
    if missing := set(re.findall(r"^#define (LIMIT_\w+)", read(LIMITS_H), re.M)) - listed:
        raise ValueError(f"add rows to LIMITS for {sorted(missing)}")
    head = ("what", "at most", "constant")
    return "".join(
        f"\n## {title}\n" + table(head, ((what, limit_value(path, name), f"`{name}`") for path, name, what in rows))
        for title, rows in LIMITS.items()
    )


def endpoints_table() -> str:
    """Lists the rows of api.c by their first token, without the tokens for names."""
    families: dict[str, dict[str, None]] = {}
    for subject in re.findall(r'^    \{"([A-Z][A-Z_.*>]*)",', read("broker/js/api/api.c"), re.M):
        first, _, rest = subject.rstrip(".*>").partition(".")
        families.setdefault(first, {})[f"`{rest}`" if rest else ""] = None
    return table(("after `$JS.API.`", "requests"), ((f"`{name}`", ", ".join(rest)) for name, rest in families.items()))


def generate() -> dict[pathlib.Path, str]:
    """Returns what each page should contain."""
    tables = {
        DOCS / "log-codes.md": log_codes_table(),
        DOCS / "exit-statuses.md": exits_table(),
        DOCS / "limits.md": limits_tables(),
        DOCS / "compatibility.md": endpoints_table(),
    }
    return {page: page.read_text().split(MARK)[0] + MARK + rest for page, rest in tables.items()}


if __name__ == "__main__":
    for page, text in generate().items():
        page.write_text(text)
