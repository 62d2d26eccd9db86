// What the gateway takes for JSON is JSON in the eyes of another parser, and the other way round. A
// transaction that was read from it is the same when it is written and read again.
#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "framework/base/check.h"
#include "framework/fiber/scheduler.h"
#include "framework/gateway/incremental_json.h"
#include "framework/gateway/json_values.h"
#include "framework/gateway/message_json.h"
#include "kv/gateway/routes.h"
#include "kv/proto/rpc.pb.h"

using lockstep::Fiber;
using lockstep::gateway::JsonValues;
using lockstep::gateway::MessageJson;

namespace {

constexpr char kType[] = "etcdserverpb.TxnRequest";

// Nothing: they cannot tell, as they give up at exponents that no int holds.
std::optional<bool> IsTheirs(std::string_view text) {
  boost::json::parse_options options;
  options.max_depth = lockstep::gateway::kJsonDepthMax;
  options.allow_invalid_utf8 = true;
  boost::system::error_code error;
  boost::json::parse({text.data(), text.size()}, error, {}, options);
  if (error == boost::json::error::exponent_overflow) return std::nullopt;
  // (Of halves of a surrogate pair the message's field says what it thinks.)
  if (error == boost::json::error::illegal_leading_surrogate ||
      error == boost::json::error::illegal_trailing_surrogate ||
      error == boost::json::error::expected_utf16_escape) {
    return std::nullopt;
  }
  // (Half of a pair that nothing follows is a "syntax error" to them.)
  const bool has_surrogate =
      text.find("\\ud") != std::string_view::npos || text.find("\\uD") != std::string_view::npos;
  if (error == boost::json::error::syntax && has_surrogate) return std::nullopt;
  return !error;
}

// Nothing: the bytes are no message.
std::optional<std::string> ConvertInParts(Fiber& fiber, const MessageJson& json,
                                          std::string_view bytes) {
  lockstep::gateway::IncrementalJson parts(json, kType, bytes.size());
  const size_t step = 1 + bytes.size() % 13;
  std::string text;
  for (size_t at = 0; at <= bytes.size(); at += step) {
    const auto next = parts.Add(fiber, bytes.substr(at, step));
    if (!next.ok()) return std::nullopt;
    text += *next;
  }
  CHECK(parts.is_complete());
  return text;
}

void CheckMessage(const MessageJson& json, std::string_view text) {
  const auto bytes = json.ToBytes(kType, text);
  if (!bytes.ok()) {
    CHECK(!bytes.status().message().empty());
    CHECK_LT(bytes.status().message().size(), 300u);
    return;
  }
  etcdserverpb::TxnRequest txn;
  CHECK(txn.ParseFromString(*bytes));
  lockstep::fiber::Scheduler scheduler;
  lockstep::fiber::Scope scope(scheduler);
  scope.Spawn("json", [&](Fiber& fiber) {
    const auto written = json.ToJson(fiber, kType, txn.SerializeAsString());
    CHECK(written.ok()) << written.status().ToString();
    CHECK(ConvertInParts(fiber, json, txn.SerializeAsString()) == *written);
    const auto again = json.ToBytes(kType, *written);
    CHECK(again.ok()) << again.status().ToString();
    // (Not the bytes: of an object whose name is "" protobuf keeps some that belong to no field.)
    CHECK(json.ToJson(fiber, kType, *again).value_or("") == *written);
  });
  scheduler.RunReady();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const MessageJson json(lockstep::kv::GatewayApi().schema);
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  JsonValues values(text);
  const auto first = values.Next();
  const bool is_ours = first.ok() && !first->empty() && values.Next().value_or("more").empty();
  CHECK_EQ(is_ours, IsTheirs(text).value_or(is_ours));
  if (first.ok() && !first->empty()) CheckMessage(json, *first);
  return 0;
}
