#include "kv/api/made_revision.h"

#include <string_view>

#include "absl/functional/function_ref.h"
#include "framework/gateway/wire_field.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"

namespace lockstep::kv {
namespace {

// A response may have hundreds of megabytes of keys, so this reads its fields in place. `visit`
// gets a number or bytes.
void VisitResponseFields(
    std::string_view message,
    absl::FunctionRef<void(int field, int64_t number, std::string_view bytes)> visit) {
  while (const auto field = gateway::FirstField(message)) {
    visit(field->number, static_cast<int64_t>(field->value), field->payload);
    message.remove_prefix(field->bytes.size());
  }
}

int64_t NumberInField(std::string_view message, int wanted) {
  int64_t found = 0;
  VisitResponseFields(message, [&](int field, int64_t number, std::string_view) {
    if (field == wanted) found = number;
  });
  return found;
}

bool HasDeleted(std::string_view response) {
  return NumberInField(response, etcdserverpb::DeleteRangeResponse::kDeletedFieldNumber) > 0;
}

bool TxnHasWritten(std::string_view response) {
  using etcdserverpb::ResponseOp;
  bool has_written = false;
  const auto visit_op = [&](int field, int64_t, std::string_view inner) {
    has_written |= field == ResponseOp::kResponsePutFieldNumber ||
                   (field == ResponseOp::kResponseDeleteRangeFieldNumber && HasDeleted(inner)) ||
                   (field == ResponseOp::kResponseTxnFieldNumber && TxnHasWritten(inner));
  };
  VisitResponseFields(response, [&](int field, int64_t, std::string_view op) {
    if (field == etcdserverpb::TxnResponse::kResponsesFieldNumber)
      VisitResponseFields(op, visit_op);
  });
  return has_written;
}

}  // namespace

int64_t TakeRevisionMadeBy(const access::Call& call) {
  constexpr int kHeaderField = 1;
  constexpr int kCommitStampField = 1;
  if (call.response == nullptr) return 0;
  const bool has_revoked_keys = call.method() == "/etcdserverpb.Lease/LeaseRevoke" &&
                                call.response->ends_with(kDeletedKeysField);
  if (has_revoked_keys) call.response->resize(call.response->size() - kDeletedKeysField.size());
  const std::string_view response = *call.response;
  if (call.method() == "/lockstep.ranges.v1.Ranges/Commit")
    return NumberInField(response, kCommitStampField);
  const bool has_written =
      has_revoked_keys || call.method() == "/etcdserverpb.KV/Put" ||
      (call.method() == "/etcdserverpb.KV/DeleteRange" && HasDeleted(response)) ||
      (call.method() == "/etcdserverpb.KV/Txn" && TxnHasWritten(response));
  int64_t revision = 0;
  VisitResponseFields(
      has_written ? response : "", [&](int field, int64_t, std::string_view header) {
        if (field == kHeaderField)
          revision = NumberInField(header, etcdserverpb::ResponseHeader::kRevisionFieldNumber);
      });
  return revision;
}

}  // namespace lockstep::kv
