#!/usr/bin/env bash
# ci/site.sh [BUILD]: builds the manual and the API reference into BUILD/site, and checks their links. Needs no network.
set -euo pipefail
root=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
if [ $# -gt 1 ] || [[ ${1:-} == -* ]]; then
  echo "usage: ci/site.sh [BUILD]    replaces BUILD/site (default: build/site)" >&2
  exit 2
fi
for tool in /usr/bin/mkdocs doxygen; do
  command -v $tool >/dev/null || { echo "$tool is not installed: run ./dev install" >&2; exit 1; }
done
site=$(realpath -m "${1:-$root/build}/site")
# MkDocs empties its output directory, but keeps hidden files.
if [ -e "$site" ] && [ ! -e "$site/.generated" ]; then
  echo "$site was not made by this script: move it away, or name another build directory" >&2
  exit 1
fi
mkdir -p "$site"
touch "$site/.generated"

cd "$root"
DOXYGEN_OUTPUT=$(mktemp -d)
export DOXYGEN_OUTPUT
trap 'rm -rf "$DOXYGEN_OUTPUT"' EXIT
doxygen ci/site/Doxyfile
/usr/bin/mkdocs build --quiet --config-file ci/site/mkdocs.yml --site-dir "$site"
cp -r "$DOXYGEN_OUTPUT/html" "$site/api"
ci/site/check_links.py "$site"
echo "To read it: python3 -m http.server --bind 127.0.0.1 --directory $site"
