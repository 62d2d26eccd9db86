#include "kv/api/watch/watch_batch.h"

#include <algorithm>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/range.h"

namespace lockstep::kv {
namespace {

bool Wants(const Watcher& watcher, int64_t revision, bool is_delete) {
  const WatchWish& wish = watcher.wish;
  return revision >= watcher.next && !(is_delete ? wish.without_deletes : wish.without_puts);
}

}  // namespace

absl::StatusOr<WatchBatch> WatchBatch::Decode(std::string outcome) {
  WatchBatch batch;
  batch.outcome_ = std::make_unique<const std::string>(std::move(outcome));
  ASSIGN_OR_RETURN(const Outcome decoded, DecodeOutcome(*batch.outcome_));
  if (!decoded.ok()) return absl::InternalError(std::string(decoded.body));
  ASSIGN_OR_RETURN(batch.page_, DecodeChangePage(decoded.body));
  batch.events_.reserve(batch.page_.changes.size());
  for (const FoundChange& found : batch.page_.changes) {
    Event& event = batch.events_.emplace_back();
    event.revision = found.revision;
    ASSIGN_OR_RETURN(event.change, DecodeChange(found.row, found.revision));
    if (found.previous.empty()) continue;
    const Revision previous = *event.change.previous;
    if (previous.main == found.revision.main && event.change.is_tombstone) {
      // A put after a deletion has no link to the older version, but the key's first change has.
      const auto begin = std::ranges::lower_bound(
          batch.events_, previous.main, {}, [](const Event& one) { return one.revision.main; });
      event.previous = std::find_if(begin, batch.events_.end(), [&](const Event& one) {
                         return one.change.key == event.change.key;
                       })->previous;
    } else if (previous.main == found.revision.main) {
      event.previous = batch.PreviousAt(previous);
    } else {
      ASSIGN_OR_RETURN(event.previous, DecodeChange(found.previous, previous));
    }
  }
  return batch;
}

// A transaction may change a key twice. The version before both is what clients are told with each,
// as etcd does.
std::optional<Change> WatchBatch::PreviousAt(Revision revision) const {
  const auto found =
      std::lower_bound(events_.begin(), events_.end(), revision,
                       [](const Event& event, Revision wanted) { return event.revision < wanted; });
  CHECK(found != events_.end() && found->revision == revision);
  return found->previous;
}

size_t WatchBatch::Match(const WatcherIndex& index, size_t first, size_t events_max,
                         fiber::ListLink& due) const {
  size_t noted = 0;
  for (size_t event = first; event < events_.size(); ++event) {
    const int64_t revision = events_[event].revision.main;
    if (noted >= events_max && revision != events_[event - 1].revision.main) return event;
    const Change& change = events_[event].change;
    index.Visit(change.key, [&](Watcher& watcher) {
      if (!Wants(watcher, revision, change.is_tombstone)) return;
      if (!watcher.due.linked()) watcher.due.InsertBefore(due);
      watcher.events.push_back(static_cast<uint32_t>(event));
      ++noted;
    });
  }
  return events_.size();
}

void WatchBatch::VisitWanting(const WatcherIndex& index, size_t event,
                              absl::FunctionRef<void(Watcher&)> visit) const {
  const Change& change = events_[event].change;
  index.Visit(change.key, [&](Watcher& watcher) {
    if (Wants(watcher, revision(event), change.is_tombstone)) visit(watcher);
  });
}

std::string_view WatchBatch::Encoded(size_t number, bool with_previous) {
  Event& event = events_[number];
  const bool is_full = with_previous && event.previous.has_value();
  std::string& encoded = is_full ? event.full : event.plain;
  if (encoded.empty()) encoded = Encode(event, is_full);
  return encoded;
}

// A message that has nothing but this event: what is written one after the other is one message.
std::string WatchBatch::Encode(const Event& event, bool with_previous) {
  etcdserverpb::WatchResponse response;
  mvccpb::Event& out = *response.add_events();
  if (event.change.is_tombstone) {
    out.set_type(mvccpb::Event::DELETE);
    out.mutable_kv()->set_key(event.change.key.data(), event.change.key.size());
    out.mutable_kv()->set_mod_revision(event.revision.main);
  } else {
    FillKeyValue(event.change.key, event.change.record, *out.mutable_kv());
  }
  if (with_previous) {
    FillKeyValue(event.previous->key, event.previous->record, *out.mutable_prev_kv());
  }
  return response.SerializeAsString();
}

}  // namespace lockstep::kv
