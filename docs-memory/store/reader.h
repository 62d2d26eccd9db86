// Reading a store: everything here works on an immutable state, on any fiber or thread.
#ifndef LOCKSTEP_DOCS_MEMORY_STORE_READER_H_
#define LOCKSTEP_DOCS_MEMORY_STORE_READER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/aggregate/transform.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/shape.h"
#include "docs-memory/store/applier.h"
#include "docs-memory/store/options.h"
#include "docs-memory/store/walk.h"

namespace lockstep::docs {

class VectorSearcher;

// A store as it was at one instant. Must not outlive the store.
struct ReadState final {
  std::shared_ptr<const machine::StoreView> view;
  CatalogRef catalog;
  StoreState state;
  VectorSearcher* vectors = nullptr;  // null: `near` is always exact
};
using ReadStateRef = std::shared_ptr<const ReadState>;

// The documents that a find returns, one by one, all as of one instant.
class Cursor final {
 public:
  // E_QUERY, E_PROJECTION, E_SORT_MEMORY, E_NO_INDEX, E_HISTORY_TRUNCATED ... A collection that is
  // not there is empty.
  static absl::StatusOr<std::unique_ptr<Cursor>> Open(Fiber& fiber, ReadStateRef state,
                                                      std::string_view collection,
                                                      const Document& filter,
                                                      const FindOptions& options, int64_t now_ms);
  Cursor(const Cursor&) = delete;
  Cursor& operator=(const Cursor&) = delete;

  // Nothing at the end.
  absl::StatusOr<std::optional<StoredDocument>> Next(Fiber& fiber);
  // Plan and what it took so far.
  Document Explain() const;
  bool searches_text() const {
    return !near_ && !options_.as_of && !options_.as_of_ms && filter_.text() != nullptr;
  }
  uint64_t documents_examined() const { return walk_ ? walk_->stats().documents_examined : 0; }

 private:
  Cursor() = default;
  absl::Status Fill(Fiber& fiber);
  absl::Status CheckNear() const;
  absl::Status OpenPresent(Fiber& fiber, int64_t now_ms);
  absl::Status OpenPast(Fiber& fiber, int64_t now_ms);
  absl::StatusOr<std::optional<Found>> Pull(Fiber& fiber);
  absl::StatusOr<StoredDocument> Shape(Fiber& fiber, Found found) const;
  absl::StatusOr<std::vector<Revision>> ConflictsOf(Fiber& fiber, const Found& found) const;
  void Keep(Found found, size_t wanted, size_t* bytes);
  std::optional<std::string> OrderOf(Found& found) const;

  ReadStateRef state_;
  const CollectionInfo* info_ = nullptr;  // null: there is no such collection
  Filter filter_;
  SortSpec sort_;
  std::optional<NearSearch> near_;
  Projection projection_;
  DocumentTransform computed_;  // after projection_; may be null
  int64_t now_ms_ = 0;
  FindOptions options_;
  Document past_;  // the plan, if it reads the past
  std::unique_ptr<Walk> walk_;
  bool has_score_ = false;
  bool in_memory_ = false;
  size_t other_length_ = 0;  // of a vector that `near_` cannot be compared with, if one was met
  std::vector<std::pair<std::string, Found>> sorted_;  // once it was filled, last one first
  int64_t skip_ = 0;
  int64_t left_ = 0;  // to be returned; negative: all
  int64_t returned_ = 0;
};

// What a sort, or a read of the past, holds at most.
inline constexpr size_t kSortBytesMax = size_t{128} << 20;
// E_HISTORY_TRUNCATED: what was there at that sequence is not kept any more.
absl::Status CheckFloor(const ReadState& state, Sequence sequence);

// By the key of its id, for those who need no filter.
absl::StatusOr<std::optional<StoredDocument>> ReadById(Fiber& fiber, const ReadState& state,
                                                       std::string_view collection, ValueRef id,
                                                       int64_t now_ms);
absl::StatusOr<uint64_t> CountDocuments(Fiber& fiber, ReadStateRef state,
                                        std::string_view collection, const Document& filter,
                                        int64_t now_ms);
// The different values at the path, elements of arrays one by one, in order.
absl::StatusOr<std::vector<Value>> DistinctValues(Fiber& fiber, ReadStateRef state,
                                                  std::string_view collection,
                                                  std::string_view field, const Document& filter,
                                                  int64_t now_ms);

// One change, as a watch tells it.
struct ChangeEvent final {
  Sequence sequence = 0;  // resume after it
  MutationOp op = MutationOp::kPut;
  std::string collection;
  Value id;
  Revision rev;
  Revision base;
  int64_t time_ms = 0;
  Document document;  // of kPut
};
// What was done to the document: "put", "delete", "expire", "purge".
const char* NameOfChange(MutationOp op);
// Which changes are told.
struct ChangeQuery final {
  std::string collection = {};  // empty: of any
  Filter filter = {};           // of what documents have become; deletions are told all the same
  bool newest_only = false;     // of several changes of a document that are there, the last
};
// The first such change after `after`, which moves on over all others. E_HISTORY_TRUNCATED: changes
// are missing.
absl::StatusOr<std::optional<ChangeEvent>> NextChange(Fiber& fiber, const ReadState& state,
                                                      const ChangeQuery& query, Sequence* after);
// All versions that are kept, oldest first.
absl::StatusOr<std::vector<ChangeEvent>> HistoryOf(Fiber& fiber, const ReadState& state,
                                                   std::string_view collection, ValueRef id);

// Whether every index holds exactly the keys of the documents, and every kept sequence its row.
// DATA_LOSS says what is wrong. For doctors and oracles. `progress` hears now and then of how many
// rows were looked at.
absl::Status VerifyStore(Fiber& fiber, const ReadState& state,
                         const std::function<void(uint64_t)>& progress = {});

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_STORE_READER_H_
