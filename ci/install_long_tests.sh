#!/usr/bin/env bash
# ci/install_long_tests.sh BUILD: installs what some tests would be skipped without: the packages of long_test_packages.txt, and LangGraph
# in BUILD/langgraph. It warns of what it cannot install.
set -euo pipefail
build=$(realpath -m "${1:?usage: ci/install_long_tests.sh BUILD}")
cd "$(dirname "${BASH_SOURCE[0]}")"

install_packages() {
  local package missing=() sudo=()
  while read -r package; do
    command -v "$package" >/dev/null || [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" = installed ] ||
      missing+=("$package")
  done < <(grep -v '^#' long_test_packages.txt)
  [ ${#missing[@]} -gt 0 ] || return 0
  echo "installing ${missing[*]}"
  [ "$(id -u)" -eq 0 ] || sudo=(sudo)
  "${sudo[@]}" apt-get update -q || true
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -y -q --no-install-recommends "${missing[@]}"
}

install_packages || echo "warning: could not install ci/long_test_packages.txt; browser tests are skipped without chromium" >&2
[ -n "${LOCKSTEP_LANGGRAPH_PYTHON:-}" ] || ./fetch_conda.sh "$build/langgraph" python=3.11 langgraph=1.1 pymongo numpy gunicorn ||
  echo "warning: bindings_python_langgraph will be skipped" >&2
