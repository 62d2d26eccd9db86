#include "docs-memory/sync/omitted_documents.h"

#include <string>
#include <utility>

#include "docs-memory/store/portable.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// The document of the change's only head, or "" if the store does not have that version.
absl::StatusOr<std::string> ReadOwnVersion(Fiber& fiber, const ReadState& state,
                                           const PulledChange& change) {
  const Revision& rev = change.heads.all[0].rev;
  ASSIGN_OR_RETURN(const Heads heads, ReadHeads(fiber, state, change.collection, change.id));
  if (const Head* const head = heads.Find(rev)) return head->document;
  // The store has changed the document again since the push.
  ASSIGN_OR_RETURN(const auto queued,
                   ReadQueuedDocument(fiber, state, change.collection, change.id));
  for (const uint64_t number : queued.numbers) {
    ASSIGN_OR_RETURN(auto mutation, ReadQueuedChange(fiber, state, number));
    if (mutation && mutation->rev == rev) return EditOf(*std::move(mutation)).head.document;
  }
  return std::string();
}

}  // namespace

void OmitOwnDocuments(uint64_t node, PullAnswer& page) {
  for (PulledChange& change : page.changes) {
    if (change.heads.all.size() != 1) continue;
    Head& head = change.heads.all[0];
    if (head.deleted || StoreOf(head.rev.node) != StoreOf(node)) continue;
    change.omitted_hash = BodyHash(head.document);
    head.document.clear();
  }
}

absl::StatusOr<bool> FillInOmitted(Fiber& fiber, const ReadState& state, PullAnswer& page) {
  for (PulledChange& change : page.changes) {
    if (change.omitted_hash.empty()) continue;
    ASSIGN_OR_RETURN(std::string document, ReadOwnVersion(fiber, state, change));
    if (document.empty()) return false;
    document = ToPortable(std::move(document));
    // A copy of this store may have given the same revision to another document.
    if (BodyHash(document) != change.omitted_hash) return false;
    change.heads.all[0].document = std::move(document);
    change.omitted_hash.clear();
  }
  return true;
}

}  // namespace lockstep::docs
