#include "docs-memory/hub/token_filters.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/store/erasure.h"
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

// The filter itself, and the operands of its $and, with which the upgrade joins filters.
std::vector<Document> PartsOf(const Document& filter) {
  std::vector<Document> parts{filter};
  const auto operands = filter.Find("$and");
  if (!operands || !operands->is(Type::kArray)) return parts;
  ElementReader reader(*operands);
  for (Element operand; reader.Next(&operand);) {
    if (operand.value.is(Type::kDocument))
      parts.push_back(Document::FromBytes(std::string(operand.value.bytes)));
  }
  return parts;
}

// Whether it is `wide` with further conditions.
bool Narrows(const Document& filter, const Document& wide) {
  return std::ranges::any_of(PartsOf(filter),
                             [&](const Document& part) { return HasConditionsOf(part, wide); });
}

// Whether they demand different values of one field, as the filters of two users do.
bool DemandOtherValues(const Document& a, const Document& b) {
  const auto is_plain = [](ValueRef value) {
    return !value.is_container() && !value.is(Type::kRegex) && !value.is_null();
  };
  for (const Document& part : PartsOf(b)) {
    ElementReader reader(a.view());
    for (Element condition; reader.Next(&condition);) {
      const auto other = part.Find(condition.name);
      if (other && is_plain(*other) && is_plain(condition.value) && !Equal(*other, condition.value))
        return true;
    }
  }
  return false;
}

// For a store of 0.5.0 that refills the hub and is not told of a purge. It gives up a version
// without a word if the hub may have forgotten that version and knows a newer one.
void PreventSilentLoss(PulledChange& change) {
  change.known.forgotten = Revision();
  if (std::ranges::all_of(change.heads.all, &Head::deleted)) {
    // Without a newer version, its sync fails with E_SYNCED.
    change.kind = PulledChange::Kind::kRemove;
    change.heads.all.clear();
    change.known.revs.clear();
    return;
  }
  // It uploads the version, which becomes a conflict or a dead letter.
  change.known.grave = Revision();
  std::erase_if(change.known.revs, [](const Revision& rev) { return rev.node == kPurgeMark.node; });
}

}  // namespace

bool MayMatchOtherValues(const Document& filter, std::string_view document) {
  for (const Document& part : PartsOf(filter)) {
    ElementReader reader(part.view());
    for (Element condition; reader.Next(&condition);) {
      ValueRef value{Type::kDocument, document};
      for (const auto step : std::views::split(condition.name, '.')) {
        if (!value.is(Type::kDocument)) break;
        value = FindField(value, std::string_view(step)).value_or(ValueRef());
      }
      if (value.is(Type::kArray)) return true;
    }
  }
  return false;
}

absl::StatusOr<TokenFilters> TokenFilters::Load(Fiber& fiber, const machine::StoreView& view,
                                                const Claims& claims, std::string_view scope) {
  TokenFilters loaded;
  loaded.is_limited_ = !claims.filters.empty();
  loaded.ids_ = claims.filters;
  for (const uint64_t id : claims.filters) {
    ASSIGN_OR_RETURN(const auto row,
                     view.Get(fiber, machine::Column::kPrimary, FilterKey(scope, id)));
    if (!row) continue;
    ASSIGN_OR_RETURN(Document text, ParseDocument(*row));
    loaded.Add(std::move(text));
  }
  return loaded;
}

void TokenFilters::Add(Document text) {
  auto filter = Filter::Parse(text.view(), FilterWords::kPortable);
  if (filter.ok()) filters_.push_back(*std::move(filter));
  texts_.push_back(std::move(text));
}

std::optional<TokenFilters> TokenFilters::ForPurge(const Document& merge) const {
  const auto named = merge.Find(kRepeatedFiltersField);
  if (!named) return *this;
  TokenFilters narrowed;
  narrowed.is_limited_ = true;
  for (Document& text : DecodeFilters(*named).value_or(std::vector<Document>())) {
    const auto covers = [&](const Document& own) { return Narrows(text, own); };
    if (!is_limited_ || std::ranges::any_of(texts_, covers)) narrowed.Add(std::move(text));
  }
  if (narrowed.texts_.empty()) return std::nullopt;
  return narrowed;
}

std::optional<std::string> TokenFilters::RefusalOf(const PullRequest& request) const {
  if (!is_limited_) return std::nullopt;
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
  if (!is_limited_) return true;
  // An erasure without filters would cover everything.
  if (texts_.empty()) return false;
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
  // A restored hub may have lost every version. A false claim of a repetition gains nothing,
  // because stores erase only what the token's filters cover.
  return has_own_version || (has_deletion && is_from_one_store) || RepeatsErasure(purge);
}

void TokenFilters::HideOthers(const PullRequest& request, PullAnswer& answer) const {
  for (PulledChange& change : answer.changes) {
    std::erase_if(change.heads.all, [this](const Head& head) { return !Allows(head); });
    if (change.heads.all.empty()) change.kind = PulledChange::Kind::kRemove;
    if (request.wants_filtered_purges) {
      HideOthersPurges(change);
      if (!change.withheld_purge.none() && answer.token_filters.empty())
        answer.token_filters = texts_;
    } else {
      ReducePurgesToErasure(request, change);
    }
  }
}

// A filter names its user, so it is sent only where it may match a version that the token reaches.
void TokenFilters::HideOthersPurges(PulledChange& change) const {
  const auto is_anothers = [this](const Document& filter) {
    const auto differs = [&](const Document& own) { return DemandOtherValues(own, filter); };
    return is_limited_ && std::ranges::all_of(texts_, differs);
  };
  for (Erasure& purge : std::exchange(change.filtered_purges, {})) {
    const bool is_shared = std::exchange(purge.is_shared, false);
    if (!is_shared && std::erase_if(purge.filters, is_anothers) > 0)
      change.withheld_purge = std::max(change.withheld_purge, NewestErased(purge));
    if (!purge.filters.empty()) AddErasure(std::move(purge), change.filtered_purges);
  }
}

// Such a client erases all versions or none. So it hears only of a purge that covers all that its
// token reaches, and takes any other for a deletion.
void TokenFilters::ReducePurgesToErasure(const PullRequest& request, PulledChange& change) const {
  bool is_withheld = false;
  for (const Erasure& purge : std::exchange(change.filtered_purges, {})) {
    const auto is_covered = [&](const Document& own) {
      return std::ranges::any_of(purge.filters, [&](const auto& one) { return Narrows(own, one); });
    };
    if (is_limited_ && std::ranges::all_of(texts_, is_covered)) {
      change.heads.erased = purge.rev;
    } else {
      is_withheld = true;
    }
  }
  if (is_withheld && request.wants_versions) PreventSilentLoss(change);
}

bool TokenFilters::Allows(const Head& head) const {
  if (!is_limited_ || head.deleted) return true;
  const std::string document = FromPortable(head.document);
  return std::ranges::any_of(
      filters_, [&](const Filter& filter) { return filter.Matches(std::string_view(document)); });
}

}  // namespace lockstep::docs
