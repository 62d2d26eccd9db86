#!/usr/bin/env bash
# ci/arm64.sh [--fibers]: cross-compiles `lockstep` for arm64 into build-arm64, and tests it under qemu-user with pages of 4, 16 and 64 kB.
# With --fibers, it builds and runs only the tests of fibers. Needs Debian. The arm64 libraries are unpacked into the build directory.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
die() { printf 'arm64: %s\n' "$*" >&2; exit 1; }
[[ $* =~ ^(--fibers)?$ ]] || die "usage: ci/arm64.sh [--fibers]"
for tool in aarch64-linux-gnu-g++ qemu-aarch64 mmdebstrap protoc; do
  command -v $tool >/dev/null || die "$tool is missing; run ./dev install, and install qemu-user and a cross compiler of gcc 16"
done
build=$PWD/build-arm64
sysroot=$build/sysroot
page_sizes=(4096 16384 65536)

make_sysroot() {
  local libraries link
  libraries=$(ci/packages.sh --up | grep -E -- '-dev$|^tzdata' | paste -sd,)
  mkdir -p "$build"
  ci/bootstrap_debian.sh "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$sysroot" \
    --variant=extract --architectures=arm64 --include="libc6-dev,$libraries"
  # An absolute link would lead out of the sysroot.
  find "$sysroot" -lname '/*' -name '*.so*' | while read -r link; do ln -sfnr "$sysroot$(readlink "$link")" "$link"; done
  # So would the absolute paths in Snappy's CMake package.
  # shellcheck disable=SC2016
  sed -i 's|"/usr|"${CMAKE_SYSROOT}/usr|' "$sysroot"/usr/lib/*/cmake/Snappy/*.cmake
  # Linux maps the whole last page of a file, but qemu 7.2 only up to the host's page size. yaml-cpp has variables in the rest.
  find "$sysroot" -type f -name '*.so.*' -exec truncate --size=%64K {} +
}

# Starts a node, reads what its predecessor wrote, and writes a key of its own.
smoke_test() {
  local lockstep=(qemu-aarch64 -L "$sysroot" -p "$1" "$build/bin/lockstep") client=http://127.0.64.1:23790 peer=http://127.0.64.1:23800
  "${lockstep[@]}" serve --name arm --data-dir "$scratch/data" --listen-client-urls $client --advertise-client-urls $client \
    --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster arm=$peer >"$scratch/log" 2>&1 &
  node=$!
  local deadline=$((SECONDS + 120))
  until "${lockstep[@]}" status --endpoints $client --quiet >/dev/null 2>&1; do
    if ! kill -0 "$node" || [ $SECONDS -ge $deadline ]; then die "the node did not start: $(tail -n 5 "$scratch/log")"; fi
    sleep 1
  done
  "${lockstep[@]}" kv put "pages/$1" "größe $1" --endpoints $client
  [ "$("${lockstep[@]}" kv get pages/4096 --print-value-only --endpoints $client)" = "größe 4096" ] || die "the node lost a write"
  kill "$node"
  wait "$node" || die "the node did not stop cleanly: $(tail -n 5 "$scratch/log")"
  node=
}

[ -d "$sysroot" ] || make_sysroot
[ -f "$build/build.ninja" ] || cmake -B "$build" -G Ninja --toolchain cmake/arm64.cmake -DLOCKSTEP_SYSROOT="$sysroot" -DLOCKSTEP_UNITY=ON
ninja -C "$build" -j "${LOCKSTEP_JOBS:-$(nproc)}" fiber_test
for bytes in "${page_sizes[@]}"; do qemu-aarch64 -L "$sysroot" -p "$bytes" "$build/tests/fiber_test" --gtest_brief=1; done
[ $# -eq 0 ] || exit 0

ninja -C "$build" -j "${LOCKSTEP_JOBS:-$(nproc)}" lockstep
scratch=$(mktemp -d) node=
trap '[ -z "$node" ] || kill -KILL "$node" || true; rm -rf "$scratch"' EXIT
for bytes in "${page_sizes[@]}"; do smoke_test "$bytes"; done
echo "arm64: passed"
