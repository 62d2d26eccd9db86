#include "framework/store/rocks_reader.h"

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_context.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/fiber/client_limit.h"
#include "framework/store/inline_reads.h"
#include "framework/store/mutants.h"
#include "framework/store/pinned_files.h"
#include "framework/store/prefetch.h"
#include "framework/store/rocks_errors.h"

namespace lockstep::store {
namespace {

// How many misses of a batch are read on the shard's thread before one goes to the Offload.
constexpr limits::Tunable<uint64_t> kBatchMissesAtOnce{"store.inline_misses", 16, 1, 4};
// So many rows of Column::kIndex at once are the values of a scan.
constexpr limits::Tunable<size_t> kScanBatchKeys{"store.scan_batch_keys", 32, 1, 4};
// Deleted rows and old versions that one move passes on the caller's thread.
constexpr limits::Tunable<uint64_t> kInlineSkips{"store.inline_skips", 16'384, 8, 64};
// A longer walk over Column::kIndex, such as a sweep or a hash of all revisions, is rarely
// repeated.
constexpr limits::Tunable<size_t> kCachedWalkBytes{"store.cached_walk_bytes", size_t{32} << 10, 1,
                                                   512};
constexpr size_t kPrefetchBytes = 768;
// Later versions of RocksDB may apply fill_cache to index blocks too, which must stay cached.
constexpr bool kMustFillCache = ROCKSDB_MAJOR > 7;

using machine::Column;

// Checksums are compared, and range tombstones are not looked for: there are none, and where
// RocksDB 7.8 looks for them it loses the error of a read that fails at a file's border (its
// merging iterator drops the child without asking for its status), goes on without the rows of that
// file and says OK.
rocksdb::ReadOptions Options() {
  rocksdb::ReadOptions options;
  CHECK(options.verify_checksums);
  options.ignore_range_deletions = true;
  return options;
}

// Whether the cache's answer says nothing. If a file that may have the row is not open, RocksDB 7.8
// (TableCache::Get) has KeyMayExist in mind: it says OK, and leaves the value empty. So an empty
// row is read twice.
bool IsMiss(const rocksdb::Status& status, const rocksdb::PinnableSlice& value) {
  if (status.IsIncomplete()) return true;
  // Planted bug M188: the empty value is believed.
  return status.ok() && value.empty() && !mutant::Enabled(mutant::kM188ClosedFileHoldsNothing);
}

// Runs `move`, which must not suspend, because RocksDB counts by thread.
template <typename Move>
void Counted(ScanCompaction* scans, const Move& move) {
  if (scans == nullptr) return move();
  const rocksdb::PerfContext& counts = *rocksdb::get_perf_context();
  const uint64_t before = ScanCompaction::RowsPassed(counts);
  move();
  scans->NoteMove(ScanCompaction::RowsPassed(counts) - before);
}

std::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

}  // namespace

rocksdb::Slice ToSlice(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

absl::Status FromRocks(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = absl::StrCat("rocksdb: ", WithDirectoryNames(status.ToString()));
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (IsOutOfSpace(status) || status.IsIncomplete() || status.IsBusy()) {
    return absl::ResourceExhaustedError(text);
  }
  if (status.IsInvalidArgument()) return absl::InvalidArgumentError(text);
  return absl::UnavailableError(text);
}

std::string GroupPrefix(GroupId group) {
  std::string prefix(kPrefixBytes, '\0');
  uint64_t rest = group.value();
  for (size_t i = kPrefixBytes; i-- > 0; rest >>= 8) prefix[i] = static_cast<char>(rest & 0xff);
  return prefix;
}

std::string PrefixEnd(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  CHECK(!prefix.empty()) << "no key can follow the last group";
  ++prefix.back();
  return prefix;
}

PrefixedKey::PrefixedKey(std::string_view prefix, std::string_view key)
    : bytes_(prefix.size() + key.size()) {
  // InlinedVector::insert copies byte by byte.
  prefix.copy(bytes_.data(), prefix.size());
  key.copy(bytes_.data() + prefix.size(), key.size());
}

rocksdb::ColumnFamilyHandle* RocksReader::handle(Column column) const {
  const auto slot = static_cast<size_t>(column);
  CHECK_LT(slot, machine::kColumnCount);
  return handles_[slot];
}

void RocksReader::Note(const absl::Status& status) const {
  if (status.ok() || absl::IsDataLoss(failure_)) return;
  if (failure_.ok() || absl::IsDataLoss(status)) failure_ = status;
}

absl::StatusOr<std::optional<std::string>> RocksReader::ToResult(
    const rocksdb::Status& status, const rocksdb::PinnableSlice& value) const {
  if (status.ok()) return std::optional<std::string>(std::string(ToView(value)));
  if (status.IsNotFound()) return std::optional<std::string>();
  absl::Status failure = FromRocks(status);
  Note(failure);
  return failure;
}

absl::StatusOr<std::optional<std::string>> RocksReader::Get(Fiber& fiber, Column column,
                                                            std::string_view key,
                                                            const rocksdb::Snapshot* snapshot,
                                                            Blocks blocks) const {
  rocksdb::ReadOptions options = Options();
  options.fill_cache = blocks == Blocks::kCache || kMustFillCache;
  options.snapshot = snapshot;
  rocksdb::PinnableSlice value;
  rocksdb::Status status;
  const auto read = [&] { status = db_.Get(options, handle(column), ToSlice(key), &value); };
  const bool is_of_batch = snapshot == nullptr;
  if (offload_ == nullptr) {
    read();
  } else if (is_of_batch && batch_misses_ % kBatchMissesAtOnce() != 0) {
    // A batch reads one row after the other, and everybody waits for it: if each of its misses
    // stood in line behind clients' large reads, it would take a minute. Now and then others get a
    // turn.
    const uint64_t& blocks_read = rocksdb::get_perf_context()->block_read_count;
    const uint64_t before = blocks_read;
    read();
    if (blocks_read != before) ++batch_misses_;
  } else if (is_of_batch || !reads_inline_ || !InlineReads::OfThisThread().TryRun(read)) {
    options.read_tier = rocksdb::kBlockCacheTier;
    read();
    if (IsMiss(status, value)) {
      if (is_of_batch) ++batch_misses_;
      options.read_tier = rocksdb::kReadAllTier;
      value.Reset();
      offload_->Run(fiber, runtime::Lane::kGeneral, read);
    }
  }
  return ToResult(status, value);
}

absl::StatusOr<std::vector<std::optional<std::string>>> RocksReader::GetMany(
    Fiber& fiber, Column column, std::string_view prefix, const std::vector<std::string>& keys,
    const rocksdb::Snapshot* snapshot, Blocks blocks) const {
  std::vector<PrefixedKey> whole;
  std::vector<rocksdb::Slice> slices;
  whole.reserve(keys.size());
  slices.reserve(keys.size());
  for (const std::string& key : keys)
    slices.push_back(ToSlice(whole.emplace_back(prefix, key).bytes()));
  rocksdb::ReadOptions options = Options();
  options.snapshot = snapshot;
  std::vector<rocksdb::PinnableSlice> found(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  const auto read = [&] {
    db_.MultiGet(options, handle(column), keys.size(), slices.data(), found.data(),
                 statuses.data());
  };
  // A scan needs one row of each block, and filling the cache would almost double its cost.
  const bool is_scan = column == Column::kIndex && keys.size() >= kScanBatchKeys();
  options.fill_cache = (blocks == Blocks::kCache && !is_scan) || kMustFillCache;
  if (offload_ != nullptr && !is_scan) options.read_tier = rocksdb::kBlockCacheTier;
  if (is_scan && offload_ != nullptr) {
    fiber::ClientLimit::Claim thread(fiber::ClientLimit::Offloads(fiber.scheduler()), fiber);
    thread.Await(fiber);
    RunBlocking(fiber, read);
  } else {
    read();
  }
  bool misses = false;
  for (size_t i = 0; i < keys.size(); ++i) misses |= IsMiss(statuses[i], found[i]);
  if (offload_ != nullptr && misses) {
    options.read_tier = rocksdb::kReadAllTier;
    for (rocksdb::PinnableSlice& value : found) value.Reset();
    const bool may_run_inline = reads_inline_ && keys.size() < kScanBatchKeys();
    if (!may_run_inline || !InlineReads::OfThisThread().TryRun(read)) RunBlocking(fiber, read);
  }
  std::vector<std::optional<std::string>> values;
  values.reserve(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    ASSIGN_OR_RETURN(values.emplace_back(), ToResult(statuses[i], found[i]));
  }
  return values;
}

absl::StatusOr<std::optional<std::string>> RocksReader::GetFlushed(Fiber& fiber, Column column,
                                                                   std::string_view key) const {
  rocksdb::ReadOptions options = Options();
  options.read_tier = rocksdb::kPersistedTier;
  rocksdb::PinnableSlice value;
  rocksdb::Status status;
  const auto read = [&] { status = db_.Get(options, handle(column), ToSlice(key), &value); };
  if (offload_ != nullptr) {
    offload_->Run(fiber, runtime::Lane::kGeneral, read);
  } else {
    read();
  }
  return ToResult(status, value);
}

absl::StatusOr<std::vector<machine::Row>> RocksReader::ReadRows(
    Fiber& fiber, Column column, std::string_view prefix, std::string_view from, size_t bytes_max,
    const rocksdb::Snapshot* snapshot) const {
  rocksdb::ReadOptions options = Options();
  options.snapshot = mutant::Enabled(mutant::kM210SnapshotNotPinned) ? nullptr : snapshot;
  options.fill_cache = false;
  const std::string end = PrefixEnd(std::string(prefix));
  const rocksdb::Slice upper(end);
  options.iterate_upper_bound = &upper;
  const PrefixedKey start(prefix, from);
  std::vector<machine::Row> rows;
  rocksdb::Status status;
  const auto read = [&] {
    const std::unique_ptr<rocksdb::Iterator> at(db_.NewIterator(options, handle(column)));
    size_t bytes = 0;
    for (at->Seek(ToSlice(start.bytes())); at->Valid() && (rows.empty() || bytes < bytes_max);
         at->Next()) {
      const std::string_view key = ToView(at->key()).substr(prefix.size());
      rows.push_back({std::string(key), at->value().ToString()});
      bytes += key.size() + at->value().size();
    }
    status = at->status();
  };
  if (offload_ != nullptr) {
    offload_->Run(fiber, runtime::Lane::kGeneral, read);
  } else {
    read();
  }
  absl::Status failure = FromRocks(status);
  Note(failure);
  if (!failure.ok()) return failure;
  return rows;
}

// RocksDB's iterators keep the addresses of the slices.
struct RocksCursor::Bounds final {
  Bounds(std::string from, std::string to)
      : begin(std::move(from)), end(std::move(to)), lower(begin), upper(end) {}

  const std::string begin;
  const std::string end;
  const rocksdb::Slice lower;
  const rocksdb::Slice upper;
};

RocksCursor::RocksCursor(const RocksReader& reader, Column column, std::string_view prefix,
                         const rocksdb::Snapshot* snapshot, bool may_suspend)
    : reader_(reader),
      column_(column),
      prefix_(prefix),
      bounds_(std::make_unique<const Bounds>(prefix_, PrefixEnd(prefix_))),
      snapshot_(snapshot),
      skips_max_(may_suspend && reader.offload() != nullptr ? kInlineSkips() : 0) {}

RocksCursor::~RocksCursor() = default;

void RocksCursor::SetBounds(std::string_view from, std::string_view to) {
  CHECK(at_ == nullptr) << "set the bounds before the first move";
  bounds_ = std::make_unique<const Bounds>(prefix_ + std::string(from), prefix_ + std::string(to));
}

std::unique_ptr<rocksdb::Iterator> RocksCursor::NewIterator(uint64_t skips_max) const {
  rocksdb::ReadOptions options = Options();
  options.snapshot = snapshot_;
  options.max_skippable_internal_keys = skips_max;
  options.fill_cache = walked_bytes_ < kCachedWalkBytes();
  options.iterate_lower_bound = &bounds_->lower;
  options.iterate_upper_bound = &bounds_->upper;
  return std::unique_ptr<rocksdb::Iterator>(
      reader_.db().NewIterator(options, reader_.handle(column_)));
}

void RocksCursor::Position(rocksdb::Iterator& at, Move move, std::string_view key) {
  const rocksdb::Slice target = ToSlice(key);
  switch (move) {
    case Move::kSeek:
      at.Seek(target);
      return;
    case Move::kSeekBefore:
      at.SeekForPrev(target);
      if (at.Valid() && at.key() == target) at.Prev();
      return;
  }
}

// A walk reads on the caller's thread, from the cache or not. Asking the cache alone and offloading
// what it misses, as Get does, would trust the iterator to report every miss.
void RocksCursor::Go(Fiber& fiber, Move move, std::string_view key) {
  const PrefixedKey target(prefix_, key);
  if (at_ == nullptr) at_ = NewIterator(skips_max_);
  // RocksDB's seek clears an error. A caller that checks the status after several walks would then
  // take a walk that failed for a complete one.
  if (!at_->status().ok()) return;
  Counted(reader_.scans(column_), [&] { Position(*at_, move, target.bytes()); });
  NoteKey();
  if (HasGivenUp()) GoFar(fiber, move, target.bytes());
}

bool RocksCursor::OutgrowsCache() {
  // Only a cursor that may suspend is sure to see the same rows through a new iterator.
  if (column_ != Column::kIndex || skips_max_ == 0 || walked_bytes_ >= kCachedWalkBytes()) {
    return false;
  }
  walked_bytes_ += at_->value().size();
  return walked_bytes_ >= kCachedWalkBytes();
}

void RocksCursor::Next(Fiber& fiber) {
  left_ = key();
  if (OutgrowsCache()) {
    at_.reset();
    return Seek(fiber, left_ + '\0');
  }
  Counted(reader_.scans(column_), [&] { at_->Next(); });
  NoteKey();
  if (HasGivenUp()) GoFar(fiber, Move::kSeek, prefix_ + left_ + '\0');
}

void RocksCursor::Previous(Fiber& fiber) {
  left_ = key();
  Counted(reader_.scans(column_), [&] { at_->Prev(); });
  NoteKey();
  if (HasGivenUp()) GoFar(fiber, Move::kSeekBefore, prefix_ + left_);
}

bool RocksCursor::HasGivenUp() const {
  return !Valid() && skips_max_ > 0 && at_->status().IsIncomplete();
}

void RocksCursor::GoFar(Fiber& fiber, Move move, std::string_view target) {
  at_ = NewIterator(0);
  uint64_t passed = 0;
  reader_.RunBlocking(fiber, [&] {
    const uint64_t before = ScanCompaction::RowsPassed(*rocksdb::get_perf_context());
    Position(*at_, move, target);
    passed = ScanCompaction::RowsPassed(*rocksdb::get_perf_context()) - before;
  });
  if (ScanCompaction* const scans = reader_.scans(column_)) scans->NoteMove(passed);
  if (at_->Valid()) {
    // Another gap may follow, and an iterator's limit cannot be changed.
    std::unique_ptr<rocksdb::Iterator> limited = NewIterator(skips_max_);
    limited->Seek(at_->key());
    if (!limited->status().IsIncomplete()) at_ = std::move(limited);
  }
  NoteKey();
}

void RocksCursor::NoteKey() {
  key_ = at_->Valid() ? std::optional(ToView(at_->key()).substr(kPrefixBytes)) : std::nullopt;
}

std::string_view RocksCursor::key() const {
  CHECK(Valid());
  return *key_;
}

std::string_view RocksCursor::value() const {
  CHECK(Valid());
  const std::string_view value = ToView(at_->value());
  // In a file's block the next rows follow this one.
  Prefetch(value.data(), kPrefetchBytes, std::min(value.size(), kPrefetchBytes));
  return value;
}

absl::Status RocksCursor::status() const {
  if (at_ == nullptr) return absl::OkStatus();
  absl::Status status = FromRocks(at_->status());
  reader_.Note(status);
  return status;
}

}  // namespace lockstep::store
