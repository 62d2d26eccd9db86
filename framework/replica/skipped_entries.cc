#include "framework/replica/skipped_entries.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_codec.h"
#include "framework/replica/malformed_row.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kEntrySkipsKey = "entry-skips";
// Skips that refuse nothing any more are kept for followers that lag. Replicas must agree on this.
constexpr size_t kEntrySkipsKept = 64;

bool HasSkipDecidedAt(const std::vector<EntrySkip>& skips, raft::Index index) {
  return std::ranges::count(skips, index, &EntrySkip::decided_at) > 0;
}

}  // namespace

Culprit CulpritOfStep(const machine::Step& step) {
  Culprit culprit;
  culprit.handler = base::Checksum64(step.name, base::Checksum64(step.kind));
  culprit.call = base::Checksum64(step.input, base::Checksum64(step.caller, culprit.handler));
  size_t length = 0;
  for (const std::string_view part :
       {step.kind, std::string_view(step.name.empty() ? "" : " "), step.name}) {
    length += part.copy(culprit.name.data() + length, culprit.name.size() - length);
  }
  return culprit;
}

std::string EncodeEntrySkips(const std::vector<EntrySkip>& skips) {
  MemberWriter out;
  out.List(skips, [&](const EntrySkip& skip) {
    out.U64(skip.index.value());
    out.U64(skip.checksum);
    out.U64(skip.decided_at.value());
    out.U64(skip.culprit);
    out.U8(skip.is_refusing ? 1 : 0);
  });
  return out.Take();
}

std::optional<std::vector<EntrySkip>> DecodeEntrySkips(std::string_view bytes) {
  MemberReader in(bytes);
  std::vector<EntrySkip> skips;
  in.List([&] {
    skips.push_back({raft::Index(in.U64()), static_cast<uint32_t>(in.U64()), raft::Index(in.U64()),
                     in.U64(), in.U8() != 0});
  });
  if (!in.done() || std::ranges::count(skips, raft::Index(0), &EntrySkip::index) > 0)
    return std::nullopt;
  return skips;
}

absl::Status SkippedEntries::Load(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kEntrySkipsKey));
  auto skips = row ? DecodeEntrySkips(*row) : std::vector<EntrySkip>();
  if (!skips) return absl::DataLossError("a malformed row of the skipped entries");
  stored_ = *std::move(skips);
  // A snapshot may have passed their decisions.
  std::erase_if(foreseen_, [this](const EntrySkip& skip) {
    return HasSkipDecidedAt(stored_, skip.decided_at);
  });
  refuses_any_ = std::ranges::any_of(stored_, &EntrySkip::is_refusing);
  return absl::OkStatus();
}

void SkippedEntries::Foresee(const raft::Entry& entry) {
  const std::optional<EntryDecision> decision = DecisionIn(entry.payload);
  if (!decision || decision->verb != EntryDecision::Verb::kSkip) return;
  if (decision->index == raft::Index(0) || HasSkipDecidedAt(foreseen_, entry.index)) return;
  foreseen_.push_back({decision->index, decision->checksum, entry.index, decision->culprit});
}

bool SkippedEntries::BeginEntry(const raft::Entry& entry, machine::StoreTransaction& store) {
  command_ = {};
  thrown_.reset();
  bool is_skipped = false;
  for (const EntrySkip& skip : foreseen_) {
    if (skip.index != entry.index) continue;
    if (base::AreCostlyChecksOn())
      CHECK(!HasSkipDecidedAt(stored_, skip.decided_at)) << "a skip takes effect twice";
    stored_.push_back(skip);
    is_skipped = true;
  }
  if (is_skipped) Save(store);
  return is_skipped;
}

absl::Status SkippedEntries::Apply(const EntryDecision& decision, raft::Index at,
                                   machine::StoreTransaction& store) {
  if (decision.verb == EntryDecision::Verb::kLift) {
    for (EntrySkip& skip : stored_) {
      if (skip.index == decision.index && skip.checksum == decision.checksum)
        skip.is_refusing = false;
    }
    Save(store);
  }
  if (decision.verb != EntryDecision::Verb::kSkip) return absl::OkStatus();
  std::erase_if(foreseen_, [&](const EntrySkip& skip) { return skip.decided_at <= at; });
  if (!HasSkipDecidedAt(stored_, at)) {
    marks::Reach({"hold.applied_before_skip"});
    return NeedsOtherStateError(
        absl::StrCat("it has applied the entry ",
                     EntryToken{group_, decision.index, decision.checksum}.ToString(),
                     ", which an operator has skipped by force"));
  }
  if (stored_.size() <= kEntrySkipsKept) return absl::OkStatus();
  const auto oldest = std::ranges::find_if(
      stored_, [&](const EntrySkip& skip) { return !skip.is_refusing && skip.decided_at < at; });
  if (oldest != stored_.end()) stored_.erase(oldest);
  Save(store);
  return absl::OkStatus();
}

void SkippedEntries::OnMachineVersionRaised(machine::StoreTransaction& store) {
  if (!refuses_any_) return;
  for (EntrySkip& skip : stored_) skip.is_refusing = false;
  Save(store);
}

void SkippedEntries::Save(machine::StoreTransaction& store) {
  refuses_any_ = std::ranges::any_of(stored_, &EntrySkip::is_refusing);
  const std::string row = EncodeEntrySkips(stored_);
  if (base::AreCostlyChecksOn())
    CHECK(DecodeEntrySkips(row) == stored_) << "a restart would load other skips";
  store.Put(machine::Column::kSystem, kEntrySkipsKey, row);
}

std::optional<EntryToken> SkippedEntries::Refusing(uint64_t call, uint64_t handler) const {
  for (const EntrySkip& skip : stored_) {
    if (skip.is_refusing && (skip.culprit == call || skip.culprit == handler))
      return EntryToken{group_, skip.index, skip.checksum};
  }
  return std::nullopt;
}

std::optional<EntryToken> SkippedEntries::BeginCommand(std::string_view command) {
  if (base::AreCostlyChecksOn())
    CHECK_EQ(refuses_any_, std::ranges::any_of(stored_, &EntrySkip::is_refusing));
  command_ = command;
  if (!refuses_any_) return std::nullopt;
  const uint64_t call = base::Checksum64(command);
  return Refusing(call, call);
}

std::optional<EntryToken> SkippedEntries::BeginStep(const machine::Step& step) {
  if (base::AreCostlyChecksOn())
    CHECK(step_ == nullptr) << "steps nest, so a crash would be blamed on the wrong one";
  step_ = &step;
  thrown_.reset();
  if (!refuses_any_) return std::nullopt;
  const Culprit culprit = CulpritOfStep(step);
  return Refusing(culprit.call, culprit.handler);
}

void SkippedEntries::EndStep(bool has_thrown) {
  if (has_thrown) thrown_ = Running();
  step_ = nullptr;
}

Culprit SkippedEntries::Running() const {
  if (step_ != nullptr) return CulpritOfStep(*step_);
  return thrown_ ? *thrown_ : Culprit{base::Checksum64(command_)};
}

bool SkippedEntries::IsSureToRun(std::string_view command) const {
  if (!foreseen_.empty()) return false;
  if (!refuses_any_) return true;
  const uint64_t call = base::Checksum64(command);
  return !Refusing(call, call);
}

std::vector<EntrySkip> SkippedEntries::Of(const EntryToken& entry) const {
  std::vector<EntrySkip> found;
  for (const std::vector<EntrySkip>* skips : {&stored_, &foreseen_}) {
    for (const EntrySkip& skip : *skips) {
      if (skip.index == entry.index && skip.checksum == entry.checksum &&
          !HasSkipDecidedAt(found, skip.decided_at))
        found.push_back(skip);
    }
  }
  return found;
}

raft::Index SkippedEntries::LastDecision() const {
  raft::Index last;
  for (const std::vector<EntrySkip>* skips : {&stored_, &foreseen_}) {
    for (const EntrySkip& skip : *skips) last = std::max(last, skip.decided_at);
  }
  return last;
}

raft::Index SkippedEntries::SafeToCommit(raft::Index reached, raft::Index commit) const {
  // Stepping back before one skipped entry may lead between another one and its decision.
  for (bool has_moved = true; std::exchange(has_moved, false);) {
    for (const std::vector<EntrySkip>* skips : {&stored_, &foreseen_}) {
      for (const EntrySkip& skip : *skips) {
        if (reached < skip.index || reached >= skip.decided_at || commit < skip.decided_at)
          continue;
        reached = skip.index - 1;
        has_moved = true;
      }
    }
  }
  return reached;
}

}  // namespace lockstep::replica
