#!/usr/bin/env bash
# packaging/image.sh BUILD OUT: makes the OCI archive OUT/lockstep-VERSION-ARCH.oci.tar and its SBOM. Needs no daemon.
set -euo pipefail
umask 022
build=${1:?usage: packaging/image.sh BUILD OUT}
out=${2:?usage: packaging/image.sh BUILD OUT}
command -v umoci >/dev/null || { echo "$0: umoci is missing: apt-get install umoci" >&2; exit 1; }
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
architecture=$(dpkg --print-architecture)
created=$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" +%FT%TZ)
image=$stage/layout:$version

pack() { tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="$created" -cf "$@"; }

"$(dirname "${BASH_SOURCE[0]}")/image_root.sh" "$build" "$stage/root"
pack "$stage/layer.tar" -C "$stage/root" .
umoci init --layout "$stage/layout"
umoci new --image "$image"
umoci raw add-layer --image "$image" --history.created "$created" "$stage/layer.tar"
# The user is root and there is no entry point, so the image can replace etcd's: kubeadm's keys are readable only by root.
umoci config --image "$image" --no-history --created "$created" --os linux --architecture "$architecture" \
  --config.env PATH=/usr/local/bin --config.workingdir /var/lib/lockstep --config.cmd lockstep --config.cmd serve \
  --config.exposedports 2379/tcp --config.exposedports 2380/tcp \
  --config.label org.opencontainers.image.title=lockstep --config.label "org.opencontainers.image.version=$version"
umoci gc --layout "$stage/layout"
chmod -R a+rX "$stage/layout"
mkdir -p "$out"
pack "$out/lockstep-$version-$architecture.oci.tar" -C "$stage/layout" blobs index.json oci-layout
cp "$stage/root/usr/share/doc/lockstep/sbom.cdx.json" "$out/image.cdx.json"
