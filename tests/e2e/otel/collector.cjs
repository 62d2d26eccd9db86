// collector.cjs PORT MODE: an OTLP/gRPC collector that prints each batch of spans as a line of JSON. It decodes with
// OpenTelemetry's generated code, and fails unless that code encodes the same bytes again. MODE: accept, hang or reject.
const assert = require("node:assert");
const grpc = require("@grpc/grpc-js");
const { v1 } = require("@opentelemetry/otlp-transformer/build/src/generated/root").opentelemetry.proto.collector.trace;

const [port, mode] = process.argv.slice(2);
const hex = (bytes) => Buffer.from(bytes ?? []).toString("hex");
const attributesOf = ({ attributes = [] }) =>
  Object.fromEntries(attributes.map(({ key, value }) => [key, value.stringValue ?? Number(value.intValue)]));

function print(bytes) {
  const Request = v1.ExportTraceServiceRequest;
  const request = Request.decode(bytes);
  assert.strictEqual(Request.verify(request), null);
  assert(bytes.equals(Request.encode(request).finish()), "the request has fields that the schema lacks");
  const batch = [];
  for (const { resource, scopeSpans } of Request.toObject(request, { longs: String, enums: String }).resourceSpans) {
    for (const span of scopeSpans.flatMap(({ spans }) => spans)) {
      const ids = { traceId: hex(span.traceId), spanId: hex(span.spanId), parentSpanId: hex(span.parentSpanId) };
      batch.push({ ...span, ...ids, attributes: attributesOf(span), resource: attributesOf(resource) });
    }
  }
  // A reader may see only the first pages of a write. It skips an unfinished line, and so sees whole traces.
  console.log(JSON.stringify(batch));
}

function serve(call, respond) {
  print(call.request);
  if (mode !== "hang") respond(null, mode === "reject" ? { partialSuccess: { rejectedSpans: 1, errorMessage: "too old" } } : {});
}

const server = new grpc.Server();
const encode = (response) => v1.ExportTraceServiceResponse.encode(response).finish();
server.register("/opentelemetry.proto.collector.trace.v1.TraceService/Export", serve, encode, (bytes) => bytes, "unary");
server.bindAsync(`127.0.0.1:${port}`, grpc.ServerCredentials.createInsecure(), (error) => {
  assert.ifError(error);
  console.log("ready");
});
