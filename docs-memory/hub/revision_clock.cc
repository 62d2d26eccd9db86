#include "docs-memory/hub/revision_clock.h"

#include <algorithm>
#include <string>
#include <utility>

#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/store/record.h"
#include "docs-memory/store/revision.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Writes wait for the migration. A larger hub assumes the newest revision that it would accept.
constexpr size_t kMigratedBytesMax = size_t{32} << 20;

absl::StatusOr<uint64_t> NewestRevisionMs(Fiber& fiber, const machine::StoreView& view,
                                          int64_t now_ms) {
  uint64_t newest = 0;
  const auto row = view.NewIterator(machine::Column::kPrimary);
  const std::string scopes = ScopeKey("");
  for (row->Seek(fiber, scopes); row->Valid() && row->key().starts_with(scopes); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubScope scope, DecodeHubScope(row->value()));
    newest = std::max(newest, scope.grave.ms);
  }
  RETURN_IF_ERROR(row->status());
  size_t bytes = 0;
  const std::string documents = HubDocumentPrefix("");
  for (row->Seek(fiber, documents); row->Valid() && row->key().starts_with(documents);
       row->Next(fiber)) {
    bytes += row->value().size();
    if (bytes > kMigratedBytesMax) return std::max(newest, RevisionMsLimit(now_ms));
    ASSIGN_OR_RETURN(const HubDocument document, DecodeHubDocument(row->value()));
    for (const Head& head : document.heads.all) newest = std::max(newest, head.rev.ms);
  }
  RETURN_IF_ERROR(row->status());
  return newest;
}

}  // namespace

absl::StatusOr<RevisionClock> RevisionClock::Open(Fiber& fiber, machine::ApplyContext& context) {
  RevisionClock clock;
  clock.entry_ms_ = (context.time() - WallTime()) / Milliseconds(1);
  if (context.machine_version() < kHubRevisionClockVersion) return clock;
  clock.store_ = &context.store();
  ASSIGN_OR_RETURN(const auto row,
                   clock.store_->Get(fiber, machine::Column::kPrimary, kRevisionClockKey));
  if (!row) return clock;
  if (row->size() != 16) return absl::DataLossError("hub: the revision clock is corrupt");
  clock.lead_ms_ = static_cast<int64_t>(FromBigEndian(row->substr(0, 8)));
  clock.newest_ms_ = static_cast<int64_t>(FromBigEndian(row->substr(8)));
  clock.Note(clock.newest_ms_);
  return clock;
}

absl::Status RevisionClock::Migrate(Fiber& fiber, machine::ApplyContext& context) {
  ASSIGN_OR_RETURN(RevisionClock clock, Open(fiber, context));
  ASSIGN_OR_RETURN(const uint64_t newest, NewestRevisionMs(fiber, context.store(), clock.now_ms()));
  clock.Note(static_cast<int64_t>(newest));
  return absl::OkStatus();
}

void RevisionClock::Note(int64_t revision_ms) {
  const bool is_ahead = revision_ms > static_cast<int64_t>(RevisionMsLimit(now_ms()));
  if (store_ == nullptr || (!is_ahead && revision_ms <= newest_ms_)) return;
  newest_ms_ = revision_ms;
  if (is_ahead) lead_ms_ = newest_ms_ - entry_ms_;
  if (base::AreCostlyChecksOn()) {
    CHECK(std::cmp_less_equal(revision_ms, RevisionMsLimit(now_ms())))
        << "the hub would refuse the successors of an existing revision";
  }
  store_->Put(machine::Column::kPrimary, kRevisionClockKey,
              BigEndian64(static_cast<uint64_t>(lead_ms_)) +
                  BigEndian64(static_cast<uint64_t>(newest_ms_)));
}

}  // namespace lockstep::docs
