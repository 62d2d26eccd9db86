#!/usr/bin/env bash
# ci/fetch_etcd35.sh BUILD: prints the path of etcd 3.5. That is LOCKSTEP_ETCD35 if it is set; otherwise Debian 13's package is
# unpacked into BUILD, which needs root. Exit status 77: it is not available.
set -euo pipefail
root=$(realpath -m "${1:?usage: ci/fetch_etcd35.sh BUILD}/etcd35")
if [ -z "${LOCKSTEP_ETCD35:-}" ] && [ ! -d "$root" ]; then
  rm -rf "$root.partial"
  "$(dirname "${BASH_SOURCE[0]}")/bootstrap_debian.sh" trixie "$root" --variant=extract --include=etcd-server >&2 || true
fi
etcd=${LOCKSTEP_ETCD35:-$root/usr/bin/etcd}
"$etcd" --version >/dev/null || { echo "fetch_etcd35: set LOCKSTEP_ETCD35 to the executable of etcd 3.5" >&2; exit 77; }
echo "$etcd"
