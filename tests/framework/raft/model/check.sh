#!/usr/bin/env bash
# check.sh [VOTERS...]: checks all states of shortcuts.pml with spin (default: 2 to 5 voters), and that each wrong variant fails.
set -euo pipefail
model=$(realpath "$(dirname "${BASH_SOURCE[0]}")/shortcuts.pml")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mapfile -t variants < <(grep -o 'WRONG_[A-Z_]\+' "$model" | sort -u)

search() {
  local voters=$1 wrong=$2 variant defines=()
  for variant in "${variants[@]}"; do defines+=("-D$variant=$([ "$variant" = "$wrong" ] && echo 1 || echo 0)"); done
  spin "-DN=$voters" "${defines[@]}" -a "$model"
  # Breadth first, because the counterexamples are short.
  cc "$([ -n "$wrong" ] && echo -DBFS || echo -O1)" -w -DSAFETY -DNOREDUCE -DMEMLIM=2048 -o pan pan.c
  ./pan -n -m1000000 >result || true
}

fail() { cat result; echo "$1" >&2; exit 1; }

[ $# -gt 0 ] || set -- 2 3 4 5
for voters in "$@"; do
  search "$voters" ""
  grep -q 'errors: 0' result || fail "the model fails with $voters voters"
  ! grep -q 'too small\|not completed' result || fail "the search with $voters voters is incomplete"
  echo "$voters voters: $(grep 'states, stored' result | xargs)"
done
for wrong in "${variants[@]}"; do
  # Any two of four voters still meet every quorum.
  search "$([[ $wrong == *WITHOUT_QUORUM ]] && echo 5 || echo 3)" "$wrong"
  grep -q 'assertion violated' result || fail "the model does not catch $wrong"
  echo "caught $wrong"
done
