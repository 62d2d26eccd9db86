#include "framework/service/slots/slot_causes.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/calls/call_format.h"
#include "framework/calls/slot_group.h"
#include "framework/members/agreement.h"
#include "framework/service/channels.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

// The restored channels between one group and the others.
class RestoredChannels final {
 public:
  RestoredChannels(Fiber& fiber, replica::RestoredGroups& groups, GroupId main, GroupId own)
      : fiber_(fiber),
        groups_(groups),
        main_(main),
        own_(own == main ? 0 : static_cast<uint32_t>(own.value() - GroupOfSlot(0).value())) {}

  bool IsSent(const LetterBatch& batch) const {
    const auto view = ViewOf(batch.source);
    return view == nullptr ||
           ReadSentCount(Rows(fiber_, *view), own_).sent + 1 >= batch.first + batch.letters.size();
  }

  bool IsReceived(uint32_t destination, uint64_t last) const {
    const auto view = ViewOf(destination);
    return view == nullptr || ReadReceivedCount(Rows(fiber_, *view), own_) >= last;
  }

 private:
  // Null for a missing slot, which RestoreSlots refuses.
  std::unique_ptr<machine::StoreView> ViewOf(uint32_t slot) const {
    const GroupId group = slot == 0 ? main_ : GroupOfSlot(slot);
    return groups_.Has(group) ? groups_.Rows(group).Snapshot() : nullptr;
  }

  Fiber& fiber_;
  replica::RestoredGroups& groups_;
  GroupId main_;
  uint32_t own_;
};

// A malformed command changes nothing, so it needs no cause.
bool HasCausesInChannels(const RestoredChannels& channels, const CallParts& call) {
  if (call.method == kReceiveCommand) {
    const auto batches = Codec<std::vector<LetterBatch>>::Decode(call.message);
    return !batches || std::ranges::all_of(*batches, [&](const LetterBatch& batch) {
      return channels.IsSent(batch);
    });
  }
  if (call.method != kAcknowledgeCommand) return true;
  const auto delivered = Codec<std::vector<std::tuple<uint32_t, uint64_t>>>::Decode(call.message);
  return !delivered || std::ranges::all_of(*delivered, [&](const auto& one) {
    return channels.IsReceived(std::get<0>(one), std::get<1>(one));
  });
}

}  // namespace

absl::StatusOr<bool> HasCausesInSlots(Fiber& fiber, replica::RestoredGroups& groups, GroupId main,
                                      GroupId group, const replica::Envelope& envelope) {
  if (envelope.kind == replica::EnvelopeKind::kCommand) {
    return CatchStoreFailure([&]() -> absl::StatusOr<bool> {
      return HasCausesInChannels({fiber, groups, main, group}, SplitRequest(envelope.command));
    });
  }
  // A slot raises its version after the main group.
  if (envelope.kind != replica::EnvelopeKind::kAgree || group == main) return true;
  ASSIGN_OR_RETURN(const uint32_t agreed,
                   machine::ReadMachineVersion(fiber, *groups.Rows(main).Snapshot()));
  return replica::DecodeMachineVersion(envelope.command).value_or(0) <= agreed;
}

}  // namespace lockstep::service
