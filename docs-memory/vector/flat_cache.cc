#include "docs-memory/vector/flat_cache.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <shared_mutex>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "docs-memory/vector/changed_id.h"
#include "docs-memory/vector/flat_table.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

constexpr limits::Tunable<size_t> kFlatTablesMax{"vector.cached_tables", 64, 1, 2};

FlatVector FlatVectorIn(std::string_view document, const VectorQuery& query) {
  for (const VectorComponents& vector : VectorsAt(document, query.index.fields[0].path)) {
    if (vector.size() == query.vector.size()) return FlatVector::Of(vector);
  }
  return {};
}

}  // namespace

// The vectors of one collection, field and length. Expired documents count: a find can ask for
// them.
class FlatCache::Entry final {
 public:
  explicit Entry(const VectorQuery& query)
      : collection_(query.collection.id),
        path_(query.index.fields[0].path),
        length_(query.vector.size()),
        loaded_(query.state.state.sequence),
        followed_(loaded_) {}

  bool IsFor(const VectorQuery& query) const {
    return collection_ == query.collection.id && length_ == query.vector.size() &&
           path_ == query.index.fields[0].path;
  }
  size_t bytes() const { return bytes_; }

  // Whether loading again is better than what the entry has.
  bool IsStale(const VectorQuery& query) const {
    if (is_loading_) return false;
    const std::shared_lock lock(mutex_);
    if (query.state.state.sequence > followed_ + documents_) return true;
    if (table_ == nullptr) return query.breadth / 2 >= refused_breadth_;
    return table_->is_worn() || !CheckFloor(query.state, followed_).ok();
  }

  absl::Status Load(Fiber& fiber, const VectorQuery& query, size_t bytes_max) {
    const absl::Cleanup publish = [this] { is_loading_ = false; };
    auto table = std::make_unique<FlatTable>(length_);
    const std::string prefix = DocumentKey(collection_, "");
    const auto row = query.state.view->NewIterator(machine::Column::kPrimary);
    for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);
         row->Next(fiber)) {
      ASSIGN_OR_RETURN(const Record record, DecodeRecord(row->value()));
      if (record.meta.deleted) continue;
      table->Put(std::string(row->key().substr(prefix.size())),
                 FlatVectorIn(record.document, query), 0);
      if (++documents_ <= query.breadth && table->bytes() <= bytes_max) continue;
      refused_breadth_ = table->bytes() > bytes_max ? SIZE_MAX : query.breadth;
      return absl::OkStatus();
    }
    RETURN_IF_ERROR(row->status());
    bytes_ = table->bytes();
    table_ = std::move(table);
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber& fiber, const VectorQuery& query) {
    if (is_loading_ || table_ == nullptr || documents_ > query.breadth ||
        query.state.state.sequence < loaded_ || !CheckFloor(query.state, followed_).ok())
      return std::optional<VectorCandidates>();
    if (followed_ < query.state.state.sequence) RETURN_IF_ERROR(CatchUp(fiber, query));
    const std::shared_lock lock(mutex_);
    return table_->Search(query);
  }

 private:
  absl::Status CatchUp(Fiber& fiber, const VectorQuery& query) {
    const Sequence read = query.state.state.sequence;
    std::map<std::string, FlatVector> changes;
    for (Sequence sequence = followed_ + 1; sequence <= read; ++sequence) {
      ASSIGN_OR_RETURN(const auto id, ChangedId(fiber, query.state, collection_, sequence));
      if (!id || changes.contains(*id)) continue;
      ASSIGN_OR_RETURN(const auto found, GetDocument(fiber, *query.state.view, query.collection,
                                                     *id, kBeforeAllExpiry));
      changes[*id] = found ? FlatVectorIn(found->document.view(), query) : FlatVector();
    }
    const std::lock_guard lock(mutex_);
    if (followed_ >= read) return absl::OkStatus();  // another search was faster
    for (const auto& [id, vector] : changes) table_->Put(id, vector, read);
    bytes_ = table_->bytes();
    followed_ = read;
    return absl::OkStatus();
  }

  const uint32_t collection_;
  const Path path_;
  const size_t length_;
  const Sequence loaded_;
  std::atomic<Sequence> followed_;
  std::atomic<size_t> bytes_ = 0;
  std::atomic<bool> is_loading_ = true;  // meanwhile only Load uses the next three
  size_t documents_ = 0;
  size_t refused_breadth_ = 0;
  std::unique_ptr<FlatTable> table_;  // null: the load failed, or found too much
  mutable std::shared_mutex mutex_;   // guards the content of the table
};

std::shared_ptr<FlatCache::Entry> FlatCache::EntryFor(const VectorQuery& query, bool& is_new) {
  const std::lock_guard lock(mutex_);
  const auto found =
      std::ranges::find_if(entries_, [&](const auto& entry) { return entry->IsFor(query); });
  is_new = found == entries_.end() || (*found)->IsStale(query);
  entries_.push_front(is_new ? std::make_shared<Entry>(query) : *found);
  if (found != entries_.end()) entries_.erase(found);
  return entries_.front();
}

void FlatCache::Evict() {
  const std::lock_guard lock(mutex_);
  size_t bytes = 0;
  size_t count = 0;
  std::erase_if(entries_, [&](const auto& entry) {
    bytes += entry->bytes();
    return ++count > kFlatTablesMax() || bytes > bytes_max_;
  });
}

absl::StatusOr<std::optional<VectorCandidates>> FlatCache::Search(Fiber& fiber,
                                                                  const VectorQuery& query) {
  if (query.vector.empty() || query.vector.size() > NearSearch::kComponentsMax)
    return std::optional<VectorCandidates>();
  bool is_new = false;
  const std::shared_ptr<Entry> entry = EntryFor(query, is_new);
  if (is_new) RETURN_IF_ERROR(entry->Load(fiber, query, bytes_max_));
  Evict();
  return entry->Search(fiber, query);
}

}  // namespace lockstep::docs
