#include "kv/state/command.h"

#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {
namespace {

constexpr char kHeaderTag = 0x0A;  // field 1, length-delimited, in every response
constexpr size_t kCompletedHeaderBytes = 64;

void AppendSerialized(const google::protobuf::MessageLite& message, std::string& out) {
  CHECK(message.AppendPartialToString(&out));
}

// Takes the header field off the front of a serialized response, where our own writer puts it.
std::string_view ConsumeHeader(std::string_view& response) {
  if (response.size() < 2 || response[0] != kHeaderTag) return {};
  const auto size = static_cast<uint8_t>(response[1]);
  CHECK_LT(size, 0x80);  // a revision alone is short
  CHECK_LE(size + 2u, response.size());
  const std::string_view header = response.substr(2, size);
  response.remove_prefix(2u + size);
  return header;
}

}  // namespace

const char* NameOf(CommandKind kind) {
  switch (kind) {
    case CommandKind::kPut:
      return "Put";
    case CommandKind::kDeleteRange:
      return "DeleteRange";
    case CommandKind::kTxn:
      return "Txn";
    case CommandKind::kCompact:
      return "Compaction";
    case CommandKind::kAdvanceRevision:
      return "AdvanceRevision";
    case CommandKind::kSweep:
      return "Sweep";
    case CommandKind::kAlarm:
      return "Alarm";
    case CommandKind::kLeaseGrant:
      return "LeaseGrant";
    case CommandKind::kLeaseRevoke:
      return "LeaseRevoke";
    case CommandKind::kLeaseRenew:
      return "LeaseRenew";
    case CommandKind::kLeaseTick:
      return "LeaseTick";
    case CommandKind::kAuth:
      return "Auth";
    case CommandKind::kHashReport:
      return "HashReport";
    case CommandKind::kHashReports:
      return "HashReports";
    case CommandKind::kHashPart:
      return "HashPart";
    case CommandKind::kMayRenew:
      return "MayRenew";
    case CommandKind::kUserSpace:
      return "UserSpace";
    case CommandKind::kAsUser:
      return "AsUser";
    case CommandKind::kRange:
      return "Range";
    case CommandKind::kHashKv:
      return "HashKV";
    case CommandKind::kState:
      return "State";
    case CommandKind::kAlarms:
      return "Alarms";
    case CommandKind::kChanges:
      return "Changes";
    case CommandKind::kLeaseTimeToLive:
      return "LeaseTimeToLive";
    case CommandKind::kLeases:
      return "Leases";
    case CommandKind::kAuthFacts:
      return "AuthFacts";
    case CommandKind::kRangePart:
      return "RangePart";
    case CommandKind::kKeyCount:
      return "KeyCount";
    case CommandKind::kStoredBytes:
      return "StoredBytes";
    case CommandKind::kCapped:
      return "Capped";
    case CommandKind::kTimes:
      return "Times";
    case CommandKind::kChangedKeys:
      return "ChangedKeys";
    case CommandKind::kServing:
      return "Serving";
    case CommandKind::kStandbyStep:
      return "StandbyStep";
    case CommandKind::kStandbyState:
      return "StandbyState";
    case CommandKind::kStandbyDigest:
      return "StandbyDigest";
  }
  return "Unknown";
}

std::string EncodeCommand(CommandKind kind, const google::protobuf::MessageLite& request) {
  std::string out(1, static_cast<char>(kind));
  AppendSerialized(request, out);
  return out;
}

std::string EncodeCommand(CommandKind kind, std::string_view serialized_request) {
  std::string out;
  out.reserve(1 + serialized_request.size());
  out.push_back(static_cast<char>(kind));
  out.append(serialized_request);
  return out;
}

std::string EncodeResponse(const google::protobuf::MessageLite& response) {
  const size_t bytes = response.ByteSizeLong();
  if (bytes > kResponseBytesCeiling) return EncodeRefusal(kResponseTooLarge);
  std::string out;
  // Without this room CompleteHeader would copy the response into a string of twice its size.
  if (bytes > kCompletedHeaderBytes) out.reserve(bytes + kCompletedHeaderBytes);
  out.resize(1 + bytes);
  response.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(out.data() + 1));
  return out;
}

std::string EncodeResponse(std::string_view serialized_response) {
  std::string out(1, '\0');
  out.append(serialized_response);
  return out;
}

std::string EncodeRefusal(const Refusal& refusal) {
  CHECK(refusal.code != GrpcCode::kOk);
  std::string out(1, static_cast<char>(refusal.code));
  out.append(refusal.text);
  return out;
}

absl::StatusOr<Outcome> DecodeOutcome(std::string_view bytes) {
  if (bytes.empty() || static_cast<uint8_t>(bytes.front()) > 16) {
    return absl::InternalError("malformed outcome of a command");
  }
  return Outcome{static_cast<GrpcCode>(bytes.front()), bytes.substr(1)};
}

void CompleteHeader(std::string& outcome, const etcdserverpb::ResponseHeader& rest) {
  std::string_view response = std::string_view(outcome).substr(1);
  etcdserverpb::ResponseHeader header;
  const std::string_view known = ConsumeHeader(response);
  CHECK(header.ParseFromArray(known.data(), static_cast<int>(known.size())));
  header.MergeFrom(rest);
  const size_t size = header.ByteSizeLong();
  CHECK_LT(size, 0x80u);  // four numbers
  std::string front = {kHeaderTag, static_cast<char>(size)};
  AppendSerialized(header, front);
  outcome.replace(0, outcome.size() - response.size(), front);
}

}  // namespace lockstep::kv
