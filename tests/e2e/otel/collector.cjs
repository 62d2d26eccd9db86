// collector.cjs PORT MODE [CERTIFICATE KEY]: an OTLP collector that prints each batch of spans as a line of JSON. It decodes with
// OpenTelemetry's generated code, and fails unless that code encodes the same bytes again. MODE: accept, hang or reject.
// With a certificate it takes HTTPS and notes each span's connection and User-Agent. Otherwise it takes gRPC.
const assert = require("node:assert");
const fs = require("node:fs");
const https = require("node:https");
const grpc = require("@grpc/grpc-js");
// The versions after 0.216 can only encode, so package.json keeps that one.
const { v1 } = require("@opentelemetry/otlp-transformer/build/src/generated/root").opentelemetry.proto.collector.trace;

const [port, mode, certificate, key] = process.argv.slice(2);
const hex = (bytes) => Buffer.from(bytes ?? []).toString("hex");
const attributesOf = ({ attributes = [] }) =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue ?? Number(value.intValue)]));

function print(bytes, sender = {}) {
  const Request = v1.ExportTraceServiceRequest;
  const request = Request.decode(bytes);
  assert.strictEqual(Request.verify(request), null);
  assert(bytes.equals(Request.encode(request).finish()), "the request has fields that the schema lacks");
  const batch = [];
  for (const { resource, scopeSpans } of Request.toObject(request, { longs: String, enums: String }).resourceSpans) {
    for (const span of scopeSpans.flatMap(({ spans }) => spans)) {
      const ids = { traceId: hex(span.traceId), spanId: hex(span.spanId), parentSpanId: hex(span.parentSpanId) };
      batch.push({ ...span, ...ids, sender, attributes: attributesOf(span), resource: attributesOf(resource) });
    }
  }
  // A reader may see only the first pages of a write. It skips an unfinished line, and so sees whole traces.
  console.log(JSON.stringify(batch));
}

function serve(call, respond) {
  print(call.request);
  if (mode !== "hang") respond(null, mode === "reject" ? { partialSuccess: { rejectedSpans: 1, errorMessage: "too old" } } : {});
}

const encode = (response) => v1.ExportTraceServiceResponse.encode(response).finish();

async function serveHttps(request, response) {
  assert.deepStrictEqual([request.method, request.url, request.headers["content-type"]], ["POST", "/v1/traces", "application/x-protobuf"]);
  const pieces = [];
  for await (const piece of request) pieces.push(piece);
  print(Buffer.concat(pieces), { port: request.socket.remotePort, agent: request.headers["user-agent"] });
  response.setHeader("Content-Type", "application/x-protobuf").end(encode({}));
}

if (certificate) {
  const server = https.createServer({ cert: fs.readFileSync(certificate), key: fs.readFileSync(key) }, serveHttps);
  server.keepAliveTimeout = 60000;
  server.listen(port, "127.0.0.1", () => console.log("ready"));
} else {
  const server = new grpc.Server();
  server.register("/opentelemetry.proto.collector.trace.v1.TraceService/Export", serve, encode, (bytes) => bytes, "unary");
  server.bindAsync(`127.0.0.1:${port}`, grpc.ServerCredentials.createInsecure(), (error) => {
    assert.ifError(error);
    console.log("ready");
  });
}
