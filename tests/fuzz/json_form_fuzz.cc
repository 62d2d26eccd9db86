// An Any that JsonFlaw passes is one that protobuf renders. JSON is converted first.
#include <google/protobuf/any.pb.h>
#include <google/protobuf/util/json_util.h>

#include <cstdint>

#include "framework/base/check.h"
#include "framework/gateway/json_form.h"
#include "framework/gateway/message_json.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using google::protobuf::Any;
  static const lockstep::gateway::MessageJson json({.descriptors = "", .uses_linked_types = true});
  std::string bytes(reinterpret_cast<const char*>(data), size);
  if (bytes.starts_with('{')) bytes = json.ToBytes("google.protobuf.Any", bytes).value_or("");
  Any any;
  if (lockstep::gateway::JsonFlaw(*Any::descriptor(), bytes) || !any.ParseFromString(bytes))
    return 0;
  std::string text;
  const auto status = google::protobuf::util::MessageToJsonString(any, &text);
  CHECK(status.ok()) << status.ToString();
  return 0;
}
