#!/usr/bin/env bash
# default_workload.sh LOCKSTEP_SIM: which workload a command line means.
set -euo pipefail
sim=$1
hash() { "$sim" --short --seed 2 --jobs 1 "$@" | grep '^seed 2 hash'; }
fail() { echo "FAILED: $1"; exit 1; }

all=$(hash --workload all) kv=$(hash --workload kv)
[ "$all" != "$kv" ] || fail "this seed cannot tell the workloads apart"
[ "$(hash)" = "$all" ] || fail "the default is not all"
[ "$(hash --profile default)" = "$kv" ] || fail "--profile does not imply kv"
[ "$(hash --nodes 3)" = "$kv" ] || fail "--nodes does not imply kv"
for workload in mixed documents sharing sync operations; do
  hash --workload "$workload" --double 100 || fail "$workload failed"
done

out=$("$sim" --short --seed 1 --profile default --mutant M16 --jobs 1 --shrink-for 0) && fail "M16 passed"
grep -q 'repro: .* --workload kv' <<<"$out" || fail "the printed command would run another workload"

# A process that aborts still hands over its tape.
failures=$(mktemp -d)
trap 'rm -rf "$failures"' EXIT
out=$("$sim" --short --seed 1 --workload mixed --profile membership --mutant M31 --jobs 1 --shrink-for 1 --failures "$failures") && fail "M31 passed"
grep -q '^FAIL crash' <<<"$out" || fail "M31 did not crash: $out"
grep -Eq '^shrunk: .* of [1-9][0-9]+ entries' <<<"$out" || fail "the crash has no tape: $out"

out=$("$sim" --workload all --store memory 2>&1) && fail "--store memory was accepted"
grep -q 'use --workload kv' <<<"$out" || fail "$out"
