#include "docs-memory/hub/token_filters.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

bool HasConditionsOf(const Document& filter, const Document& registered) {
  ElementReader reader(registered.view());
  for (Element condition; reader.Next(&condition);) {
    const auto same = filter.Find(condition.name);
    if (!same || !Equal(*same, condition.value)) return false;
  }
  return true;
}

}  // namespace

absl::StatusOr<TokenFilters> TokenFilters::Load(Fiber& fiber, const machine::StoreView& view,
                                                const Claims& claims, std::string_view scope) {
  TokenFilters loaded;
  loaded.ids_ = claims.filters;
  for (const uint64_t id : claims.filters) {
    ASSIGN_OR_RETURN(const auto row,
                     view.Get(fiber, machine::Column::kPrimary, FilterKey(scope, id)));
    if (!row) continue;
    ASSIGN_OR_RETURN(loaded.texts_.emplace_back(), ParseDocument(*row));
  }
  for (const Document& text : loaded.texts_) {
    auto filter = Filter::Parse(text.view(), FilterWords::kPortable);
    if (filter.ok()) loaded.filters_.push_back(*std::move(filter));
  }
  return loaded;
}

std::optional<std::string> TokenFilters::RefusalOf(const PullRequest& request) const {
  if (ids_.empty()) return std::nullopt;
  if (request.filter_id != 0 && std::ranges::count(ids_, request.filter_id) > 0)
    return std::nullopt;
  std::string why = "the token is not good for this filter";
  for (const Document& text : texts_) {
    if (request.filter_id == 0 && HasConditionsOf(request.filter, text)) return std::nullopt;
    absl::StrAppend(&why, &text == texts_.data() ? "; sync with the filter " : " or ",
                    ToJson(text));
  }
  return why;
}

std::optional<std::string> TokenFilters::RefusalOf(const Edit& edit, const Heads& heads) const {
  if (!Allows(edit.head)) return "the document does not match the token's filters";
  for (const Head& head : heads.all) {
    const bool is_affected = &head == heads.winner() || head.rev == edit.base ||
                             std::ranges::count(edit.resolves, head.rev) > 0 ||
                             heads.all.size() == kHeadsMax;  // one more would evict a version
    if (is_affected && !Allows(head))
      return "a document outside the token's filters has this _id; use another _id";
  }
  return std::nullopt;
}

absl::StatusOr<bool> TokenFilters::AllowsPurge(Fiber& fiber, const machine::StoreView& view,
                                               std::string_view document_key,
                                               const Edit& purge) const {
  if (ids_.empty()) return true;
  ASSIGN_OR_RETURN(const auto stored, view.Get(fiber, machine::Column::kPrimary, document_key));
  ASSIGN_OR_RETURN(const HubDocument document, stored ? DecodeHubDocument(*stored) : HubDocument());
  const std::string prefix = HubVersionPrefix(document_key);
  const auto row = view.NewIterator(machine::Column::kHistory);
  // Other stores' deletions do not show whose document it was. Nor does a purge that has only
  // deleted, because a store purges any id.
  bool has_own_version = false;
  bool has_deletion = false;
  bool is_from_one_store = true;
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    if (!Allows(version.head)) return false;
    has_own_version |= !version.head.deleted;
    has_deletion |= version.head.rev == document.heads.erased ||
                    !IsPurge({version.head, version.base, version.resolves});
    is_from_one_store &= StoreOf(version.head.rev.node) == StoreOf(purge.head.rev.node);
  }
  RETURN_IF_ERROR(row->status());
  // A restored hub may have lost every version, so it trusts the decision of the lost one.
  return has_own_version || (has_deletion && is_from_one_store) || RepeatsErasure(purge);
}

void TokenFilters::HideOthers(PullAnswer& answer) const {
  for (PulledChange& change : answer.changes) {
    std::erase_if(change.heads.all, [this](const Head& head) { return !Allows(head); });
    if (change.heads.all.empty()) change.kind = PulledChange::Kind::kRemove;
  }
}

bool TokenFilters::Allows(const Head& head) const {
  if (ids_.empty() || head.deleted) return true;
  const std::string document = FromPortable(head.document);
  return std::ranges::any_of(
      filters_, [&](const Filter& filter) { return filter.Matches(std::string_view(document)); });
}

}  // namespace lockstep::docs
