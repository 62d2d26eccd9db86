#!/usr/bin/env python3
"""check_links.py SITE: every local link has its file and anchor, and no page loads a resource from another host."""

import functools
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors = {"", "top"}  # browsers know these without an element
        self.links: set[tuple[str, str]] = set()  # tag and URL
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and (name == "id" or (tag, name) == ("a", "name")):
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.add((tag, value))


@functools.cache
def target_of(directory: Path, path: str) -> Path:
    target = (directory / unquote(path)).resolve()
    return target / "index.html" if target.is_dir() else target


def check(site: Path) -> list[str]:
    files = set(site.rglob("*"))
    pages = {file: Page(file) for file in sorted(files) if file.suffix == ".html"}
    findings = [] if site / "index.html" in pages else ["index.html is missing"]
    for file, page in pages.items():
        for tag, link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme or url.netloc:
                if url.netloc and tag != "a":
                    findings.append(f"{file.relative_to(site)}: remote resource: {link}")
                continue
            target = target_of(file.parent, url.path) if url.path else file
            if target not in files:
                findings.append(f"{file.relative_to(site)}: missing file: {link}")
            elif target in pages and unquote(url.fragment) not in pages[target].anchors:
                findings.append(f"{file.relative_to(site)}: missing anchor: {link}")
    return findings


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.exit("\n".join(check(Path(sys.argv[1]).resolve())) or 0)
