#!/usr/bin/env bash
# ci/rotation.sh: prints the slot, a section of long_tests.txt, that CI runs for this commit. LOCKSTEP_SLOT chooses another.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
mapfile -t slots < <(sed -n '/^\[always\]/d; s/^\[\(.*\)\]$/\1/p' long_tests.txt)
if [ -z "${LOCKSTEP_SLOT:-}" ]; then
  commit=$(git rev-parse HEAD 2>/dev/null) || commit=0
  echo "${slots[16#${commit:0:8} % ${#slots[@]}]}"
elif grep -qxF "[$LOCKSTEP_SLOT]" long_tests.txt; then
  echo "$LOCKSTEP_SLOT"
else
  echo "rotation: LOCKSTEP_SLOT=$LOCKSTEP_SLOT is unknown; use one of: ${slots[*]}" >&2
  exit 2
fi
