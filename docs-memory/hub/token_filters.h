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
  // Removes the losing versions that match no filter.
  void HideOthers(PullAnswer& answer) const;

 private:
  bool Allows(const Head& head) const;

  std::vector<uint64_t> ids_;
  std::vector<Document> texts_;
  std::vector<Filter> filters_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_TOKEN_FILTERS_H_
