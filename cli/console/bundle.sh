#!/usr/bin/env bash
# cli/console/bundle.sh ON|AUTO|OFF DIRECTORY: writes main.js and main.css. They are empty with OFF, and with AUTO if npm fails.
set -euo pipefail
mode=$1
out=$(realpath -m "$2")
cd "$(dirname "${BASH_SOURCE[0]}")/web"

if [ "$mode" != OFF ]; then
  # npm's own retries would hold up a build without a network for minutes.
  [ "$mode" = ON ] || export npm_config_fetch_retries=0 npm_config_fetch_timeout=30000
  if modules=$(../../../ci/npm_install.sh package.json "$out/npm"); then
    NODE_PATH=$modules exec "$modules/.bin/esbuild" main.tsx --bundle --minify --format=esm --target=es2022 --log-level=warning \
      --outdir="$out" --banner:js="/* Includes Preact. $(cat "$modules/preact/LICENSE") */"
  fi
  echo "console: npm could not install the packages of cli/console/web/package.json; it needs Node 26 or later and a network" >&2
  [ "$mode" = AUTO ] || exit 1
  echo "console: building without the pages of 'lockstep ui'; to try again, configure with -DLOCKSTEP_CONSOLE=ON" >&2
fi
: >"$out/main.js"
: >"$out/main.css"
