#include "kv/undo/partition_history.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::undo {
namespace {

constexpr int64_t kStampsPerMillisecond = 1'000'000;
constexpr size_t kKeysOfOneRead = 512;

absl::Status ExplainOldHistory(const absl::Status& status) {
  if (!absl::IsOutOfRange(status)) return status;
  return absl::OutOfRangeError(
      "the partitions' history does not reach back that far. It lasts partitions/history-seconds, "
      "and begins anew with a restore or a repair. Try a later --since, or name the log archive "
      "with --archive");
}

// The keys of the feed that are not visited yet. The feed may have more changes of the last one.
struct FedKeys final {
  void Add(ranges::Change change, int64_t until) {
    if (keys.empty() || keys.back().key != change.key) {
      keys.push_back({.key = change.key});
      values.emplace_back();
    }
    ChangedKey& key = keys.back();
    key.newest = ChangeAtStamp(change.stamp, !change.value.has_value());
    if (change.stamp <= until) {
      if (key.changed.revision != 0) key.earlier.insert(key.earlier.begin(), key.changed);
      if (key.earlier.size() > kEarlierChangesListed) key.earlier.pop_back();
      key.changed = key.newest;
    }
    values.back() = std::move(change.value);
  }

  std::vector<ChangedKey> keys;
  std::vector<std::optional<std::string>> values;  // the newest of each
};

}  // namespace

ranges::Stamp StampBefore(int64_t time_ms) {
  return std::min(time_ms, ranges::kNewest / kStampsPerMillisecond) * kStampsPerMillisecond - 1;
}

Change ChangeAtStamp(ranges::Stamp stamp, bool is_deletion) {
  return {stamp, stamp / kStampsPerMillisecond, is_deletion};
}

absl::StatusOr<Present> PartitionHistory::ReadPresent(Fiber& fiber) {
  ASSIGN_OR_RETURN(const ranges::Transaction begun, client_.Begin(fiber));
  return Present{begun.read_stamp(), begun.read_stamp() / kStampsPerMillisecond};
}

absl::StatusOr<int64_t> PartitionHistory::RevisionBefore(Fiber& /*fiber*/, int64_t time_ms) {
  return StampBefore(time_ms);
}

absl::Status PartitionHistory::Scan(Fiber& fiber, const Span& span, Window window, Visitor visit) {
  ASSIGN_OR_RETURN(const Present present, ReadPresent(fiber));
  scanned_until_ = present.revision;
  ranges::ChangeCursor cursor{.range = span, .after = window.after};
  FedKeys fed;
  for (bool is_over = false; !is_over;) {
    auto page = client_.ReadChanges(fiber, cursor, {.until = present.revision});
    RETURN_IF_ERROR(ExplainOldHistory(page.status()));
    for (ranges::Change& change : *page) fed.Add(std::move(change), window.until);
    is_over = cursor.resume.empty();
    const size_t complete = fed.keys.size() - (is_over || fed.keys.empty() ? 0 : 1);
    std::vector<size_t> places;
    std::vector<std::string> names;
    for (size_t i = 0; i < complete; ++i) {
      if (fed.keys[i].changed.revision == 0) continue;
      places.push_back(i);
      names.push_back(fed.keys[i].key);
    }
    RETURN_IF_ERROR(ReadKeys(fiber, names, window.after, [&](size_t index, ranges::Row* old) {
      ChangedKey& key = fed.keys[places[index]];
      if (old != nullptr) {
        key.has_old_value = fed.values[places[index]] == old->value;
        key.old = {std::move(old->value), old->stamp};
      }
      return visit(std::move(key));
    }));
    fed.keys.erase(fed.keys.begin(), fed.keys.begin() + static_cast<ptrdiff_t>(complete));
    fed.values.erase(fed.values.begin(), fed.values.begin() + static_cast<ptrdiff_t>(complete));
  }
  return absl::OkStatus();
}

absl::Status PartitionHistory::ReadKeys(Fiber& fiber, const std::vector<std::string>& keys,
                                        ranges::Stamp stamp, RowVisitor visit) {
  size_t count_max = kKeysOfOneRead;
  for (size_t done = 0; done < keys.size();) {
    const auto some = std::span(keys).subspan(done, std::min(count_max, keys.size() - done));
    auto read = client_.Read(fiber, {some.begin(), some.end()}, stamp);
    // The values are too large for one response.
    if (absl::IsInvalidArgument(read.status()) && some.size() > 1) {
      count_max = some.size() / 2;
      continue;
    }
    RETURN_IF_ERROR(ExplainOldHistory(read.status()));
    for (const std::string& key : some) {
      const auto row = std::ranges::lower_bound(read->rows, key, {}, &ranges::Row::key);
      RETURN_IF_ERROR(visit(done++, row != read->rows.end() && row->key == key ? &*row : nullptr));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> PartitionHistory::HadNewest(Fiber& fiber,
                                                 const std::map<std::string, ChangedKey>& keys,
                                                 ranges::Stamp stamp) {
  bool is_same = true;
  for (const auto some : keys | std::views::keys | std::views::chunk(kKeysOfOneRead)) {
    const auto names = std::ranges::to<std::vector<std::string>>(some);
    RETURN_IF_ERROR(ReadKeys(fiber, names, stamp, [&](size_t index, const ranges::Row* row) {
      const Change& newest = keys.at(names[index]).newest;
      is_same &= (row == nullptr ? 0 : row->stamp) == (newest.is_deletion ? 0 : newest.revision);
      return absl::OkStatus();
    }));
  }
  return is_same;
}

absl::StatusOr<bool> PartitionHistory::Apply(Fiber& fiber, std::span<const Write> writes) {
  bool has_changed = false;
  const auto committed = client_.Run(fiber, [&](ranges::Transaction& transaction) -> absl::Status {
    ASSIGN_OR_RETURN(const std::vector<WriteState> states,
                     CheckAt(fiber, writes, transaction.read_stamp()));
    has_changed = std::ranges::count(states, WriteState::kPending) < std::ssize(states);
    if (has_changed) return absl::CancelledError("a key has changed");
    for (const Write& write : writes) {
      transaction.NoteRead(write.key);
      write.value ? transaction.Put(write.key, *write.value) : transaction.Delete(write.key);
    }
    return absl::OkStatus();
  });
  if (has_changed) return false;
  RETURN_IF_ERROR(committed.status());
  return true;
}

absl::StatusOr<std::vector<WriteState>> PartitionHistory::Check(Fiber& fiber,
                                                                std::span<const Write> writes) {
  ASSIGN_OR_RETURN(const Present present, ReadPresent(fiber));
  return CheckAt(fiber, writes, present.revision);
}

absl::StatusOr<std::set<std::string>> PartitionHistory::FindChangedSinceScan(
    Fiber& fiber, std::span<const Write> writes, ranges::Stamp stamp) {
  std::set<std::string> missing;
  for (const Write& write : writes) {
    if (write.deleted_at != 0) missing.insert(write.key);
  }
  std::set<std::string> changed;
  if (missing.empty() || stamp <= scanned_until_) return changed;
  ranges::ChangeCursor cursor{.range = {*missing.begin(), *missing.rbegin() + '\0'},
                              .after = scanned_until_};
  do {
    const auto page = client_.ReadChanges(fiber, cursor, {.until = stamp});
    // The old values may exist nowhere else by now, so they are written anyway.
    if (absl::IsOutOfRange(page.status())) break;
    RETURN_IF_ERROR(page.status());
    for (const ranges::Change& change : *page) {
      if (missing.contains(change.key)) changed.insert(change.key);
    }
  } while (!cursor.resume.empty());
  return changed;
}

absl::StatusOr<std::vector<WriteState>> PartitionHistory::CheckAt(Fiber& fiber,
                                                                  std::span<const Write> writes,
                                                                  ranges::Stamp stamp) {
  std::vector<std::string> keys;
  for (const Write& write : writes) keys.push_back(write.key);
  ASSIGN_OR_RETURN(const std::set<std::string> changed, FindChangedSinceScan(fiber, writes, stamp));
  std::vector<WriteState> states;
  RETURN_IF_ERROR(ReadKeys(fiber, keys, stamp, [&](size_t index, const ranges::Row* row) {
    const Write& write = writes[index];
    const bool is_pending = (row == nullptr ? 0 : row->stamp) == write.expected_revision &&
                            !changed.contains(write.key);
    states.push_back(is_pending
                         ? WriteState::kPending
                         : StateAfterChange(write, row == nullptr ? nullptr : &row->value, 0));
    return absl::OkStatus();
  }));
  return states;
}

// Their quota refuses single commits, and raises no alarm.
absl::StatusOr<std::optional<int64_t>> PartitionHistory::ReadRoom(Fiber& /*fiber*/) {
  return std::optional<int64_t>();
}

std::string PartitionHistory::Describe(const Change& change) const {
  return absl::StrCat("stamp ", change.revision, " (",
                      FormatMillis(change.revision / kStampsPerMillisecond), ")");
}

}  // namespace lockstep::undo
