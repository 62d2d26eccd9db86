#!/usr/bin/env bash
# ci/check_no_planted_bugs.sh BUILD: fails if a library of that build asks whether a planted bug is on.
set -euo pipefail
build=${1:?usage: ci/check_no_planted_bugs.sh BUILD}
symbols=$(find "$build" -name 'liblockstep_*.a' -exec nm --print-file-name --undefined-only --demangle {} +)
[ -n "$symbols" ] || { echo "$build has no libraries: build it first" >&2; exit 2; }
if grep 'lockstep::mutant::Enabled' <<<"$symbols" >&2; then
  echo "$build contains planted bugs: configure it with -DLOCKSTEP_PLANTED_BUGS=OFF" >&2
  exit 1
fi
