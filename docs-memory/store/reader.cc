#include "docs-memory/store/reader.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/index/keys.h"
#include "docs-memory/query/highlight.h"
#include "docs-memory/store/computed_projection.h"
#include "docs-memory/store/meta_fields.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/text_rows.h"
#include "docs-memory/store/vector_search.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr int64_t kReadAheadSkipMax = 1000;

ChangeEvent EventOf(const ReadState& state, Sequence sequence, Mutation mutation) {
  ChangeEvent event;
  event.sequence = sequence;
  event.op = mutation.op;
  if (const CollectionInfo* const info = state.catalog->Find(mutation.collection))
    event.collection = info->name;
  event.id = std::move(mutation.id);
  event.rev = mutation.rev;
  event.base = mutation.base;
  event.time_ms = mutation.time_ms;
  if (mutation.op == MutationOp::kPut)
    event.document = Document::FromBytes(std::move(mutation.document));
  return event;
}

// Adds the highlights of `whole` to `shown`, its projection.
Document WithHighlights(const Document& shown, const Document& whole, const Filter& filter) {
  std::string name = "_highlights";
  while (shown.Find(name)) name += '_';
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(shown.view());
  for (Element field; reader.Next(&field);) writer.Append(field);
  for (const FilterNode& node : filter.conjuncts()) {
    if (node.op == FilterOp::kText)
      writer.Append(name, HighlightsOf(*node.text, whole.view(), node.text_paths));
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

}  // namespace

const char* NameOfChange(MutationOp op) {
  switch (op) {
    case MutationOp::kPut:
      return "put";
    case MutationOp::kPurge:
      return "purge";
    case MutationOp::kExpire:
      return "expire";
    default:
      return "delete";
  }
}

absl::StatusOr<std::unique_ptr<Cursor>> Cursor::Open(Fiber& fiber, ReadStateRef state,
                                                     std::string_view collection,
                                                     const Document& filter,
                                                     const FindOptions& options, int64_t now_ms) {
  auto cursor = std::unique_ptr<Cursor>(new Cursor());
  ASSIGN_OR_RETURN(cursor->filter_, Filter::Parse(filter.view()));
  ASSIGN_OR_RETURN(cursor->sort_, SortSpec::ParseWithScore(options.sort.view()));
  if (cursor->sort_.has_score() && cursor->filter_.text() == nullptr) return NoTextScore();
  // That is the order of a search anyway.
  if (cursor->sort_.has_score() && cursor->sort_.fields().size() == 1) cursor->sort_ = SortSpec();
  ASSIGN_OR_RETURN(SplitProjection projection, ParseFindProjection(options.projection));
  cursor->projection_ = std::move(projection.selected);
  cursor->computed_ = std::move(projection.computed);
  cursor->now_ms_ = now_ms;
  if (!options.near.empty()) {
    ASSIGN_OR_RETURN(cursor->near_, NearSearch::Parse(options.near.view(), options.metric));
    if (!options.sort.empty()) return Error(ErrorCode::kQuery, "near", "", "is an order by itself");
  }
  if (options.skip < 0 || options.limit < 0) {
    return Error(ErrorCode::kQuery, options.skip < 0 ? "skip" : "limit", "", "may not be negative");
  }
  if (options.highlight && cursor->filter_.text() == nullptr)
    return Error(ErrorCode::kQuery, "highlight", "", "needs $text in the filter");
  cursor->info_ = state->catalog->Find(collection);
  cursor->state_ = std::move(state);
  cursor->options_ = options;
  cursor->skip_ = options.skip;
  cursor->left_ = options.limit == 0 ? -1 : options.limit;
  RETURN_IF_ERROR(cursor->projection_.CheckFilter(cursor->filter_));
  if (cursor->info_ == nullptr) return cursor;
  cursor->has_score_ = cursor->near_ || cursor->filter_.text() != nullptr;
  if (!options.snapshot.empty()) {
    const auto& snapshots = cursor->state_->catalog->snapshots;
    const auto snapshot = snapshots.find(options.snapshot);
    if (snapshot == snapshots.end())
      return Error(ErrorCode::kSnapshot, "snapshot", options.snapshot,
                   "there is none of this name");
    cursor->options_.as_of = snapshot->second;
  }
  if (cursor->options_.as_of || options.as_of_ms) {
    RETURN_IF_ERROR(BindText(*cursor->info_, cursor->filter_));
    RETURN_IF_ERROR(cursor->OpenPast(fiber, now_ms));
    return cursor;
  }
  RETURN_IF_ERROR(cursor->OpenPresent(fiber, now_ms));
  return cursor;
}

absl::Status Cursor::OpenPresent(Fiber& fiber, int64_t now_ms) {
  if (options_.show_expired) now_ms = kBeforeAllExpiry;
  ASSIGN_OR_RETURN(Plan plan, PlanFind(fiber, *state_->view, *info_, filter_, sort_, options_.hint,
                                       options_.no_scan && !near_));
  if (near_) {
    ASSIGN_OR_RETURN(plan, PlanNear(fiber, {*state_, *info_, filter_, *near_, options_, now_ms},
                                    std::move(plan)));
    if (plan.whole_collection && options_.no_scan)
      return Error(ErrorCode::kNoIndex, "", "",
                   "no index answers this, and walking the collection was ruled out");
    plan.sorted = false;
  }
  in_memory_ = !plan.sorted;
  const bool bounded = !in_memory_ && options_.limit > 0 && options_.skip < kReadAheadSkipMax;
  walk_ = std::make_unique<Walk>(
      *state_->view, *info_, filter_, std::move(plan), now_ms,
      bounded ? static_cast<size_t>(options_.skip + std::min(options_.limit, kReadAheadSkipMax))
              : 0);
  return in_memory_ ? Fill(fiber) : absl::OkStatus();
}

// What sorts the document; nothing: it is not wanted.
std::optional<std::string> Cursor::OrderOf(Found& found) const {
  if (!near_) return SortKeyOf(sort_, found);
  const std::optional<Nearness> nearness = near_->Of(found.document.view());
  if (!nearness) return std::nullopt;
  found.score = nearness->score;
  return BigEndian64(nearness->key) + found.id;
}

void Cursor::Keep(Found found, size_t wanted, size_t* bytes) {
  std::optional<std::string> order = OrderOf(found);
  if (!order) {
    if (near_ && other_length_ == 0) other_length_ = near_->LengthIn(found.document.view());
    return;
  }
  std::string key = *std::move(order);
  const auto less = [](const auto& a, const auto& b) { return a.first < b.first; };
  if (sorted_.size() == wanted) {
    if (!(key < sorted_.front().first)) return;
    std::pop_heap(sorted_.begin(), sorted_.end(), less);
    *bytes -= sorted_.back().first.size() + sorted_.back().second.document.bytes().size();
    sorted_.pop_back();
  }
  *bytes += key.size() + found.document.bytes().size();
  sorted_.emplace_back(std::move(key), std::move(found));
  std::push_heap(sorted_.begin(), sorted_.end(), less);
}

absl::Status Cursor::Fill(Fiber& fiber) {
  const bool bounded = left_ >= 0 && skip_ < (int64_t{1} << 40) && left_ < (int64_t{1} << 40);
  const size_t wanted = bounded ? static_cast<size_t>(skip_ + left_) : SIZE_MAX;
  size_t bytes = 0;
  for (;;) {
    ASSIGN_OR_RETURN(auto found, walk_->Next(fiber));
    if (!found) break;
    Keep(*std::move(found), wanted, &bytes);
    if (bytes > kSortBytesMax) {
      return Error(ErrorCode::kSortMemory, sort_.empty() ? "" : sort_.fields()[0].field, "",
                   "sorting needs more than 128 MiB; an index on the fields or a limit helps");
    }
  }
  std::sort(sorted_.begin(), sorted_.end(),
            [](const auto& a, const auto& b) { return a.first > b.first; });
  return CheckNear();
}

// (That some are of another length is how it is where models change; that all are is a mistake.)
absl::Status Cursor::CheckNear() const {
  if (!near_ || !sorted_.empty() || other_length_ == 0) return absl::OkStatus();
  ElementReader reader(options_.near.view());
  Element field;
  reader.Next(&field);
  return Error(
      ErrorCode::kQuery, field.name, "",
      absl::StrCat("the vector has ", near_->length(), " numbers, and those of the ",
                   "documents have ", other_length_, ": it has to be made by the same model"));
}

absl::StatusOr<std::optional<Found>> Cursor::Pull(Fiber& fiber) {
  if (!in_memory_) return walk_->Next(fiber);
  if (sorted_.empty()) return std::optional<Found>();
  std::optional<Found> found(std::move(sorted_.back().second));
  sorted_.pop_back();
  return found;
}

// The revisions of a synced document that lost, highest first.
absl::StatusOr<std::vector<Revision>> Cursor::ConflictsOf(Fiber& fiber, const Found& found) const {
  std::vector<Revision> lost;
  if (!options_.with_meta || !state_->state.sync.Covers(info_->name)) return lost;
  ASSIGN_OR_RETURN(const Heads heads,
                   ReadHeads(fiber, *state_, info_->name, *found.document.Find("_id")));
  for (size_t i = 1; i < heads.all.size(); ++i) lost.push_back(heads.all[i].rev);
  return lost;
}

absl::StatusOr<StoredDocument> Cursor::Shape(Fiber& fiber, Found found) const {
  MetaFields meta{found.meta.rev, found.meta.updated_ms, std::nullopt, {}};
  if (has_score_) meta.score = found.score;
  ASSIGN_OR_RETURN(meta.conflicts, ConflictsOf(fiber, found));
  StoredDocument shaped{Document(), found.meta, found.score};
  const bool is_whole = projection_.keeps_all() && !computed_;
  if (is_whole) {
    shaped.document = std::move(found.document);
  } else {
    ASSIGN_OR_RETURN(shaped.document, projection_.Apply(found.document, filter_));
  }
  if (computed_) {
    ExpressionContext context{WorkBudget(kTransformStepsMax), now_ms_};
    if (searches_text()) context.text_score = found.score;
    ASSIGN_OR_RETURN(shaped.document, computed_(shaped.document, context));
    if (shaped.document.bytes().size() > kDocumentBytesHardMax)
      return Error(ErrorCode::kDocTooLarge, "projection", "", "a result exceeds 16 MiB");
  }
  if (options_.highlight) {
    const Document& whole = is_whole ? shaped.document : found.document;
    shaped.document = WithHighlights(shaped.document, whole, filter_);
  }
  if (options_.with_meta) shaped.document = WithMeta(shaped.document, meta);
  return shaped;
}

absl::StatusOr<std::optional<StoredDocument>> Cursor::Next(Fiber& fiber) {
  if (info_ == nullptr) return std::optional<StoredDocument>();
  for (; left_ != 0; --skip_) {
    ASSIGN_OR_RETURN(auto found, Pull(fiber));
    if (!found) {
      left_ = 0;
      break;
    }
    if (skip_ > 0) continue;
    if (left_ > 0) --left_;
    ++returned_;
    ASSIGN_OR_RETURN(StoredDocument shaped, Shape(fiber, *std::move(found)));
    return std::optional<StoredDocument>(std::move(shaped));
  }
  return std::optional<StoredDocument>();
}

Document Cursor::Explain() const {
  const WalkStats stats = walk_ == nullptr ? WalkStats() : walk_->stats();
  const Document took{{"keys_examined", Value(static_cast<int64_t>(stats.keys_examined))},
                      {"docs_examined", Value(static_cast<int64_t>(stats.documents_examined))},
                      {"returned", Value(returned_)}};
  Document plan{{"stage", Value("nothing")}};
  if (info_ != nullptr) plan = past_;
  if (walk_ != nullptr)
    plan = docs::Explain(walk_->plan(), !filter_.empty(), near_ || !sort_.empty());
  return Document{{"plan", plan}, {"stats", took}};
}

absl::StatusOr<std::optional<StoredDocument>> ReadById(Fiber& fiber, const ReadState& state,
                                                       std::string_view collection, ValueRef id,
                                                       int64_t now_ms) {
  const CollectionInfo* const info = state.catalog->Find(collection);
  if (info == nullptr) return std::optional<StoredDocument>();
  ASSIGN_OR_RETURN(auto found, GetDocument(fiber, *state.view, *info, KeyOf(id), now_ms));
  if (!found) return std::optional<StoredDocument>();
  return std::optional<StoredDocument>(StoredDocument{std::move(found->document), found->meta});
}

absl::StatusOr<uint64_t> CountDocuments(Fiber& fiber, ReadStateRef state,
                                        std::string_view collection, const Document& filter,
                                        int64_t now_ms) {
  ASSIGN_OR_RETURN(const auto cursor,
                   Cursor::Open(fiber, std::move(state), collection, filter, {}, now_ms));
  for (uint64_t count = 0;; ++count) {
    ASSIGN_OR_RETURN(const auto found, cursor->Next(fiber));
    if (!found) return count;
  }
}

absl::StatusOr<std::vector<Value>> DistinctValues(Fiber& fiber, ReadStateRef state,
                                                  std::string_view collection,
                                                  std::string_view field, const Document& filter,
                                                  int64_t now_ms) {
  ASSIGN_OR_RETURN(const Path path, ParsePath(field));
  ASSIGN_OR_RETURN(const auto cursor,
                   Cursor::Open(fiber, std::move(state), collection, filter, {}, now_ms));
  std::map<std::string, Value> values;
  for (;;) {
    ASSIGN_OR_RETURN(const auto found, cursor->Next(fiber));
    if (!found) break;
    VisitPath(found->document.view(), path, [&](const ValueRef* value) {
      if (value == nullptr) return false;
      if (!value->is(Type::kArray)) {
        values.emplace(KeyOf(*value), *value);
        return false;
      }
      ElementReader reader(*value);
      Element element;
      while (reader.Next(&element)) values.emplace(KeyOf(element.value), element.value);
      return false;
    });
  }
  std::vector<Value> all;
  for (auto& [key, value] : values) all.push_back(std::move(value));
  return all;
}

namespace {

// Whether the document was changed once more, as far as this state knows.
absl::StatusOr<bool> IsReplaced(Fiber& fiber, const ReadState& state, uint32_t collection,
                                ValueRef id, Sequence sequence) {
  const std::string key = VersionKey(collection, KeyOf(id), sequence + 1);
  const auto iterator = state.view->NewIterator(Column::kHistory);
  iterator->Seek(fiber, key);
  RETURN_IF_ERROR(iterator->status());
  const size_t prefix = key.size() - 8;
  return iterator->Valid() &&
         iterator->key().substr(0, prefix) == std::string_view(key).substr(0, prefix);
}

}  // namespace

absl::StatusOr<std::optional<ChangeEvent>> NextChange(Fiber& fiber, const ReadState& state,
                                                      const ChangeQuery& query, Sequence* after) {
  RETURN_IF_ERROR(CheckFloor(state, *after));
  while (*after < state.state.sequence) {
    ASSIGN_OR_RETURN(const auto row,
                     state.view->Get(fiber, Column::kHistory, OplogKey(*after + 1)));
    ++*after;
    if (!row)
      return absl::DataLossError(absl::StrCat("documents: sequence ", *after, " has no row"));
    ASSIGN_OR_RETURN(Mutation mutation, DecodeOplogRow(*row));
    if (!mutation.of_document()) continue;
    const uint32_t collection = mutation.collection;
    ChangeEvent event = EventOf(state, *after, std::move(mutation));
    if (!query.collection.empty() && event.collection != query.collection) continue;
    if (event.op == MutationOp::kPut && !query.filter.Matches(event.document.view())) continue;
    if (query.newest_only) {
      ASSIGN_OR_RETURN(const bool replaced, IsReplaced(fiber, state, collection, event.id, *after));
      if (replaced) continue;
    }
    return std::optional<ChangeEvent>(std::move(event));
  }
  return std::optional<ChangeEvent>();
}

absl::StatusOr<std::vector<ChangeEvent>> HistoryOf(Fiber& fiber, const ReadState& state,
                                                   std::string_view collection, ValueRef id) {
  std::vector<ChangeEvent> all;
  const CollectionInfo* const info = state.catalog->Find(collection);
  if (info == nullptr) return all;
  const std::string prefix = VersionPrefix(info->id) + KeyOf(id);
  const auto iterator = state.view->NewIterator(Column::kHistory);
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    const Sequence sequence = FromBigEndian(iterator->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(const auto row, state.view->Get(fiber, Column::kHistory, OplogKey(sequence)));
    if (!row)
      return absl::DataLossError(absl::StrCat("documents: sequence ", sequence, " has no row"));
    ASSIGN_OR_RETURN(Mutation mutation, DecodeOplogRow(*row));
    if (mutation.op == MutationOp::kTrimmed) continue;
    all.push_back(EventOf(state, sequence, std::move(mutation)));
  }
  RETURN_IF_ERROR(iterator->status());
  return all;
}

namespace {

// Calls `visit` with every document of the collection and the key of its id.
absl::Status ForEachDocument(
    Fiber& fiber, const ReadState& state, uint32_t collection,
    absl::FunctionRef<absl::Status(std::string_view, std::string_view)> visit) {
  const std::string prefix = BigEndian32(collection);
  const auto documents = state.view->NewIterator(Column::kPrimary);
  for (documents->Seek(fiber, prefix); documents->Valid(); documents->Next(fiber)) {
    if (documents->key().substr(0, 4) != prefix) break;
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(documents->value()));
    if (record.meta.deleted) continue;
    RETURN_IF_ERROR(visit(documents->key().substr(4), record.document));
  }
  return documents->status();
}

// Counts rows, and tells somebody.
class Looked final {
 public:
  explicit Looked(const std::function<void(uint64_t)>& tell) : tell_(tell) {}
  void One() {
    if (++rows_ % kRowsPerTelling == 0 && tell_) tell_(rows_);
  }

 private:
  static constexpr uint64_t kRowsPerTelling = 1000;
  const std::function<void(uint64_t)>& tell_;
  uint64_t rows_ = 0;
};

absl::Status VerifyText(Fiber& fiber, const ReadState& state, const CollectionInfo& info,
                        const IndexDefinition& index, Looked& looked) {
  ASSIGN_OR_RETURN(const bool is_current, IsTextIndexCurrent(fiber, *state.view, index));
  if (!is_current) return absl::OkStatus();
  TextRowsExpected expected(index);
  RETURN_IF_ERROR(
      ForEachDocument(fiber, state, info.id, [&](std::string_view id, std::string_view document) {
        looked.One();
        expected.Add(id, document);
        return absl::OkStatus();
      }));
  std::map<std::string, std::string> rows = expected.Rows();
  const std::string prefix = IndexPrefix(index.id);
  const auto entries = state.view->NewIterator(Column::kIndex);
  for (entries->Seek(fiber, prefix); entries->Valid(); entries->Next(fiber)) {
    if (entries->key().substr(0, 4) != prefix) break;
    const auto wanted = rows.find(std::string(entries->key().substr(4)));
    if (wanted == rows.end() || wanted->second != entries->value()) {
      return absl::DataLossError(
          absl::StrCat("index ", index.options.name, ": a row is not what the documents say"));
    }
    rows.erase(wanted);
  }
  RETURN_IF_ERROR(entries->status());
  if (rows.empty()) return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("index ", index.options.name, ": ", rows.size(), " rows are missing"));
}

absl::Status VerifyIndex(Fiber& fiber, const ReadState& state, const CollectionInfo& info,
                         const IndexDefinition& index, Looked& looked) {
  if (index.is_text) return VerifyText(fiber, state, info, index, looked);
  std::vector<std::string> wanted;
  int64_t misfits = 0;
  RETURN_IF_ERROR(ForEachDocument(
      fiber, state, info.id, [&](std::string_view id, std::string_view document) -> absl::Status {
        looked.One();
        // (What no index can take may have been pulled.)
        const auto keys = KeysOf(index, document);
        if (!keys.ok()) ++misfits;
        for (const std::string& key : keys.ok() ? keys->keys : std::vector<std::string>())
          wanted.push_back(EntryOf(index, key, id));
        return absl::OkStatus();
      }));
  if (misfits != index.misfits) {
    return absl::DataLossError(absl::StrCat("index ", index.options.name, ": ", misfits,
                                            " documents fit no key, not ", index.misfits));
  }
  std::sort(wanted.begin(), wanted.end());
  size_t met = 0;
  const std::string prefix = IndexPrefix(index.id);
  const auto entries = state.view->NewIterator(Column::kIndex);
  for (entries->Seek(fiber, prefix); entries->Valid(); entries->Next(fiber), ++met) {
    if (entries->key().substr(0, 4) != prefix) break;
    if (met < wanted.size() && entries->key().substr(4) == wanted[met]) continue;
    return absl::DataLossError(absl::StrCat("index ", index.options.name, ": entry ", met,
                                            " is not what the documents say"));
  }
  RETURN_IF_ERROR(entries->status());
  if (met == wanted.size()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("index ", index.options.name, ": ", wanted.size() - met,
                                          " entries are missing"));
}

}  // namespace

absl::Status VerifyStore(Fiber& fiber, const ReadState& state,
                         const std::function<void(uint64_t)>& progress) {
  Looked looked(progress);
  for (const auto& [name, info] : state.catalog->collections) {
    for (const IndexDefinition& index : info->indexes) {
      if (index.state == IndexState::kReady)
        RETURN_IF_ERROR(VerifyIndex(fiber, state, *info, index, looked));
    }
  }
  RETURN_IF_ERROR(VerifyAudit(fiber, *state.view));
  Revision last;
  for (Sequence sequence = state.state.history_from; sequence <= state.state.sequence; ++sequence) {
    looked.One();
    ASSIGN_OR_RETURN(const auto row, state.view->Get(fiber, Column::kHistory, OplogKey(sequence)));
    if (!row) return absl::DataLossError(absl::StrCat("oplog: sequence ", sequence, " has no row"));
    ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
    if (mutation.is_remote) continue;
    if (mutation.op == MutationOp::kSyncRestamp) last = Revision();
    if (!(last < mutation.rev) || mutation.rev <= mutation.base) {
      return absl::DataLossError(absl::StrCat("oplog: revision ", mutation.rev.ToText(),
                                              " of sequence ", sequence, " does not rise"));
    }
    last = mutation.rev;
  }
  return VerifySync(fiber, state);
}

}  // namespace lockstep::docs
