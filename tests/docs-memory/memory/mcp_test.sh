#!/usr/bin/env bash
# `lockstep docs mcp` against the MCP project's packages: mcp_test.sh clients|conformance LOCKSTEP CACHE_DIRECTORY
# Exit status 77 (skipped) if Node is missing or too old, or npm cannot install the packages.
set -euo pipefail
part=$1
export LOCKSTEP=$2 MCP_PACKAGES=$3
if [ "$part" = clients ]; then
  node_min=20 packages=(@modelcontextprotocol/sdk@1.32.3 @modelcontextprotocol/client@2.6.0)
else
  node_min=22 packages=(@modelcontextprotocol/conformance@0.2.0-alpha.12)
  PATH=$(dirname "$MCP_PACKAGES")/node/bin:$PATH  # from ci/install_long_tests.sh
fi
skip() { echo "skipped: $1"; exit 77; }
node -e "process.exit(parseInt(process.versions.node) >= $node_min ? 0 : 1)" || skip "needs Node $node_min"
mkdir -p "$MCP_PACKAGES"
if ! grep -qsxF "${packages[*]}" "$MCP_PACKAGES/installed"; then
  npm install --prefix "$MCP_PACKAGES" --no-audit --no-fund --ignore-scripts --fetch-retries=0 --fetch-timeout=30000 \
    "${packages[@]}" || skip "npm cannot install ${packages[*]}"
  echo "${packages[*]}" >"$MCP_PACKAGES/installed"
fi
exec node "$(dirname "${BASH_SOURCE[0]}")/mcp_$part.mjs"
