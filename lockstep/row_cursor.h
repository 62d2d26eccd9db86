// How tables and indexes read their rows. Programs do not use this header directly.
#ifndef LOCKSTEP_LOCKSTEP_ROW_CURSOR_H_
#define LOCKSTEP_LOCKSTEP_ROW_CURSOR_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::internal {

struct RowRange final {
  std::string prefix{};
  std::string from{};
  std::optional<std::string> to{};
  size_t limit = SIZE_MAX;
  bool reverse = false;
  size_t bytes_max = SIZE_MAX;  // the row that reaches it is the last one
};

// Reads a range in batches of bounded size.
class RowCursor final {
 public:
  // Returns all rows of the range, up to its `limit` and `bytes_max`.
  using Fetch = std::function<std::vector<machine::Row>(const RowRange&)>;

  RowCursor(RowRange range, Fetch fetch) : rest_(std::move(range)), fetch_(std::move(fetch)) {}

  // Null at the end. The row is valid until the next call.
  const machine::Row* Next();
  // For a Fetch: takes rows from `next` until it has none, or a limit of `range` is reached.
  static std::vector<machine::Row> Collect(const RowRange& range,
                                           absl::FunctionRef<std::optional<machine::Row>()> next);

 private:
  RowRange rest_;
  Fetch fetch_;
  std::vector<machine::Row> batch_;
  size_t taken_ = 0;
};

// Tells what a restored cluster has handed out from what its ancestors and siblings have.
struct HistoryMark final {
  bool Accepts(uint64_t mark) const { return mark == own || mark == of_backup; }

  uint64_t own = 0;        // 0 stands for no mark, here and in Accepts
  uint64_t of_backup = 0;  // used until the first command, while the state is that of the backup
};

// Passes one page of the range to `take`, and returns the token of the next page or "". `name` ties
// the token to its table.
absl::StatusOr<std::string> ReadRowPage(std::string_view name, RowRange range, size_t size,
                                        std::string_view token, const RowCursor::Fetch& fetch,
                                        absl::FunctionRef<void(const machine::Row&)> take,
                                        HistoryMark history = {});

// An input range of decoded rows.
template <typename Row>
class DecodingCursor final {
 public:
  class Iterator final {
   public:
    using difference_type = std::ptrdiff_t;
    using value_type = Row;

    explicit Iterator(DecodingCursor& cursor) : cursor_(&cursor) {}
    Row& operator*() const { return cursor_->row_.value(); }
    Iterator& operator++() {
      cursor_->Advance();
      return *this;
    }
    void operator++(int) { ++*this; }
    bool operator==(std::default_sentinel_t /*end*/) const { return !cursor_->row_; }

   private:
    DecodingCursor* cursor_;
  };

  DecodingCursor(RowCursor rows, std::function<Row(const machine::Row&)> decode)
      : rows_(std::move(rows)), decode_(std::move(decode)) {}

  // Call it once.
  Iterator begin() {
    Advance();
    return Iterator(*this);
  }
  std::default_sentinel_t end() const { return {}; }

 private:
  void Advance() {
    row_.reset();
    if (const machine::Row* const next = rows_.Next()) row_.emplace(decode_(*next));
  }

  RowCursor rows_;
  std::function<Row(const machine::Row&)> decode_;
  std::optional<Row> row_;
};

}  // namespace lockstep::internal

#endif  // LOCKSTEP_LOCKSTEP_ROW_CURSOR_H_
