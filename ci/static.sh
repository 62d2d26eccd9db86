#!/usr/bin/env bash
# ci/static.sh: what can be checked without building. Every check runs; fails if one does.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
failed=0
for check in ci/check_format.sh ci/check_rules.py ci/check_rules_test.py ci/check_index.py ci/check_api.py ci/check_version.py; do
  echo "== $check"
  "$check" || [ $? -eq 77 ] || failed=1
done
exit $failed
