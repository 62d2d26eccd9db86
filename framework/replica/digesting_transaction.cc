#include "framework/replica/digesting_transaction.h"

#include <algorithm>
#include <utility>

#include "framework/base/checksum.h"
#include "framework/base/random.h"
#include "framework/base/tunable.h"
#include "framework/machine/program_notes.h"

namespace lockstep::replica {
namespace {

// Up to this many writes, comparing all pairs is faster than sorting.
constexpr limits::Tunable<size_t> kUnsortedWritesMax{"digest.unsorted_writes", 16, 0, 4};
constexpr limits::Tunable<size_t> kReusedWritesMax{"digest.reused_writes", 1024, 0, 8};
// Sorting millions of writes at the end would stall the thread, and so would rehashing one table.
constexpr limits::Tunable<size_t> kSortedWritesMax{"digest.sorted_writes", 8192, 1, 64};
constexpr size_t kFoldedTables = 256;
constexpr uint64_t kDeletedValueHash = 0;

}  // namespace

void DigestingTransaction::BeginEntry(machine::StoreTransaction& below) {
  below_ = &below;
  writes_.clear();
  if (writes_.capacity() > kReusedWritesMax()) writes_.shrink_to_fit();
  folded_.clear();
  folded_sum_ = 0;
  digest_.keys.clear();
}

const EntryDigest& DigestingTransaction::FinishEntry(std::string_view result, bool is_refused) {
  digest_.writes = SumOfLastWrites();
  digest_.result = base::Checksum64(result);
  digest_.is_refused = is_refused;
  return digest_;
}

void DigestingTransaction::Put(machine::Column column, std::string_view key,
                               std::string_view value) {
  Note(column, key, base::Checksum64(key), base::Checksum64(value));
  below_->Put(column, key, value);
}

void DigestingTransaction::Delete(machine::Column column, std::string_view key) {
  Note(column, key, base::Checksum64(key), kDeletedValueHash);
  below_->Delete(column, key);
}

void DigestingTransaction::DeleteRange(machine::Column column, std::string_view begin,
                                       std::string_view end) {
  Note(column, begin, base::Checksum64(begin, base::Checksum64(end)), kDeletedValueHash);
  below_->DeleteRange(column, begin, end);
}

void DigestingTransaction::Note(machine::Column column, std::string_view key, uint64_t key_hash,
                                uint64_t value_hash) {
  if (machine::IsProgramNote(column, key)) return;
  key_hash = base::Mix64(key_hash + static_cast<uint64_t>(column));
  writes_.push_back({key_hash, base::Mix64(key_hash ^ value_hash)});
  digest_.AddKey(column, key, key_hash, value_hash);
  if (writes_.size() > kSortedWritesMax()) FoldWrites();
}

void DigestingTransaction::FoldWrites() {
  folded_.resize(kFoldedTables);
  for (const Write& write : writes_) {
    uint64_t& last = folded_[write.key_hash % kFoldedTables][write.key_hash];
    folded_sum_ += write.row_hash - std::exchange(last, write.row_hash);
  }
  writes_.clear();
}

// A machine that writes the rows of a hash map in iteration order has not diverged.
uint64_t DigestingTransaction::SumOfLastWrites() {
  if (!folded_.empty()) {
    FoldWrites();
    return folded_sum_;
  }
  const bool is_sorted = writes_.size() > kUnsortedWritesMax();
  if (is_sorted) std::ranges::stable_sort(writes_, {}, &Write::key_hash);
  uint64_t sum = 0;
  for (size_t i = 0; i < writes_.size(); ++i) {
    const size_t end = is_sorted ? std::min(i + 2, writes_.size()) : writes_.size();
    size_t later = i + 1;
    while (later < end && writes_[later].key_hash != writes_[i].key_hash) ++later;
    if (later == end) sum += writes_[i].row_hash;
  }
  return sum;
}

}  // namespace lockstep::replica
