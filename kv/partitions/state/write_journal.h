// WriteJournal: the keys of the versions and records that recent entries wrote.
//
// Rows are ordered by key, so finding the new ones would take a scan. The journal is in memory and
// not replicated. It records only while queries keep asking for it.
#ifndef LOCKSTEP_KV_PARTITIONS_STATE_WRITE_JOURNAL_H_
#define LOCKSTEP_KV_PARTITIONS_STATE_WRITE_JOURNAL_H_

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "framework/machine/ordered_store.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

class WriteJournal final {
 public:
  struct Write final {
    Stamp time = 0;  // of the entry. A resolved lock makes a version that is older
    bool is_record = false;
    std::string row_key;
  };

  // Starts recording, or prolongs it. `now`: of the last command.
  void Keep(Stamp now);
  // An export fails if the journal overflows, so it gets more room.
  void set_is_exporting(bool is_exporting) { is_exporting_ = is_exporting; }
  void Note(Stamp time, machine::Column column, std::string_view row_key, size_t value_bytes);

  // All writes of later entries are here. REQUIRES: Keep was called since the last suspension.
  Stamp since() const { return since_; }
  // In log order.
  const std::deque<Write>& writes() const { return writes_; }
  size_t FirstAfter(Stamp time) const;
  // Of all versions, recorded or not.
  uint64_t written_bytes() const { return written_bytes_; }

 private:
  std::deque<Write> writes_;
  size_t bytes_ = 0;
  bool is_exporting_ = false;
  Stamp since_ = 0;
  Stamp kept_until_ = 0;  // 0: it does not record
  uint64_t written_bytes_ = 0;
};

// Passes everything on to a transaction, and notes its puts. Borrows its arguments.
class JournalingTransaction final : public machine::StoreTransaction {
 public:
  JournalingTransaction(machine::StoreTransaction& below, WriteJournal& journal, Stamp time)
      : below_(below), journal_(journal), time_(time) {}

  void Put(machine::Column column, std::string_view key, std::string_view value) override {
    journal_.Note(time_, column, key, value.size());
    below_.Put(column, key, value);
  }
  void Delete(machine::Column column, std::string_view key) override { below_.Delete(column, key); }
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override {
    below_.DeleteRange(column, begin, end);
  }
  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    return below_.Get(fiber, column, key);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return below_.NewIterator(column);
  }

 private:
  machine::StoreTransaction& below_;
  WriteJournal& journal_;
  const Stamp time_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_STATE_WRITE_JOURNAL_H_
