#include "kv/partitions/coverage.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_codec.h"
#include "kv/partitions/state/partition_machine.h"

namespace lockstep::ranges {
namespace {

constexpr marks::Mark kMarkUnlistedSupplier{"ranges.backup_differs_from_map"};
constexpr marks::Mark kMarkReleaseUndone{"ranges.backup_uses_released_rows"};
constexpr marks::Mark kMarkPinsLeaveGap{"ranges.backup_pins_leave_gap"};
constexpr marks::Mark kMarkSurvivorLacksKeys{"ranges.backup_of_survivor_lacks_keys"};

// The copy has all versions that the span had at `copy->descriptor.resized_at`.
struct SpanClaim final {
  Span span;
  const PartitionCopy* copy;
  bool is_current;
};

// The newest first.
std::vector<SpanClaim> ClaimsOf(const std::vector<PartitionCopy>& copies) {
  std::vector<SpanClaim> claims;
  for (const PartitionCopy& copy : copies) {
    if (!copy.descriptor.range.is_empty())
      claims.push_back({copy.descriptor.range, &copy, copy.is_current});
    const internal::TransferState& transfer = copy.transfer;
    if (transfer.phase() != internal::TransferState::RELEASED || !transfer.has_leftover() ||
        transfer.has_drop_from())
      continue;
    // Only the target can tell that nothing was written after the release. Transfers may share an
    // id.
    const Span span = Span::Of(transfer.span());
    const auto still_imports = [&](const PartitionCopy& target) {
      return target.is_current && target.transfer.phase() == internal::TransferState::IMPORTING &&
             target.transfer.id() == transfer.id() && Span::Of(target.transfer.span()) == span;
    };
    claims.push_back({span, &copy, std::ranges::any_of(copies, still_imports)});
  }
  std::ranges::sort(claims, std::greater(),
                    [](const SpanClaim& one) { return one.copy->descriptor.resized_at; });
  return claims;
}

}  // namespace

absl::StatusOr<PartitionCopy> ReadCopy(Fiber& fiber, GroupId group, const Descriptor& first,
                                       const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const PartitionState state, PartitionMachine(first).StateOf(fiber, view));
  PartitionCopy copy{group, state.descriptor, state.transfer, state.head.horizon};
  for (const auto& [id, vote] : state.votes.unfinished()) {
    if (!vote.is_committed) copy.oldest_open = std::min(copy.oldest_open, StampOfId(id));
  }
  return copy;
}

std::string EncodeCopy(const PartitionCopy& copy) {
  replica::MemberWriter out;
  out.String(EncodeDescriptor(copy.descriptor));
  out.String(copy.transfer.SerializeAsString());
  out.U64(static_cast<uint64_t>(copy.horizon));
  out.U64(static_cast<uint64_t>(copy.oldest_open));
  return out.Take();
}

absl::StatusOr<PartitionCopy> DecodeCopy(GroupId group, std::string_view bytes) {
  replica::MemberReader in(bytes);
  const std::optional<Descriptor> descriptor = DecodeDescriptor(in.String());
  if (!descriptor) return MalformedRow("descriptor");
  PartitionCopy copy{group, *descriptor};
  const bool has_transfer = copy.transfer.ParseFromString(in.String());
  copy.horizon = static_cast<Stamp>(in.U64());
  copy.oldest_open = static_cast<Stamp>(in.U64());
  if (!has_transfer || !in.done()) return MalformedRow("description");
  return copy;
}

std::vector<CoveredSpan> Cover(const std::vector<Partition>& map,
                               const std::vector<PartitionCopy>& copies, bool is_complete) {
  using State = CoveredSpan::State;
  const std::vector<SpanClaim> claims = ClaimsOf(copies);
  std::set<std::string> bounds;
  for (const SpanClaim& claim : claims) bounds.insert({claim.span.begin, claim.span.end});
  std::vector<CoveredSpan> spans;
  for (const Partition& listed : map) {
    // Otherwise the copy of an earlier owner could hide that the present one is lost.
    const bool has_owner =
        is_complete || std::ranges::any_of(copies, [&](const PartitionCopy& one) {
          return one.group == listed.group && one.is_current;
        });
    std::string begin = listed.range.begin;
    do {
      const auto next = bounds.upper_bound(begin);
      const std::string& end =
          next != bounds.end() && listed.range.Contains(*next) ? *next : listed.range.end;
      CoveredSpan one{{begin, end}, State::kMissing, listed.group, listed.group};
      const auto claim = std::ranges::find_if(
          claims, [&](const SpanClaim& any) { return any.span.Contains(begin); });
      if (claim != claims.end()) {
        one.group = claim->copy->group;
        one.state = claim->is_current && has_owner ? State::kCurrent : State::kOutdated;
        marks::Sometimes(one.group != one.listed, kMarkUnlistedSupplier);
        marks::Sometimes(claim->is_current && claim->span != claim->copy->descriptor.range,
                         kMarkReleaseUndone);
      }
      marks::Sometimes(one.state != State::kCurrent,
                       is_complete ? kMarkPinsLeaveGap : kMarkSurvivorLacksKeys);
      spans.push_back(std::move(one));
      begin = end;
    } while (begin != listed.range.end);
  }
  return spans;
}

absl::Status CheckCoverage(const std::vector<Partition>& map,
                           const std::vector<PartitionCopy>& copies, Stamp stamp) {
  for (const CoveredSpan& one : Cover(map, copies, /*is_complete=*/true)) {
    if (one.state != CoveredSpan::State::kCurrent)
      return absl::UnavailableError("the keys " + Shown(one.span) +
                                    " kept moving between partitions; try again");
  }
  Stamp oldest_open = kNewest;
  for (const PartitionCopy& one : copies) oldest_open = std::min(oldest_open, one.oldest_open);
  for (const PartitionCopy& one : copies) {
    // A sweep also removes the records that tell the outcome of an open vote.
    if (one.horizon <= stamp && one.horizon < oldest_open) continue;
    return absl::UnavailableError(absl::StrCat(
        "group ", one.group.value(),
        " dropped the history that this backup needs, perhaps after a clock jump; try again"));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::ranges
