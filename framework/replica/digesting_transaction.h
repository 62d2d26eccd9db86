// DigestingTransaction: passes a state machine's calls to the store and hashes its writes.
#ifndef LOCKSTEP_FRAMEWORK_REPLICA_DIGESTING_TRANSACTION_H_
#define LOCKSTEP_FRAMEWORK_REPLICA_DIGESTING_TRANSACTION_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "framework/machine/ordered_store.h"
#include "framework/replica/entry_digest.h"

namespace lockstep::replica {

// Owned by the Applier, which keeps it between batches to reuse its buffers.
class DigestingTransaction final : public machine::StoreTransaction {
 public:
  // Call this before anything else is done for an entry.
  void BeginEntry(machine::StoreTransaction& below);
  // The reference is valid until the next BeginEntry.
  const EntryDigest& FinishEntry(std::string_view result, bool is_refused);

  void Put(machine::Column column, std::string_view key, std::string_view value) override;
  void Delete(machine::Column column, std::string_view key) override;
  void DeleteRange(machine::Column column, std::string_view begin, std::string_view end) override;

  absl::StatusOr<std::optional<std::string>> Get(Fiber& fiber, machine::Column column,
                                                 std::string_view key) const override {
    return below_->Get(fiber, column, key);
  }
  absl::StatusOr<std::vector<std::optional<std::string>>> GetMany(
      Fiber& fiber, machine::Column column, const std::vector<std::string>& keys) const override {
    return below_->GetMany(fiber, column, keys);
  }
  std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
    return below_->NewIterator(column);
  }
  absl::StatusOr<std::vector<machine::Row>> ReadRows(Fiber& fiber, machine::Column column,
                                                     std::string_view from,
                                                     size_t bytes_max) const override {
    return below_->ReadRows(fiber, column, from, bytes_max);
  }

 private:
  struct Write {
    uint64_t key_hash = 0;
    uint64_t row_hash = 0;
  };

  void Note(machine::Column column, std::string_view key, uint64_t key_hash, uint64_t value_hash);
  void FoldWrites();
  uint64_t SumOfLastWrites();

  machine::StoreTransaction* below_ = nullptr;
  std::vector<Write> writes_;
  // The earlier writes of a large entry: row hashes by key hash, and their sum. Never iterated.
  std::vector<absl::flat_hash_map<uint64_t, uint64_t>> folded_;
  uint64_t folded_sum_ = 0;
  EntryDigest digest_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_REPLICA_DIGESTING_TRANSACTION_H_
