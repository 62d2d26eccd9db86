#include "kv/api/request_size.h"

#include <algorithm>
#include <optional>

#include "framework/gateway/json_values.h"
#include "framework/gateway/wire_field.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// A comparison and a range in each branch, with every field set, have 36.
constexpr size_t kFieldsPerTxnOp = 40;
// protobuf parses nothing deeper.
constexpr int kParsedLevelsMax = 100;

// Levels alternate between TxnRequest and RequestOp.
bool Nests(int level, int field) {
  using etcdserverpb::TxnRequest;
  if (level % 2 == 1) return field == etcdserverpb::RequestOp::kRequestTxnFieldNumber;
  return field == TxnRequest::kSuccessFieldNumber || field == TxnRequest::kFailureFieldNumber;
}

bool ExceedsFields(size_t& left, std::string_view message, int level, int levels_max) {
  while (const auto field = gateway::FirstField(message)) {
    message.remove_prefix(field->bytes.size());
    if (left-- == 0) return true;
    if (level == levels_max || !Nests(level, field->number)) continue;
    if (ExceedsFields(left, field->payload, level + 1, levels_max)) return true;
  }
  return false;
}

}  // namespace

size_t RequestFieldsMax(int txn_ops_max) {
  return std::max(gateway::kJsonValuesMax, kFieldsPerTxnOp * static_cast<size_t>(txn_ops_max));
}

bool HasMoreFieldsThan(size_t fields_max, std::string_view message, bool is_txn) {
  // A field takes at least two bytes.
  if (message.size() / 2 <= fields_max) return false;
  return ExceedsFields(fields_max, message, 0, is_txn ? kParsedLevelsMax : 0);
}

}  // namespace lockstep::kv
