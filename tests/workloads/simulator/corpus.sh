#!/usr/bin/env bash
# corpus.sh LOCKSTEP_SIM: a command line without a seed starts with the corpus, and knows which of its runs are stale.
set -euo pipefail
sim=$1 corpus=$(dirname "$0")/../../../workloads/simulator/corpus.inc
fail() { echo "FAILED: $1"; exit 1; }
# Prints each run as a line of the corpus begins.
runs() {
  "$sim" --jobs 1 --json "$@" | sed -E 's/^\{"seed":([0-9]+),"hash":([0-9]+).*/\1 \2/' | xargs printf '{%d, 0x%016x}\n'
}

mapfile -t kept < <(sed -nE 's/^\{([0-9]+),.*/\1/p' "$corpus")
first=$(runs --short --seed "${kept[0]}"; runs --short --seed "${kept[1]}")
mapfile -t ran < <(runs --seeds 4)
[ "${#ran[@]}" -eq 4 ] || fail "--seeds 4 made ${#ran[@]} runs"
[ "${ran[0]}"$'\n'"${ran[1]}" = "$first" ] || fail "the first half is not the corpus's short runs: ${ran[*]}"
[[ ${ran[2]} != "{${kept[2]},"* ]] || fail "the second half is not fresh"
[[ $(runs --short --seed 5 --seeds 2) == "{5,"*"{6,"* ]] || fail "--seed did not name the first seed"
[[ $(runs --short --workload log --seeds 2) != "{${kept[0]},"* ]] || fail "another workload got the corpus"

stale=$((2 - $(grep -cF "$first" "$corpus" || true)))
said=$("$sim" --short --jobs 2 --seeds 4 | sed -n 's/ of them are stale.*//p')
[ "${said:-0}" -eq "$stale" ] || fail "$stale runs are stale, and the simulator said ${said:-0}"
