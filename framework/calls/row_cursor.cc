#include "lockstep/row_cursor.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/tunable.h"
#include "lockstep/codec.h"

namespace lockstep::internal {
namespace {

// A walk often ends early, so batches start small and double.
constexpr limits::Tunable<size_t> kFirstBatchRows{"service.first_batch_rows", 128, 1, 3};
constexpr size_t kBatchRowsMax = 2048;
constexpr limits::Tunable<size_t> kBatchBytes{"service.batch_bytes", size_t{1} << 20, 1, 200};
constexpr size_t kDefaultPageRows = 100;
constexpr size_t kPageRowsMax = 10'000;
constexpr size_t kPageBytes = size_t{1} << 20;

size_t BytesOf(const machine::Row& row) { return row.key.size() + row.value.size(); }

// Never widens the range, so a forged token shows no other rows.
void ContinueAfter(const std::string& key, RowRange& range) {
  if (range.reverse) {
    range.to = std::min(key, range.to.value_or(key));
  } else {
    range.from = std::max(range.from, key + '\0');
  }
}

std::string TokenCheck(std::string_view name, const RowRange& range, std::string_view key) {
  const auto listing = std::tuple(std::string(name), range.prefix, range.reverse, std::string(key));
  return base::BigEndian64(
      base::Checksum64(Codec<std::remove_const_t<decltype(listing)>>::Encode(listing)));
}

// Base64 does not use this character, and a URL need not escape it.
constexpr char kTokenMarkSeparator = '~';

std::string TokenMark(HistoryMark history) {
  if (history.own == 0) return {};
  return kTokenMarkSeparator + absl::WebSafeBase64Escape(base::BigEndian64(history.own));
}

// Returns 0, and takes nothing, if the token does not end with a mark.
uint64_t TakeTokenMark(std::string_view& token) {
  const size_t separator = token.find(kTokenMarkSeparator);
  std::string mark;
  if (separator == std::string_view::npos ||
      !absl::WebSafeBase64Unescape(std::string(token.substr(separator + 1)), &mark) ||
      mark.size() != sizeof(uint64_t))
    return 0;
  token = token.substr(0, separator);
  return base::ReadBigEndian(mark);
}

}  // namespace

const machine::Row* RowCursor::Next() {
  if (taken_ < batch_.size()) return &batch_[taken_++];
  if (rest_.limit == 0) return nullptr;
  if (!batch_.empty()) ContinueAfter(batch_.back().key, rest_);
  const size_t left = rest_.limit;
  rest_.limit = std::min({left, std::max(kFirstBatchRows(), 2 * batch_.size()), kBatchRowsMax});
  rest_.bytes_max = kBatchBytes();
  batch_ = fetch_(rest_);
  CHECK_LE(batch_.size(), rest_.limit);
  size_t bytes = 0;
  for (const machine::Row& row : batch_) bytes += BytesOf(row);
  const bool is_last = batch_.size() < rest_.limit && bytes < kBatchBytes();
  rest_.limit = is_last ? 0 : left - batch_.size();
  taken_ = 0;
  return batch_.empty() ? nullptr : &batch_[taken_++];
}

std::vector<machine::Row> RowCursor::Collect(
    const RowRange& range, absl::FunctionRef<std::optional<machine::Row>()> next) {
  std::vector<machine::Row> rows;
  for (size_t bytes = 0; rows.size() < range.limit && bytes < range.bytes_max;) {
    std::optional<machine::Row> row = next();
    if (!row) break;
    bytes += BytesOf(*row);
    rows.push_back(*std::move(row));
  }
  return rows;
}

absl::StatusOr<std::string> ReadRowPage(std::string_view name, RowRange range, size_t size,
                                        std::string_view token, const RowCursor::Fetch& fetch,
                                        absl::FunctionRef<void(const machine::Row&)> take,
                                        HistoryMark history) {
  std::string last;
  if (!token.empty()) {
    const uint64_t mark = TakeTokenMark(token);
    std::string plain;
    const bool is_base64 = absl::WebSafeBase64Unescape({token.data(), token.size()}, &plain);
    last = plain.substr(std::min(plain.size(), sizeof(uint64_t)));
    if (!is_base64 || !plain.starts_with(TokenCheck(name, range, last))) {
      return absl::InvalidArgumentError(
          "the page token is malformed or belongs to another listing; start again without one");
    }
    if (!history.Accepts(mark)) {
      return absl::OutOfRangeError(
          "the page token is from before a restore, or from another cluster; start again without "
          "one");
    }
    ContinueAfter(last, range);
  }
  size = size == 0 ? kDefaultPageRows : std::min(size, kPageRowsMax);
  range.limit = size + 1;
  RowCursor rows(range, fetch);
  for (size_t bytes = 0; const machine::Row* const row = rows.Next(); --size) {
    if (size == 0 || bytes >= kPageBytes)
      return absl::WebSafeBase64Escape(TokenCheck(name, range, last) + last) + TokenMark(history);
    take(*row);
    bytes += BytesOf(*row);
    last = row->key;
  }
  return std::string();
}

}  // namespace lockstep::internal
