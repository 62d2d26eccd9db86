#!/usr/bin/env bash
# ci/check_platform.sh BUILD: the checks that depend most on the compiler and the libraries. They need only `lockstep` and `lockstep-sim`.
set -euo pipefail
build=$(realpath "${1:?usage: ci/check_platform.sh BUILD}")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
ci/check_unwinding.sh "$build/bin/lockstep" "$build/bin/lockstep-sim"
python3 tests/e2e/released_data.py "$build"
ci/same_hash.sh "$build/bin/lockstep-sim"
"$build/bin/lockstep-sim" --short --double 100 --seed 5 --seeds 8
