#!/usr/bin/env bash
# ci/found_seeds.sh LOCKSTEP_SIM [LIST]: runs the regression seeds of tests/sim/seeds/found.txt.
# Each must pass and reach its situation. If a change has moved a seed away from that, the following
# seeds run until one reaches it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
sim=$1 list=${2:-tests/sim/seeds/found.txt} tries=${FOUND_SEEDS_TRIES:-300} failed=0

# reaches JSON NAME,NAME...: whether each of these marks and fault classes has a count.
reaches() {
  local name
  for name in ${2//,/ }; do
    [[ $1 == *\""$name"\":[1-9]* ]] || return 1
  done
}

# check SEED PROFILE WORKLOAD SITUATION
check() {
  local seed result command
  for ((seed = $1; seed < $1 + tries; ++seed)); do
    command=("$sim" --short --seed "$seed" --profile "$2" --workload "$3")
    if ! result=$("${command[@]}" --json); then
      "${command[@]}"
      return 1
    fi
    reaches "$result" "$4" || continue
    ((seed == $1)) || echo "$list: seed $1 no longer reaches $4; replace it by $seed"
    return 0
  done
  echo "FAIL $list: none of $tries seeds from $1 reaches $4"
  return 1
}

while read -r run situation _; do
  [[ $run == [0-9]* ]] || continue
  IFS=: read -r seed profile workload <<<"$run"
  check "$seed" "${profile:-default}" "${workload:-kv}" "${situation:?seed $run has no situation}" || failed=1
done <"$list"
exit $failed
