#!/usr/bin/env bash
# ci/install_conda_extras.sh [ARCHIVES]: installs libstemmer and hnswlib, which conda-forge lacks, into the active environment.
# It downloads their source archives into the directory ARCHIVES, unless they are there already.
set -euo pipefail
die() { printf 'conda extras: %s\n' "$*" >&2; exit 1; }
[[ -n ${CONDA_PREFIX:-} && -n ${CC:-} ]] || die "activate the environment of environment.yml first"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
archives=${1:-$scratch}

# unpack OWNER NAME VERSION SHA256
unpack() {
  local archive=$archives/$2-$3.tar.gz url=https://github.com/$1/$2/archive/refs/tags/v$3.tar.gz
  [ -f "$archive" ] || curl -fsSL --create-dirs -o "$archive" "$url" ||
    die "cannot download $url; save it as DIRECTORY/$2-$3.tar.gz and pass DIRECTORY"
  sha256sum --check --status <<<"$4  $archive" || die "$archive has the wrong checksum; delete it and try again"
  mkdir "$scratch/$2"
  tar -xzf "$archive" -C "$scratch/$2" --strip-components 1
}

unpack snowballstem snowball 2.2.0 425cdb5fba13a01db59a1713780f0662e984204f402d3dae1525bda9e6d30f1a
unpack nmslib hnswlib 0.8.0 cf61d7dd8dc9bfba7f4abe0ed26698e90ac9f49a0badb2e1b0f3ba89b72cf3bb
make -s -C "$scratch/snowball" CFLAGS='-O2 -fPIC' libstemmer.a
cp "$scratch/snowball/libstemmer.a" "$CONDA_PREFIX/lib"
cp -r "$scratch/snowball/include/libstemmer.h" "$scratch/hnswlib/hnswlib" "$CONDA_PREFIX/include"
