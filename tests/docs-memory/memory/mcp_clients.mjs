// `lockstep docs mcp` with the official clients of both protocol eras, and with plain HTTP and pipes.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { createRequire } from 'node:module';
import process from 'node:process';
import { test } from 'node:test';
import { URL } from 'node:url';
import { LOCKSTEP, MCP_PACKAGES, newPath, serveHttp } from './mcp_support.mjs';

const load = (...names) => Object.assign({}, ...names.map((name) => createRequire(`${MCP_PACKAGES}/`)(`@modelcontextprotocol/${name}`)));
const legacy = load('sdk/client/index.js', 'sdk/client/stdio.js', 'sdk/client/streamableHttp.js');
const modern = { ...load('client', 'client/stdio'), options: { versionNegotiation: { mode: { pin: '2026-07-28' } } } };
const PING = '{"jsonrpc": "2.0", "id": 1, "method": "ping"}';

async function connect(t, sdk, transport) {
  const client = new sdk.Client({ name: 'test', version: '1' }, sdk.options);
  t.after(() => client.close());
  await client.connect(transport);
  return client;
}
const overStdio = (t, sdk, ...args) => connect(t, sdk, new sdk.StdioClientTransport({ command: LOCKSTEP, args: ['docs', 'mcp', ...args] }));
const docs = (args, input = '') => spawnSync(LOCKSTEP, ['docs', ...args], { input, encoding: 'utf8' });

async function call(client, name, args = {}) {
  const result = await client.callTool({ name, arguments: args });
  assert.ok(!result.isError, result.content[0].text);
  assert.deepEqual(JSON.parse(result.content[0].text), result.structuredContent);
  return result.structuredContent;
}

async function refused(client, name, args, message) {
  const result = await client.callTool({ name, arguments: args });
  assert.ok(result.isError);
  assert.match(result.content[0].text, message);
}

async function useEveryTool(client) {
  assert.equal((await client.listTools()).tools.length, 8);
  const old = await call(client, 'remember', { text: 'Ann lives in Bern', at: '2020-03-01T09:00:00+01:00', tags: ['home'] });
  const moved = await call(client, 'remember', { text: 'Ann lives in Oslo', importance: 0.9 });
  assert.deepEqual(moved.related.map(({ id, type }) => [id, type]), [[old.id, 'contradicts']]);
  await call(client, 'link', { from: moved.id, to: old.id, type: 'supersedes' });
  const { results } = await call(client, 'recall', { query: 'Where does Ann live?' });
  assert.deepEqual(results.map(({ id }) => id), [moved.id, old.id]);
  assert.match(results[1].why, /matches 'ann', 'live'.*superseded/);
  assert.equal(results[1].at, '2020-03-01T08:00:00Z');
  const text = 'Zürich "}\n\u0000\u2028 😀 {"$date": 1}';
  await call(client, 'update', { id: old.id, text, expectRev: old.rev });
  const [found] = (await call(client, 'search', { query: 'zurich', tags: ['home'] })).results;
  assert.deepEqual([found.text, found.uses], [text, 1]);
  assert.equal((await call(client, 'forget', { id: old.id })).n, 1);
  assert.deepEqual((await call(client, 'history', { id: old.id })).versions.map(({ op }) => op), ['delete', 'put', 'put']);
  assert.equal((await call(client, 'summary')).count, 1);
  await refused(client, 'remember', { text: 5 }, /must be a string/);
  await assert.rejects(client.callTool({ name: 'remember', arguments: { text: '😀'.slice(0, 1) } }), /E_BSON/);
}

for (const [era, sdk] of Object.entries({ legacy, modern })) {
  test(`${era} client over stdio`, async (t) => useEveryTool(await overStdio(t, sdk, newPath())));
  test(`${era} client over HTTP`, async (t) => {
    await useEveryTool(await connect(t, sdk, new sdk.StreamableHTTPClientTransport(new URL(await serveHttp(t)))));
  });
}

test('a client stays within its scope and limits', async (t) => {
  const store = newPath();
  const id = docs(['remember', store, 'Bob drinks tea', '--user', 'bob']).stdout.trim();
  assert.equal(statSync(store).mode & 0o777, 0o700);
  const ann = await overStdio(t, legacy, store, '--user', 'ann', '--max-memories', '1', '--max-text-bytes', '20', '--expire-after', '1d');
  assert.deepEqual((await call(ann, 'search', { ids: [id] })).results, []);
  assert.equal((await call(ann, 'forget', { id })).n, 0);
  for (const args of [{ user: 'bob' }, { filter: {} }, { recall: 'other' }]) await refused(ann, 'recall', args, /unexpected argument/);
  await refused(ann, 'remember', { text: 'x'.repeat(21) }, /limit is 20/);
  await refused(ann, 'remember', { text: 'x', expiresInSeconds: 86401 }, /1 to 86400/);
  await call(ann, 'remember', { text: 'Ann drinks\ntea' });
  await refused(ann, 'remember', { text: 'more', agent: 'another' }, /forget some/);
  await ann.close();
  assert.match(docs(['recall', store, 'tea', '--user', 'ann']).stdout, /^Ann drinks\\ntea\n {2}m\w+, score .*matches 'tea'.*\n$/);

  const reader = await overStdio(t, legacy, store, '--read-only');
  assert.deepEqual((await reader.listTools()).tools.map(({ name }) => name), ['recall', 'search', 'history', 'summary']);
  await refused(reader, 'forget', { id }, /read-only/);
  await call(reader, 'recall');
  assert.deepEqual((await call(reader, 'recall')).results.map(({ uses }) => uses), [0, 0]);
});

test('agents share a directory, also after the first server is killed', async (t) => {
  const store = newPath();
  const first = await overStdio(t, legacy, store);
  const agents = await Promise.all(['a', 'b'].map((name) => overStdio(t, modern, store, '--agent', name)));
  await call(first, 'remember', { text: 'The first note' });
  await Promise.all(agents.map(async (agent, index) => {
    for (let i = 0; i < 10; i++) {
      if (index === 0 && i === 5) process.kill(first.transport.pid, 'SIGKILL');
      await call(agent, 'remember', { text: `Note ${i} of agent ${index}` });
      assert.equal((await call(agent, 'recall', { query: 'note' })).results.length, i + 1);
    }
  }));
  assert.equal(JSON.parse(docs(['recall', store, 'note', '--limit', '99', '-w', 'json']).stdout).results.length, 21);
});

async function statusOf(url, headers, method = 'POST') {
  const sent = request(url, { method, agent: false, headers: { 'content-type': 'application/json', ...headers } });
  const [response] = await once(sent.end(method === 'POST' ? PING : undefined), 'response');
  return response.resume().statusCode;
}

test('HTTP checks Host, Origin and the token', async (t) => {
  const open = await serveHttp(t, '--allow-origin', 'app://editor');
  assert.equal(await statusOf(open, { origin: 'app://editor' }), 200);
  for (const headers of [{ host: 'other.invalid' }, { origin: 'http://other.invalid' }, { origin: 'null' }]) {
    assert.equal(await statusOf(open, headers), 403);
  }
  assert.equal(await statusOf(open, { 'content-type': 'text/plain' }), 415);
  assert.equal(await statusOf(open, { 'mcp-protocol-version': '1900-01-01' }), 400);
  assert.equal(await statusOf(open, {}, 'GET'), 405);

  const [file, token] = [newPath(), '0123456789abcdef'];
  writeFileSync(file, `\ufeff${token}\r\n`);
  const locked = await serveHttp(t, '--token-file', file);
  assert.equal(await statusOf(locked, {}), 401);
  assert.equal(await statusOf(locked, { authorization: `Bearer ${token}0` }), 401);
  assert.equal(await statusOf(locked, { authorization: `Bearer ${token}`, host: 'other.invalid' }), 200);
});

test('stdio goes on after bad lines', () => {
  const { status, stdout } = docs(['mcp', newPath()], `{\n\n${'x'.repeat(5 << 20)}\n${PING}\r\n${PING}`);
  assert.equal(status, 0);
  assert.deepEqual(stdout.trim().split('\n').map((line) => JSON.parse(line).error?.code), [-32700, -32600, undefined, undefined]);
});

test('wrong flags stop the server at once', () => {
  const store = newPath();
  assert.match(docs(['mcp', store, '--read-only', '--http', '0.0.0.0:0']).stderr, /needs --token-file/);
  assert.equal(docs(['mcp', store, '--read-only']).status, 1);
  assert.ok(!existsSync(store));
  assert.equal(docs(['mcp', store, '--user', '']).status, 2);
  assert.equal(docs(['mcp', store, '--collection', '../x']).status, 2);
});
