#!/usr/bin/env bash
# test_program.sh SCENARIO_TEST: what a user's test program prints for mistakes, and its commands.
set -euo pipefail
program=$(realpath "$1")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
ulimit -c 0

# exits CODE ARGUMENT...; "any" is any failure.
exits() {
  local code=0
  "$program" "${@:2}" >out 2>&1 || code=$?
  [[ $code == "$1" || ($1 == any && $code != 0) ]] || { cat out; echo "FAILED: ${*:2} exits with $code"; exit 1; }
}
says() { grep -Eq -- "$1" "${2:-out}" || { cat "${2:-out}"; echo "FAILED: no '$1'"; exit 1; }; }
mistake() { exits any --gtest_also_run_disabled_tests "--gtest_filter=Mistake.DISABLED_$1"; }

echo "== absl::Hash"
mistake Hash
says "universe 1 fails: determinism"
says "index [0-9]+ .*\"7\".* differs in key \"odd\""
exits 1 --test Mistake.DISABLED_Hash --seed 1 --double 100
says 'differs in key "odd"'
says "repro: .* --double 100"

echo "== an exception, a stack overflow and the wall clock in Apply"
mistake Throw
says "universe 1 fails: exception .*index [0-9]+.*seven is unlucky"
exits 1 --tape failures/*Throw*.tape
says "the same universe as when it was kept"
mistake Overflow
says "universe 1 fails: crash .*Apply crashed at index [0-9]+.*stack overflow.*\"7\""
says "^replay: LOCKSTEP_TAPE=failures/"
LOCKSTEP_TAPE=$(echo failures/*Overflow*.tape) mistake Overflow
says "stack overflow"
exits 1 --test Mistake.DISABLED_Clock --seed 1 --shrink-for 0
says "TRIPWIRE: .*clock"
says "Apply crashed at index"

echo "== seeds, JUnit, shrinking and replay"
exits 0 --test Sum.SurvivesFaults --seed 1 --seeds 2 --nodes 1 --profile calm --require-marks --junit passed.xml
says "2 seeds passed" passed.xml
exits 1 --test Register.NeedsItsSync --seed 1 --seeds 30 --clients 3 --jobs 1 --shrink-for 1 --junit failed.xml
says "^shrunk: $program --tape failures/Register.NeedsItsSync-"
says "<failure .*an acknowledged write was lost" failed.xml
exits 1 --tape failures/Register*.tape
says "the same universe as when it was kept"
says "loses power"
says "^promise: "
exits 2 --tape failures
says "is a directory"
exits 2 --tape ""
exits 1 --test Mistake.DISABLED_Throw --seed 1 --shrink-for 1 --failures out/below-a-file
says "cannot be written"

echo "== gdb stops before the wrong event, and where the oracle fails"
exits 0 --tape failures/*Throw*.tape --gdb <<<$'continue\nbt 60\nkill\nquit'
says "event [0-9]+ is the first that can be wrong"
says "The oracle fails here"
says "#[0-9]+ .*Applier"

echo "== hunt and merge"
exits 0 hunt --test Register.KeepsWrites --for 1s --jobs 1 --corpus hunted
says "seeds passed" hunted/junit.xml
exits 0 merge hunted

echo "== wrong usage"
exits 2 --seeds 2
says "choose a test with --test; this program has: .*Sum.SurvivesFaults"
exits 2 --test Register.KeepsWrites --nodes 5
says "has no cluster"
exits 2 --test Register.KeepsWrites --seed 1 --junit missing/report.xml
says "cannot be written"
printf 'tape 2\nseed 1\nwith test Sum.SurvivesFaults\nwith mutant M01\n' >planted.tape
exits 2 --tape planted.tape
says "needs the planted bug M01, but this program has no planted bugs"
printf 'tape 2\nseed 1\nwith test Sum.SurvivesFaults\nwith nodes 5\n' >five.tape
LOCKSTEP_TAPE=five.tape exits 1 --gtest_filter=Sum.SurvivesFaults
says "sets 'nodes', .* --tape five.tape"
