"""Builds a part's programs again, with rewritten copies in place of its sources. The build directory's own files stay as they are."""

import hashlib
import json
import multiprocessing
import os
import pickle
import re
import shlex
import shutil
import subprocess
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from dataclasses import dataclass

from .plan import SOURCE_SUFFIXES, Part, Plan, Refusal, real_path
from .rewrite import rewrite
from .sites import Site, find_sites
from .splits import SPLIT, split_sites

HERE = os.path.dirname(os.path.abspath(__file__))


@dataclass(frozen=True)
class Bug:
    number: int
    file: str  # relative to the plan's root
    line: int
    function: str
    kind: str
    text: str

    @property
    def name(self) -> str:
        """Stays the same when other lines of the file change."""
        return f"{self.file} | {self.function} | {self.kind} | {self.text}"


@dataclass(frozen=True)
class _Unit:
    """One run of the compiler."""

    file: str
    words: list[str]
    sources: list[str]  # of the part; headers too
    includes: list[str]  # all files of the project that it reads, if a header of the part is among them

    @property
    def output(self) -> str:
        return self.words[self.words.index("-o") + 1]


def digest(*paths: str, salt: str = "") -> str:
    total = hashlib.sha256(salt.encode())
    for path in paths:
        with open(path, "rb") as file:
            total.update(file.read())
    return total.hexdigest()[:16]


def _write(path: str, data: bytes) -> str:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(data)
    return path


class Programs:
    """Everything is written below `directory`."""

    def __init__(self, plan: Plan, part: Part, build: str, directory: str, jobs: int) -> None:
        self.plan, self.part, self.build, self.directory, self.jobs = plan, part, build, directory, jobs
        self.bugs: list[Bug] = []
        self.left_out = 0  # bugs whose rewritten text does not compile
        self._objects: dict[str, str] = {}  # original -> with bugs

    def path_of(self, program: str) -> str:
        return os.path.join(self.directory, "programs", os.path.basename(program))

    def make(self, choose: Callable[[list[Bug]], list[Bug]]) -> None:
        """Only the chosen bugs can be switched on. The others would slow down the compiler and every run."""
        listing = os.path.join(self.build, "compile_commands.json")
        if not os.path.exists(listing) or not os.path.exists(os.path.join(self.build, "build.ninja")):
            raise Refusal(f"{self.build} must be configured with cmake -G Ninja -DCMAKE_EXPORT_COMPILE_COMMANDS=ON")
        programs = list(dict.fromkeys([*self.part.tests, *(command[0] for command in self.part.seeds)]))
        self._run(["ninja", "-j", str(self.jobs), *programs])
        units = self._units(listing)
        # Half of this work is Python's, which runs one thread at a time.
        with ProcessPoolExecutor(self.jobs, multiprocessing.get_context("fork")) as processes:
            found = list(processes.map(self._sites, units))
        with ThreadPoolExecutor(self.jobs) as pool:
            numbered: dict[str, list[tuple[Site, list[Bug]]]] = {}
            for source, sites in sorted({source: sites for of_unit in found for source, sites in of_unit.items()}.items()):
                numbered[source] = self._number(source, sites)
            # Last, so that a new split changes no other bug's number and only its own unit is compiled again.
            for split in self.plan.splits:
                if split.source in numbered:
                    numbered[split.source] += self._number(split.source, split_sites(split, [site for site, _ in numbered[split.source]]))
            chosen = set(choose(self.bugs))
            numbered = {source: [site for site in sites if chosen.intersection(site[1])] for source, sites in numbered.items()}
            broken = set().union(*pool.map(lambda unit: self._compile(unit, numbered), units))
        self.left_out = len(broken)
        self.bugs = [bug for bug in self.bugs if bug not in broken]
        switches = os.path.join(self.directory, "switches.o")
        self._run([units[0].words[0], "-std=c++23", "-O2", "-c", os.path.join(HERE, "switches.cc"), "-o", switches])
        for program in programs:
            self._link(program, switches)

    def _run(self, words: list[str]) -> str:
        done = subprocess.run(words, cwd=self.build, capture_output=True, text=True, errors="replace", check=False)
        if done.returncode != 0:
            raise Refusal(f"{shlex.join(words)[:200]} failed:\n{(done.stdout + done.stderr)[-3000:]}")
        return done.stdout

    def _units(self, listing: str) -> list[_Unit]:
        headers = {source for source in self.part.sources if not source.endswith(SOURCE_SUFFIXES)}
        units = []
        with open(listing, encoding="utf-8") as file:
            entries = json.load(file)
        for entry in entries:
            words = self._without_precompiled(shlex.split(entry["command"]))
            sources = [entry["file"]]
            if "/Unity/" in entry["file"]:
                with open(entry["file"], encoding="utf-8") as unity:
                    sources = re.findall(r'^#include "(/.*)"$', unity.read(), re.M)
            includes = self._includes(words[words.index("-o") + 1]) if headers else []
            own_headers = sorted(headers.intersection(includes))
            wanted = [source for source in map(real_path, sources) if source in self.part.sources] + own_headers
            if wanted:
                units.append(_Unit(entry["file"], words, wanted, includes if own_headers else []))
        if not units:
            raise Refusal(f"the programs of part {self.part.name} in {self.build} compile none of its sources")
        return units

    def _without_precompiled(self, words: list[str]) -> list[str]:
        """libclang fails on a header that gcc has precompiled. Included through another file, it is read as text."""
        def as_text(header: str) -> str:
            if not os.path.exists(header + ".gch"):
                return header
            name = hashlib.sha256(header.encode()).hexdigest()[:12] + ".h"
            return _write(os.path.join(self.directory, "precompiled", name), f'#include "{header}"\n'.encode())

        return [as_text(word) if before == "-include" else word for before, word in zip(["", *words], words)]

    def _includes(self, output: str) -> list[str]:
        """Ninja knows them of what it has built."""
        paths = re.findall(r"^    (.+)$", self._run(["ninja", "-t", "deps", output]), re.M)
        real = {real_path(os.path.join(self.build, path)) for path in paths}
        return sorted(path for path in real if path.startswith(self.plan.root + "/"))

    def _sites(self, unit: _Unit) -> dict[str, list[Site]]:
        key = digest(*unit.sources, os.path.join(HERE, "sites.py"), salt=self.plan.ignored.pattern + repr(unit.sources))
        cache = os.path.join(self.directory, "sites", key)
        if not os.path.exists(cache):
            flags = [word for before, word in zip(unit.words, unit.words[1:])
                     if word.startswith(("-D", "-I", "-std=", "-isystem", "-include")) or before in ("-isystem", "-include")]
            os.replace(_write(cache + ".new", pickle.dumps(find_sites(unit.file, flags, unit.sources, self.plan.ignored))), cache)
        with open(cache, "rb") as file:
            return dict(pickle.load(file))

    def _number(self, source: str, sites: list[Site]) -> list[tuple[Site, list[Bug]]]:
        with open(source, "rb") as file:
            text = file.read()
        name = os.path.relpath(source, self.plan.root)
        numbered = []
        for site in sites:
            line = text.count(b"\n", 0, site.start) + 1
            bugs = [Bug(len(self.bugs) + i, name, line, site.function, kind, site.text) for i, kind in enumerate(site.kinds)]
            self.bugs += bugs
            numbered.append((site, bugs))
        return numbered

    def _copy(self, source: str, sites: list[tuple[Site, list[Bug]]], folder: str) -> str:
        with open(source, "rb") as file:
            text = rewrite(file.read(), [(site, [bug.number for bug in bugs]) for site, bugs in sites])
        head = f'#include "{HERE}/switches.h"\n#line 1 "{source}"\n'
        return _write(os.path.join(folder, source.lstrip("/")), head.encode() + text)

    def _command(self, unit: _Unit, copies: dict[str, str], folder: str) -> list[str]:
        # A header is looked for beside the file that includes it. So whatever may include a copy has to lie beside the copies.
        for path in set(unit.includes) - copies.keys():
            with open(path, "rb") as file:
                copies[path] = _write(os.path.join(folder, path.lstrip("/")), file.read())
        main = copies.get(real_path(unit.file))
        if main is None or "/Unity/" in unit.file:
            with open(unit.file, encoding="utf-8") as unity:
                text = re.sub(r'(?<=#include ")/.*(?="$)', lambda path: copies.get(real_path(path[0]), path[0]), unity.read(), flags=re.M)
            main = _write(os.path.join(folder, "unit.cc"), text.encode())
        compiler, *words = [{unit.file: main, unit.output: self._objects[unit.output]}.get(word, word) for word in unit.words]
        first = ["-I" + folder + real_path(word[2:]) for word in words if word.startswith("-I") and unit.includes]
        last = sorted({"-iquote" + os.path.dirname(source) for source in unit.sources if not unit.includes})
        return [compiler, *first, *words, "-w", *last]

    def _compile(self, unit: _Unit, numbered: dict[str, list[tuple[Site, list[Bug]]]]) -> set[Bug]:
        """Returns the bugs that had to be left out, such as one in a constant expression."""
        folder = os.path.join(self.directory, "units", hashlib.sha256(unit.output.encode()).hexdigest()[:12])
        self._objects[unit.output] = os.path.join(folder, os.path.basename(unit.output))
        kept = {source: numbered[source] for source in unit.sources}
        broken: set[Bug] = set()
        while True:
            words = self._command(unit, {source: self._copy(source, sites, folder) for source, sites in kept.items()}, folder)
            done = subprocess.run([*filter(None, [shutil.which("ccache")]), *words], cwd=self.build, capture_output=True, text=True,
                                  errors="replace", check=False)
            if done.returncode == 0:
                return broken
            blamed = {(real_path(os.path.join(self.plan.root, file)), int(line))
                      for file, line in re.findall(r"^(.+?):(\d+):\d+: +(?:error|required from here)", done.stderr, re.M)}
            bad = {bug for source, sites in kept.items() for _, bugs in sites for bug in bugs if (source, bug.line) in blamed}
            if not bad:
                raise Refusal(f"the copy of {unit.file} does not compile; name the line under 'ignore' in the plan:\n{done.stderr[:3000]}")
            if any(bug.kind == SPLIT for bug in bad):
                raise Refusal(f"a split does not compile; correct its 'commit' in the plan:\n{done.stderr[:3000]}")
            broken |= bad
            kept = {source: [(site, bugs) for site, bugs in sites if bugs[0] not in bad] for source, sites in kept.items()}

    def _archive(self, original: str) -> str:
        """The archive itself, or one with our objects in place of some of its own."""
        members = re.findall(r"^    (\S.*\.o)$", self._run(["ninja", "-t", "query", original]), re.M)
        if not any(member in self._objects for member in members):
            return original
        copy = _write(os.path.join(self.directory, "archives", original), b"")
        os.remove(copy)
        self._run(["ar", "qcsD", copy, *(self._objects.get(member, member) for member in members)])
        return copy

    def _link(self, program: str, switches: str) -> None:
        steps = self._run(["ninja", "-t", "commands", "-s", program]).strip().split(" && ")
        words = next((words for words in map(shlex.split, steps) if "-o" in words), None)
        if words is None:
            raise Refusal(f"{program} is not the path of an executable in {self.build}; write it as 'ninja -t targets all' does")
        # An option may name an archive too, as -Wl,--exclude-libs does.
        archives = {word for word in words if word.endswith(".a") and not word.startswith(("/", "-"))}
        ours = {word: self._archive(word) for word in archives} | self._objects
        linked = [ours.get(word, word) for word in words if not word.startswith("-Wl,--dependency-file")]
        if all(ours.get(word, word) == word for word in words):
            raise Refusal(f"{program} links no source of part {self.part.name}; they must be in the program or in a static library")
        linked[linked.index("-o") + 1] = _write(self.path_of(program), b"")
        self._run([*linked, switches])
