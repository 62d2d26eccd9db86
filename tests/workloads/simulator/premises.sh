#!/usr/bin/env bash
# premises.sh LOCKSTEP_SIM: a bug that breaks the premise of a safety argument is reported by that premise's oracle within a few seeds.
set -euo pipefail
sim=$1
status=0
while read -r bug workload profile first oracle; do
  for ((seed = first; seed < first + 20; ++seed)); do
    output=$("$sim" --mutant "$bug" --workload "$workload" --profile "$profile" --short --seed "$seed" --shrink-for 0 2>&1) || true
    if grep -q "^FAIL $oracle " <<<"$output"; then continue 2; fi
  done
  echo "$bug: no failure of '$oracle' in 20 seeds"
  status=1
done <<'END'
M02 kv default 1 read index
M04 kv calm 1 read index
M06 kv default 1 commit evidence
M10 kv default 1 append check
M14 kv storm 81 election restriction
M15 kv default 1 commit evidence
M140 kv lease 1 lease
M142 kv lease 1 lease
M213 kv groups 29 lease
M440 partitions partitions 1 closed timestamp
M441 partitions partitions 1 timestamp oracle
M460 partitions partitions 1 lock exclusion
END
exit "$status"
