#!/usr/bin/env bash
# ci/fetch_conda.sh FOLDER PACKAGE...: installs packages of conda-forge into FOLDER, unless an earlier call has.
# Exit status 77: they are not available.
set -euo pipefail
prefix=$(realpath -m "${1:?usage: ci/fetch_conda.sh FOLDER PACKAGE...}")
shift
[ "$(cat "$prefix/.fetched" 2>/dev/null)" != "$*" ] || exit 0
conda=$(command -v micromamba || command -v mamba || command -v conda) || { echo "fetch_conda: install micromamba to get $*" >&2; exit 77; }
"$conda" create -y -q -p "$prefix" --override-channels -c conda-forge "$@" >&2 || { echo "fetch_conda: could not install $*" >&2; exit 77; }
echo "$*" >"$prefix/.fetched"
