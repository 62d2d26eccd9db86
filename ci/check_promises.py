#!/usr/bin/env python3
"""Checks docs/promises.md against the sources. Exits with 1 after a finding.

`lockstep sim --require-marks` checks that seeds reach the marks.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PAGE = "docs/promises.md"
ORACLE_FOLDERS = ("sim", "checkers", "workloads")
PRODUCT_FOLDERS = ("framework", "kv", "docs-memory")
# Where a source names the oracle of a violation.
ORACLE = re.compile(r'(?:Violation\{|Report\(\{+|PremiseFails\(|Directed(?:By<\w+>)?\(|ledger_?\.Fail\()\s*"([a-z][a-z_ :-]*[a-z])",')
# These judge the simulator or the test, and not the product.
WITHOUT_PROMISE = {"determinism", "setup"}


def sources(folders: tuple[str, ...]) -> str:
    return "\n".join(path.read_text() for folder in folders for path in sorted((ROOT / folder).rglob("*")) if path.suffix in (".cc", ".h"))


def anchors(page: Path) -> set[str]:
    return {re.sub(r"[^\w -]", "", title).lower().replace(" ", "-") for title in re.findall(r"^#+ (.*)", page.read_text(), re.M)}


def findings(page: str, oracle_code: str, product_code: str) -> Iterator[str]:
    judged = set()
    for line in page.splitlines():
        if not line.startswith("| ["):
            continue
        promise, oracle_cell, mark_cell = line.strip("|").split("|")
        guide, _, anchor = promise.split("](")[1].rstrip(") ").partition("#")
        path = ROOT / "docs" / guide
        if not path.exists() or (anchor and anchor not in anchors(path)):
            yield f"there is no guide {guide}#{anchor}"
        oracles, marks = re.findall("`(.*?)`", oracle_cell), re.findall("`(.*?)`", mark_cell)
        if not oracles or not marks:
            yield f"a promise needs an oracle and a mark: {promise}"
        judged.update(oracles)
        yield from (f"no source has the oracle '{name}'" for name in oracles if not re.search(f'"{name}[":]', oracle_code))
        yield from (f"no source has the mark '{name}'" for name in marks if f'"{name}"' not in oracle_code + product_code)
    for name in sorted(set(ORACLE.findall(oracle_code)) - WITHOUT_PROMISE):
        if name not in judged and name.partition(":")[0] not in judged:
            yield f"the oracle '{name}' has no promise; add it to a row"


def main() -> int:
    found = list(findings((ROOT / PAGE).read_text(), sources(ORACLE_FOLDERS), sources(PRODUCT_FOLDERS)))
    for finding in found:
        print(f"{PAGE}: {finding}")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
