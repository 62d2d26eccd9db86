#!/usr/bin/env bash
# ci/npm_install.sh PACKAGE_JSON DIRECTORY: installs the dependencies of a package.json into DIRECTORY, unless they are there, and
# prints the path of node_modules. No install scripts are run.
set -euo pipefail
manifest=$1
directory=$(realpath -m "$2")
mkdir -p "$directory"
exec 9>"$directory/lock"
flock 9
if ! cmp -s "$manifest" "$directory/installed.json"; then
  cp "$manifest" "$directory/package.json"
  npm install --prefix "$directory" --include=dev --ignore-scripts --no-package-lock --no-audit --no-fund --prefer-offline >&2
  cp "$manifest" "$directory/installed.json"
fi
echo "$directory/node_modules"
