#include "kv/state/mvcc/range_writer.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "framework/base/tunable.h"
#include "framework/fiber/client_limit.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/proto_fields.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {
namespace {

// [rpc.proto]
constexpr char kHeaderRevision = NumberTag(3);
constexpr char kHeader = BytesTag(1);
constexpr char kKeyValue = BytesTag(2);
constexpr char kMore = NumberTag(3);
constexpr char kCount = NumberTag(4);

constexpr size_t kBytesMax = std::numeric_limits<int32_t>::max();
// What is written before others get a turn, and the least that a piece takes of a large outcome.
constexpr limits::Tunable<size_t> kPieceBytes{"kv.response_piece_bytes", size_t{256} * 1024, 1,
                                              256};
// For what Finish and CompleteHeader add, which would otherwise copy everything once more.
constexpr size_t kHeaderRoom = 128;

}  // namespace

RangeWriter::RangeWriter(Fiber& fiber, int64_t revision, size_t& usual_bytes)
    : fiber_(fiber), usual_bytes_(usual_bytes), last_(EncodeResponse(std::string_view())) {
  std::string header;
  AppendField(kHeaderRevision, revision, header);
  AppendField(kHeader, header, last_);
}

void RangeWriter::Add(std::string_view key, const Record& record, bool has_value) {
  ++keys_;
  Record shown = record;
  if (!has_value) shown.value = {};
  const size_t size = KeyValueBytes(key, shown);
  if (full_bytes_ > kBytesMax) return;
  MakeRoom(size + kHeaderRoom);
  AppendField(kKeyValue, static_cast<int64_t>(size), last_);
  AppendKeyValue(key, shown, last_);
}

void RangeWriter::MakeRoom(size_t bytes) {
  since_turn_bytes_ += bytes;
  if (since_turn_bytes_ >= kPieceBytes()) {
    since_turn_bytes_ = 0;
    fiber::YieldTurn(fiber_);
  }
  if (last_.size() + bytes <= last_.capacity()) return;
  if (last_.size() >= kPieceBytes()) {
    full_bytes_ += last_.size();
    full_.push_back(std::exchange(last_, {}));
  }
  // A string doubles its capacity, so it would pass the size of a piece with this step.
  const bool is_large = !full_.empty() || 2 * last_.size() + bytes > kPieceBytes();
  const size_t least = is_large ? std::max(kPieceBytes(), full_.empty() ? usual_bytes_ : 0) : 0;
  last_.reserve(std::max(last_.size() + bytes, least));
}

std::string RangeWriter::Finish(bool has_more, int64_t count) && {
  AppendField(kMore, has_more ? 1 : 0, last_);
  AppendField(kCount, count, last_);
  const size_t bytes = full_bytes_ + last_.size();
  if (bytes > kBytesMax) return EncodeRefusal(kResponseTooLarge);
  if (bytes > kPieceBytes()) usual_bytes_ = std::max(bytes + bytes / 8, usual_bytes_ / 4 * 3);
  if (full_.empty()) return std::move(last_);
  std::string all;
  all.reserve(bytes + kHeaderRoom);
  for (std::string& piece : full_) {
    all += std::exchange(piece, {});
    fiber::YieldTurn(fiber_);
  }
  all += last_;
  return all;
}

}  // namespace lockstep::kv
