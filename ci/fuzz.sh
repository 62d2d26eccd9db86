#!/usr/bin/env bash
# ci/fuzz.sh BUILD [--seconds N] [NAME...]: fuzzes the parsers with libFuzzer, in BUILD-fuzz, each for N seconds of processor
# time (default 60; all of tests/fuzz by default). Inputs that reach new code are kept in BUILD-fuzz/corpus/NAME and
# used by the next run; BUILD-fuzz/NAME.seconds adds up the time of all runs without a finding. Exits with 1 if a
# target crashed, hung or took too much memory; the input's file is named.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
[ $# -gt 0 ] || { sed -n '2,5s/^# //p' "$0" >&2; exit 2; }
tree=$1-fuzz seconds=60 names=()
shift
while [ $# -gt 0 ]; do
  case $1 in
    --seconds) seconds=${2:?--seconds needs a number}; shift ;;
    -*) echo "fuzz: unknown option '$1'" >&2; exit 2 ;;
    *) names+=("$1") ;;
  esac
  shift
done
command -v clang++ >/dev/null || { echo "fuzz: needs clang and its runtime: apt-get install clang libclang-rt-14-dev" >&2; exit 2; }
if [ ${#names[@]} -eq 0 ]; then
  for file in tests/fuzz/*_fuzz.cc; do names+=("$(basename "$file" _fuzz.cc)"); done
fi

export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
# By default undefined behaviour is only printed, and the run goes on.
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1:halt_on_error=1}
# (clang knows warnings that gcc does not; the normal build judges the code.)
[ -f "$tree/build.ninja" ] ||
  CC=clang CXX=clang++ cmake -S . -B "$tree" -G Ninja -DLOCKSTEP_LIBFUZZER=ON -DLOCKSTEP_UNITY=ON -DLOCKSTEP_OPTIMIZE="-w;-fsanitize=fuzzer-no-link,address,undefined;-fno-sanitize=vptr,function" \
    -DCMAKE_EXE_LINKER_FLAGS="-fsanitize=address,undefined -fno-sanitize=vptr,function" >/dev/null
ninja -C "$tree" -j "${LOCKSTEP_JOBS:-$(nproc)}" "${names[@]/#/fuzz_}" >&2

# libFuzzer counts wall-clock time, which says little on a busy machine. So it runs in rounds, and their processor time counts.
fuzz() {
  local name=$1 left=$seconds used total kept=$tree/corpus/$1 TIMEFORMAT='%0U + %0S'
  mkdir -p "$kept"
  total=$(cat "$tree/$name.seconds" 2>/dev/null || echo 0)
  while [ "$left" -gt 0 ]; do
    used=$({ time "$tree/fuzz/fuzz_$name" -max_total_time=$((left < 600 ? left + 1 : 600)) -timeout=20 -rss_limit_mb=2048 \
      -artifact_prefix="$tree/$name-" "$kept" "tests/fuzz/corpus/$name" >"$tree/$name.log" 2>&1; } 2>&1) || return 1
    left=$((left - used)) total=$((total + used))
    echo "$total" >"$tree/$name.seconds"
    echo "$name: $(grep '^Done' "$tree/$name.log"); $total s of processor time in all"
  done
}

failed=0
for name in "${names[@]}"; do
  fuzz "$name" || { failed=1; tail -n 40 "$tree/$name.log"; }
done
exit $failed
