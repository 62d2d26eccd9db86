#include "docs-memory/hub/tombstone_marks.h"

#include <algorithm>

#include "docs-memory/hub/field_stamps.h"
#include "docs-memory/hub/hub_keys.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// A row of its own would take ten times the bytes of a mark, so marks share rows by their hashes.
class MarkBucket final {
 public:
  explicit MarkBucket(std::string_view document_key) {
    const std::string hash = edge::Sha256(document_key);
    id_ = hash.substr(4, kIdBytes);
    key_ = std::string(kTombstoneMarkPrefix) + ScopeOfKey(document_key) +
           BigEndian32(static_cast<uint32_t>(FromBigEndian(hash.substr(0, 4)) % Count()));
  }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view) {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kIndex, key_));
    row_ = row.value_or(BigEndian64(0));
    if (row_.size() % kMarkBytes == kTickBytes) return absl::OkStatus();
    return absl::DataLossError("hub: the marks of trimmed tombstones are corrupt");
  }

  uint64_t Mark() const { return TickAt(Find()); }
  // No trimmed tombstone of the document had a greater tick.
  uint64_t Newest() const { return std::max(TickAt(0), Mark()); }

  void Add(uint64_t tick, uint64_t share, machine::StoreTransaction& store) {
    const size_t at = Find();
    const std::string mark = BigEndian64(std::max(tick, TickAt(at))) + id_;
    row_.erase(at, kMarkBytes).append(mark);
    const uint64_t most = std::clamp(share / Count() / kMarkBytes, kMarksMin, kMarksMax);
    while (row_.size() / kMarkBytes > most)
      row_.replace(0, kTickBytes + kMarkBytes,
                   BigEndian64(std::max(TickAt(0), TickAt(kTickBytes))));
    if (base::AreCostlyChecksOn()) {
      CHECK_GE(Mark(), tick) << "the new mark is missing, so a deleted document could return";
    }
    store.Put(Column::kIndex, key_, row_);
  }

 private:
  static constexpr size_t kTickBytes = 8;
  static constexpr size_t kIdBytes = 4;
  static constexpr size_t kMarkBytes = kTickBytes + kIdBytes;
  static constexpr uint64_t kMarksMin = 32;
  static constexpr uint64_t kMarksMax = 4096;

  static uint64_t Count() { return std::max<uint64_t>(kMarkShareMin() / 1024, 1); }
  uint64_t TickAt(size_t at) const { return FromBigEndian(row_.substr(at, kTickBytes)); }
  // The offset of the document's mark, or the end.
  size_t Find() const {
    size_t at = kTickBytes;
    while (at < row_.size() && row_.compare(at + kTickBytes, kIdBytes, id_) != 0) at += kMarkBytes;
    return at;
  }

  std::string key_;
  std::string id_;
  std::string row_;  // the greatest tick of the marks that went, then the marks, the oldest first
};

std::string SortableRevision(const Revision& rev) {
  std::string bytes;
  rev.AppendTo(bytes);
  return bytes;
}

}  // namespace

std::string UnmarkedTombstoneKey(std::string_view scope) { return std::string("U").append(scope); }

absl::Status MarkTombstone(Fiber& fiber, machine::StoreTransaction& store,
                           std::string_view document_key, const Revision& rev,
                           const Revision& grave) {
  const std::string key = UnmarkedTombstoneKey(ScopeOfKey(document_key));
  ASSIGN_OR_RETURN(const auto unmarked, store.Get(fiber, Column::kIndex, key));
  if (!unmarked) store.Put(Column::kIndex, key, SortableRevision(grave));
  MarkBucket bucket(document_key);
  RETURN_IF_ERROR(bucket.Load(fiber, store));
  ASSIGN_OR_RETURN(const auto quota, store.Get(fiber, Column::kPrimary, kSpaceLimitKey));
  bucket.Add(TickOf(rev), std::max(FromBigEndian(quota.value_or("")) / 2, kMarkShareMin()), store);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ReadTombstoneMark(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view document_key) {
  MarkBucket bucket(document_key);
  RETURN_IF_ERROR(bucket.Load(fiber, view));
  return bucket.Mark();
}

absl::StatusOr<bool> MayHaveDroppedTombstone(Fiber& fiber, const machine::StoreView& view,
                                             std::string_view document_key, const Revision& rev) {
  ASSIGN_OR_RETURN(const auto unmarked,
                   view.Get(fiber, Column::kIndex, UnmarkedTombstoneKey(ScopeOfKey(document_key))));
  if (!unmarked || SortableRevision(rev) <= *unmarked) return true;
  MarkBucket bucket(document_key);
  RETURN_IF_ERROR(bucket.Load(fiber, view));
  return TickOf(rev) <= bucket.Newest();
}

}  // namespace lockstep::docs
