#!/usr/bin/env bash
# ci/bootstrap_debian.sh SUITE ROOT [MMDEBSTRAP OPTION]...: makes the Debian root ROOT with the mirrors and the proxy that apt uses here.
set -euo pipefail
die() { printf 'bootstrap: %s\n' "$*" >&2; exit 1; }
[ $# -ge 2 ] || die "usage: ci/bootstrap_debian.sh SUITE ROOT [MMDEBSTRAP OPTION]..."
suite=$1 root=$2 options=("${@:3}")
[ ! -e "$root" ] || die "$root exists already"
[ "$(id -u)" -eq 0 ] || die "this needs root; use sudo"
command -v mmdebstrap >/dev/null || die "mmdebstrap is missing; ./dev install installs it"

# shellcheck disable=SC2016  # apt expands the format.
mirror() { apt-get indextargets --format '$(REPO_URI)' "Label: $1" 'Identifier: Packages' | sed -n 1p; }

main=$(mirror Debian) security=$(mirror Debian-Security)
[ -n "$main" ] || die "apt knows no Debian mirror on this machine; run apt-get update"
while read -r setting; do
  options+=("--aptopt=$setting")
done < <(apt-config dump | grep -E '^Acquire::(https?::Proxy|Check-)')

# The rename keeps an interrupted run from leaving half a root under the final name.
unshare --mount mmdebstrap --format=directory "${options[@]}" "$suite" "$root.partial" \
  "deb $main $suite main" ${security:+"deb $security $suite-security main"} ||
  die "mmdebstrap could not install '$suite'; remove $root.partial before the next try"
mv "$root.partial" "$root"
