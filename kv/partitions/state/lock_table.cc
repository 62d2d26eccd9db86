#include "kv/partitions/state/lock_table.h"

#include <algorithm>

#include "framework/base/status_macros.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/state/mutants.h"

namespace lockstep::ranges {
namespace {

bool IsOneKey(const Span& span) {
  return span.end.size() == span.begin.size() + 1 && span.end.back() == '\0' &&
         span.end.starts_with(span.begin);
}

absl::StatusOr<internal::Lock> ParseLock(std::string_view row) {
  internal::Lock lock;
  if (!lock.ParseFromArray(row.data(), static_cast<int>(row.size())) ||
      lock.id().size() != kIdBytes) {
    return MalformedRow("lock");
  }
  return lock;
}

// Two read locks of a transaction with one beginning would be one row, so the longer one stays.
void DropShorterTwins(std::vector<Span>& spans) {
  std::sort(spans.begin(), spans.end(), [](const Span& a, const Span& b) {
    return a.begin != b.begin ? a.begin < b.begin : !b.Covers(a);
  });
  const auto same = [](const Span& a, const Span& b) { return a.begin == b.begin; };
  spans.erase(std::unique(spans.begin(), spans.end(), same), spans.end());
}

}  // namespace

void LockTable::NoteWrite(const std::string& id, Held& held, const std::string& key) {
  writers_[key] = id;
  held.writes.push_back(key);
  ++count_;
}

void LockTable::NoteRead(const std::string& id, Held& held, Span span) {
  if (IsOneKey(span)) {
    key_readers_.emplace(span.begin, id);
  } else {
    range_readers_.insert(id);
  }
  held.reads.push_back(std::move(span));
  ++count_;
}

absl::Status LockTable::LoadRow(const RowPlace& place, std::string_view row) {
  ASSIGN_OR_RETURN(const internal::Lock lock, ParseLock(row));
  Held& held = held_[lock.id()];
  held.stamp = lock.stamp();
  if (place.suffix.starts_with(kWriteLockTag)) {
    NoteWrite(lock.id(), held, place.key);
  } else {
    NoteRead(lock.id(), held, {place.key, lock.value()});
  }
  return absl::OkStatus();
}

std::optional<Blocker> LockTable::FindWriter(const std::string& key, Stamp at) const {
  const auto found = writers_.find(key);
  if (found == writers_.end() || held_.at(found->second).stamp > at) return std::nullopt;
  return Blocker{key, found->second};
}

std::optional<Blocker> LockTable::FindWriter(const Span& span, Stamp at) const {
  for (auto one = writers_.lower_bound(span.begin);
       one != writers_.end() && span.EndsAfter(one->first); ++one) {
    if (held_.at(one->second).stamp <= at) return Blocker{one->first, one->second};
  }
  return std::nullopt;
}

std::optional<Blocker> LockTable::FindReader(const std::string& key) const {
  if (held_.empty()) return std::nullopt;
  const auto first = key_readers_.lower_bound({key, ""});
  if (first != key_readers_.end() && first->first == key) return Blocker{key, first->second};
  for (const std::string& id : range_readers_) {
    const auto has_key = [&](const Span& span) { return span.Contains(key); };
    if (std::ranges::any_of(held_.at(id).reads, has_key)) return Blocker{key, id};
  }
  return std::nullopt;
}

std::optional<Blocker> LockTable::FindReader(const Span& span) const {
  for (const auto& [id, held] : held_) {
    for (const Span& read : held.reads) {
      if (read.Overlaps(span)) return Blocker{std::max(read.begin, span.begin), id};
    }
  }
  return std::nullopt;
}

void LockTable::Take(machine::StoreTransaction& store, const std::string& id, Stamp stamp,
                     const std::string& anchor, const Changes& changes, std::vector<Span> reads) {
  Held& held = held_[id];
  held.stamp = stamp;
  internal::Lock lock;
  lock.set_id(id);
  lock.set_stamp(stamp);
  lock.set_anchor(anchor);
  for (const auto& [key, value] : changes) {
    lock.set_deletes(!value);
    lock.set_value(value.value_or(""));
    store.Put(kOpenRows, TaggedKey(key, kWriteLockTag), lock.SerializeAsString());
    NoteWrite(id, held, key);
  }
  lock.set_deletes(false);
  DropShorterTwins(reads);
  for (Span& span : reads) {
    if (IsOneKey(span) && changes.contains(span.begin)) continue;
    lock.set_value(span.end);
    store.Put(kOpenRows, TaggedKey(span.begin, kReadLockTag, id), lock.SerializeAsString());
    NoteRead(id, held, std::move(span));
  }
}

absl::Status LockTable::Release(Fiber& fiber, machine::StoreTransaction& store,
                                const std::string& id, Stamp commit) {
  const auto found = held_.find(id);
  if (found == held_.end()) return absl::OkStatus();
  const Held& held = found->second;
  size_t written = 0;
  for (const std::string& key : held.writes) {
    const std::string lock_key = TaggedKey(key, kWriteLockTag);
    const bool is_cut = written++ >= 2 && mutant::Enabled(mutant::kM457ResolutionEndsEarly);
    if (commit != 0 && !is_cut) {
      ASSIGN_OR_RETURN(const auto row, store.Get(fiber, kOpenRows, lock_key));
      ASSIGN_OR_RETURN(const internal::Lock lock, ParseLock(row.value_or("")));
      store.Put(kVersions, VersionKey(key, commit),
                EncodeVersion({commit, lock.deletes(), id, lock.value()}));
    }
    store.Delete(kOpenRows, lock_key);
    writers_.erase(key);
  }
  for (const Span& span : held.reads) {
    store.Delete(kOpenRows, TaggedKey(span.begin, kReadLockTag, id));
    key_readers_.erase({span.begin, id});
  }
  range_readers_.erase(id);
  count_ -= held.writes.size() + held.reads.size();
  held_.erase(found);
  return absl::OkStatus();
}

std::vector<std::string> LockTable::holders() const {
  std::vector<std::string> ids;
  ids.reserve(held_.size());
  for (const auto& [id, held] : held_) ids.push_back(id);
  return ids;
}

absl::StatusOr<std::optional<Blocker>> FindWriterInRows(Fiber& fiber,
                                                        const machine::StoreView& view,
                                                        const Span& span, Stamp at) {
  const std::unique_ptr<machine::Iterator> rows = view.NewIterator(kOpenRows);
  for (rows->Seek(fiber, RowsOf(span.begin)); rows->Valid(); rows->Next(fiber)) {
    ASSIGN_OR_RETURN(const RowPlace place, SplitRowKey(rows->key()));
    if (!span.EndsAfter(place.key)) break;
    if (!place.suffix.starts_with(kWriteLockTag)) continue;
    ASSIGN_OR_RETURN(const internal::Lock lock, ParseLock(rows->value()));
    if (lock.stamp() <= at) return std::optional(Blocker{place.key, lock.id()});
  }
  RETURN_IF_ERROR(rows->status());
  return std::optional<Blocker>();
}

}  // namespace lockstep::ranges
