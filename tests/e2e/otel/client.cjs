// client.cjs ENDPOINT METHOD HEX: makes one gRPC call inside a span of OpenTelemetry's SDK, and prints that span's ids.
const assert = require("node:assert");
const grpc = require("@grpc/grpc-js");
const { ROOT_CONTEXT, trace } = require("@opentelemetry/api");
const { W3CTraceContextPropagator } = require("@opentelemetry/core");
const { TracerProvider } = require("@opentelemetry/sdk-trace");

const [endpoint, method, request] = process.argv.slice(2);
const span = new TracerProvider().getTracer("test").startSpan("call");
const metadata = new grpc.Metadata();
new W3CTraceContextPropagator().inject(trace.setSpan(ROOT_CONTEXT, span), metadata, { set: (to, key, value) => to.set(key, value) });
const client = new grpc.Client(endpoint, grpc.credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
const unchanged = (bytes) => bytes;
client.makeUnaryRequest(method, unchanged, unchanged, Buffer.from(request, "hex"), metadata, (error) => {
  assert.ifError(error);
  console.log(JSON.stringify(span.spanContext()));
  client.close();
});
