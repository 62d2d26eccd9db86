#include "workloads/documents/alone/hub_model.h"

#include <algorithm>
#include <ranges>

#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/marks.h"

namespace lockstep::docs::alone {
namespace {

std::string IdOf(const PushChange& change) { return std::string(change.id.ref().string()); }

// An expiry stands for the version that it deleted.
bool Replaces(const Edit& edit, const Head& head) {
  const auto names = [&](const Revision& rev) { return IsSameWrite(rev, head.rev); };
  return edit.erases || names(edit.base) || std::ranges::any_of(edit.resolves, names);
}

ChangeVerdict VerdictOf(Verdict kind, uint64_t sequence, const std::string& code = "") {
  ChangeVerdict verdict;
  verdict.verdict = kind;
  verdict.sequence = sequence;
  verdict.code = code;
  return verdict;
}

uint64_t LastInsertionOf(const DocumentModel& document) {
  uint64_t last = 0;
  for (const auto& [rev, version] : document.versions) {
    const Edit& edit = version.edit;
    const auto base = document.versions.find(edit.base);
    const bool follows_deletion = base != document.versions.end() &&
                                  base->second.edit.head.deleted &&
                                  !IsSameWrite(edit.base, base->second.edit.base);
    if (!edit.head.deleted && (follows_deletion || (edit.base.none() && edit.resolves.empty())))
      last = std::max(last, version.sequence);
  }
  return last;
}

bool IsInsertedAfter(const DocumentModel& document, const Edit& purge) {
  if (std::ranges::all_of(document.heads.all, &Head::deleted)) return false;
  const Edit& oldest = std::ranges::find_if(document.versions, [](const auto& one) {
                         return !one.second.edit.head.deleted;
                       })->second.edit;
  return oldest.head.rev > purge.head.rev &&
         (purge.base.none() || oldest.base.none() || document.versions.contains(oldest.base));
}

// Whether a filtered token may purge it.
bool IsProvablyMine(const DocumentModel& document, const Edit& purge) {
  bool has_content = false;
  bool has_only_unfinished_purges = true;
  bool is_of_one_store = true;
  for (const auto& [rev, version] : document.versions) {
    if (!IsMine(version.edit.head)) return false;
    has_content |= !version.edit.head.deleted;
    has_only_unfinished_purges &= IsPurge(version.edit) && rev != document.heads.erased;
    is_of_one_store &= StoreOf(rev.node) == StoreOf(purge.head.rev.node);
  }
  return has_content || (is_of_one_store && !has_only_unfinished_purges);
}

// Whether the filtered token could have pushed this purge, and its store's deletions before it.
bool MayBeOfFilteredToken(const DocumentModel& document, const Revision& purge) {
  uint64_t before = document.versions.at(purge).sequence;
  for (const auto& [rev, version] : std::views::reverse(document.versions)) {
    if (version.sequence >= before) continue;
    const Head& head = version.edit.head;
    if (!head.deleted || StoreOf(rev.node) != StoreOf(purge.node)) return IsMine(head);
    before = version.sequence;
  }
  return true;
}

void ForgetPurgesAbove(const Revision& rev, DocumentModel& document) {
  for (const auto& [other, version] : document.versions) {
    if (other > rev && (IsPurge(version.edit) || other == document.heads.erased))
      document.forgotten = std::max(document.forgotten, other);
  }
}

}  // namespace

bool IsMine(const Head& head) {
  return head.deleted || FindField(head.document, "mine")->boolean();
}

bool DocumentModel::is_tombstone() const {
  return heads.erased.none() && std::ranges::all_of(heads.all, &Head::deleted);
}

const DocumentModel& SpaceModel::Find(const std::string& id, const DocumentModel& otherwise) const {
  return documents.contains(id) ? documents.at(id) : otherwise;
}

void SpaceModel::Write(const HubRules& rules, const std::string& id, const Edit& edit,
                       bool is_filtered) {
  if (!documents.contains(id)) documents[id].grave = grave;
  DocumentModel& document = documents[id];
  document.versions[edit.head.rev] = {edit, ++last, rules.quota > 0};
  std::vector<Head> all = std::exchange(document.heads.all, {});
  all.push_back(edit.head);
  std::ranges::sort(all, std::greater(), &Head::rev);
  const int64_t charged_at = rules.quota > 0 ? version_bytes : -1;
  for (const Head& head : all) {
    const bool stays = head.rev == edit.head.rev || !Replaces(edit, head);
    if (stays && document.heads.all.size() < 11) {
      document.heads.all.push_back(head);
      continue;
    }
    if (stays) ++document.heads.evicted;
    VersionModel& version = document.versions[head.rev];
    version.replaced_ms = rules.now_ms;
    version.charged_at = charged_at;
    version_bytes += 320 + std::ssize(head.document) + 16 * std::ssize(version.edit.resolves);
    replaced.emplace_back(rules.now_ms, head.rev);
  }
  if (edit.erases) {
    document.versions = {{edit.head.rev, {edit, last}}};
    if (document.heads.erased.node != 0)
      document.forgotten = std::max(document.forgotten, document.heads.erased);
    document.purges.insert(edit.head.rev);
    document.heads.erased = edit.head.rev;
    if (!is_filtered) document.unfiltered_erasure = edit.head.rev;
    document.past.clear();
  }
  document.has_filtered_push |= is_filtered;
  document.heads.sequence = last;
  document.past[last] = document.heads;
  document.changed_ms = rules.now_ms;
  document.charged_at = rules.quota > 0 ? tombstone_bytes : -1;
  if (document.is_tombstone()) tombstone_bytes += 350 + 80 * std::ssize(document.heads.all);
}

Edit SpaceModel::Deletion(const HubRules& rules, const std::string& id) const {
  const std::vector<Head>& heads = documents.at(id).heads.all;
  const Revision next{heads[0].rev.ms, static_cast<uint16_t>(heads[0].rev.counter + 1), 0};
  Edit edit{
      {std::max(next, {static_cast<uint64_t>(rules.now_ms), 0, 0}), true, rules.now_ms, 0, ""},
      heads[0].rev,
      {}};
  for (const Head& head : heads) edit.resolves.push_back(head.rev);
  return edit;
}

std::string SpaceModel::FlawOf(const HubRules& rules, const Pushed& pushed) {
  const PushChange& change = pushed.change;
  const Head& head = change.edit.head;
  if (change.is_skipped) return "E_SKIPPED";
  if (change.is_oversized) return "E_DOC_TOO_LARGE";
  if (head.rev <= change.edit.base) return "E_REV_NOT_AFTER_BASE";
  if (!head.deleted && FindField(head.document, "_id") != change.id.ref()) return "E_ID_INVALID";
  if (!head.deleted && has_schema && !FindField(head.document, "valid")) return "E_SCHEMA";
  if (rules.version >= 5 && IsPurge(change.edit)) return "";
  const auto is_refused = [&](const Revision& rev) {
    return devices[pushed.node].refused.contains(rev);
  };
  return is_refused(change.edit.base) || std::ranges::any_of(change.edit.resolves, is_refused)
             ? "E_DEPENDS_ON_REJECTED"
             : "";
}

bool SpaceModel::IsForbidden(const PushChange& change) const {
  const DocumentModel none;
  const std::vector<Head>& heads = Find(IdOf(change), none).heads.all;
  return !IsMine(change.edit.head) || std::ranges::any_of(heads, [&](const Head& head) {
    return !IsMine(head) && (head == heads[0] || heads.size() == 11 || Replaces(change.edit, head));
  });
}

bool SpaceModel::IsRepeatedPurge(const std::string& id, const Revision& rev) const {
  const DocumentModel none;
  const DocumentModel& document = Find(id, none);
  return document.heads.erased == rev ||
         (document.heads.erased > rev && document.versions.begin()->first > rev);
}

std::string SpaceModel::LatenessOf(const HubRules& rules, const Pushed& pushed,
                                   const DocumentModel& document, const Edit& edit) const {
  const Revision& rev = edit.head.rev;
  const bool is_erased = !document.heads.erased.none();
  const bool has_base =
      document.versions.contains(edit.base) || HeadOfWrite(document.heads, edit.base) != nullptr;
  const bool is_old = !has_base && (is_erased || rev <= document.grave);
  const bool predates =
      is_old && (is_erased || std::ranges::any_of(dropped, [&](const Dropped& one) {
                   return rev <= one.rev && (one.is_aged || one.id == IdOf(pushed.change));
                 }));
  marks::Sometimes(is_old && !predates, {"hub.change_saved_by_marks"});
  const bool is_copied = copied_stores.contains(rev.node);
  const bool precedes_erasure =
      rules.version >= 5 && !document.purges.empty() && rev < *document.purges.rbegin();
  if (predates && (is_copied || !edit.base.none() || precedes_erasure))
    return document.is_purge_filtered() && !IsMine(edit.head) ? "E_FORGOTTEN" : "E_DELETED";
  const bool is_aged = pushed.is_called_forgotten && !document.versions.empty() && rev <= aged;
  return is_copied && (rev <= document.forgotten || is_aged) ? "E_FORGOTTEN" : "";
}

bool SpaceModel::MayRepeatPurge(const HubRules& rules, const Pushed& pushed,
                                const DocumentModel& document) const {
  const Edit& edit = pushed.change.edit;
  const Revision& rev = edit.head.rev;
  if (document.purges.contains(rev)) return true;
  if (!copied_stores.contains(rev.node) || document.versions.empty()) return false;
  for (const Head& head : document.heads.all) {
    if (!document.heads.erased.none() && !head.deleted && head.rev > rev) return true;
  }
  if (HeadOfWrite(document.heads, edit.base) != nullptr) return false;
  if (rev <= document.forgotten || (pushed.is_called_forgotten && rev <= aged)) return true;
  if (document.heads.erased.none())
    return LatenessOf(rules, pushed, document, {edit.head, {}, {}}) == "E_DELETED";
  return rev < document.heads.erased || std::ranges::any_of(dropped, [&](const Dropped& one) {
           return rev <= one.rev && (one.is_aged || one.id == IdOf(pushed.change));
         });
}

ChangeVerdict SpaceModel::Decide(const HubRules& rules, const Pushed& pushed) {
  const auto reject = [](const std::string& code) {
    return VerdictOf(Verdict::kRejected, 0, code);
  };
  if (const std::string flaw = FlawOf(rules, pushed); !flaw.empty()) return reject(flaw);
  const std::string id = IdOf(pushed.change);
  Edit edit = pushed.change.edit;
  const Revision& rev = edit.head.rev;
  DocumentModel none;
  none.grave = grave;
  const DocumentModel& document = Find(id, none);
  if (const auto known = document.versions.find(rev); known != document.versions.end()) {
    return known->second.edit.head == edit.head
               ? VerdictOf(Verdict::kDuplicate, known->second.sequence)
               : reject("E_REV_TAKEN");
  }
  edit.erases = rules.version >= 5 && IsPurge(edit) &&
                (!pushed.is_filtered || IsProvablyMine(document, edit));
  const bool is_copy = edit.erases && copied_stores.contains(rev.node);
  // A later purge with a filter does not replace one without.
  const bool is_wider = is_copy && !pushed.is_filtered && document.heads.erased > rev &&
                        document.unfiltered_erasure < rev;
  if (is_copy && !is_wider && IsRepeatedPurge(id, rev))
    return VerdictOf(Verdict::kDuplicate, document.heads.sequence);
  const bool is_harmless = is_wider && document.heads.all.size() == 1 &&
                           document.heads.all[0].rev == document.heads.erased;
  if (edit.erases && !is_harmless &&
      (MayRepeatPurge(rules, pushed, document) || IsInsertedAfter(document, edit))) {
    if (!std::ranges::all_of(document.heads.all, &Head::deleted))
      documents.at(id).heads.sequence = ++last;
    return reject("E_FORGOTTEN");
  }
  if (!edit.erases) {
    if (rules.version >= 3 && pushed.is_filtered && IsForbidden(pushed.change))
      return reject("E_FORBIDDEN");
    if (HeadOfWrite(document.heads, rev) != nullptr) return reject("E_SUPERSEDED");
    if (const std::string late = LatenessOf(rules, pushed, document, edit); !late.empty())
      return reject(late);
  }
  if (edit.erases && documents.contains(id)) ForgetPurgesAbove(rev, documents.at(id));
  Write(rules, id, edit, pushed.is_filtered);
  applied.push_back(pushed.change);
  ChangeVerdict verdict = VerdictOf(Verdict::kApplied, last);
  if (edit.erases) verdict.detail = "purged";
  return verdict;
}

ChangeVerdict SpaceModel::Push(const HubRules& rules, const Pushed& pushed) {
  const Revision& rev = pushed.change.edit.head.rev;
  if (rev.node != pushed.node) copied_stores.insert(rev.node);
  ChangeVerdict verdict = Decide(rules, pushed);
  verdict.number = pushed.change.number;
  DeviceModel& device = devices[pushed.node];
  if (!std::set<std::string>{"", "E_DELETED", "E_FORGOTTEN", "E_SUPERSEDED"}.contains(verdict.code))
    device.refused.insert(rev);
  if (const auto document = documents.find(IdOf(pushed.change)); document != documents.end()) {
    verdict.winner = document->second.heads.all[0].rev;
    verdict.conflicts = document->second.heads.all.size() - 1;
  }
  device.sent.emplace_back(pushed.change, verdict);
  return verdict;
}

void SpaceModel::Drop(const std::string& id, bool is_aged) {
  const DocumentModel& document = documents.at(id);
  dropped.push_back({id, document.heads.all[0].rev, is_aged});
  floor = std::max(floor, document.heads.sequence);
  grave = std::max(grave, dropped.back().rev);
  documents.erase(id);
}

int64_t SpaceModel::DropOldTombstones(const HubRules& rules) {
  std::map<uint64_t, std::string> tombstones;
  for (const auto& [id, document] : documents) {
    if (document.is_tombstone()) tombstones[document.heads.sequence] = id;
  }
  for (const auto& [sequence, id] : tombstones) {
    const int64_t due = documents[id].changed_ms + rules.policy.tombstones_ms;
    if (due > rules.now_ms) return due;
    for (const auto& [node, device] : devices) {
      if (device.checkpoint < sequence && device.seen_ms + rules.policy.node_ttl_ms >= rules.now_ms)
        return rules.now_ms + rules.policy.node_ttl_ms;
    }
    Drop(id, rules.version < 5);
  }
  return INT64_MAX;
}

int64_t SpaceModel::Retain(const HubRules& rules) {
  int64_t next = INT64_MAX;
  const auto is_due = [&](int64_t ms) {
    if (ms > rules.now_ms) next = std::min(next, ms);
    return ms <= rules.now_ms;
  };
  std::set<std::pair<int64_t, std::string>> expired;
  for (const auto& [id, document] : documents) {
    const int64_t ms = document.heads.all[0].expires_ms;
    if (ms != 0 && is_due(ms)) expired.emplace(ms, id);
  }
  for (const auto& [ms, id] : expired) {
    Edit edit = Deletion(rules, id);
    if (rules.version >= 3) edit.head.rev = ExpiryRevision(edit.base);
    Write(rules, id, edit);
  }
  for (const auto& [ms, rev] : replaced) {
    if (ms + rules.policy.history_ms <= rules.now_ms) aged = std::max(aged, rev);
  }
  for (auto& entry : documents) {
    std::erase_if(entry.second.versions, [&](const auto& one) {
      const bool goes =
          one.second.replaced_ms != 0 && is_due(one.second.replaced_ms + rules.policy.history_ms);
      if (!goes) return false;
      entry.second.forgotten = std::max(entry.second.forgotten, one.first);
      entry.second.just_aged.insert(one.second.sequence);
      return true;
    });
  }
  return std::min(next, DropOldTombstones(rules));
}

void SpaceModel::FinishPurges(const HubRules& rules) {
  for (auto& [id, document] : documents) {
    for (const Head& head : document.heads.all) {
      Edit edit = document.versions[head.rev].edit;
      edit.erases = IsPurge(edit);
      if (!edit.erases || IsInsertedAfter(document, edit) ||
          LastInsertionOf(document) > document.versions[head.rev].sequence)
        continue;
      const bool is_filtered = MayBeOfFilteredToken(document, head.rev);
      if (is_filtered && !IsProvablyMine(document, edit)) break;
      ForgetPurgesAbove(head.rev, document);
      document.heads = {};
      Write(rules, id, edit, is_filtered);
      break;
    }
  }
}

void SpaceModel::FollowTrimming(Turns& turns, const HubRules& rules,
                                const std::map<std::string, std::set<Revision>>& kept) {
  const auto is_over = [&](int64_t charged_at, int64_t total) {
    return charged_at >= 0 && total - charged_at > rules.quota / 2;
  };
  int64_t in_versions = 0;
  int64_t in_tombstones = 0;
  for (const auto& [id, revs] : kept) {
    DocumentModel& document = documents.at(id);
    if (revs.empty()) {
      turns.Expect(document.is_tombstone() && is_over(document.charged_at, tombstone_bytes),
                   "a document is lost", id);
      marks::Reach({"exemption.hub_tombstone_over_quota"});
      Drop(id, false);
      continue;
    }
    if (document.is_tombstone() && document.charged_at >= 0) in_tombstones += 250;
    size_t newer = 0;
    const std::set<uint64_t> just_aged = std::exchange(document.just_aged, {});
    std::map<uint64_t, Revision, std::greater<>> by_age;
    for (const auto& [rev, version] : document.versions) by_age[version.sequence] = rev;
    for (const auto& [sequence, rev] : by_age) {
      const VersionModel& version = document.versions[rev];
      if (revs.contains(rev)) {
        if (version.charged_at >= 0) in_versions += 200 + std::ssize(version.edit.head.document);
        if (version.replaced_ms != 0) ++newer;
        continue;
      }
      // An expiry trims the versions before the same pass drops the aged ones.
      const auto newer_aged =
          static_cast<size_t>(std::distance(just_aged.upper_bound(sequence), just_aged.end()));
      const bool are_many =
          newer++ + newer_aged + document.heads.all.size() >= rules.policy.versions_max;
      turns.Expect(
          version.replaced_ms != 0 && (are_many || is_over(version.charged_at, version_bytes)),
          "a version is lost", rev.ToText());
      marks::Reach({"exemption.hub_version_over_limit"});
      document.forgotten = std::max(document.forgotten, rev);
      document.versions.erase(rev);
    }
    turns.Same(revs.size(), document.versions.size(), "number of versions");
    turns.Expect(revs.size() <= rules.policy.versions_max + 8, "versions_max is exceeded", id);
  }
  turns.Expect(std::max(in_versions, in_tombstones) <= rules.quota / 2,
               "a user's history exceeds the quota", name);
}

}  // namespace lockstep::docs::alone
