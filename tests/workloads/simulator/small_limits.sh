#!/usr/bin/env bash
# small_limits.sh LOCKSTEP_SIM: with small limits caches evict and loops need further chunks, and a failure names its limits.
set -euo pipefail
sim=$(realpath "$1")
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
fail() { echo "FAILED: $1"; cat out; exit 1; }
run() { "$sim" --short --seed 1 --jobs 1 "$@" >out 2>&1; }
printf 'base calm\nsmall_limits_percent 100%% 100 100 0\n' >tiny

reaches() {
  local workload=$1 mark
  shift
  run --workload "$workload" --profile tiny --seeds 4 --shrink-for 0 || fail "$workload fails"
  for mark in "$@"; do
    grep -Eq "^ +$mark +[1-9]" out || fail "$workload does not reach $mark"
  done
}
reaches watches kv.recent_key_evicted kv.recent_change_evicted kv.second_delete_chunk kv.second_sweep
reaches leases kv.second_lease_chunk
reaches kv-machine kv.value_migrated kv.migration_resumed kv.values_read_in_batch

# M11 skips the entry after a full batch. Without faults, only a small batch is ever full.
run --workload kv --profile calm --mutant M11 --seeds 3 --shrink-for 0 || fail "M11 shows with the usual limits"
run --workload kv --profile tiny --mutant M11 --shrink-for 60 && fail "M11 is not found"
grep -Eq '^limits: apply\.batch_[a-z]+=[0-9]+$' out || fail "the report does not name the one limit that matters"
"$sim" --tape failures/*.tape >out 2>&1 && fail "the tape passes"
grep -q '^FAIL state machine safety' out || fail "the tape fails in another way"
