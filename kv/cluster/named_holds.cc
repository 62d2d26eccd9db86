#include "kv/cluster/named_holds.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "kv/cluster/lost_stamps.h"
#include "kv/cluster/system_rows.h"
#include "kv/partitions/proto/ranges.pb.h"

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
    const HoldRow stored = HoldRow::Of(row);
    if (stored.expires < now) {
      system
          .Propose(fiber, ChangeIfUnchangedCommand({{}, {row.key}}, row.key, row.revision),
                   deadline)
          .IgnoreError();
      continue;
    }
    HoldResponse::Hold& hold = *response.add_holds();
    hold.set_name(row.key.substr(sizeof(kNamedHoldsPrefix) - 1));
    hold.set_stamp(stored.stamp);
    hold.set_expires(stored.expires);
  }
  return absl::OkStatus();
}

// A reader changes only its own holds. It may take over one without an owner, and so continue its
// chain of backups after an upgrade.
bool MayChange(const std::string& caller, const HoldRow& hold, const HoldRequest& request) {
  if (caller == HoldRow::kWriters || caller == hold.owner) return true;
  return hold.owner.empty() && !(hold.is_of_backup && request.release());
}

// `times` is the start of the new row.
absl::Status ChangeHold(Fiber& fiber, replica::GroupClient& system, const std::string& caller,
                        const HoldRequest& request, const std::string& times, MonoTime deadline) {
  const std::string key = kNamedHoldsPrefix + request.name();
  for (;;) {
    // If the row is out of date, the command has no effect.
    const auto rows = RowsOfAnswer(
        system.Query(fiber, RowQuery(key), replica::Consistency::kSerializable, deadline));
    if (!rows.ok()) return HoldsUnavailable();
    const SystemRow row = rows->empty() ? SystemRow() : rows->front();
    const HoldRow hold = HoldRow::Of(row);
    if (!MayChange(caller, hold, request)) {
      return absl::PermissionDeniedError(
          "etcdserver: permission denied: changing another user's hold needs write permission on "
          "all keys of the partitions");
    }
    SystemChange change;
    if (request.release()) {
      change.deletes.push_back(key);
    } else {
      change.puts.emplace_back(key, absl::StrCat(times, " ", caller));
    }
    const auto is_done = TookEffect(
        system.Propose(fiber, ChangeIfUnchangedCommand(change, key, row.revision), deadline));
    if (!is_done.ok()) return HoldsUnavailable();
    if (*is_done) return absl::OkStatus();
  }
}

absl::Status ServeNoteRestore(Fiber& fiber, const NamedHoldParts& parts,
                              const edge::GrpcRequest& call) {
  ranges::Login login;
  ASSIGN_OR_RETURN(const auto grants, parts.grants.Find(fiber, call, login));
  if (grants != nullptr && !grants->MayWrite({})) {
    return absl::PermissionDeniedError(
        "etcdserver: permission denied: a restore needs write permission on all keys of the "
        "partitions");
  }
  const MonoTime deadline = edge::AnswerDeadline(fiber.now(), call, parts.request_timeout);
  RETURN_IF_ERROR(parts.partitions.Map(fiber, deadline).status());
  ASSIGN_OR_RETURN(ranges::Stamp end, parts.partitions.Draw(fiber, deadline));
  HoldResponse holds;
  RETURN_IF_ERROR(ListHolds(fiber, parts.follower.system(), end, deadline, holds));
  for (const HoldResponse::Hold& hold : holds.holds()) end = std::min(end, hold.stamp());
  return parts.follower.Change(
      fiber, deadline,
      [&](const Catalog& catalog, const std::vector<NodeId>&, SystemChange& change) {
        const auto known = catalog.lost_stamps.find(kFirstStamp);
        if (known == catalog.lost_stamps.end() || known->second < end)
          AddLostStamps(kFirstStamp, end, change);
        return absl::OkStatus();
      });
}

absl::Status ServeHold(Fiber& fiber, const NamedHoldParts& parts, const std::string& caller,
                       const HoldRequest& request, MonoTime deadline, HoldResponse& response) {
  RETURN_IF_ERROR(CheckHold(request));
  RETURN_IF_ERROR(parts.partitions.Map(fiber, deadline).status());
  ASSIGN_OR_RETURN(const ranges::Stamp now, parts.partitions.Draw(fiber, deadline));
  response.set_cluster_id(parts.follower.system().PublicCluster(parts.cluster).value());
  RETURN_IF_ERROR(ListHolds(fiber, parts.follower.system(), now, deadline, response));
  if (request.name().empty()) return absl::OkStatus();
  std::string times;
  if (!request.release()) {
    const ranges::Stamp stamp = request.stamp() == 0 ? now : request.stamp();
    RETURN_IF_ERROR(parts.partitions.CheckIsOfHistory(fiber, stamp, "the hold's stamp", deadline));
    if (response.holds_size() >= kNamedHoldsMax &&
        std::ranges::count(response.holds(), request.name(), &HoldResponse::Hold::name) == 0) {
      return absl::FailedPreconditionError(
          absl::StrCat("the limit of ", kNamedHoldsMax,
                       " holds is reached: use lockstep ranges hold NAME --release"));
    }
    times = absl::StrCat(stamp, " ", now + Seconds(request.ttl_seconds()).count());
  }
  RETURN_IF_ERROR(ChangeHold(fiber, parts.follower.system(), caller, request, times, deadline));
  return ListHolds(fiber, parts.follower.system(), now, deadline, response);
}

}  // namespace

HoldRow HoldRow::Of(const SystemRow& row) {
  std::vector<std::string> words = absl::StrSplit(row.value, ' ');
  words.resize(3);
  return {ranges::ParseNumber(words[0]).value_or(0), ranges::ParseNumber(words[1]).value_or(0),
          words[2], row.key.starts_with(absl::StrCat(kNamedHoldsPrefix, "backup-"))};
}

bool IsHoldOfChain(const SystemRow& row) {
  constexpr size_t kChainDigits = 16;
  const std::string prefix = absl::StrCat(kNamedHoldsPrefix, "backup-");
  return row.key.starts_with(prefix) && row.key.size() == prefix.size() + kChainDigits &&
         row.key.find_first_not_of("0123456789abcdef", prefix.size()) == std::string::npos;
}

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
    const std::string caller = grants == nullptr || grants->MayWrite({})
                                   ? HoldRow::kWriters
                                   : absl::BytesToHexString(login.user);
    return ServeHold(fiber, parts, caller, request,
                     edge::AnswerDeadline(fiber.now(), call, parts.request_timeout), response);
  };
  edge::AddMethod<HoldRequest, HoldResponse>(registry, ranges::kHoldMethod, serve);
  edge::AddMethod<ranges::v1::NoteRestoreRequest, ranges::v1::NoteRestoreResponse>(
      registry, ranges::kNoteRestoreMethod, [parts](Fiber& fiber, const auto& call, auto&, auto&) {
        return ServeNoteRestore(fiber, parts, call);
      });
}

}  // namespace lockstep::system
