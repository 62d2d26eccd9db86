#!/usr/bin/env bash
# link_archives.sh [--only NAME,NAME] LINKER ARGUMENTS...: links with the archive beside each shared library that has one,
# so that the executable needs nothing of them at run time (docs/decisions/0009). CMake's packages name
# shared libraries only. With --only, of those libraries alone whose names begin so, without `lib`.
set -euo pipefail
only=
if [ "$1" = --only ]; then only=$2; shift 2; fi

is_chosen() {
  local name
  [ -n "$only" ] || return 0
  for name in ${only//,/ }; do
    case $(basename "$1") in lib"$name"*) return 0 ;; esac
  done
  return 1
}

arguments=()
for argument in "$@"; do
  case $argument in
    /*/lib*.so | /*/lib*.so.*)
      if ! is_chosen "$argument"; then arguments+=("$argument"); continue; fi
      # libkj-0.9.2.so stands beside libkj.a, libbson-1.0.so beside libbson-static-1.0.a.
      name=${argument%%.so*}
      for archive in "$name.a" "${name%-[0-9]*}.a" "${name%%-[0-9]*}.a" "${name%-*}-static-${name##*-}.a"; do
        if [ -f "$archive" ]; then argument=$archive; break; fi
      done
      [ "$(basename "$argument")" = librocksdb.a ] && rocksdb=yes
      [ "$(basename "$argument")" = libcrypto.a ] && crypto=yes
      ;;
  esac
  arguments+=("$argument")
done
# What RocksDB's archive needs, and its shared library brings along.
if [ "${rocksdb:-}" = yes ]; then
  arguments+=("-Wl,-Bstatic" -lgflags -lsnappy -lz -lbz2 -llz4 -lzstd "-Wl,-Bdynamic")
elif [ "${crypto:-}" = yes ]; then
  # Debian 13's OpenSSL compresses certificates.
  arguments+=("-Wl,--as-needed" -lz -lzstd)
fi
exec "${arguments[@]}"
