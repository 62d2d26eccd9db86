#!/usr/bin/env python3
"""check_links.py reports each kind of bad link, and no good one."""

import tempfile
import unittest
from pathlib import Path

from check_links import check


def findings_for(html: str) -> list[str]:
    with tempfile.TemporaryDirectory() as directory:
        site = Path(directory, "site").resolve()
        (site / "a b").mkdir(parents=True)
        (site / "a b/index.html").write_text('<h1 id="title"><a href="..">up</a></h1>')
        (site / "../outside.html").write_text("")
        (site / "index.html").write_text(html)
        return check(site)


class CheckLinks(unittest.TestCase):
    def test_good_links_pass(self) -> None:
        for url in "a%20b/index.html#title", "a%20b/", "#here", "#", "https://example.org/":
            self.assertEqual(findings_for(f'<a name="here" href="{url}">'), [])

    def test_missing_files_are_reported(self) -> None:
        for url in "gone.html", "../outside.html", "/index.html":
            self.assertEqual(findings_for(f'<a href="{url}">'), [f"index.html: missing file: {url}"])

    def test_missing_anchors_are_reported(self) -> None:
        for url in "#title", "a%20b/#gone":
            self.assertEqual(findings_for(f'<a href="{url}">'), [f"index.html: missing anchor: {url}"])

    def test_remote_resources_are_reported(self) -> None:
        for html in '<script src="//example.org/x"></script>', '<link href="//example.org/x">':
            self.assertEqual(findings_for(html), ["index.html: remote resource: //example.org/x"])


if __name__ == "__main__":
    unittest.main()
