"""The manual as a website: a strict MkDocs build, and the targets of all links."""

import html.parser
import os
import pathlib
import re
import subprocess
import tempfile
import urllib.parse

import pytest

from cluster import BUILD
from paths import ROOT

pytestmark = pytest.mark.plain


class Page(html.parser.HTMLParser):
    """The anchors, links and embedded resources of an HTML file."""

    def __init__(self, path):
        super().__init__()
        self.anchors, self.links, self.resources = set(), set(), set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag, attrs):
        attributes = dict(attrs)
        self.anchors.add(attributes.get("id"))
        if url := attributes.get("href") or attributes.get("src"):
            (self.links if tag == "a" else self.resources).add(url)


def find_broken_links(site):
    """Returns "PAGE: URL" for each missing file or anchor, and for each resource on another server."""
    pages = {path: Page(path) for path in site.rglob("*.html") if path.name != "404.html"}
    broken = []
    for path, page in pages.items():
        for url in page.links | page.resources:
            parts = urllib.parse.urlsplit(url)
            if parts.scheme or parts.netloc:
                is_valid = url not in page.resources
            else:
                target = pathlib.Path(os.path.normpath(path.parent / parts.path)) if parts.path else path
                is_valid = target.exists() and (not parts.fragment or parts.fragment in pages[target].anchors)
            if not is_valid:
                broken.append(f"{path.relative_to(site)}: {url}")
    return sorted(broken)


@pytest.mark.needs("mkdocs")
def test_website_links_and_anchors_resolve():
    with tempfile.TemporaryDirectory() as directory:
        site = pathlib.Path(directory)
        environment = dict(os.environ, HIVEMIND_MANUAL=str(BUILD.resolve() / "docs/help"))
        subprocess.run(["mkdocs", "build", "--strict", "--site-dir", site], cwd=ROOT, env=environment, check=True)
        assert not (broken := find_broken_links(site)), "\n".join(broken)
        assert 'href="modules/auth.html"' in (site / "index.html").read_text(encoding="utf-8"), "the modules are not in the navigation"
        index = (site / "search/search_index.json").read_text(encoding="utf-8")
        assert "Sticky sessions" in index
        for page in "protocol.html", "policy.html":
            assert (site / "internals" / page).exists() and f"/{page}" not in index, page


def test_broken_links_are_detected():
    with tempfile.TemporaryDirectory() as directory:
        site = pathlib.Path(directory)
        (site / "a.html").write_text('<h1 id="top"></h1><a href="#top"></a><a href="a.html#gone"></a><a href="b.html"></a>'
                                     '<a href="https://example.org/"></a><link href="https://example.org/font.css">')
        assert find_broken_links(site) == ["a.html: a.html#gone", "a.html: b.html", "a.html: https://example.org/font.css"]


def test_navigation_lists_every_page():
    listed = re.findall(r": (\S+\.md)$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    pages = [str(path.relative_to(ROOT / "docs")) for path in (ROOT / "docs").rglob("*.md")]
    pages.append("changelog.md")  # assemble_manual.py copies CHANGELOG.md
    assert sorted(listed) == sorted(pages), set(listed) ^ set(pages)
