#include "framework/service/group_quota.h"

#include <functional>
#include <string>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/node/timeouts.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/keyed_results.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

// `read` runs on the group's shard, and owns what it uses.
absl::StatusOr<int64_t> ReadNumber(
    Fiber& fiber, const Group& group,
    std::function<absl::StatusOr<int64_t>(Fiber&, const machine::StoreView&)> read) {
  const auto reader = [read](Fiber& own, const machine::StoreView& view,
                             const replica::GivePiece& give) {
    const absl::StatusOr<int64_t> found = read(own, view);
    return found.ok() ? give(own, Pack(*found)) : found.status();
  };
  int64_t number = 0;
  RETURN_IF_ERROR(group.client().ReadState(
      fiber, reader, [&](Fiber&, const std::string& piece) { Unpack(piece, number); }));
  return number;
}

absl::StatusOr<int64_t> CountServiceRows(Fiber& fiber, const machine::StoreView& view) {
  using enum machine::Column;
  int64_t sum = 0;
  for (const machine::Column column : {kPrimary, kHistory, kIndex}) {
    ASSIGN_OR_RETURN(const int64_t bytes, access::CountRowBytes(fiber, view, column, ""));
    sum += bytes;
  }
  return sum;
}

}  // namespace

absl::StatusOr<bool> IsKeyKnown(Fiber& fiber, const Group& group, const replica::CallKey& key) {
  const auto find = [key](Fiber& own, const machine::StoreView& view) -> absl::StatusOr<int64_t> {
    return replica::IsKeyedKnown(own, view, {key.key, key.sequence});
  };
  ASSIGN_OR_RETURN(const int64_t is_known, ReadNumber(fiber, group, find));
  return is_known != 0;
}

GroupQuota::GroupQuota(const Group& group, runtime::Environment& environment, Handlers handlers)
    : group_(group),
      clock_(environment.clock),
      handlers_(handlers),
      quota_(environment.scheduler, handlers.limits().quota_bytes,
             [this](Fiber& fiber, const std::string&) { return CountBytes(fiber); }) {}

absl::Status GroupQuota::Check(Fiber& fiber, std::string_view command,
                               const std::optional<replica::CallKey>& key, MonoTime deadline) {
  if (!quota_.is_on()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool fits, quota_.Admit(fiber, "", command.size(), [&] {
    return GrowthBy(fiber, command, key, deadline);
  }));
  if (fits) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "the service has reached its quota of ", quota_.bytes_max(),
      " bytes, and this command adds data: delete some, or raise --quota-backend-bytes"));
}

absl::StatusOr<access::Growth> GroupQuota::GrowthBy(Fiber& fiber, std::string_view command,
                                                    const std::optional<replica::CallKey>& key,
                                                    MonoTime deadline) {
  bool is_exempt = false;
  if (replica::ExceptionOf([&] {
        is_exempt = handlers_.service().IsExemptFromQuota(
            handlers_.is_plain() ? command : internal::WithoutPrincipal(command));
      }))
    return absl::InternalError("the service's IsExemptFromQuota threw an exception");
  if (is_exempt) return access::Growth::kNone;
  RETURN_IF_ERROR(group_.CatchUp(fiber, deadline));
  // A retry must get the result of the attempt that filled the quota.
  if (key) {
    ASSIGN_OR_RETURN(const bool is_known, IsKeyKnown(fiber, group_, *key));
    if (is_known) return access::Growth::kNone;
  }
  if (handlers_.is_plain()) return access::Growth::kData;
  const std::string query = internal::EncodeRequest(kGrowthQuery, Pack(clock_.Wall().ns));
  ASSIGN_OR_RETURN(const std::string growth,
                   group_.QueryLocally(fiber, query + std::string(command), deadline));
  return static_cast<access::Growth>(growth.at(0));
}

absl::StatusOr<int64_t> GroupQuota::CountBytes(Fiber& fiber) {
  return quota_.CountStore(group_.StoreBytes(fiber, fiber.now() + replica::kLocalTimeout),
                           [&] { return ReadNumber(fiber, group_, CountServiceRows); });
}

}  // namespace lockstep::service
