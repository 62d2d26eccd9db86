#!/usr/bin/env bash
# conformance.sh LOCKSTEP_SIM: the workloads without a nemesis pass and are deterministic, and those of the KV find planted bugs.
set -euo pipefail
sim=$1
run() { "$sim" --seed 1 --jobs 1 --shrink-for 0 --workload "$@"; }
finds() {
  local out
  if out=$(run "$1" --mutant "$2" --seeds "${3:-1}") || ! grep -q 'FAIL conformance' <<<"$out"; then
    echo "FAILED: $1 does not find $2: $out"
    exit 1
  fi
}

run kv-machine --double 100
run kv-tools --double 100
run kv-api --double 100
run replication --double 100 --seeds 20
run service-machine --seeds 3 --double 100
run service-api --seeds 6 --double 100
run kv-models --seeds 24 --double 100
run kv-methods --seeds 12 --double 100
run components --seeds 33 --double 100
for workload in commands hub-machine queries recall; do run "$workload" --seeds 6 --double 100; done
for mutant in M530 M535 M540; do finds kv-models "$mutant" 24; done
for mutant in M78 M303 M320 M324 M325 M360 M424; do finds kv-machine "$mutant"; done
for mutant in M74 M313; do finds kv-machine "$mutant" 8; done  # about two of three seeds find each
for mutant in M75 M323 M350 M361 M363 M364; do finds kv-api "$mutant"; done
