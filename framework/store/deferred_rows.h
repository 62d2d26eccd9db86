// DeferredRows: committed rows of one group's Column::kSystem that RocksDB does not have yet.
//
// Every batch overwrites the same few rows: the applied index, the sessions, the state machine's
// head. They are most of what a small batch writes. Here they are overwritten in place, and the
// store writes the last value of each before it flushes. docs/decisions/0054 has the reasons.
#ifndef LOCKSTEP_FRAMEWORK_STORE_DEFERRED_ROWS_H_
#define LOCKSTEP_FRAMEWORK_STORE_DEFERRED_ROWS_H_

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "framework/machine/ordered_store.h"

namespace lockstep::store {

// A value. Copies share their rows until one of them changes, so a view pins them cheaply. All
// copies stay on one thread. Keys have no group's prefix. Does not suspend.
class DeferredRows final {
 public:
  // A search is linear, and a shard may have thousands of groups.
  static constexpr size_t kRowsMax = 24;
  static constexpr size_t kBytesMax = size_t{16} * 1024;

  // Whether the limits hold with so many more rows, and bytes of keys and values.
  bool HasRoomFor(size_t more_rows, size_t more_bytes) const {
    return rows().size() + more_rows <= kRowsMax && bytes_ + more_bytes <= kBytesMax;
  }
  void Put(std::string_view key, std::string_view value);

  // Both are valid until the next change of this copy. Null: the key is not here.
  const std::string* Find(std::string_view key) const;
  std::span<const machine::Row> rows() const {
    return rows_ == nullptr ? std::span<const machine::Row>() : *rows_;
  }
  // Turns what StoreView::ReadRows found without these rows into its result with them. Returns how
  // many bytes must still be read, because shorter values replaced stored ones.
  size_t MergeInto(std::vector<machine::Row>& chunk, std::string_view from, size_t bytes_max) const;
  bool empty() const { return rows_ == nullptr; }
  size_t bytes() const { return bytes_; }

 private:
  std::shared_ptr<std::vector<machine::Row>> rows_;  // in no order; never empty
  size_t bytes_ = 0;
};

}  // namespace lockstep::store

#endif  // LOCKSTEP_FRAMEWORK_STORE_DEFERRED_ROWS_H_
