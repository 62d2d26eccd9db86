#!/bin/sh
# Fails if a file of ours is not as clang-format (with the repository's .clang-format) would have it.
set -eu
cd "$(dirname "$0")/.."
version=$(clang-format --version)
case $version in
  *"version 14."*) ;;
  *) echo "skipped: the sources follow clang-format 14, and other versions format differently ($version)"; exit 77 ;;
esac
git ls-files -co --exclude-standard -- '*.h' '*.cc' | xargs -r clang-format --dry-run --Werror
