#include <algorithm>
#include <utility>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/aggregation.h"
#include "docs-memory/vector/vector_indexes.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// What `read` returns, run in a fiber on this thread.
template <typename Result, typename Call>
Result OnThisThread(const BlockingStore& store, const Call& read) {
  std::optional<Result> result;
  store.Read([&](Fiber& fiber) { result.emplace(read(fiber)); });
  return *std::move(result);
}

// What `read` returns for the newest state. It runs again if a takeover ends that state.
template <typename Call>
auto OnNewest(const BlockingStore& store, const Call& read)
    -> std::invoke_result_t<Call, Fiber&, const ReadStateRef&> {
  using Result = std::invoke_result_t<Call, Fiber&, const ReadStateRef&>;
  for (;;) {
    ASSIGN_OR_RETURN(const ReadStateRef state, store.Newest());
    auto result = OnThisThread<Result>(store, [&](Fiber& fiber) { return read(fiber, state); });
    if (result.ok() || !Is(result.status(), ErrorCode::kHostChanged)) return result;
  }
}

absl::Status AwaitGraph(const BlockingStore& store, VectorIndexes& vectors, uint32_t collection,
                        const IndexDefinition& index,
                        const std::function<void(uint64_t)>& progress) {
  const Sequence now = store.state()->state.sequence;
  while (!store.waits_ended()) {
    ASSIGN_OR_RETURN(const auto built,
                     vectors.WaitFor(collection, index, now, std::chrono::milliseconds(100)));
    if (built.is_ready) return absl::OkStatus();
    if (progress) progress(built.documents_added);
  }
  return Error(ErrorCode::kClosed, "", index.options.name,
               "the store was closed while the index was built");
}

}  // namespace

absl::StatusOr<std::optional<StoredDocument>> BlockingCursor::Pull(Fiber& fiber) {
  if (cursor_) return cursor_->Next(fiber);
  ASSIGN_OR_RETURN(std::optional<Document> result, results_->Next(fiber));
  if (!result) return std::optional<StoredDocument>();
  return StoredDocument{*std::move(result), {}};
}

absl::StatusOr<std::optional<StoredDocument>> BlockingCursor::Next() {
  return OnThisThread<absl::StatusOr<std::optional<StoredDocument>>>(
      *store_, [&](Fiber& fiber) { return Pull(fiber); });
}

absl::StatusOr<std::vector<Document>> BlockingCursor::All() {
  return OnThisThread<absl::StatusOr<std::vector<Document>>>(
      *store_, [&](Fiber& fiber) -> absl::StatusOr<std::vector<Document>> {
        std::vector<Document> all;
        for (;;) {
          ASSIGN_OR_RETURN(auto found, Pull(fiber));
          if (!found) return all;
          all.push_back(std::move(found->document));
        }
      });
}

absl::StatusOr<std::optional<ChangeEvent>> BlockingWatch::Next(std::chrono::milliseconds wait) {
  RETURN_IF_ERROR(query_.status());
  const auto deadline = store_->steady_now() + wait;
  for (;;) {
    const auto next = [&](Fiber& fiber, const ReadStateRef& state) {
      Sequence after = after_;  // a read that fails must not skip a change
      auto change = NextChange(fiber, *state, *query_, &after);
      if (change.ok()) after_ = after;
      return change;
    };
    ASSIGN_OR_RETURN(auto event, OnNewest(*store_, next));
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - store_->steady_now());
    if (event || left <= left.zero() || !store_->WaitForChange(after_, left)) return event;
  }
}

absl::StatusOr<WriteResult> BlockingCollection::InsertOne(const Document& document,
                                                          const WriteOptions& options) {
  return store_->Write(InsertOp(name_, {document}, options));
}
absl::StatusOr<WriteResult> BlockingCollection::InsertMany(std::vector<Document> documents,
                                                           const WriteOptions& options) {
  return store_->Write(InsertOp(name_, std::move(documents), options));
}
absl::StatusOr<WriteResult> BlockingCollection::UpdateOne(const Document& filter,
                                                          const Document& update,
                                                          const WriteOptions& options) {
  return store_->Write(UpdateOp(name_, filter, update, false, options));
}
absl::StatusOr<WriteResult> BlockingCollection::UpdateMany(const Document& filter,
                                                           const Document& update,
                                                           const WriteOptions& options) {
  return store_->Write(UpdateOp(name_, filter, update, true, options));
}
absl::StatusOr<WriteResult> BlockingCollection::ReplaceOne(const Document& filter,
                                                           const Document& replacement,
                                                           const WriteOptions& options) {
  return store_->Write(ReplaceOp(name_, filter, replacement, options));
}
absl::StatusOr<WriteResult> BlockingCollection::DeleteOne(const Document& filter,
                                                          const WriteOptions& options) {
  return store_->Write(DeleteOp(name_, filter, false, options));
}
absl::StatusOr<WriteResult> BlockingCollection::DeleteMany(const Document& filter,
                                                           const WriteOptions& options) {
  return store_->Write(DeleteOp(name_, filter, true, options));
}

absl::StatusOr<std::optional<Document>> BlockingCollection::FindOneAndUpdate(
    const Document& filter, const Document& update, const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(FindAnd(UpdateOp(name_, filter, update, false, options))));
  return std::move(result.document);
}
absl::StatusOr<std::optional<Document>> BlockingCollection::FindOneAndReplace(
    const Document& filter, const Document& replacement, const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(FindAnd(ReplaceOp(name_, filter, replacement, options))));
  return std::move(result.document);
}
absl::StatusOr<std::optional<Document>> BlockingCollection::FindOneAndDelete(
    const Document& filter, const WriteOptions& options) {
  ASSIGN_OR_RETURN(WriteResult result,
                   store_->Write(FindAnd(DeleteOp(name_, filter, false, options))));
  return std::move(result.document);
}

absl::StatusOr<WriteResult> BlockingCollection::Purge(ValueRef id) {
  return store_->Write(PurgeOp(name_, id));
}
absl::StatusOr<WriteResult> BlockingCollection::Restore(ValueRef id, const Revision& rev) {
  absl::StatusOr<WriteResult> result;
  RETURN_IF_ERROR(store_->Retrying([&] {
    result = store_->OnStore([&](Fiber& fiber, Store& store) {
      return Collection(store, name_).Restore(fiber, id, rev);
    });
    return result.status();
  }));
  return result;
}

absl::StatusOr<std::optional<StoredDocument>> BlockingCollection::Get(ValueRef id) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return ReadById(fiber, *state, name_, id, store_->now_ms());
  });
}

absl::StatusOr<std::optional<StoredDocument>> BlockingCollection::FindOne(
    const Document& filter, FindOptions options) const {
  options.limit = 1;
  ASSIGN_OR_RETURN(BlockingCursor cursor, Find(filter, options));
  return cursor.Next();
}

absl::StatusOr<BlockingCursor> BlockingCollection::Find(const Document& filter,
                                                        const FindOptions& options) const {
  using Opened = absl::StatusOr<share::ResumingCursor>;
  auto cursor = OnThisThread<Opened>(*store_, [&](Fiber& fiber) -> Opened {
    if (!store_->is_host()) {
      return share::ResumingCursor::Open(fiber,
                                         [store = store_](Fiber&) { return store->Newest(); },
                                         {name_, filter, options, store_->now_ms()});
    }
    ASSIGN_OR_RETURN(
        auto local, Cursor::Open(fiber, store_->state(), name_, filter, options, store_->now_ms()));
    return share::ResumingCursor(std::move(local));
  });
  if (!cursor.ok()) return cursor.status();
  return BlockingCursor(*store_, *std::move(cursor));
}

absl::StatusOr<BlockingCursor> BlockingCollection::Aggregate(const std::vector<Document>& stages,
                                                             const PipelineLimits& limits) const {
  ASSIGN_OR_RETURN(const ReadStateRef state, store_->Newest());
  ASSIGN_OR_RETURN(auto results, docs::Aggregate(state, name_, stages, store_->now_ms(), limits));
  return BlockingCursor(*store_, std::move(results));
}

absl::StatusOr<uint64_t> BlockingCollection::Count(const Document& filter) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return CountDocuments(fiber, state, name_, filter, store_->now_ms());
  });
}

absl::StatusOr<std::vector<Value>> BlockingCollection::Distinct(const std::string& field,
                                                                const Document& filter) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return DistinctValues(fiber, state, name_, field, filter, store_->now_ms());
  });
}

absl::StatusOr<Document> BlockingCollection::Explain(const Document& filter,
                                                     const FindOptions& options) const {
  return OnNewest(
      *store_, [&](Fiber& fiber, const ReadStateRef& state) -> absl::StatusOr<Document> {
        ASSIGN_OR_RETURN(const auto cursor,
                         Cursor::Open(fiber, state, name_, filter, options, store_->now_ms()));
        for (;;) {
          ASSIGN_OR_RETURN(const auto found, cursor->Next(fiber));
          if (!found) return cursor->Explain();
        }
      });
}

absl::StatusOr<std::vector<ChangeEvent>> BlockingCollection::History(ValueRef id) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return HistoryOf(fiber, *state, name_, id);
  });
}

BlockingWatch BlockingCollection::WatchFromNow(const WatchOptions& options) const {
  const absl::StatusOr<ReadStateRef> state = store_->Newest();
  if (!state.ok()) return {*store_, state.status()};
  return WatchAfter((*state)->state.sequence, options);
}

BlockingWatch BlockingCollection::WatchAfter(Sequence sequence, const WatchOptions& options) const {
  return {*store_, name_, sequence, options};
}

absl::StatusOr<Document> BlockingCollection::Diff(ValueRef id, const Revision& from,
                                                  const Revision& to) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return DiffVersions(fiber, *state, name_, id, from, to);
  });
}

absl::StatusOr<std::vector<Violation>> BlockingCollection::Violations(size_t count_max) const {
  return OnNewest(*store_, [&](Fiber& fiber, const ReadStateRef& state) {
    return ReadViolations(fiber, *state, name_, count_max);
  });
}

absl::Status BlockingCollection::CreateIndex(const Document& fields, const IndexOptions& options,
                                             const std::function<void(uint64_t)>& progress) {
  ASSIGN_OR_RETURN(Operation operation, CreateIndexOp(name_, fields, options));
  const std::string index = operation.index;
  ASSIGN_OR_RETURN(const WriteResult made, store_->Write(std::move(operation)));
  return AwaitIndex(index, made.sequence, progress);
}

absl::Status BlockingCollection::RebuildIndex(const std::string& name,
                                              const std::function<void(uint64_t)>& progress) {
  ASSIGN_OR_RETURN(const WriteResult made,
                   store_->Write(IndexOp(Operation::Kind::kRebuildIndex, name_, name)));
  return AwaitIndex(name, made.sequence, progress);
}

// `since`: the sequence that the index was made with; 0: it was there.
absl::Status BlockingCollection::AwaitIndex(const std::string& index, Sequence since,
                                            const std::function<void(uint64_t)>& progress) const {
  for (;;) {
    ASSIGN_OR_RETURN(const ReadStateRef state, store_->Newest());
    // (Each chunk is one change; who writes meanwhile makes it look like more.)
    if (progress && since != 0)
      progress((state->state.sequence - std::min(since, state->state.sequence)) * kBuildChunk);
    const CollectionInfo* const info = state->catalog->Find(name_);
    const IndexDefinition* const built = info == nullptr ? nullptr : info->Index(index);
    if (built == nullptr)
      return Error(ErrorCode::kIndex, "", index, "was dropped while it was built");
    // For a guest, the host builds the graph at the first search. Searches are exact until then.
    if (built->vector_metric && (!store_->is_host() || store_->vectors() == nullptr))
      return absl::OkStatus();
    if (built->vector_metric)
      return AwaitGraph(*store_, *store_->vectors(), info->id, *built, progress);
    if (built->state == IndexState::kReady) return absl::OkStatus();
    if (built->state == IndexState::kFailed)
      return Error(ErrorCode::kUnique, "", index, "documents that are there violate the index");
    RETURN_IF_ERROR(store_->status().health);
    if (store_->waits_ended())
      return Error(ErrorCode::kClosed, "", index, "the store was closed while the index was built");
    store_->WaitForChange(state->state.sequence, std::chrono::milliseconds(100));
  }
}

absl::Status BlockingCollection::SetPolicy(const CollectionPolicy& policy) {
  ASSIGN_OR_RETURN(Operation operation, SetPolicyOp(name_, policy));
  return store_->Write(std::move(operation)).status();
}

CollectionPolicy BlockingCollection::policy() const {
  const ReadStateRef state = store_->state();
  const CollectionInfo* const info = state->catalog->Find(name_);
  return info == nullptr ? CollectionPolicy() : info->policy;
}

absl::Status BlockingCollection::DropIndex(const std::string& name) {
  return store_->Write(IndexOp(Operation::Kind::kDropIndex, name_, name)).status();
}

}  // namespace lockstep::docs
