#include "framework/backups/log/source_calls.h"

#include <memory>
#include <utility>

#include "framework/node/peers/node_methods.h"

namespace lockstep::backups {

// A shard reaches only the same shard of other members. GroupClient::Ask cannot take the call
// there, because this member may have no replica on that shard.
absl::StatusOr<std::string> SourceCalls::Call(Fiber& fiber, NodeId node, ShardId shard,
                                              std::string request, Duration timeout) const {
  const MonoTime deadline = fiber.now() + timeout;
  replica::ShardDirectory::Slot& slot = directory_.slot(shard);
  if (shard == environment_.shard)
    return slot.calls->Call(fiber, node, replica::kArchiveMethod, std::move(request), deadline);

  struct Errand final {
    absl::StatusOr<std::string> reply;
    fiber::Event returned;  // only shard 0 uses it
  };
  const auto errand = std::make_shared<Errand>();
  auto call = [&slot, node, request = std::move(request), deadline, errand,
               asker = environment_.shard](Fiber& serving) mutable {
    auto& mailbox = slot.shard->environment().mailbox;
    errand->reply =
        slot.calls->Call(serving, node, replica::kArchiveMethod, std::move(request), deadline);
    mailbox.Post(asker, [back = errand] { back->returned.Set(); });
  };
  environment_.mailbox.Post(shard, [&slot, call = std::move(call)]() mutable {
    if (slot.shard != nullptr && slot.requests != nullptr && !slot.requests->cancelled())
      slot.requests->Spawn("archive.call", std::move(call));
  });
  if (!errand->returned.Wait(fiber, deadline))
    return absl::DeadlineExceededError("a shard did not answer in time");
  return std::move(errand->reply);
}

}  // namespace lockstep::backups
