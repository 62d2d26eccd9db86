#!/usr/bin/env bash
# ci/install_packages.sh BUILD [--up]: installs the packages of ci/packages.sh that are missing. `./dev` calls it before it builds.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
build=$1; shift

say() { printf '\033[1m==> %s\033[0m\n' "$*" >&2; }
die() { printf 'dev: %s\n' "$*" >&2; exit 1; }

unsupported() {
  local system
  system=$(sed -n 's/^PRETTY_NAME=//p' /etc/os-release 2>/dev/null | tr -d '"') || true
  die "${system:-this system} $1.
Use Debian 12 or 13, or install the libraries yourself and use a CMake preset: see docs/platforms.md"
}

# Sets `missing`.
find_missing() {
  local wanted package
  wanted=$(ci/packages.sh "$@")
  missing=()
  for package in $wanted; do
    [ "$(dpkg-query -W -f='${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
}

# Refuses before anything is installed if apt lacks a package, or has only a version that cannot build Lockstep.
check_offers() {
  local -A offered oldest=([libboost-dev]=1.81 [librocksdb-dev]=7.8)
  local package version lacking=''
  while read -r package version; do
    offered[${package%:}]=${version#*:}
  done < <(LC_ALL=C apt-cache policy "${missing[@]}" | awk '/^[^ ]/ { name = $1 } /Candidate: [0-9]/ { print name, $2 }')
  for package in "${missing[@]}"; do
    version=${offered[$package]:-}
    if [ -z "$version" ]; then
      lacking+=", $package"
    elif dpkg --compare-versions "$version" lt "${oldest[$package]:-}"; then
      lacking+=", $package ${oldest[$package]} or later (it has $version)"
    fi
  done
  [ -n "$lacking" ] || return 0
  $is_updated || die "apt-get update failed, and apt does not know ${lacking#, }. Check the network and apt's sources"
  unsupported "does not offer ${lacking#, }"
}

[ "$(uname -s)" = Linux ] || die "Lockstep needs Linux, and this is $(uname -s). Use a virtual machine or a container with Debian 12 or 13"
command -v apt-get >/dev/null || unsupported "has no apt-get"
find_missing "$@"
# CMake must also look again for what was installed by hand or from another checkout.
if [ $# -eq 0 ] && [ /var/lib/dpkg/status -nt "$build/CMakeCache.txt" ]; then touch -c "$build/CMakeCache.txt"; fi
[ ${#missing[@]} -gt 0 ] || exit 0

sudo=()
if [ "$(id -u)" -ne 0 ]; then
  command -v sudo >/dev/null || die "not root and no sudo; run as root: ./dev install $*"
  sudo=(sudo)
fi
# An unrelated source may fail to update, which matters only if a package is then unknown.
is_updated=true
"${sudo[@]}" apt-get -o APT::Update::Error-Mode=any update -q >&2 || { is_updated=false; say "apt-get update had errors; going on"; }
# The names depend on apt's lists, which a new system lacks until now.
find_missing "$@"
check_offers
say "installing ${#missing[@]} packages: ${missing[*]}"
"${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=300 \
  install -y -q --no-install-recommends "${missing[@]}" >&2 || die "these could not be installed: ${missing[*]}"
# This makes CMake look again for optional tools and headers that an earlier `./dev up` did not install.
touch -c "$build/CMakeCache.txt"
