// The bytes of FieldStamps (docs/formats.md). Most numbers of an unedited document are zero, so
// each has its length before it.
#include <algorithm>
#include <bit>

#include "docs-memory/hub/field_stamps.h"
#include "docs-memory/store/record.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"

namespace lockstep::docs {
namespace {

class StampEncoder final {
 public:
  template <typename... Numbers>
  void Put(const Numbers&... numbers) {
    (PutOne(numbers), ...);
  }
  const std::string& bytes() const { return bytes_; }

 private:
  void PutOne(const Revision& rev) { Put(TickOf(rev), rev.node); }
  template <typename Number>
  void PutOne(Number given) {
    const auto number = static_cast<uint64_t>(given);
    const auto zeros = static_cast<size_t>(std::countl_zero(number)) / 8;
    bytes_.push_back(static_cast<char>(8 - zeros));
    bytes_.append(BigEndian64(number), zeros);
  }

  std::string bytes_;
};

class StampDecoder final {
 public:
  explicit StampDecoder(std::string_view bytes) : rest_(bytes) {}

  template <typename... Numbers>
  void Take(Numbers&... numbers) {
    (TakeOne(numbers), ...);
  }
  uint64_t Next() {
    const size_t size = rest_.empty() ? 0 : static_cast<uint8_t>(rest_[0]);
    ok_ = ok_ && size <= 8 && size < rest_.size();
    if (!ok_) return 0;
    const uint64_t number = FromBigEndian(rest_.substr(1, size));
    rest_.remove_prefix(1 + size);
    return number;
  }
  bool ok() const { return ok_; }

 private:
  void TakeOne(Revision& rev) {
    const uint64_t tick = Next();
    rev = {tick >> 16, static_cast<uint16_t>(tick), Next()};
  }
  template <typename Number>
  void TakeOne(Number& number) {
    number = static_cast<Number>(Next());
  }

  std::string_view rest_;
  bool ok_ = true;
};

void CheckStampsRoundTrip(const FieldStamps& stamps, std::string_view bytes) {
  const absl::StatusOr<FieldStamps> decoded = DecodeFieldStamps(bytes);
  CHECK(decoded.ok()) << "encoded field stamps do not decode";
  const auto is_same = [](const FieldWrite& a, const FieldWrite& b) {
    return a.merged == b.merged && a.time_ms == b.time_ms && a.arrived_ms == b.arrived_ms &&
           a.is_opaque == b.is_opaque && a.values == b.values;
  };
  CHECK(std::ranges::equal(decoded->writes, stamps.writes, is_same) &&
        decoded->branches.size() == stamps.branches.size())
      << "field stamps change when they are encoded and decoded";
}

}  // namespace

std::string EncodeFieldStamps(const FieldStamps& stamps) {
  StampEncoder out;
  out.Put(stamps.rules, stamps.epoch, stamps.lost_after, stamps.lost_until, stamps.dropped_branch,
          stamps.dropped_removal, stamps.deleted_ms, stamps.writes.size());
  for (const FieldWrite& write : stamps.writes) {
    out.Put(write.rev, write.merged, write.branch, write.time_ms, write.arrived_ms, write.is_opaque,
            write.values.size());
    for (const FieldValue& value : write.values) out.Put(value.first, value.second);
  }
  out.Put(stamps.branches.size());
  for (const StoreBranch& branch : stamps.branches)
    out.Put(branch.base, branch.first, branch.last, branch.trunk, branch.doubt);
  if (base::AreCostlyChecksOn()) CheckStampsRoundTrip(stamps, out.bytes());
  return out.bytes();
}

absl::StatusOr<FieldStamps> DecodeFieldStamps(std::string_view bytes) {
  StampDecoder in(bytes);
  FieldStamps stamps{.writes = {}};
  in.Take(stamps.rules, stamps.epoch, stamps.lost_after, stamps.lost_until, stamps.dropped_branch,
          stamps.dropped_removal, stamps.deleted_ms);
  for (uint64_t writes = in.Next(); writes > 0 && in.ok(); --writes) {
    FieldWrite& write = stamps.writes.emplace_back();
    in.Take(write.rev, write.merged, write.branch, write.time_ms, write.arrived_ms,
            write.is_opaque);
    for (uint64_t values = in.Next(); values > 0 && in.ok(); --values) {
      const uint64_t key = in.Next();
      write.values.emplace(key, in.Next());
    }
  }
  for (uint64_t branches = in.Next(); branches > 0 && in.ok(); --branches) {
    StoreBranch& branch = stamps.branches.emplace_back();
    in.Take(branch.base, branch.first, branch.last, branch.trunk, branch.doubt);
  }
  if (!in.ok() || stamps.writes.empty())
    return absl::DataLossError("hub: the field stamps of a document are corrupt");
  return stamps;
}

}  // namespace lockstep::docs
