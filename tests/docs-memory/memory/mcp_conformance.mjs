// The scenarios of the MCP conformance suite that apply to a server with its own tools and no sessions.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { MCP_PACKAGES, newPath, serveHttp } from './mcp_support.mjs';

const SCENARIOS = {
  '2025-11-25': ['server-initialize', 'ping', 'tools-list', 'dns-rebinding-protection'],
  '2026-07-28': ['server-stateless', 'tools-list', 'caching', 'http-header-validation', 'dns-rebinding-protection'],
};

// The suite reports these as failures. They need prompts, resources, or the suite's own diagnostic tools.
const NOT_APPLICABLE = new Set([
  'sep-2549-prompts-list-caching-hints',
  'sep-2549-resources-list-caching-hints',
  'sep-2549-resources-templates-list-caching-hints',
  'sep-2575-server-rejects-undeclared-capability',
  'sep-2575-missing-capability-http-400',
  'sep-2575-http-server-no-independent-requests-on-stream',
  'sep-2575-server-no-log-without-loglevel',
]);

function runScenario(url, version, scenario) {
  const output = newPath();
  const args = ['server', '--url', url, '--spec-version', version, '--scenario', scenario, '--output-dir', output];
  spawnSync(join(MCP_PACKAGES, 'node_modules/.bin/conformance'), args, { stdio: ['ignore', 'ignore', 'inherit'] });
  return JSON.parse(readFileSync(join(output, readdirSync(output)[0], 'checks.json')));
}

test('conformance', async (t) => {
  const url = await serveHttp(t);
  for (const [version, scenarios] of Object.entries(SCENARIOS)) {
    for (const scenario of scenarios) {
      await t.test(`${scenario} ${version}`, () => {
        const checks = runScenario(url, version, scenario).filter(({ id }) => !NOT_APPLICABLE.has(id));
        assert.deepEqual(checks.filter(({ status }) => status === 'FAILURE' || status === 'WARNING'), []);
        assert.ok(checks.some(({ status }) => status === 'SUCCESS'));
      });
    }
  }
});
