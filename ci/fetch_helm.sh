#!/usr/bin/env bash
# ci/fetch_helm.sh BUILD: prints the path of helm. That is LOCKSTEP_HELM if it is set; otherwise micromamba installs conda-forge's
# program into BUILD. Exit status 77: it is not available.
set -euo pipefail
prefix=$(realpath -m "${1:?usage: ci/fetch_helm.sh BUILD}/helm")
if [ -z "${LOCKSTEP_HELM:-}" ]; then
  "$(dirname "${BASH_SOURCE[0]}")/fetch_conda.sh" "$prefix" kubernetes-helm ||
    { echo "fetch_helm: install micromamba, or set LOCKSTEP_HELM" >&2; exit 77; }
fi
echo "${LOCKSTEP_HELM:-$prefix/bin/helm}"
