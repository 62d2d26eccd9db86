#include "kv/api/quota/user_quota.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "kv/api/errors.h"
#include "kv/state/auth/user_space.h"

namespace lockstep::kv {
namespace {

using edge::GrpcStatus;

constexpr Duration kRoomLasts = Milliseconds(100);
// Of what is left, so much is admitted without another look: the other members admit, too.
constexpr int64_t kShare = 8;

// (Who may write keys need not know how large they are.)
GrpcStatus Refused(int64_t bytes_max) {
  return {edge::GrpcCode::kResourceExhausted,
          absl::StrCat(std::string(kNoSpace.text), ": the keys that this user may write may take ",
                       bytes_max,
                       " bytes together (--user-space-limit): delete some, or have the limit "
                       "raised")};
}

}  // namespace

GrpcStatus UserQuota::AdmitUser(const Call& call, CommandKind kind, std::string_view request,
                                size_t put_cost) {
  Fiber& fiber = call.fiber;
  Identity identity;
  if (!Recognize(call, &identity)) return {};
  if (Take(identity.user, put_cost, fiber.now())) return {};
  // What was put and deleted through other members may be news to this one.
  GrpcStatus caught_up = caller_.CatchUp(fiber, caller_.Deadline(call));
  if (!caught_up.ok()) return caught_up;
  // (The first look at a user's keys may take a while.)
  const Reply reply = caller_.Query(call, CommandKind::kUserSpace, EncodeCommand(kind, request),
                                    caller_.Deadline(call));
  // (Who may not put at all is told so here, in the words in which the put would be refused.)
  if (!reply.ok()) return reply.status();
  const std::optional<UserSpace> space = UserSpace::Decode(reply.response());
  CHECK(space.has_value());
  if (!space->is_limited) {
    Remember(identity.user, std::numeric_limits<int64_t>::max(), fiber.now());
    return {};
  }
  const int64_t left = bytes_max_ - space->held_bytes - space->growth_bytes;
  if (left < 0 && space->growth_bytes > 0) return Refused(bytes_max_);
  Remember(identity.user, std::max<int64_t>(left, 0) / kShare, fiber.now());
  return {};
}

bool UserQuota::Recognize(const Call& call, Identity* identity) {
  Identities& identities = caller_.identities();
  const auto is_known = [&] {
    const MonoTime deadline = Caller::LocalDeadline(call.fiber);
    return identities.Recognize(call.fiber, call.request, deadline, identity).ok() &&
           identity->is_known();
  };
  if (is_known()) return true;
  // A member that has just started finds out by whoever shows something.
  const Credentials shown = EtcdCredentials(call.request);
  if (shown.token.empty() && shown.client_name.empty()) return false;
  return identities.Refresh(call.fiber) && is_known();
}

bool UserQuota::Take(const std::string& user, size_t bytes, MonoTime now) {
  const auto found = rooms_.find(user);
  const auto taken = static_cast<int64_t>(bytes);
  if (found == rooms_.end() || found->second.until <= now || found->second.bytes < taken) {
    return false;
  }
  found->second.bytes -= taken;
  return true;
}

void UserQuota::Remember(const std::string& user, int64_t bytes, MonoTime now) {
  if (rooms_.size() >= users_max_) {
    std::erase_if(rooms_, [&](const auto& known) { return known.second.until <= now; });
    users_max_ = std::max(users_max_, 2 * rooms_.size());
  }
  rooms_[user] = {bytes, now + kRoomLasts};
}

}  // namespace lockstep::kv
