#include "docs-memory/store/withheld_purge.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/erasure.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr std::string_view kWithheldPrefix = "sw";
// Each write parses the store's filter, so a larger one counts as not matching.
constexpr size_t kTestedFilterBytesMax = 512;

std::string WithheldPurgeKey(uint32_t collection, std::string_view id) {
  return std::string(kWithheldPrefix).append(BigEndian32(collection)).append(id);
}

// Erases what one withheld purge takes of one document.
class OutsideEraser final {
 public:
  OutsideEraser(const machine::StoreView& view, uint32_t collection, const std::string& id,
                std::string_view purge, Change& change)
      : view_(view),
        collection_(collection),
        id_(id),
        newest_(NewestErasedIn(purge)),
        token_filters_(DecodeFilters(*FindField(purge, "token_filters")).value()),
        change_(change) {}

  // Call it before EraseVersions, which follows what it decides.
  absl::Status EraseDeadLetters(Fiber& fiber) {
    const auto row = view_.NewIterator(Column::kHistory);
    for (row->Seek(fiber, kRejectedPrefix); row->Valid() && row->key().starts_with(kRejectedPrefix);
         row->Next(fiber)) {
      ASSIGN_OR_RETURN(RejectedChange letter, DecodeRejected(row->value()));
      Mutation& change = letter.mutation;
      if (change.collection != collection_ || KeyOf(change.id) != id_) continue;
      // These came too late for the purge, and may quote what it covers. Any other may be the only
      // copy of a write that this store's own user has made outside the filters.
      const bool is_late = letter.why.code == "E_DELETED" || letter.why.code == "E_FORGOTTEN";
      const bool is_taken = is_late && IsOutside(change);
      is_taken_[change.rev] = is_taken;
      const std::string bare = Document{{"_id", change.id}}.bytes();
      if (!is_taken || change.document == bare) continue;
      change.document = bare;
      letter.why.detail = "the document was erased";
      change_.writes.push_back({Column::kHistory, std::string(row->key()), EncodeRejected(letter)});
    }
    return row->status();
  }

  // Each version becomes a deletion, so that a read of the past does not take an earlier one for
  // it.
  absl::Status EraseVersions(Fiber& fiber) {
    const std::string prefix = VersionPrefix(collection_) + id_;
    int versions = 0;
    const auto row = view_.NewIterator(Column::kHistory);
    for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);
         row->Next(fiber)) {
      const std::string key = OplogKey(FromBigEndian(row->key().substr(prefix.size())));
      ASSIGN_OR_RETURN(const auto entry, view_.Get(fiber, Column::kHistory, key));
      ASSIGN_OR_RETURN(Mutation version, entry ? DecodeOplogRow(*entry) : Mutation());
      // One version may be the tombstone of this purge. With any other the store has had the id,
      // and files may hold what a policy has trimmed, or the loser of a conflict.
      change_.erases = change_.erases || ++versions > 1 || version.op == MutationOp::kTrimmed;
      const auto decided = is_taken_.find(version.rev);
      const bool is_taken = decided != is_taken_.end() ? decided->second : version.rev <= newest_;
      if (!is_taken || !IsOutside(version)) continue;
      version.op = MutationOp::kDelete;
      version.expires_ms = 0;
      version.document.clear();
      change_.writes.push_back({Column::kHistory, key, EncodeOplogRow(version)});
    }
    return row->status();
  }

  // The hub has not judged these yet, and the document's row may show one.
  absl::Status SpareQueued(Fiber& fiber) {
    const std::string prefix = QueuedOfPrefix(collection_, id_);
    const auto row = view_.NewIterator(Column::kHistory);
    for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);
         row->Next(fiber)) {
      const std::string key = QueueKey(FromBigEndian(row->key().substr(prefix.size())));
      ASSIGN_OR_RETURN(const auto entry, view_.Get(fiber, Column::kHistory, key));
      ASSIGN_OR_RETURN(const Mutation queued, DecodeMutation(entry.value_or("")));
      // Bookkeeping only copies a version of the hub's.
      if (!KeepsTimeOfBase(queued)) is_taken_[queued.rev] = false;
    }
    return row->status();
  }

 private:
  // A filter that only a newer hub can parse may match, so the version stays.
  bool IsOutside(const Mutation& version) const {
    if (version.op != MutationOp::kPut || version.document.empty()) return false;
    return std::ranges::all_of(token_filters_, [&](const Document& text) {
      const auto filter = Filter::Parse(text.view(), FilterWords::kPortable);
      return filter.ok() && !filter->Matches(std::string_view(version.document));
    });
  }

  const machine::StoreView& view_;
  const uint32_t collection_;
  const std::string& id_;
  const Revision newest_;
  const std::vector<Document> token_filters_;
  Change& change_;
  std::map<Revision, bool> is_taken_;  // of dead letters and queued changes
};

}  // namespace

Document DescribeWithheldPurge(const WithheldPurge& purge) {
  return Document{{kNewestErasedField, Value(purge.newest.ToText())},
                  {"token_filters", EncodeFilters(purge.token_filters)}};
}

void NoteHeldDocument(std::string_view document, SyncState& sync) {
  if (!sync.has_first_filter || sync.scope->filter.empty()) return;
  sync.has_first_filter = false;
  if (sync.scope->filter.bytes().size() > kTestedFilterBytesMax) return;
  const auto filter = Filter::Parse(sync.scope->filter.view());
  // An expression may be slow, and a replay must get the same result.
  sync.has_first_filter = filter.ok() && !filter->has_expression() && filter->Matches(document);
}

absl::StatusOr<Revision> ReadWithheldPurge(Fiber& fiber, const machine::StoreView& view,
                                           uint32_t collection, const std::string& id) {
  ASSIGN_OR_RETURN(const auto row,
                   view.Get(fiber, Column::kHistory, WithheldPurgeKey(collection, id)));
  return row && row->size() == kRevisionBytes ? Revision::FromBytes(*row) : Revision();
}

absl::Status ForgetWithheldPurges(Fiber& fiber, const machine::StoreView& view, Change& change) {
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, kWithheldPrefix); row->Valid() && row->key().starts_with(kWithheldPrefix);
       row->Next(fiber))
    change.writes.push_back({Column::kHistory, std::string(row->key()), std::nullopt});
  return row->status();
}

absl::Status PrepareWithheldPurge(Fiber& fiber, const machine::StoreView& view,
                                  const StoreState& state, uint32_t collection,
                                  const std::string& id, std::string_view purge, Change& change) {
  OutsideEraser eraser(view, collection, id, purge, change);
  RETURN_IF_ERROR(eraser.EraseDeadLetters(fiber));
  RETURN_IF_ERROR(eraser.SpareQueued(fiber));
  RETURN_IF_ERROR(eraser.EraseVersions(fiber));
  // Files may still hold a version that has left the history.
  change.erases = change.erases || !change.writes.empty() || state.history_from > 1;
  std::string newest;
  NewestErasedIn(purge).AppendTo(newest);
  change.writes.push_back({Column::kHistory, WithheldPurgeKey(collection, id), std::move(newest)});
  return absl::OkStatus();
}

}  // namespace lockstep::docs
