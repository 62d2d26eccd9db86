#include "workloads/documents/refusal_causes.h"

#include <algorithm>

#include "workloads/documents/sync_oracle.h"

namespace lockstep::docs {
namespace {

// The documented limit, and not the hub's own constant.
constexpr int kHubLevelsMax = 100;

// These workloads write no arrays.
int CountLevels(std::string_view document) {
  int below = 0;
  ElementReader reader(document);
  for (Element element; reader.Next(&element);) {
    if (element.value.is(Type::kDocument))
      below = std::max(below, CountLevels(element.value.bytes));
  }
  return below + 1;
}

}  // namespace

void RefusalCauses::NoteSchema(const std::string& tenant, int64_t n_max) {
  int64_t& lowest = tenants_[tenant].lowest_n_max;
  lowest = std::min(lowest, n_max);
}

void RefusalCauses::NoteVersion(const std::string& tenant, const Revision& rev) {
  Revision& newest = tenants_[tenant].newest_version;
  newest = std::max(newest, rev);
}

void RefusalCauses::NotePurge(const std::string& tenant, const Revision& tombstone) {
  Revision& newest = tenants_[tenant].newest_purged;
  newest = std::max(newest, tombstone);
}

void RefusalCauses::NoteErasure(const std::string& tenant, const std::string& id) {
  tenants_[tenant].erased_ids.insert(id);
}

void RefusalCauses::NotePush(const PushRequest& push) {
  Tenant& tenant = tenants_[push.tenant];
  for (const PushChange& change : push.changes) {
    const uint64_t author = StoreOf(change.edit.head.rev.node);
    if (author != StoreOf(push.node)) tenant.copied_stores.insert(author);
  }
}

void RefusalCauses::NoteRefusal(const PushRequest& push, const PushChange& change,
                                const std::string& code) {
  const Head& head = change.edit.head;
  const std::optional<marks::Mark> invalidity = FindInvalidity(push, change.edit, code);
  if (invalidity) tenants_[push.tenant].invalid.emplace(push.node, head.rev);
  const std::optional<marks::Mark> cause =
      invalidity ? invalidity : FindLateness(push, change, code);
  if (cause && !head.deleted) exemptions_.emplace(std::pair(MarkOf(head.document), code), *cause);
}

std::optional<marks::Mark> RefusalCauses::FindInvalidity(const PushRequest& push, const Edit& edit,
                                                         const std::string& code) const {
  const Head& head = edit.head;
  if (code == "E_DOC_TOO_DEEP" && !head.deleted && CountLevels(head.document) > kHubLevelsMax)
    return marks::Mark{"exemption.sync_refused_too_deep"};
  if (code == "E_SCHEMA" && !head.deleted && BreaksSchema(push.tenant, head.document))
    return marks::Mark{"exemption.sync_refused_by_schema"};
  const auto is_invalid = [&](const Revision& rev) {
    return tenants_.at(push.tenant).invalid.contains({push.node, rev});
  };
  if (code == "E_DEPENDS_ON_REJECTED" &&
      (is_invalid(edit.base) || std::ranges::any_of(edit.resolves, is_invalid)))
    return marks::Mark{"exemption.sync_refused_with_its_base"};
  return std::nullopt;
}

// The hub may keep only the greatest revision of what it has purged or trimmed, so the cause may be
// another document (docs/decisions/0024-what-a-hub-forgets.md).
std::optional<marks::Mark> RefusalCauses::FindLateness(const PushRequest& push,
                                                       const PushChange& change,
                                                       const std::string& code) const {
  const Tenant& tenant = tenants_.at(push.tenant);
  const Revision& rev = change.edit.head.rev;
  const bool may_be_repeated = tenant.copied_stores.contains(StoreOf(rev.node));
  if (code == "E_FORGOTTEN" && may_be_repeated && rev <= tenant.newest_version)
    return marks::Mark{"exemption.sync_refused_as_repetition"};
  // An insert that nobody else can have pushed begins the document anew.
  if (code != "E_DELETED" || (change.edit.base.none() && !may_be_repeated)) return std::nullopt;
  if (WasErased(push.tenant, std::string(change.id.ref().string())))
    return marks::Mark{"exemption.sync_refused_after_erasure"};
  if (rev <= tenant.newest_purged) return marks::Mark{"exemption.sync_refused_after_purge"};
  return std::nullopt;
}

bool RefusalCauses::BreaksSchema(const std::string& tenant, std::string_view document) const {
  const auto found = tenants_.find(tenant);
  return found != tenants_.end() && BreaksSchemaOf(found->second.lowest_n_max, document);
}

bool RefusalCauses::WasErased(const std::string& tenant, const std::string& id) const {
  const auto found = tenants_.find(tenant);
  return found != tenants_.end() && found->second.erased_ids.contains(id);
}

std::optional<marks::Mark> RefusalCauses::ExemptionOf(const std::string& mark,
                                                      const std::string& code) const {
  const auto found = exemptions_.find({mark, code});
  if (found == exemptions_.end()) return std::nullopt;
  return found->second;
}

}  // namespace lockstep::docs
