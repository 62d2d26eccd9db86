#include "framework/replica/build_claims.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/replica/entry_decision.h"
#include "framework/replica/group_build.h"

namespace lockstep::replica {
namespace {

// In Column::kSystem: the index of the last claim that was applied.
constexpr std::string_view kBuildClaimKey = "program_claim";

// Without its index.
std::optional<BuildClaim> BuildClaimIn(const raft::Payload& payload) {
  const std::string_view command = AgreementIn(payload);
  const std::optional<uint64_t> build = BuildNamedBy(command);
  if (!build || command.size() != kBuildClaimBytes) return std::nullopt;
  const std::string_view rest = command.substr(kBuildNamingBytes);
  return BuildClaim{*build, raft::Index(base::ReadBigEndian(rest.substr(0, sizeof(uint64_t)))),
                    raft::Index(0), raft::Term(base::ReadBigEndian(rest.substr(sizeof(uint64_t))))};
}

// A deposed leader forwards its proposals to the next one, who has not stopped for this claim.
std::optional<BuildClaim> ValidBuildClaim(const raft::Entry& entry) {
  std::optional<BuildClaim> claim = BuildClaimIn(entry.payload);
  if (!claim || claim->term != entry.term) return std::nullopt;
  claim->index = entry.index;
  return claim;
}

}  // namespace

std::string BuildClaimCommand(uint64_t build, raft::Index from, raft::Term term) {
  return GroupBuildCommand(build) + base::BigEndian64(from.value()) +
         base::BigEndian64(term.value());
}

bool HasBuildClaimCommand(const raft::Payload& payload) {
  return BuildClaimIn(payload).has_value();
}

void RecordBuildClaim(const raft::Entry& entry, machine::StoreTransaction& store) {
  if (ValidBuildClaim(entry))
    store.Put(machine::Column::kSystem, kBuildClaimKey, base::BigEndian64(entry.index.value()));
}

absl::Status BuildClaims::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kBuildClaimKey));
  *this = {};
  if (row && row->size() == sizeof(uint64_t)) applied_ = raft::Index(base::ReadBigEndian(*row));
  return absl::OkStatus();
}

void BuildClaims::Follow(const raft::Raft& log) {
  while (!unapplied_.empty() && unapplied_.front().index <= log.applied()) {
    applied_ = std::max(applied_, unapplied_.front().index);
    unapplied_.erase(unapplied_.begin());
  }
  const bool is_truncated =
      read_index_ > log.last_index() ||
      (read_index_ >= log.first_index() && log.TermAt(read_index_) != read_term_);
  if (is_truncated) {
    // Committed claims stay, because a snapshot may have taken them out of the log.
    std::erase_if(unapplied_,
                  [&](const BuildClaim& claim) { return claim.index >= log.first_index(); });
    read_index_ = raft::Index(0);
  }
  for (raft::Index at = std::max({read_index_ + 1, log.applied() + 1, log.first_index()});
       at <= log.last_index(); ++at) {
    const raft::Entry& entry = log.EntryAt(at);
    if (const std::optional<BuildClaim> claim = ValidBuildClaim(entry)) {
      CHECK(unapplied_.empty() || unapplied_.back().index < at);
      unapplied_.push_back(*claim);
    }
    read_index_ = at;
    read_term_ = entry.term;
  }
}

}  // namespace lockstep::replica
