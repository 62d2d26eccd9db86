#include "framework/replica/well_formed.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <variant>

#include "framework/members/envelope.h"
#include "framework/replica/keyed_results.h"

namespace lockstep::replica {
namespace {

// No cluster counts this far, and a term or an index below it cannot overflow.
constexpr uint64_t kRaftCounterMax = uint64_t{1} << 62;

// The codec checks the rest of raft::CheckConfiguration.
bool IsWellFormedConfiguration(const raft::Configuration& configuration) {
  return std::ranges::none_of(configuration.learners_next, [&](NodeId node) {
    return std::ranges::binary_search(configuration.voters, node);
  });
}

bool IsWellFormedEntry(const raft::Entry& entry) {
  if (entry.kind == raft::EntryKind::kCommand)
    return entry.payload != nullptr && IsWellFormedRequest(*entry.payload);
  return entry.payload == nullptr &&
         (entry.kind == raft::EntryKind::kNoop || IsWellFormedConfiguration(*entry.configuration));
}

}  // namespace

bool IsWellFormedRequest(std::string_view payload) {
  const std::optional<Envelope> envelope = DecodeEnvelope(payload);
  return envelope &&
         (envelope->kind != EnvelopeKind::kKeyed || DecodeKeyedCommand(envelope->command));
}

bool IsWellFormed(const raft::Message& message) {
  if (message.term.value() > kRaftCounterMax) return false;
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body))
    return std::ranges::all_of(append->entries, IsWellFormedEntry);
  if (const auto* snapshot = std::get_if<raft::InstallSnapshot>(&message.body)) {
    return snapshot->meta.index.value() <= kRaftCounterMax &&
           IsWellFormedConfiguration(snapshot->meta.configuration);
  }
  return true;
}

}  // namespace lockstep::replica
