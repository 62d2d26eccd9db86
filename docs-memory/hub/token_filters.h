// TokenFilters: the documents that a token with registered filters may pull and push.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_FILTERS_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_FILTERS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/sync/protocol.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

class TokenFilters final {
 public:
  // Allows everything.
  TokenFilters() = default;
  // A filter that is not registered in the scope matches nothing.
  static absl::StatusOr<TokenFilters> Load(Fiber& fiber, const machine::StoreView& view,
                                           const Claims& claims, std::string_view scope);

  // What a purge with this `merge` may erase: a store that repeats another token's purge names
  // that token's filters. Nothing if this token covers none of those.
  std::optional<TokenFilters> ForPurge(const Document& merge) const;

  bool is_limited() const { return is_limited_; }
  const std::vector<Document>& texts() const { return texts_; }

  // Why the token may not pull so, or nothing. A pull must name one of the filters or repeat its
  // conditions: the store's checkpoint is valid only for the filter that the store knows of.
  std::optional<std::string> RefusalOf(const PullRequest& request) const;
  // Why the token may not apply the edit to these heads, or nothing. The new version, the winner
  // and every version that is replaced must each match a filter.
  std::optional<std::string> RefusalOf(const Edit& edit, const Heads& heads) const;
  // Whether the document is the token's own, and every version in its history matches a filter.
  // Suspends in the store.
  absl::StatusOr<bool> AllowsPurge(Fiber& fiber, const machine::StoreView& view,
                                   std::string_view document_key, const Edit& purge) const;
  // Removes the losing versions that match no filter, and the purges that the client must not see
  // or cannot judge.
  void HideOthers(const PullRequest& request, PullAnswer& answer) const;

 private:
  void Add(Document text);
  bool Allows(const Head& head) const;
  void HideOthersPurges(PulledChange& change) const;
  void ReducePurgesToErasure(const PullRequest& request, PulledChange& change) const;

  bool is_limited_ = false;
  std::vector<uint64_t> ids_;
  std::vector<Document> texts_;
  std::vector<Filter> filters_;
};

// Whether the document can also match a filter that demands another value for one of the fields of
// `filter`. It takes an array.
bool MayMatchOtherValues(const Document& filter, std::string_view document);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_FILTERS_H_
