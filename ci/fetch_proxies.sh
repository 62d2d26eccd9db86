#!/usr/bin/env bash
# ci/fetch_proxies.sh BUILD: puts Debian's nginx and haproxy into BUILD/proxies, with the libraries that they lack, and prints
# the folder of the two executables. An installation would start both as daemons. Exit status 77: they cannot be had.
set -euo pipefail
root=$1/proxies
for folder in /usr/sbin "$root/usr/sbin"; do
  if [ -x "$folder/nginx" ] && [ -x "$folder/haproxy" ]; then echo "$folder"; exit 0; fi
done
unavailable() { printf 'fetch_proxies: %s\n' "$*" >&2; exit 77; }
command -v apt-get >/dev/null || unavailable "no apt-get here"
scratch=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf "$scratch"' EXIT
plan=$(apt-get install --simulate --no-install-recommends nginx haproxy) || unavailable "apt does not know nginx and haproxy"
mapfile -t libraries < <(awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }' <<<"$plan")
(cd "$scratch" && apt-get -o APT::Sandbox::User=root download -q nginx haproxy "${libraries[@]}" >&2) || unavailable "apt-get download failed"
for package in "$scratch"/*.deb; do dpkg -x "$package" "$scratch/tree"; done
[ -x "$scratch/tree/usr/sbin/nginx" ] || unavailable "the package has no /usr/sbin/nginx"
# Another test may have been faster.
mv -T "$scratch/tree" "$root" || [ -x "$root/usr/sbin/nginx" ]
echo "$root/usr/sbin"
