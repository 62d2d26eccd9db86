#include "framework/store/spilled_changes.h"

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <functional>
#include <queue>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "framework/store/rocks_errors.h"

namespace lockstep::store {
namespace {

// The first byte of a run's value. RocksDB's reader would hide a real deletion.
constexpr char kRunPut = 'p';
constexpr char kRunDeletion = 'd';
// Keys and values in one merged table, which is one job of the Offload.
constexpr limits::Tunable<size_t> kMergedTableBytes{"store.merged_table_bytes", size_t{32} << 20,
                                                    256, 4096};

absl::Status SpillStatus(const rocksdb::Status& status) {
  if (status.ok()) return absl::OkStatus();
  const std::string text =
      absl::StrCat("temporary file of a large transaction: ", status.ToString());
  return IsOutOfSpace(status) ? absl::ResourceExhaustedError(text) : absl::UnavailableError(text);
}

rocksdb::Options RunOptions(const RocksReader& database) {
  rocksdb::Options options = database.db().GetOptions();
  auto table = *options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  table.filter_policy = nullptr;
  table.no_block_cache = true;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.table_properties_collector_factories.clear();
  return options;
}

}  // namespace

// One file and a position in it. A move returns false if there is no such row, or after an error.
class SpilledChanges::Run final {
 public:
  Run(SpillFile file, const rocksdb::Options& options) : file_(std::move(file)), reader_(options) {}

  rocksdb::Status Write(const WriteOverlay& overlay, const rocksdb::Options& options) {
    rocksdb::SstFileWriter writer({}, options, /*column_family=*/nullptr,
                                  /*invalidate_page_cache=*/false);
    rocksdb::Status status = writer.Open(file_.path());
    std::string tagged;
    bool is_first = true;
    const auto add = [&](const WriteOverlay::Change& change) {
      if (!status.ok()) return;
      largest_key_ = change.key.substr(kPrefixBytes);
      if (std::exchange(is_first, false)) smallest_key_ = largest_key_;
      tagged.assign(1, change.value ? kRunPut : kRunDeletion).append(change.value.value_or(""));
      status = writer.Put(largest_key_, tagged);
    };
    overlay.ForEach([](const WriteOverlay::Range&) {}, add);
    // Finish could report the bounds, but RocksDB 9.10 then asserts that the first key is not
    // empty.
    if (status.ok()) status = writer.Finish();
    if (status.ok()) status = reader_.Open(file_.path());
    if (status.ok()) at_.reset(reader_.NewIterator({}));
    return status;
  }

  void DeleteRange(std::string_view begin, std::string_view end) {
    if (begin <= largest_key_ && end > smallest_key_) deleted_.emplace_back(begin, end);
  }

  bool SeekTo(std::string_view wanted) {
    return wanted >= smallest_key_ && Seek(wanted) && key() == wanted;
  }
  bool Seek(std::string_view from) {
    if (from > largest_key_) return false;
    // A walk asks every run at every step. Most runs are in place already, or one row before it.
    const bool is_forward = sought_ && *sought_ <= from && at_->Valid();
    if (is_forward && key() >= from) return true;
    if (is_forward) at_->Next();
    if (!is_forward || (at_->Valid() && key() < from)) at_->Seek(ToSlice(from));
    sought_ = from;
    return at_->Valid();
  }
  bool SeekBefore(std::string_view end) {
    if (end <= smallest_key_) return false;
    sought_.reset();
    at_->SeekForPrev(ToSlice(end));
    if (at_->Valid() && key() == end) at_->Prev();
    return at_->Valid();
  }
  bool Next() {
    sought_.reset();
    at_->Next();
    return at_->Valid();
  }

  absl::Status status() const { return SpillStatus(at_->status()); }
  std::string_view key() const { return at_->key().ToStringView(); }
  std::optional<std::string_view> value() const {
    const auto covers = [this](const auto& range) {
      return range.first <= key() && key() < range.second;
    };
    const std::string_view tagged = at_->value().ToStringView();
    if (!tagged.starts_with(kRunPut) || std::ranges::any_of(deleted_, covers)) return std::nullopt;
    return tagged.substr(1);
  }
  Change change() const { return {std::string(key()), std::optional<std::string>(value())}; }

 private:
  const SpillFile file_;
  std::string smallest_key_;
  std::string largest_key_;
  rocksdb::SstFileReader reader_;
  std::unique_ptr<rocksdb::Iterator> at_;
  std::optional<std::string> sought_;  // at_ is on the first row from this key on
  std::vector<std::pair<std::string, std::string>> deleted_;
};

class SpilledChanges::Merger final {
 public:
  Merger(const std::vector<std::unique_ptr<Run>>& runs, std::string_view prefix)
      : runs_(runs), key_(prefix) {}

  absl::Status Start() {
    for (size_t age = 0; age < runs_.size(); ++age) {
      RETURN_IF_ERROR(Queue(age, runs_[age]->Seek("")));
    }
    return absl::OkStatus();
  }
  bool is_done() const { return heads_.empty(); }

  absl::Status WriteTable(const rocksdb::Options& options, const std::string& path) {
    rocksdb::SstFileWriter writer({}, options, /*column_family=*/nullptr,
                                  /*invalidate_page_cache=*/false);
    RETURN_IF_ERROR(SpillStatus(writer.Open(path)));
    for (size_t bytes = 0; !is_done() && bytes < kMergedTableBytes();) {
      const Run& newest = *runs_[heads_.top().second];
      key_.resize(kPrefixBytes);
      key_.append(newest.key());
      const std::optional<std::string_view> value = newest.value();
      RETURN_IF_ERROR(SpillStatus(value ? writer.Put(key_, ToSlice(*value)) : writer.Delete(key_)));
      bytes += key_.size() + value.value_or("").size();
      RETURN_IF_ERROR(Pass(std::string_view(key_).substr(kPrefixBytes)));
    }
    return SpillStatus(writer.Finish());
  }

 private:
  using Head = std::pair<std::string_view, size_t>;  // a run's current key, and its age

  absl::Status Queue(size_t age, bool has_row) {
    if (!has_row) return runs_[age]->status();
    heads_.emplace(runs_[age]->key(), age);
    return absl::OkStatus();
  }
  absl::Status Pass(std::string_view key) {
    while (!is_done() && heads_.top().first == key) {
      const size_t age = heads_.top().second;
      heads_.pop();
      RETURN_IF_ERROR(Queue(age, runs_[age]->Next()));
    }
    return absl::OkStatus();
  }

  const std::vector<std::unique_ptr<Run>>& runs_;
  std::string key_;  // with the prefix
  std::priority_queue<Head, std::vector<Head>, std::greater<>> heads_;
};

SpilledChanges::SpilledChanges() = default;
SpilledChanges::~SpilledChanges() = default;

absl::Status SpilledChanges::Add(const WriteOverlay& overlay, const RocksReader& database,
                                 SpillFiles& files, Fiber* fiber) {
  if (overlay.changes_max() == 0) return absl::OkStatus();
  const rocksdb::Options options = RunOptions(database);
  auto run = std::make_unique<Run>(files.NewRun(), options);
  absl::Status status;
  const auto write = [&] { status = SpillStatus(run->Write(overlay, options)); };
  fiber == nullptr ? write() : database.RunBlocking(*fiber, write);
  RETURN_IF_ERROR(status);
  runs_.insert(runs_.begin(), std::move(run));
  return absl::OkStatus();
}

void SpilledChanges::DeleteRange(std::string_view begin, std::string_view end) {
  for (const auto& run : runs_) run->DeleteRange(begin, end);
}

SpilledChanges::Found SpilledChanges::Find(std::string_view key) const {
  for (const auto& run : runs_) {
    if (run->SeekTo(key)) return run->change();
    RETURN_IF_ERROR(run->status());
  }
  return std::nullopt;
}

SpilledChanges::Found SpilledChanges::FirstAtOrAfter(std::string_view key) const {
  const Run* first = nullptr;
  for (const auto& run : runs_) {
    if (run->Seek(key) && (first == nullptr || run->key() < first->key())) first = run.get();
    RETURN_IF_ERROR(run->status());
  }
  if (first == nullptr) return std::nullopt;
  return first->change();
}

SpilledChanges::Found SpilledChanges::LastBefore(std::string_view key) const {
  const Run* last = nullptr;
  for (const auto& run : runs_) {
    if (run->SeekBefore(key) && (last == nullptr || run->key() > last->key())) last = run.get();
    RETURN_IF_ERROR(run->status());
  }
  if (last == nullptr) return std::nullopt;
  return last->change();
}

absl::StatusOr<std::vector<SpillFile>> SpilledChanges::Merge(Fiber& fiber,
                                                             const RocksReader& database,
                                                             machine::Column column,
                                                             std::string_view prefix,
                                                             SpillFiles& files) const {
  rocksdb::Options options = database.db().GetOptions(database.handle(column));
  // One of the collectors gives the core away, and requests wait for this work.
  options.table_properties_collector_factories.clear();
  std::vector<SpillFile> tables;
  Merger merger(runs_, prefix);
  absl::Status status = merger.Start();
  while (status.ok() && !merger.is_done()) {
    tables.push_back(files.NewTable());
    database.RunBlocking(fiber, [&] { status = merger.WriteTable(options, tables.back().path()); });
  }
  if (!status.ok()) return status;
  return tables;
}

}  // namespace lockstep::store
