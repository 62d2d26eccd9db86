#include "kv/state/invariants.h"

#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/compaction.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/value_layout.h"

namespace lockstep::kv {
namespace {

using machine::Column;

absl::Status Broken(const char* what, std::string_view key, Revision revision) {
  return absl::InternalError(absl::StrCat(what, ": key \"", absl::CEscape(std::string(key)),
                                          "\" at revision ", revision.main, ".", revision.sub));
}

// Reads all columns into one picture and compares its parts.
class KeySpaceCheck final {
 public:
  explicit KeySpaceCheck(const machine::StoreView& view) : view_(view) {}

  absl::Status Run(Fiber& fiber) {
    ASSIGN_OR_RETURN(head_, ReadHead(fiber, view_));
    ASSIGN_OR_RETURN(sweep_, SweepPosition(fiber, view_));
    ASSIGN_OR_RETURN(layout_, ValueLayout::Read(fiber, view_));
    RETURN_IF_ERROR(ReadChanges(fiber));
    RETURN_IF_ERROR(ReadPrimary(fiber));
    RETURN_IF_ERROR(ReadBlocks(fiber));
    RETURN_IF_ERROR(CompareLeases(fiber));
    return CompareVersions();
  }

 private:
  // A row of kIndex, without its value.
  struct Stored final {
    std::string key;
    bool is_tombstone = false;
    std::optional<Revision> previous;
    std::optional<Revision> block;
  };

  absl::Status ReadChanges(Fiber& fiber) {
    auto rows = view_.NewIterator(Column::kIndex);
    int64_t time_ms = 1;
    for (rows->Seek(fiber, RevisionKey({})); rows->Valid() && rows->key() < kRevisionsEnd;
         rows->Next(fiber)) {
      ASSIGN_OR_RETURN(const Revision at, DecodeRevisionKey(rows->key()));
      ASSIGN_OR_RETURN(const Change change, DecodeChange(rows->value(), at));
      if (at.main > head_.revision) return Broken("the future", change.key, at);
      if (head_.gap.Contains(at.main)) return Broken("a skipped revision", change.key, at);
      if (head_.time_ms != 0 && at.main >= head_.timed_from) {
        if (change.time_ms < std::exchange(time_ms, change.time_ms) ||
            change.time_ms > head_.time_ms)
          return Broken("a time out of order", change.key, at);
      }
      const Record& record = change.record;
      if (!change.is_tombstone &&
          (record.version < 1 || record.create < kFirstRevision + 1 || record.create > at.main)) {
        return Broken("an impossible version", change.key, at);
      }
      if (at < sweep_ && change.is_tombstone) return Broken("unswept tombstone", change.key, at);
      // An imported deletion at the compacted revision is only an event.
      if (change.is_tombstone && !change.previous && !change.block && at.main <= head_.compacted)
        continue;
      if (change.is_tombstone && !(change.previous.has_value() && change.block.has_value())) {
        return Broken("a tombstone of nothing", change.key, at);
      }
      stored_[at] = {std::string(change.key), change.is_tombstone, change.previous, change.block};
    }
    return rows->status();
  }

  absl::Status ReadPrimary(Fiber& fiber) {
    auto rows = view_.NewIterator(Column::kPrimary);
    for (rows->Seek(fiber, PrimaryKey("")); rows->Valid() && rows->key() < kUserKeysEnd;
         rows->Next(fiber)) {
      const std::string key(rows->key().substr(1));
      ASSIGN_OR_RETURN(const Newest newest, DecodeNewest(rows->value()));
      const Revision at = newest.record.mod;
      ASSIGN_OR_RETURN(const auto row, view_.Get(fiber, Column::kIndex, RevisionKey(at)));
      if (!row.has_value()) return Broken("a newest version that no change made", key, at);
      ASSIGN_OR_RETURN(const Change change, DecodeChange(*row, at));
      if (change.key != key || change.is_tombstone || !Equal(change.record, newest.record)) {
        return Broken("a newest version that is not its change's", key, at);
      }
      RETURN_IF_ERROR(CheckLayout(key, newest.record));
      ASSIGN_OR_RETURN(const Revisions older, DecodeOlder(at, newest.older));
      if (older.size() != newest.older_count || older.size() >= kOlderMax) {
        return Broken("a wrong number of older versions", key, at);
      }
      living_.insert(key);
      if (newest.record.lease != 0) leased_.emplace(newest.record.lease, key);
      std::set<Revision>& known = known_[key];
      known.insert(older.begin(), older.end());
      known.insert(at);
    }
    return rows->status();
  }

  absl::Status CheckLayout(std::string_view key, const Record& record) const {
    if (record.unread_bytes > 0 && !layout_.is_separating()) {
      return Broken("a row that older members cannot read", key, record.mod);
    }
    if (record.value.size() > layout_.inline_bytes_max() && layout_.HasMigrated(key)) {
      return Broken("a large value that is stored twice", key, record.mod);
    }
    return absl::OkStatus();
  }

  // `b` may have only the size of its value.
  static bool Equal(const Record& a, const Record& b) {
    return a.mod == b.mod && a.create == b.create && a.version == b.version && a.lease == b.lease &&
           (b.unread_bytes > 0 ? a.value.size() == b.unread_bytes : a.value == b.value);
  }

  absl::Status ReadBlocks(Fiber& fiber) {
    auto rows = view_.NewIterator(Column::kHistory);
    for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
      ASSIGN_OR_RETURN(const HistoryPlace place, DecodeHistoryKey(rows->key()));
      ASSIGN_OR_RETURN(const Revisions block, DecodeBlock(rows->value()));
      if (block.back() != place.revision) return Broken("misplaced", place.key, place.revision);
      if (block.size() > kOlderMax + 1) return Broken("too long", place.key, place.revision);
      for (const Revision& one : block) {
        if (!known_[place.key].insert(one).second) return Broken("known twice", place.key, one);
      }
      blocks_.insert({place.key, place.revision});
    }
    return rows->status();
  }

  // Keys and leases know each other, and every lease knows its end or that it has none yet.
  absl::Status CompareLeases(Fiber& fiber) const {
    if (head_.lease_time == kNeverLeased && leased_.empty()) return absl::OkStatus();
    ASSIGN_OR_RETURN(const auto attached, AllAttachedKeys(fiber, view_));
    for (const auto& one : attached) {
      if (!leased_.contains(one)) return Broken("a key without its lease", one.second, {});
    }
    if (attached.size() != leased_.size()) {
      return absl::InternalError("a key that its lease does not know");
    }
    std::set<int64_t> leases;
    std::set<int64_t> counted_from;
    RETURN_IF_ERROR(VisitLeaseRows(fiber, view_, [&](int64_t id, const LeaseRow& row) {
      leases.insert(id);
      if (row.since != head_.lease_time) counted_from.insert(row.since);
    }));
    for (const auto& [lease, key] : leased_) {
      if (!leases.contains(lease)) return Broken("a lease that does not exist", key, {});
    }
    ASSIGN_OR_RETURN(const LeaseGrace grace, ReadLeaseGrace(fiber, view_));
    if (grace.resumed_at > head_.lease_time) return absl::InternalError("an outage in the future");
    std::set<int64_t> ticks;
    RETURN_IF_ERROR(
        VisitLeaseUntils(fiber, view_, [&](int64_t since, int64_t) { ticks.insert(since); }));
    if (ticks == counted_from) return absl::OkStatus();
    return absl::InternalError("ticks that are not those that leases count from");
  }

  // Every stored version is known to its key, what a key knows is stored or was swept, and a block
  // is there until the change that wrote it is swept.
  absl::Status CompareVersions() {
    for (const auto& [key, known] : known_) RETURN_IF_ERROR(CompareKey(key, known));
    for (const auto& [at, version] : stored_) {
      const auto known = known_.find(version.key);
      if (known == known_.end() || !known->second.contains(at)) {
        return Broken("a change that its key does not know", version.key, at);
      }
      if (!version.block.has_value()) continue;
      const bool is_there = blocks_.erase({version.key, *version.block}) != 0;
      if (is_there != (at >= sweep_)) {
        return Broken(is_there ? "an unswept block" : "a missing block", version.key, at);
      }
    }
    if (blocks_.empty()) return absl::OkStatus();
    return Broken("a block that no change wrote", blocks_.begin()->first, blocks_.begin()->second);
  }

  absl::Status CompareKey(const std::string& key, const std::set<Revision>& known) const {
    std::optional<Revision> before;
    for (auto it = known.begin(); it != known.end(); before = *it++) {
      const auto next = std::next(it);
      const bool is_newest = next == known.end();
      // A version leaves when the sweep passes its successor, a tombstone when it passes itself.
      const bool is_replaced = !is_newest && *next < sweep_;
      const auto stored = stored_.find(*it);
      if (stored == stored_.end()) {
        if (is_replaced || (*it < sweep_ && !(is_newest && living_.contains(key)))) continue;
        return Broken("a missing version", key, *it);
      }
      const Stored& version = stored->second;
      if (version.key != key) return Broken("another key's version", key, *it);
      if (is_replaced) return Broken("an unswept version", key, *it);
      if (is_newest && version.is_tombstone == living_.contains(key)) {
        return Broken("deleted without a trace", key, *it);
      }
      if (version.previous.has_value() && before.has_value() && *version.previous != *before) {
        return Broken("a wrong predecessor", key, *it);
      }
    }
    return absl::OkStatus();
  }

  const machine::StoreView& view_;
  Head head_;
  ValueLayout layout_;
  Revision sweep_;
  std::map<Revision, Stored> stored_;
  std::map<std::string, std::set<Revision>> known_;  // what rows and blocks of the keys name
  std::set<std::string> living_;
  std::set<std::pair<int64_t, std::string>> leased_;
  std::set<std::pair<std::string, Revision>> blocks_;
};

}  // namespace

absl::Status CheckKeySpace(Fiber& fiber, const machine::StoreView& view) {
  return KeySpaceCheck(view).Run(fiber);
}

}  // namespace lockstep::kv
