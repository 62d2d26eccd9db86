// RecordingContext: an entry whose changes to the service's rows are noted, for replays and tests.
#ifndef LOCKSTEP_FRAMEWORK_RECOVERY_RECORDING_CONTEXT_H_
#define LOCKSTEP_FRAMEWORK_RECOVERY_RECORDING_CONTEXT_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/machine/forwarding.h"

namespace lockstep::replica {

// Borrows its arguments. REQUIRES: the store is in memory, so that no read suspends or fails.
class RecordingContext final : public machine::ForwardingContext,
                               private machine::StoreTransaction {
 public:
  using Change = machine::AppliedCommand::Change;

  RecordingContext(Fiber& fiber, machine::ApplyContext& entry)
      : ForwardingContext(entry), fiber_(fiber), below_(entry.store()) {}

  machine::StoreTransaction& store() override { return *this; }
  // Leaves out the rows that are as they were.
  std::vector<Change> Changes() const {
    std::vector<Change> changes;
    for (const auto& [place, before] : before_) {
      std::optional<std::string> after = Get(fiber_, place.first, place.second).value();
      if (after != before) changes.push_back({place.first, place.second, before, std::move(after)});
    }
    return changes;
  }

 private:
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    return below_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return below_.NewIterator(column);
  }
  void Put(machine::Column column, std::string_view key, std::string_view value) override {
    Note(column, key);
    below_.Put(column, key, value);
  }
  void Delete(machine::Column column, std::string_view key) override {
    Note(column, key);
    below_.Delete(column, key);
  }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    const auto row = NewIterator(column);
    for (row->Seek(fiber_, begin); row->Valid() && row->key() < end; row->Next(fiber_))
      Note(column, row->key());
    below_.DeleteRange(column, begin, end);
  }
  void Note(machine::Column column, std::string_view key) {
    if (column == machine::Column::kSystem) return;
    const auto [row, is_first] = before_.try_emplace({column, std::string(key)});
    if (is_first) row->second = Get(fiber_, column, key).value();
  }

  Fiber& fiber_;
  machine::StoreTransaction& below_;
  std::map<std::pair<machine::Column, std::string>, std::optional<std::string>> before_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_RECOVERY_RECORDING_CONTEXT_H_
