"""The command line of ci/mutate."""

import argparse
import dataclasses
import hashlib
import itertools
import os
import sys
from concurrent.futures import ThreadPoolExecutor

from .campaign import Campaign, Verdict, cheapest_first
from .comparison import Hunts, ranking, read_mixes
from .equivalents import Entry, read_equivalents
from .plan import Part, Plan, Refusal, read_plan
from .programs import Bug, Programs
from .report import Result, percent_found, summary, survivors
from .saved import save_bugs, saved_bugs
from .trials import Trials


def _count(text: str) -> int:
    if not text.isdigit():
        raise argparse.ArgumentTypeError(f"'{text}' is not a whole number from 0 up")
    return int(text)


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="mutate", description="Generates small bugs in a copy of some sources and says which ones tests and seeds miss. A second run "
        "goes on where the first ended. Exit code: 0 done, 1 too few were found, the list of equivalent bugs is wrong or a seed of "
        "--compare fails without a bug, 2 cannot run.")
    parser.add_argument("build", help="a CMake build directory made with Ninja")
    parser.add_argument("parts", nargs="*", help="of the plan (default: all)")
    parser.add_argument("--plan", default="mutate.toml", help="sources and programs (default: %(default)s)")
    parser.add_argument("--output", help="where copies, programs and verdicts go (default: BUILD/mutate)")
    parser.add_argument("--seeds", type=_count, default=500, help="seeds for a bug that no test finds (default: %(default)s)")
    parser.add_argument("--seconds-each", type=float, default=120, help="processor time for a bug's tests, and its seeds (default: 120)")
    parser.add_argument("--count-all-seeds", action="store_true", help="--seconds-each also counts the seeds that are skipped because "
                        "the bug changes nothing in them, as a hunt for an unknown bug would")
    parser.add_argument("--sample", type=_count, help="only so many bugs of each part; always the same ones")
    parser.add_argument("--skip", type=_count, default=0, help="draw the sample after so many bugs, so that it has none of an earlier one")
    parser.add_argument("--only", default="", metavar="TEXT", help="only bugs whose name contains this, such as a file or a function")
    parser.add_argument("--no-tests", action="store_true", help="seeds alone; use another --output for that")
    parser.add_argument("--again", choices=["survivors", "all"], help="forget these verdicts, as after a change to tests or simulator")
    parser.add_argument("--require", type=float, default=0, metavar="PERCENT", help="fail if fewer are found")
    parser.add_argument("--jobs", type=_count, default=int(os.environ.get("LOCKSTEP_JOBS") or os.cpu_count() or 1))
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--report", action="store_true", help="print the table from the saved verdicts; builds and runs nothing")
    instead.add_argument("--compare", metavar="FILE", help="rank the mixes of universes in this file by the bugs that they find in "
                         "--seconds-each; takes the bugs that are active in --seeds seeds, and changes no verdict")
    parser.add_argument("--mix", action="append", default=[], metavar="NAME", help="with --compare: only this mix; may be repeated")
    options = parser.parse_args()
    if options.mix and not options.compare:
        parser.error("--mix needs --compare")
    if options.again and (options.report or options.compare):
        parser.error("--report and --compare change no verdict; leave out --again")
    return options


def _say(text: str) -> None:
    print("mutate: " + text, file=sys.stderr, flush=True)


def _chosen(bugs: list[Bug], options: argparse.Namespace, spare: int = 0) -> list[Bug]:
    bugs = [bug for bug in bugs if options.only in bug.name]
    size = None if options.sample is None else options.sample + spare
    sample = set(sorted(bugs, key=lambda bug: hashlib.sha256(bug.name.encode()).digest())[options.skip:][:size])
    return [bug for bug in bugs if bug in sample]


def _build(plan: Plan, part: Part, options: argparse.Namespace) -> Programs:
    programs = Programs(plan, part, options.build, os.path.join(options.output, part.name), max(1, options.jobs))
    _say(f"{part.name}: building")
    # The spare bugs take the place of those that do not compile.
    programs.make(lambda bugs: _chosen(bugs, options, 100 + options.sample) if options.sample and not options.compare else bugs)
    return programs


def _run_part(plan: Plan, part: Part, equivalents: list[Entry], options: argparse.Namespace) -> tuple[list[Bug], Campaign]:
    if options.seeds == 0:
        part = dataclasses.replace(part, seeds=[])
    programs = _build(plan, part, options)
    save_bugs(programs.directory, programs.bugs)
    bugs = _chosen(programs.bugs, options)
    _say(f"{part.name}: {len(bugs)} of {len(programs.bugs)} bugs; {programs.left_out} more do not compile")
    listed = {bug for bug in bugs if any(entry.matches(bug) for entry in equivalents)}
    campaign, trials = Campaign(programs.directory), Trials(programs)
    for bug in bugs:
        if options.again == "all" or (options.again and not campaign.verdicts.get(bug.name, Verdict("")).found_by):
            campaign.forget(bug)
    cases = [] if options.no_tests else cheapest_first(trials.cases())
    left = [bug for bug in bugs if bug not in listed]
    with ThreadPoolExecutor(programs.jobs) as pool:
        try:
            verdicts = list(pool.map(lambda bug: campaign.judge(bug, cases, options.seconds_each), left))
            left = [bug for bug, verdict in zip(left, verdicts) if not verdict.found_by]
            _say(f"{part.name}: {len(left)} bugs are left after {len(cases)} test cases")
            seeds = trials.seeds(options.seeds if left else 0)
            if options.count_all_seeds:
                elapsed = itertools.accumulate(seed.seconds for seed in seeds)
                seeds = [seed for seed, seconds in zip(seeds, elapsed) if seconds <= options.seconds_each]
                _say(f"{part.name}: {len(seeds)} seeds fit into {options.seconds_each:g} s")
            if seeds:
                list(pool.map(lambda bug: campaign.judge(bug, seeds, options.seconds_each), left))
        finally:
            pool.shutdown(cancel_futures=True)
    return programs.bugs, campaign


def _read_part(plan: Plan, part: Part, options: argparse.Namespace) -> tuple[list[Bug], Campaign]:
    directory = os.path.join(options.output, part.name)
    bugs, campaign = saved_bugs(directory), Campaign(directory)
    if not bugs or not campaign.verdicts:
        raise Refusal(f"{directory} holds no campaign; run part {part.name} without --report, or name the other parts")
    return bugs, campaign


def _stale_entries(equivalents: list[Entry], bugs: list[Bug]) -> list[str]:
    files = {bug.file for bug in bugs}
    return [f"{entry.place}: no such bug is generated; correct the line or delete it" for entry in equivalents
            if entry.fields[0] in files and not any(entry.matches(bug) for bug in bugs)]


def _compare(plan: Plan, parts: list[Part], options: argparse.Namespace) -> int:
    mixes, commands = read_mixes(options.compare, options.mix)
    times: dict[str, dict[str, list[float]]] = {name: {} for name in mixes}
    alarms: set[str] = set()
    for part in parts:
        programs = _build(plan, dataclasses.replace(part, tests=[], seeds=commands), options)
        seeds = Trials(programs).seeds(options.seeds)
        active = [bug for bug in programs.bugs if any(seed.noted >> bug.number & 1 for seed in seeds)]
        bugs, hunts = _chosen(active, options), Hunts(programs)
        if not bugs:
            raise Refusal(f"no bug of part {part.name} was chosen; check --only, --sample and --seeds")
        _say(f"{part.name}: {len(bugs)} of the {len(active)} bugs that are active in {len(seeds)} seeds; there are {len(programs.bugs)}")
        with ThreadPoolExecutor(programs.jobs) as pool:
            # Bug by bug, so that a change in the machine's load meets all mixes alike.
            rows = list(pool.map(lambda bug: [hunts.seconds_to_find(bug, mix, options.seconds_each) for mix in mixes.values()], bugs))
        for name, column in zip(mixes, zip(*rows)):
            times[name][part.name] = list(column)
        alarms |= hunts.alarms
    print(ranking(times, options.seconds_each))
    for alarm in sorted(alarms):
        _say(f"{alarm} fails without a bug, and was not counted")
    return 1 if alarms else 0


def _run(options: argparse.Namespace) -> int:
    options.build = os.path.abspath(options.build)
    options.output = os.path.abspath(options.output or os.path.join(options.build, "mutate"))
    plan = read_plan(options.plan)
    parts = {part.name: part for part in plan.parts}
    for name in options.parts:
        if name not in parts:
            raise Refusal(f"{options.plan} has no part '{name}'; it has {', '.join(parts)}")
    wanted = [parts[name] for name in options.parts or parts]
    if options.compare:
        return _compare(plan, wanted, options)
    equivalents = read_equivalents(plan.equivalent)
    results: list[Result] = []
    wrong: list[str] = []
    for part in wanted:
        bugs, campaign = _read_part(plan, part, options) if options.report else _run_part(plan, part, equivalents, options)
        results += [Result(bug, campaign.verdicts.get(bug.name, Verdict(bug.name)), any(entry.matches(bug) for entry in equivalents))
                    for bug in _chosen(bugs, options)]
        wrong += _stale_entries(equivalents, bugs)
    if not results:
        raise Refusal("no bug was chosen; check --only and --sample, and that the sources contain functions")
    listing, missed = os.path.join(options.output, "survivors.txt"), survivors(results)
    with open(listing, "w", encoding="utf-8") as file:
        file.write(missed)
    print(summary(results))
    print(f"Tests and seeds miss {len(missed.splitlines())} bugs. They are in {listing}.")
    if options.report:
        _say("a bug without a verdict counts as never active, also if an interrupted run or a sample did not reach it")
    if percent_found(results) < options.require:
        wrong.append(f"{percent_found(results):.1f} % were found, and --require is {options.require:g}")
    for line in wrong:
        _say(line)
    return 1 if wrong else 0


def main() -> int:
    try:
        return _run(_parse())
    except Refusal as refusal:
        _say(str(refusal))
        return 2
    except KeyboardInterrupt:
        _say("interrupted; the same command goes on from here")
        return 130
