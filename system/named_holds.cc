#include "system/named_holds.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "ranges/proto/ranges.pb.h"
#include "system/system_rows.h"

namespace lockstep::system {
namespace {

using ranges::v1::HoldRequest;
using ranges::v1::HoldResponse;

constexpr char kNamedHoldsPrefix[] = "_/holds/named/";
constexpr size_t kHoldNameBytesMax = 64;
constexpr int kNamedHoldsMax = 256;
constexpr int64_t kHoldSecondsMax = int64_t{31} * 24 * 3600;

absl::Status CheckHold(const HoldRequest& request) {
  if (request.ByteSizeLong() == 0) return absl::OkStatus();
  const std::string& name = request.name();
  const auto is_allowed = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '_' || c == '-';
  };
  if (name.empty() || name.size() > kHoldNameBytesMax || !std::ranges::all_of(name, is_allowed)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "a hold's name must have 1 to ", kHoldNameBytesMax, " letters, digits, '.', '_' or '-'"));
  }
  if (request.release() || (request.ttl_seconds() > 0 && request.ttl_seconds() <= kHoldSecondsMax))
    return absl::OkStatus();
  return absl::InvalidArgumentError("a hold's TTL must be from 1 second to 31 days");
}

absl::Status HoldsUnavailable() {
  return absl::UnavailableError("the system group did not answer: repeat the call");
}

// Also deletes the rows of expired holds.
absl::Status ListHolds(Fiber& fiber, replica::GroupClient& system, ranges::Stamp now,
                       MonoTime deadline, HoldResponse& response) {
  const auto rows = RowsOfAnswer(system.Query(fiber, RowsQuery(kNamedHoldsPrefix),
                                              replica::Consistency::kLinearizable, deadline));
  if (!rows.ok()) return HoldsUnavailable();
  response.clear_holds();
  for (const SystemRow& row : *rows) {
    const std::pair<std::string, std::string> words = absl::StrSplit(row.value, ' ');
    const ranges::Stamp expires = ranges::ParseNumber(words.second).value_or(0);
    if (expires < now) {
      system
          .Propose(fiber, ChangeIfUnchangedCommand({{}, {row.key}}, row.key, row.revision),
                   deadline)
          .IgnoreError();
      continue;
    }
    HoldResponse::Hold& hold = *response.add_holds();
    hold.set_name(row.key.substr(sizeof(kNamedHoldsPrefix) - 1));
    hold.set_stamp(ranges::ParseNumber(words.first).value_or(0));
    hold.set_expires(expires);
  }
  return absl::OkStatus();
}

absl::Status ServeHold(Fiber& fiber, const NamedHoldParts& parts, const HoldRequest& request,
                       MonoTime deadline, HoldResponse& response) {
  RETURN_IF_ERROR(CheckHold(request));
  RETURN_IF_ERROR(parts.partitions.Map(fiber, deadline).status());
  ASSIGN_OR_RETURN(const ranges::Stamp now, parts.partitions.Draw(fiber, deadline));
  response.set_cluster_id(parts.cluster.value());
  RETURN_IF_ERROR(ListHolds(fiber, parts.system, now, deadline, response));
  if (request.name().empty()) return absl::OkStatus();
  SystemChange change;
  if (request.release()) {
    change.deletes.push_back(kNamedHoldsPrefix + request.name());
  } else {
    const ranges::Stamp stamp = request.stamp() == 0 ? now : request.stamp();
    RETURN_IF_ERROR(parts.partitions.CheckIsPast(fiber, stamp, "the hold's stamp", deadline));
    if (response.holds_size() >= kNamedHoldsMax &&
        std::ranges::count(response.holds(), request.name(), &HoldResponse::Hold::name) == 0) {
      return absl::FailedPreconditionError(
          absl::StrCat("the limit of ", kNamedHoldsMax,
                       " holds is reached: use lockstep ranges hold NAME --release"));
    }
    change.puts.emplace_back(
        kNamedHoldsPrefix + request.name(),
        absl::StrCat(stamp, " ", now + Seconds(request.ttl_seconds()).count()));
  }
  if (!TookEffect(parts.system.Propose(fiber, ChangeCommand(change), deadline)).ok())
    return HoldsUnavailable();
  return ListHolds(fiber, parts.system, now, deadline, response);
}

}  // namespace

void RegisterNamedHolds(edge::GrpcRegistry& registry, const NamedHoldParts& parts) {
  const auto serve = [parts](Fiber& fiber, const edge::GrpcRequest& call,
                             const HoldRequest& request, HoldResponse& response) -> absl::Status {
    ranges::Login login;
    ASSIGN_OR_RETURN(const auto grants, parts.grants.Find(fiber, call, login));
    if (grants != nullptr && !grants->MayRead({})) {
      return absl::PermissionDeniedError(
          "etcdserver: permission denied: holds need read permission on all keys of the "
          "partitions");
    }
    return ServeHold(fiber, parts, request,
                     edge::AnswerDeadline(fiber.now(), call, parts.request_timeout), response);
  };
  edge::AddMethod<HoldRequest, HoldResponse>(registry, ranges::kHoldMethod, serve);
}

}  // namespace lockstep::system
