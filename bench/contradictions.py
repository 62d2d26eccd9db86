#!/usr/bin/env python3
"""Precision and recall of the contradictions that `remember` detects without a key, on model-labelled pairs."""
import argparse
import tempfile
from collections import Counter
from pathlib import Path

from recall import Lockstep


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory")
    library = parser.parse_args().build / "lib/liblockstep-docs.so"
    lines = Path(__file__).with_name("contradiction_pairs.tsv").read_text(encoding="utf-8").splitlines()[1:]
    counts: Counter[tuple[bool, bool]] = Counter()
    with tempfile.TemporaryDirectory() as directory:
        store = Lockstep(library, directory)
        for number, line in enumerate(lines):
            label, older, newer = line.split("\t")
            store.run(remember="pairs", user=str(number), text=older)
            related = store.run(remember="pairs", user=str(number), text=newer)["related"]
            expected, detected = label == "contradicts", any(link["type"] == "contradicts" for link in related)
            counts[expected, detected] += 1
            if expected != detected:
                print("missed:" if expected else "wrong: ", older, "|", newer)
        store.close()
    right, wrong, missed = counts[True, True], counts[False, True], counts[True, False]
    print(f"{len(lines)} pairs: precision {right}/{right + wrong}, recall {right}/{right + missed}")


if __name__ == "__main__":
    main()
