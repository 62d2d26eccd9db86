#include "kv/api/watch/watch_batch.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/proto/rpc.pb.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/range.h"

namespace lockstep::kv {
namespace {

// Pairs of a watcher and an event that one call of Match looks at.
constexpr limits::Tunable<size_t> kMatchedPairsMax{"watch.matched_pairs", 100'000, 1, 8};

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
    ASSIGN_OR_RETURN(event.previous, DecodeChange(found.previous, *event.change.previous));
  }
  return batch;
}

size_t WatchBatch::Match(const WatcherGroup& group, size_t first, size_t events_max,
                         fiber::ListLink& due) const {
  size_t pairs = 0;
  for (size_t event = first; event < events_.size(); ++event) {
    const int64_t revision = events_[event].revision.main;
    if (pairs >= events_max && revision != events_[event - 1].revision.main) return event;
    if (pairs >= kMatchedPairsMax()) {
      group.VisitAll([&](Watcher& watcher) {
        watcher.Forget();
        watcher.due.InsertBefore(due);
      });
      break;
    }
    const Change& change = events_[event].change;
    group.index().Visit(change.key, [&](Watcher& watcher) {
      ++pairs;
      if (!Wants(watcher, revision, change.is_tombstone)) return;
      if (!watcher.due.linked()) watcher.due.InsertBefore(due);
      watcher.events.push_back(static_cast<uint32_t>(event));
    });
  }
  return events_.size();
}

std::span<const uint32_t> WatchBatch::Candidates(const Watcher& watcher) {
  if (events_.empty() || watcher.next > events_.back().revision.main) return {};
  const auto key_of = [this](uint32_t event) { return events_[event].change.key; };
  if (by_key_.empty()) {
    by_key_.resize(events_.size());
    std::iota(by_key_.begin(), by_key_.end(), 0U);
    std::ranges::stable_sort(by_key_, {}, key_of);
  }
  const KeyRange range(watcher.wish.key, watcher.wish.range_end);
  const auto begin = std::ranges::lower_bound(by_key_, range.begin(), {}, key_of);
  return {begin, std::partition_point(begin, by_key_.end(), [&](uint32_t event) {
            return range.EndsAfter(key_of(event));
          })};
}

size_t WatchBatch::MatchOne(Watcher& watcher, size_t first) {
  const std::span<const uint32_t> candidates = Candidates(watcher);
  for (const uint32_t event : candidates) {
    if (event >= first && Wants(watcher, revision(event), events_[event].change.is_tombstone))
      watcher.events.push_back(event);
  }
  if (!std::ranges::is_sorted(watcher.events)) std::ranges::sort(watcher.events);
  return candidates.size();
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
