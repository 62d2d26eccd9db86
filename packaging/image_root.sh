#!/usr/bin/env bash
# packaging/image_root.sh BUILD ROOT: writes the files of the container image into ROOT, for both image.sh and the Dockerfile.
set -euo pipefail
umask 022
build=${1:?usage: packaging/image_root.sh BUILD ROOT}
root=${2:?usage: packaging/image_root.sh BUILD ROOT}
here=$(dirname "${BASH_SOURCE[0]}")
doc=$root/usr/share/doc/lockstep

mkdir -p "$root"/{dev,proc,sys,etc/ssl/certs,usr/local/bin} "$doc"
install -d -m 1777 "$root/tmp" "$root/var/lib/lockstep"
install -s "$build/bin/lockstep" "$root/usr/local/bin/lockstep"
for name in etcd etcdctl; do ln -sf lockstep "$root/usr/local/bin/$name"; done
libraries=$(ldd "$build/bin/lockstep" | grep -o '/[^ ]*')
for library in $libraries; do install -D "$library" "$root$library"; done
# The system's own bundle would add the private CAs of the build machine.
awk 1 /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
printf '%s:/var/lib/lockstep:/sbin/nologin\n' root:x:0:0: lockstep:x:65532:65532: >"$root/etc/passwd"
printf '%s\n' root:x:0: lockstep:x:65532: >"$root/etc/group"

install -m 644 "$here/../LICENSE" "$doc/copyright"
cp -r /usr/share/common-licenses "$root/usr/share"
"$here/sbom.py" "$build" image --licenses "$doc/licenses" >"$doc/sbom.cdx.json"
