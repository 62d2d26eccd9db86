#!/usr/bin/env python3
"""Compares lockstep_docs, which must be importable, with pymongo on a real MongoDB server.

Without --mongod it uses the answers that were recorded from such a server. It fails if a case differs without a comment
`# refused: WORDS` or `# different: WORDS` whose words are in docs/mongodb.md, or if such a comment is no longer true.

To get both peers: micromamba create -p DIR -c conda-forge mongodb pymongo
"""

import argparse
import collections
import contextlib
import hashlib
import re
import subprocess
import sys
import tempfile
import urllib.parse
from pathlib import Path

import lockstep_docs
from lockstep_docs.aio import AsyncStore

import outcome
from awaited import awaited

HERE = Path(__file__).resolve().parent
ANSWERS = HERE / "answers.txt"


def digest(text):
    return hashlib.sha256(text.encode()).hexdigest()[:10]


def compact(answer):
    return answer if len(answer) <= 60 else f"{answer[:47]}...{digest(answer)}"


def read_cases(path):
    """Yields the code, the expected verdict and the words that document it."""
    for line in path.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            code, verdict, words = re.fullmatch(r"(.*?)(?:  # (refused|different): (.+))?", line).groups()
            yield code, verdict or "equal", words or ""


@contextlib.contextmanager
def server(program):
    """Yields the URL of a new server, which listens only on a socket in its own directory."""
    with tempfile.TemporaryDirectory() as directory:
        socket = f"{directory}/mongod.sock"
        with subprocess.Popen([program, "--dbpath", directory, "--bind_ip", socket, "--nounixsocket"], stdout=subprocess.DEVNULL) as child:
            try:
                yield "mongodb://" + urllib.parse.quote_plus(socket)
            finally:
                child.terminate()


def ask_server(program, cases, record):
    import pymongo
    with server(program) as url, pymongo.MongoClient(url, tz_aware=True) as client:
        answers = {digest(code): outcome.run(code, client.test, pymongo)[0] for code, _, _ in cases}
        header = f"# By compare.py --record, from MongoDB {client.server_info()['version']} and pymongo {pymongo.version}.\n"
    if record:
        ANSWERS.write_text(header + "".join(f"{case} {compact(answer)}\n" for case, answer in answers.items()))
    return answers, pymongo


def compare(title, db, package, cases, answers):
    """Prints the counts, and returns whether all verdicts were the expected ones."""
    manual = " ".join((HERE.parent.parent / "docs/mongodb.md").read_text(encoding="utf-8").split())
    counts = collections.Counter()
    passed = True
    for code, expected, words in cases:
        ours, failure = outcome.run(code, db, package)
        theirs = answers.get(digest(code), "no answer yet: use --mongod and --record")
        verdict = "equal" if compact(ours) == compact(theirs) else "refused" if failure else "different"
        counts[verdict] += 1
        if verdict != expected or words not in manual:
            passed = False
            print(f"{verdict}{'' if words in manual else ', undocumented'}: {code}\n  MongoDB: {theirs}\n  here: {ours} {failure or ''}")
    print(f"{title}: {len(cases)} cases, {counts['equal']} equal, {counts['refused']} refused, {counts['different']} different")
    return passed


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--mongod", help="path of the server program; the cases then use pymongo's own operation classes")
    parser.add_argument("--record", action="store_true", help="with --mongod: rewrite answers.txt")
    parser.add_argument("--calls", type=Path, default=HERE / "calls.txt", help="file of cases")
    flags = parser.parse_args()
    cases = list(read_cases(flags.calls))
    if flags.mongod:
        answers, package = ask_server(flags.mongod, cases, flags.record)
    else:
        answers, package = dict(line.split(" ", 1) for line in ANSWERS.read_text().splitlines()), lockstep_docs
    passed = True
    for opener in (lockstep_docs.Store, AsyncStore):
        with tempfile.TemporaryDirectory() as directory, contextlib.closing(awaited(opener(directory, durability="async"))) as db:
            passed &= compare(opener.__name__, db, package, cases, answers)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
