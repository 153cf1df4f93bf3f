"""Lists and reads the files of the work tree for the lint scripts."""

import functools
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LANGUAGES = {".c": "c", ".h": "c", ".py": "python", ".sh": "shell", ".go": "go"}

# A finding is a path, a line index from 0, and a message.
Finding = tuple[str, int, str]


def git(*arguments: str) -> str:
    return subprocess.run(["git", "-C", ROOT, *arguments], capture_output=True, text=True, check=True).stdout


def tracked() -> list[str]:
    """Returns the files that git tracks or would track."""
    paths = set(git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"))
    return sorted(path for path in paths if (ROOT / path).is_file())


@functools.cache
def text_of(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8", errors="replace")


def without_comments(text: str) -> str:
    """Blanks the comments and literals of C source. Line numbers stay the same."""
    pattern = r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])+'"""
    return re.sub(pattern, lambda match: re.sub(r"[^\n]", " ", match[0]), text, flags=re.S)


def language_of(path: str) -> str | None:
    """Tells the language from the suffix, or else from the first line."""
    if Path(path).suffix in LANGUAGES:
        return LANGUAGES[Path(path).suffix]
    first_line = text_of(path).partition("\n")[0]
    if re.match(r"#!.*\bpython", first_line):
        return "python"
    if re.match(r"#!.*\b(ba)?sh\b|# shellcheck shell=", first_line):
        return "shell"
    return None
