// What only the Node ServiceClient has. service_client_test.py runs this, and tests the rest.
import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { InvalidArgument, ServiceClient } from "lockstep-client";

const line = (cursor) => `${JSON.stringify({ result: { cursor } })}\n`;

async function member(context, onPost) {
  const server = createServer(async (request, response) => {
    if (request.method === "GET") response.end();
    else onPost(await json(request), response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${server.address().port}`;
}

test("requests that JSON would distort are refused", async (context) => {
  const client = new ServiceClient(await member(context, (body, response) => response.end(JSON.stringify(body))), "a.B");
  const cycle = {};
  cycle.a = cycle;
  for (const request of [cycle, new Map(), null, ...[NaN, Buffer.of(1), Uint8Array.of(1), new Set(), () => 1].map((a) => ({ a }))]) {
    await assert.rejects(client.call("Do", request), InvalidArgument);
    assert.throws(() => client.stream("Feed", request), InvalidArgument);
  }
  await assert.rejects(client.call("Do", {}, { idempotency_key: "k" }), /unknown option idempotency_key/);
  assert.throws(() => new ServiceClient("127.0.0.1:1", "a.B", { ca: "" }), /unknown option ca/);
  assert.deepEqual(await client.call("Do", { a: 2n ** 63n, b: undefined }), { a: "9223372036854775808" });
});

test("a signal ends a call or a stream, and closes its connection", async (context) => {
  let controller, closed;
  const reason = new Error("enough");
  const client = new ServiceClient(await member(context, (body, response) => {
    closed = once(response, "close");
    if (body.lines) response.write(line(1) + line(2));
    else controller.abort(reason);
  }), "a.B");
  const betweenMessages = async (options) => {
    const messages = client.stream("Feed", { lines: true }, options);
    await messages.next();
    controller.abort(reason);
    await closed;
    await messages.next();
  };
  const beforeHeaders = (options) => client.stream("Feed", {}, options).next();
  for (const run of [(options) => client.call("Do", {}, options), beforeHeaders, betweenMessages]) {
    controller = new AbortController();
    await assert.rejects(run({ signal: controller.signal }), reason);
    await closed;
    assert.deepEqual(getEventListeners(controller.signal, "abort"), []);
  }
  await assert.rejects(client.call("Do", {}, { signal: AbortSignal.abort(reason) }), reason);
});

test("a slow consumer loses nothing when the connection is cut", async (context) => {
  const client = new ServiceClient(await member(context, async ({ cursor = 0 }, response) => {
    if (cursor === 4) return response.end();
    response.write(line(cursor + 1));
    await sleep(10);
    response.write(cursor < 3 ? line(cursor + 2) : "{", () => response.destroy());
  }), "a.B");
  const cursors = [];
  for await (const message of client.stream("Feed")) {
    cursors.push(message.cursor);
    delete message.cursor;
    await sleep(50);
  }
  assert.deepEqual(cursors, [1, 2, 3, 4]);
});

test("more long polls than connections", async (context) => {
  let posts = 0;
  const client = new ServiceClient(await member(context, (body, response) => {
    posts++;
    setTimeout(() => response.end(JSON.stringify(body)), 1600);
  }), "a.B");
  const requests = Array.from({ length: 300 }, (_, number) => ({ number }));
  const answers = Promise.all(requests.map((request) => client.call("Do", request)));
  await sleep(1);
  await assert.rejects(client.call("Do", {}, { timeoutMs: 50 }), { name: "Unavailable" });
  assert.deepEqual([await answers, posts], [requests, 300]);
});
