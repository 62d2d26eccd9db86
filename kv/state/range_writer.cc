#include "kv/state/range_writer.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "framework/base/varint.h"
#include "kv/state/command.h"
#include "kv/state/verdict.h"

namespace lockstep::kv {
namespace {

using base::AppendVarint;
using base::VarintBytes;

// Tags of protobuf: the field's number and how it is written. [rpc.proto, kv.proto]
constexpr char kNumber = 0;
constexpr char kBytes = 2;
constexpr char Tag(int field, char type) { return static_cast<char>(field << 3 | type); }
constexpr char kHeaderRevision = Tag(3, kNumber);
constexpr char kHeader = Tag(1, kBytes);
constexpr char kKeyValue = Tag(2, kBytes);
constexpr char kMore = Tag(3, kNumber);
constexpr char kCount = Tag(4, kNumber);
constexpr char kKey = Tag(1, kBytes);
constexpr char kCreateRevision = Tag(2, kNumber);
constexpr char kModRevision = Tag(3, kNumber);
constexpr char kVersion = Tag(4, kNumber);
constexpr char kValue = Tag(5, kBytes);
constexpr char kLease = Tag(6, kNumber);

constexpr size_t kBytesMax = std::numeric_limits<int32_t>::max();
// What is written before others get a turn, and the least that a piece takes of a large outcome.
constexpr size_t kPieceBytes = size_t{256} * 1024;
// For what Finish and CompleteHeader add, which would otherwise copy everything once more.
constexpr size_t kHeaderRoom = 128;

// What is zero or empty is left out.
size_t SizeOf(int64_t number) {
  return number == 0 ? 0 : 1 + VarintBytes(static_cast<uint64_t>(number));
}
size_t SizeOf(std::string_view bytes) {
  return bytes.empty() ? 0 : 1 + VarintBytes(bytes.size()) + bytes.size();
}
void Append(char tag, int64_t number, std::string& out) {
  if (number == 0) return;
  out.push_back(tag);
  AppendVarint(static_cast<uint64_t>(number), out);
}
void Append(char tag, std::string_view bytes, std::string& out) {
  if (bytes.empty()) return;
  out.push_back(tag);
  AppendVarint(bytes.size(), out);
  out.append(bytes);
}

// Up to four tags with their numbers.
class Prefix final {
 public:
  void Add(char tag, uint64_t number) {
    bytes_[size_++] = tag;
    for (; number >= 0x80; number >>= 7) bytes_[size_++] = static_cast<char>(number | 0x80);
    bytes_[size_++] = static_cast<char>(number);
  }
  void AddUnlessZero(char tag, int64_t number) {
    if (number != 0) Add(tag, static_cast<uint64_t>(number));
  }
  void MoveTo(std::string& out) { out.append(bytes_, std::exchange(size_, 0)); }

 private:
  static constexpr size_t kFieldBytesMax = 11;

  char bytes_[4 * kFieldBytesMax];
  size_t size_ = 0;
};

}  // namespace

RangeWriter::RangeWriter(Fiber& fiber, int64_t revision, size_t& usual_bytes)
    : fiber_(fiber), usual_bytes_(usual_bytes), last_(EncodeResponse(std::string_view())) {
  std::string header;
  Append(kHeaderRevision, revision, header);
  Append(kHeader, header, last_);
}

void RangeWriter::Add(std::string_view key, const Record& record, bool has_value) {
  ++keys_;
  const std::string_view value = has_value ? record.value : std::string_view();
  const size_t size = SizeOf(key) + SizeOf(record.create) + SizeOf(record.mod.main) +
                      SizeOf(record.version) + SizeOf(value) + SizeOf(record.lease);
  if (full_bytes_ > kBytesMax) return;
  MakeRoom(size + kHeaderRoom);
  // Few appends, because each checks the capacity and ends the string.
  Prefix prefix;
  prefix.Add(kKeyValue, size);
  if (!key.empty()) prefix.Add(kKey, key.size());
  prefix.MoveTo(last_);
  last_.append(key);
  prefix.AddUnlessZero(kCreateRevision, record.create);
  prefix.AddUnlessZero(kModRevision, record.mod.main);
  prefix.AddUnlessZero(kVersion, record.version);
  if (!value.empty()) prefix.Add(kValue, value.size());
  prefix.MoveTo(last_);
  last_.append(value);
  Append(kLease, record.lease, last_);
}

void RangeWriter::MakeRoom(size_t bytes) {
  since_turn_bytes_ += bytes;
  if (since_turn_bytes_ >= kPieceBytes) {
    since_turn_bytes_ = 0;
    fiber_.Yield();
  }
  if (last_.size() + bytes <= last_.capacity()) return;
  if (last_.size() >= kPieceBytes) {
    full_bytes_ += last_.size();
    full_.push_back(std::exchange(last_, {}));
  }
  // A string doubles its capacity, so it would pass the size of a piece with this step.
  const bool is_large = !full_.empty() || 2 * last_.size() + bytes > kPieceBytes;
  const size_t least = is_large ? std::max(kPieceBytes, full_.empty() ? usual_bytes_ : 0) : 0;
  last_.reserve(std::max(last_.size() + bytes, least));
}

std::string RangeWriter::Finish(bool has_more, int64_t count) && {
  Append(kMore, has_more ? 1 : 0, last_);
  Append(kCount, count, last_);
  const size_t bytes = full_bytes_ + last_.size();
  if (bytes > kBytesMax) return EncodeRefusal(kResponseTooLarge);
  if (bytes > kPieceBytes) usual_bytes_ = std::max(bytes + bytes / 8, usual_bytes_ / 4 * 3);
  if (full_.empty()) return std::move(last_);
  std::string all;
  all.reserve(bytes + kHeaderRoom);
  for (std::string& piece : full_) {
    all += std::exchange(piece, {});
    fiber_.Yield();
  }
  all += last_;
  return all;
}

}  // namespace lockstep::kv
