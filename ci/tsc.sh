#!/usr/bin/env bash
# ci/tsc.sh PROJECT NODE_MODULES... [--OPTION VALUE]...: runs tsc on a project of this checkout whose packages are installed elsewhere.
# PROJECT is relative to the checkout, and other paths are absolute. The first NODE_MODULES has tsc.
set -euo pipefail
project=${1:?usage: ci/tsc.sh PROJECT NODE_MODULES... [--OPTION VALUE]...} tsc=$2/.bin/tsc
shift
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# tsc looks for packages in the folders above a source. So it gets the checkout through a link that lies below all of them.
folder=$scratch
while [ $# -gt 0 ] && [[ $1 != --* ]]; do
  folder+=/below
  mkdir "$folder"
  ln -s "$1" "$folder/node_modules"
  shift
done
ln -s "$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")" "$folder/checkout"
cd "$folder"
"$tsc" -p "checkout/$project" "$@" | sed 's|^checkout/||'
