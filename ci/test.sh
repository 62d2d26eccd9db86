#!/usr/bin/env bash
# ci/test.sh BUILD [--all | CTEST OPTIONS]: runs the tests after a build. Without options it leaves out those of long_tests.txt;
# ctest's options choose among all tests. The exit status is ctest's.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
build=$1
shift
if [ $# -eq 0 ]; then
  echo "./dev test --all also runs the tests of ci/long_tests.txt"
  set -- -E "^($(grep -v '^#' ci/long_tests.txt | xargs | tr ' ' '|'))\$"
elif [ "$1" = --all ]; then
  shift
  ci/install_long_tests.sh "$build"
fi
# With a selection of tests, the sanitizers' trees are built by their tests if those are chosen;
# otherwise in the background, with the processor time that tests leave while they wait. The sanitizers' tests
# run last, wait for this build, and report its errors.
if [ $# -eq 0 ]; then
  set -m  # a process group of its own, so that it can be ended with its compilers
  nice -n 19 ci/sanitize.sh "$build" --build-only </dev/null >"$build/sanitize-build.log" 2>&1 &
  builder=$!
  set +m
  trap 'kill -- "-$builder" 2>/dev/null || true' EXIT
fi
# Said here too, because ctest shows what a test printed only if it failed.
LOCKSTEP_FIRST_SEED=${LOCKSTEP_FIRST_SEED:-$(($(od -An -N4 -tu4 /dev/urandom) * 1000))}
export LOCKSTEP_FIRST_SEED
echo "fresh seeds from $LOCKSTEP_FIRST_SEED; to repeat them: LOCKSTEP_FIRST_SEED=$LOCKSTEP_FIRST_SEED ./dev test"
ctest --test-dir "$build" -j "${LOCKSTEP_JOBS:-$(nproc)}" --output-on-failure --no-tests=error "$@"
