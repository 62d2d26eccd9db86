#!/usr/bin/env bash
# ci/in_debian.sh SUITE ROOT COMMAND...: runs COMMAND in the Debian root ROOT, with this checkout as its working directory.
# If ROOT does not exist, mmdebstrap first makes it with only apt, from the mirror that this machine uses. Needs root.
#
#   ci/in_debian.sh trixie /var/tmp/trixie ./dev up --data /tmp/data
#
# The root has its own `build`, which is ROOT/build outside. It shares the caller's network, local CA certificates, and LOCKSTEP_ and
# proxy variables.
set -euo pipefail
die() { printf 'in_debian: %s\n' "$*" >&2; exit 1; }
[ $# -ge 3 ] || die "usage: ci/in_debian.sh SUITE ROOT COMMAND..."
[ "$(id -u)" -eq 0 ] || die "chroot and mount need root; use sudo"
suite=$1 root=$(realpath -m "$2")
shift 2
cd "$(dirname "${BASH_SOURCE[0]}")/.."

if [ ! -e "$root" ]; then
  ci/bootstrap_debian.sh "$suite" "$root" --variant=apt --skip=cleanup/apt/lists --dpkgopt=force-unsafe-io
  mkdir -p "$root"/{lockstep,build,usr/local/share}
  # npm needs them behind a proxy that terminates TLS.
  [ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$root/usr/local/share"
fi
if [ ! -d "$root/lockstep" ] || ! grep -qsx "VERSION_CODENAME=$suite" "$root/usr/lib/os-release"; then
  die "$root is not a '$suite' root made by this script; name a path that does not exist"
fi
cp /etc/hosts /etc/resolv.conf "$root/etc"
mkdir -p build
mapfile -t variables < <(env | grep -E '^(LOCKSTEP_[A-Z_]+|(https?|no)_proxy|TERM)=')

# The mounts end with the command, so deleting ROOT never reaches the checkout. Tests can unshare only if / is a mount point.
# shellcheck disable=SC2016  # The inner shell expands these.
exec unshare --mount sh -ec '
  mount --bind "$0" "$0"
  for folder in /proc /sys /dev; do mount --rbind $folder "$0$folder"; done
  mount --bind . "$0/lockstep"
  mount --bind "$0/build" "$0/lockstep/build"
  exec chroot "$0" "$@"' "$root" env -i -C /lockstep HOME=/root PATH=/usr/sbin:/usr/bin LANG=C.UTF-8 "${variables[@]}" "$@"
