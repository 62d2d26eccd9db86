#!/usr/bin/env bash
# pairs.sh LOCKSTEP_SIM [FLAG...]: every workload passes under every fault profile.
# The flags replace "--short --seed 1 --seeds 2", for a longer search.
set -euo pipefail
sim=$1
shift
[ $# -gt 0 ] || set -- --short --seed 1 --seeds 2

status=0
for workload in kv keyspaces kubernetes leases partitions users watches; do
  for profile in calm default storm disk clock lease groups upgrade membership overload full rot decay beyond partitions operator attrition small jitter \
    threads; do
    if ! output=$("$sim" --workload "$workload" --profile "$profile" --shrink-for 0 "$@" 2>&1); then
      grep -A2 '^FAIL' <<<"$output" || echo "$output"
      status=1
    fi
  done
done
exit "$status"
