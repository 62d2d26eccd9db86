// The reading of an outside call's query and body: a request that is repeated keeps its key.
#include <cstdint>
#include <string>

#include "framework/base/check.h"
#include "framework/service/call_keys.h"

// The first line is the query, and the rest is the body.
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace service = lockstep::service;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const std::string query = bytes.substr(0, bytes.find('\n'));
  const std::string body = bytes.substr(query.size());
  const lockstep::edge::HttpUrl url{false, "provider", "80", "/api?" + query};
  const service::CallRecord record = service::RecordOfCall("POST", url, body);
  CHECK_LE(record.fields.size(), 4 * service::CallRecord::kFieldsMax);
  CHECK(!service::IsCloserTo(record, record, record));
  CHECK(service::IsCloserTo(record, record, {}) == !record.fields.empty());

  service::CallKeys retry("key", {record});
  CHECK_EQ(retry.Begin("POST", url, body).value(), 0u);
  return 0;
}
