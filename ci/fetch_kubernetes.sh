#!/usr/bin/env bash
# ci/fetch_kubernetes.sh BUILD: prints a folder with kubeadm, kubectl and the control plane. That is LOCKSTEP_KUBERNETES if it is set;
# otherwise micromamba installs conda-forge's programs into BUILD. Exit status 77: they are not available.
set -euo pipefail
prefix=$(realpath -m "${1:?usage: ci/fetch_kubernetes.sh BUILD}/kubernetes")
if [ -z "${LOCKSTEP_KUBERNETES:-}" ] && [ ! -x "$prefix/bin/kubeadm" ]; then
  "$(dirname "${BASH_SOURCE[0]}")/fetch_conda.sh" "$prefix" kubernetes-server kubernetes-client ||
    { echo "fetch_kubernetes: install micromamba, or set LOCKSTEP_KUBERNETES" >&2; exit 77; }
fi
echo "${LOCKSTEP_KUBERNETES:-$prefix/bin}"
