"""The manual agrees with the source, and its links and the comments' citations lead somewhere."""

import os
import pathlib
import re

import monitoring
import monitoring_docs
import reference_docs
import servers
from reference_docs import DOCS, FOLDERS, ROOT


def pages():
    found = [ROOT / "README.md"]
    for top in (*FOLDERS, "deploy", "tests"):
        for folder, below, files in os.walk(ROOT / top):
            below[:] = [name for name in below if name not in ("out", "node_modules") and name[0] != "."]
            found += [pathlib.Path(folder, name) for name in files if name.endswith(".md")]
    return found


def prose(page):
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.S | re.M)


def anchors(page):
    """Returns the anchors that GitHub gives to the page's headings."""
    headings = re.findall(r"^#+ (.*)$", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(page):
    text = re.sub(r"`[^`\n]*`", "", prose(page))
    targets = re.findall(r"\]\(([^)\s]+)\)", text) + re.findall(r'<img src="(.*?)"', text)
    return [target for target in targets if not re.match(r"[a-z]+:", target)]


def broken_links(page):
    broken = []
    for link in links(page):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in anchors(target)):
            broken.append(link)
    return broken


def test_every_relative_link_resolves():
    assert [f"{page.relative_to(ROOT)}: {link}" for page in pages() for link in broken_links(page)] == []


def test_a_missing_file_or_heading_is_a_broken_link(tmp_path):
    page = tmp_path / "a.md"
    page.write_text("# The `x` key\n[a](a.md#the-x-key) [b](b.md) [c](#other) [d](https://x.example) `[e](e.md)`\n")
    assert broken_links(page) == ["b.md", "#other"]


def test_the_readme_lists_every_page_of_the_manual():
    listed = {ROOT / link.partition("#")[0] for link in links(ROOT / "README.md")}
    assert sorted(page.name for page in set(DOCS.glob("*.md")) - listed) == []


def test_the_readme_names_this_version():
    version = re.search(r'VERSION_GANNET "(.*)"', (ROOT / "cmd/common/version.h").read_text())[1]
    assert f"This is version {version}." in (ROOT / "README.md").read_text()


def test_the_readme_has_the_figures_of_the_benchmarks():
    table = (ROOT / "README.md").read_text().partition("## Figures")[2].partition("\n## ")[0]
    figures = re.findall(r"\| ([\d,]+) [^|]*\| ([\d.]+) \|$", table, re.M)
    assert len(figures) == table.count("\n| ") - table.count("\n|---") > 0
    benchmarks = (ROOT / "tests/bench/README.md").read_text()
    assert [(value, ratio) for value, ratio in figures if f"| {value}: **{ratio}**" not in benchmarks] == []


def test_the_page_on_upgrading_stays_short():
    """It says only what can stop a start or change a result. Rules belong on the page of their topic."""
    assert len((DOCS / "upgrading.md").read_text().split()) <= 1200


def test_generated_pages_are_up_to_date():
    for page, text in reference_docs.generate().items():
        assert page.read_text() == text, f"run tests/docs/reference_docs.py to update {page}"


def test_generated_files_are_up_to_date(env):
    node = monitoring.new_node(env).start()
    servers.eventually(lambda: node.metric("nats_gannet_disk_free_bytes"), 20, "the disk's figures")
    for path, text in monitoring_docs.generate(node).items():
        assert path.read_text() == text, f"run tests/docs/monitoring_docs.py to update {path}"


def sources():
    return [path.read_text() for folder in FOLDERS for path in (ROOT / folder).rglob("*.[ch]")]


def test_the_page_has_every_log_code():
    words = {word for text in sources() for word in re.findall(r'^LOGGER_CODE\w*\(\w+,\s*"(.*?)"', text, re.M)}
    assert "LOG-CORRUPT" in words
    assert set(re.findall(r"^\| `(\S+)` \|", (DOCS / "log-codes.md").read_text(), re.M)) == words


def test_cited_sections_of_the_protocol_reference_exist():
    number = r"\d+(?:\.\d+)?"
    citation = rf"protocol reference,? (?:sections? )?({number}(?:(?:,| and| to) {number})*)"
    comments = (re.sub(r"\n \* ", " ", text) for text in sources())
    cited = {n for text in comments for run in re.findall(citation, text) for n in re.findall(number, run)}
    assert "7.2" in cited
    sections = re.findall(rf"^(?:## |\| )({number})\b", (ROOT / "broker/protocol.md").read_text(), re.M)
    assert cited - set(sections) == set()
