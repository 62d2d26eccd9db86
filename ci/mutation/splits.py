"""Bugs that commit a transaction in two parts. The plan says where and how, because C++ does not show what a transaction is."""

from dataclasses import replace

from .plan import Refusal, Split
from .sites import Site

SPLIT = "split"


def split_sites(split: Split, sites: list[Site]) -> list[Site]:
    """`sites` are the other ones of the split's source. Those that leave out a statement tell where the statements are."""
    # On one line, so that every line keeps its number.
    commit = " ".join(split.commit.splitlines()).encode().decode("latin-1").replace("{", "{{").replace("}", "}}")
    before = "{{ if (::generated_bug::Strikes({0})) {{ " + commit + " }} "
    found = [replace(site, kinds=(SPLIT,), before=before, after=" }") for site in sites
             if site.kinds in (("skipped",), ("stale",)) and site.function == split.function and split.before.search(site.text)]
    if not found:
        raise Refusal(f"{split.source}: no statement of {split.function} matches '{split.before.pattern}'; correct the plan's [[splits]]")
    return found
