#!/usr/bin/env bash
# ci/test.sh BUILD [--all | --ci | CTEST OPTIONS]: runs the tests after a build. Without options it leaves out those of long_tests.txt;
# --ci runs some of them, and ctest's options choose among all tests. The exit status is ctest's.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
build=$1
shift

# A pattern for the long tests outside of the given sections.
long_tests_except() {
  echo "^($(awk -v kept="$*" '/^\[/ { is_kept = index(kept, $1) } /^[^#[]/ && !is_kept' ci/long_tests.txt | xargs | tr ' ' '|'))\$"
}

# It uses the CPU time that tests leave while they wait. The sanitizers' tests run last, wait for this build, and report its errors.
build_sanitizers_meanwhile() {
  set -m  # a process group of its own, so that it can be ended with its compilers
  nice -n 19 ci/sanitize.sh "$build" "$@" --build-only </dev/null >"$build/sanitize-build.log" 2>&1 &
  builder=$!
  set +m
  trap 'kill -- "-$builder" 2>/dev/null || true' EXIT
}

if [ $# -eq 0 ]; then
  echo "./dev test --all also runs the tests of ci/long_tests.txt"
  set -- -E "$(long_tests_except)"
elif [ "$1" = --all ]; then
  shift
  ci/install_long_tests.sh "$build"
  [ $# -gt 0 ] || build_sanitizers_meanwhile
elif [ "$1" = --ci ]; then
  shift
  slot=$(ci/rotation.sh)
  echo "long tests: [always] and [$slot] of ci/long_tests.txt; to repeat them: LOCKSTEP_SLOT=$slot ./dev test --ci"
  excluded=$(long_tests_except "[always]" "[$slot]")
  case $slot in
    clients) ci/install_long_tests.sh "$build" ;;
    lint) excluded+='|^check_lint_recent$' ;;
    address|seeds|thread) [ $# -gt 0 ] || build_sanitizers_meanwhile "$slot" ;;
  esac
  set -- -E "$excluded" "$@"
fi
# Said here too, because ctest shows what a test printed only if it failed.
LOCKSTEP_FIRST_SEED=${LOCKSTEP_FIRST_SEED:-$(($(od -An -N4 -tu4 /dev/urandom) * 1000))}
export LOCKSTEP_FIRST_SEED
echo "fresh seeds from $LOCKSTEP_FIRST_SEED; to repeat them: LOCKSTEP_FIRST_SEED=$LOCKSTEP_FIRST_SEED ./dev test"
ctest --test-dir "$build" -j "${LOCKSTEP_JOBS:-$(nproc)}" --output-on-failure --no-tests=error "$@"
