#!/usr/bin/env bash
# ci/check_workflows.sh BUILD: runs actionlint, from conda-forge if it is not installed. Exit status 77: it is not available.
set -euo pipefail
prefix=$(realpath -m "${1:?usage: ci/check_workflows.sh BUILD}/actionlint")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
command -v actionlint >/dev/null || ci/fetch_conda.sh "$prefix" actionlint=1.7.12
PATH=$PATH:$prefix/bin exec actionlint .github/workflows/*.yml
