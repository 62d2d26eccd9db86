#!/usr/bin/env bash
# packaging/build.sh BUILD [OUT]: makes all packages from a finished build, in OUT (default: BUILD/packages).
set -euo pipefail
umask 022
build=$(realpath "${1:?usage: packaging/build.sh BUILD [OUT]}")
out=$(realpath -m "${2:-$build/packages}")
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
[ -s "$build/cli/console/main.js" ] || { echo "packages need the console: run cmake -DLOCKSTEP_CONSOLE=ON $build and build again" >&2; exit 1; }
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
mkdir -p "$out" "$stage/debian"
cd "$stage"

# Debian packages whose code is linked into our files. Their licences go with it.
declare -A linked=(
  [lockstep]="libabsl-dev libboost1.81-dev libbson-dev libbz2-dev libcapnp-dev libcli11-dev libcrypt-dev libgflags-dev libhnswlib-dev
    libjemalloc-dev liblz4-dev libnghttp2-dev libprotobuf-dev libre2-dev librocksdb-dev libsnappy-dev libssl-dev
    libstemmer-dev libutf8proc-dev libxxhash-dev libyaml-cpp-dev libzstd-dev zlib1g-dev"
  [lockstep-sim]="libboost1.81-dev libcli11-dev libxxhash-dev"
  [liblockstep-docs1]="libboost1.81-dev libbson-dev libhnswlib-dev libssl-dev libstemmer-dev libutf8proc-dev libxxhash-dev"
  [liblockstep-dev]="libboost1.81-dev libhnswlib-dev libxxhash-dev"
)

# The commit's time is part of the version, so apt takes the packages of a later commit for an upgrade.
version=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
if [ -e "$root/.git" ]; then
  version+=$(TZ=UTC git -C "$root" log -1 --date=format-local:%Y%m%d%H%M%S --format=+git%cd.%h)
  : "${SOURCE_DATE_EPOCH:=$(git -C "$root" log -1 --format=%ct)}"
fi
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(date +%s)}

# Fills debian/PACKAGE/usr.
install_component() {
  local package=$1 usr=$stage/debian/$1/usr library
  cmake --install "$build" --component "$package" --prefix "$usr" --strip >/dev/null
  find "$usr" \( -name '*.a' -o -name '*.o' \) -exec strip --strip-debug {} +
  install -D -m 644 "$root/LICENSE" "$usr/share/doc/$package/copyright"
  # gcc need not be Debian's, but its runtime has the same licence in every version.
  for library in ${linked[$package]} libstdc++6; do
    install -D -m 644 "/usr/share/doc/$library/copyright" "$usr/share/doc/$package/licenses/${library%-dev}"
  done
}

add_node_files() {
  local tree=debian/lockstep share=debian/lockstep/usr/share
  install -D -m 644 "$root/packaging/debian/lockstep.service" $tree/lib/systemd/system/lockstep.service
  install -D -m 644 "$root/packaging/debian/lockstep.default" $tree/etc/default/lockstep
  install -D -m 644 "$build/cli/console/npm/node_modules/preact/LICENSE" $share/doc/lockstep/licenses/preact
  install -D -m 644 -t $share/doc/lockstep/console "$root"/docs/console/*.png
  mkdir -p $share/{bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
  $tree/usr/bin/lockstep completion bash >$share/bash-completion/completions/lockstep
  $tree/usr/bin/lockstep completion zsh >$share/zsh/vendor-completions/_lockstep
  $tree/usr/bin/lockstep completion fish >$share/fish/vendor_completions.d/lockstep.fish
  cp -r --no-preserve=mode "$root"/docs/*.{md,svg} "$root/docs/operations" "$root/CHANGELOG.md" $share/doc/lockstep
}

make_deb() {
  local package=$1 tree=debian/$1 file binaries sources variables=debian/$1.substvars
  mkdir "$tree/DEBIAN"
  for file in postinst:755 prerm:755 conffiles:644 triggers:644 shlibs:644; do
    [ -f "$root/packaging/debian/$package.${file%:*}" ] || continue
    install -m "${file#*:}" "$root/packaging/debian/$package.${file%:*}" "$tree/DEBIAN/${file%:*}"
  done
  sources=$(xargs dpkg-query -W -f="\${source:Package} (= \${source:Version})," <<<"${linked[$package]}")
  echo "lockstep:Built-Using?=$sources" >"$variables"
  mapfile -t binaries < <(find "$tree/usr" -type f \( -path '*/bin/*' -o -name '*.so.*' \))
  # The loader may prefer the libstdc++ of a gcc that belongs to no package.
  [ ${#binaries[@]} -eq 0 ] || dpkg-shlibdeps --warnings=0 -l"/usr/lib/$(uname -m)-linux-gnu" -T"$variables" "${binaries[@]}"
  dpkg-gencontrol -p"$package" -P"$tree" -T"$variables"
  (cd "$tree" && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  rm -f "$out/${package}"_*.deb
  dpkg-deb --root-owner-group -Zxz -z1 --build "$tree" "$out" >/dev/null
}

# The program needs only glibc, so it runs wherever it is unpacked.
make_tarball() {
  local name
  name=lockstep-$version-linux-$(uname -m)
  cp -al debian/lockstep/usr "$name"
  cp "$root"/packaging/debian/lockstep.{service,default} "$name/share/doc/lockstep"
  rm -f "$out"/lockstep-*-linux-*.tar.gz
  tar --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" -czf "$out/$name.tar.gz" "$name"
}

cp "$root/packaging/debian/control" debian
printf 'lockstep (%s) bookworm; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
  "$version" "$(sed -n 's/^Maintainer: //p' debian/control)" "$(date -Ru -d "@$SOURCE_DATE_EPOCH")" >debian/changelog
for package in "${!linked[@]}"; do install_component "$package"; done
add_node_files
for package in "${!linked[@]}"; do make_deb "$package"; done
make_tarball
rm -f "$out"/lockstep_{docs,client}-*.whl "$out"/lockstep-{docs,client}-*.tgz
"$root/bindings/python/build-wheel" "$build" "$out" >&2
"$root/bindings/node/build-package" "$build" "$out" >&2
"$root/bindings/client/build-packages" "$build" "$out" >&2
rm -f "$out"/lockstep-*.oci.tar
"$root/packaging/image.sh" "$build" "$out"
"$root/packaging/chart.sh" "$out"
for package in lockstep lockstep-sim liblockstep-docs1 wheel npm; do
  "$root/packaging/sbom.py" "$build" "$package" >"$out/$package.cdx.json"
done
cd "$out"
sha256sum -- *.deb *.tar.gz *.whl *.tgz *.oci.tar *.cdx.json >SHA256SUMS
du -h --apparent-size "$out"/*
