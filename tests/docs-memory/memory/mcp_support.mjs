// Temporary directories and HTTP servers for the MCP tests.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';

export const { LOCKSTEP, MCP_PACKAGES } = process.env;

const root = mkdtempSync(join(tmpdir(), 'lockstep-mcp-'));
process.on('exit', () => rmSync(root, { recursive: true, force: true }));
let paths = 0;
export const newPath = () => join(root, `path ${++paths}`);

// Serves a new store on a free loopback port until the test ends. Returns its URL.
export async function serveHttp(t, ...flags) {
  const server = spawn(LOCKSTEP, ['docs', 'mcp', newPath(), '--http', '0', ...flags], { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(server, 'exit');
  t.after(async () => {
    server.kill('SIGTERM');
    assert.deepEqual(await exited, [0, null]);
  });
  for await (const url of createInterface(server.stdout)) return url;
  throw new Error('the server printed no URL');
}
