#!/usr/bin/env bash
# `lockstep docs mcp` against the MCP project's packages: mcp_test.sh clients|conformance LOCKSTEP CACHE_DIRECTORY
# Exit status 77 (skipped) if npm cannot install the packages.
set -euo pipefail
part=$1
export LOCKSTEP=$2 MCP_PACKAGES=$3
if [ "$part" = clients ]; then
  packages=(@modelcontextprotocol/sdk@1.32.3 @modelcontextprotocol/client@2.6.0)
else
  packages=(@modelcontextprotocol/conformance@0.2.0-alpha.12)
fi
skip() { echo "skipped: $1"; exit 77; }
mkdir -p "$MCP_PACKAGES"
if ! grep -qsxF "${packages[*]}" "$MCP_PACKAGES/installed"; then
  npm install --prefix "$MCP_PACKAGES" --no-audit --no-fund --ignore-scripts --fetch-retries=0 --fetch-timeout=30000 \
    "${packages[@]}" || skip "npm cannot install ${packages[*]}"
  echo "${packages[*]}" >"$MCP_PACKAGES/installed"
fi
exec node "$(dirname "${BASH_SOURCE[0]}")/mcp_$part.mjs"
