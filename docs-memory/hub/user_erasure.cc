#include "docs-memory/hub/user_erasure.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/api_request.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/user_sweep.h"
#include "docs-memory/store/record.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/status_macros.h"
#include "framework/members/member_book.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr char kErasedUserText[] =
    "the user of this namespace was erased, and it cannot be used again";

struct ErasedUser final {
  int64_t erased_ms = 0;  // when its last row was removed
  uint64_t purge = 0;     // the first that covers it; 0: rows are left
};

absl::StatusOr<std::optional<ErasedUser>> ReadErasedUser(Fiber& fiber,
                                                         const machine::StoreView& view,
                                                         std::string_view scope) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, ErasedUserKey(scope)));
  if (!row) return std::nullopt;
  if (row->size() != 16) return absl::DataLossError("hub: the row of an erased user is corrupt");
  return ErasedUser{static_cast<int64_t>(FromBigEndian(row->substr(0, 8))),
                    FromBigEndian(row->substr(8))};
}

void WriteErasedUser(std::string_view scope, const ErasedUser& user,
                     machine::StoreTransaction& store) {
  store.Put(Column::kPrimary, ErasedUserKey(scope),
            BigEndian64(static_cast<uint64_t>(user.erased_ms)) + BigEndian64(user.purge));
}

absl::StatusOr<uint64_t> ReadWantedPurge(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kWantedPurgeKey));
  return row ? FromBigEndian(*row) : 0;
}

// The last purge for which a member has reported each step.
struct PurgeProgress final {
  uint64_t seen = 0;
  uint64_t purged = 0;
  uint64_t settled = 0;
};

absl::StatusOr<PurgeProgress> ReadPurgeProgress(Fiber& fiber, const machine::StoreView& view,
                                                uint64_t member) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, DonePurgeKey(member)));
  // The member then purges once more, which is always safe.
  if (!row || row->size() != 24) return PurgeProgress();
  return PurgeProgress{FromBigEndian(row->substr(0, 8)), FromBigEndian(row->substr(8, 8)),
                       FromBigEndian(row->substr(16))};
}

absl::StatusOr<std::vector<replica::Member>> ReadHubMembers(Fiber& fiber,
                                                            const machine::StoreView& view) {
  replica::MemberBook book({});
  RETURN_IF_ERROR(book.Load(fiber, view));
  return book.list()->members;
}

absl::Status WantPurge(Fiber& fiber, std::string_view scope, int64_t erased_ms,
                       machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(const uint64_t purge, RequestFilePurge(fiber, store));
  WriteErasedUser(scope, {erased_ms, purge}, store);
  return absl::OkStatus();
}

void WriteUserSweep(const UserSweep& sweep, machine::StoreTransaction& store) {
  store.Put(Column::kPrimary, std::string(kUserSweepPrefix) + sweep.scope,
            BigEndian64(sweep.phase) + sweep.from);
}

absl::StatusOr<std::string> ScopeOfUser(const Document& body) {
  Fields fields(body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  RETURN_IF_ERROR(fields.status());
  RETURN_IF_ERROR(CheckName("tenant", tenant));
  RETURN_IF_ERROR(CheckName("ns", space));
  return ScopeOf(tenant, space);
}

absl::StatusOr<bool> WasOfUser(Fiber& fiber, const machine::StoreView& view, const HubCall& call,
                               std::string_view scope) {
  std::vector<std::string> keys = {ErasedTokenKey(scope, call.token_hash)};
  if (const uint64_t node = Fields(call.body.view()).HexOr("node", 0); node != 0) {
    // Until the sweep gets there, the device still has its own row.
    keys.insert(keys.end(), {ErasedDeviceKey(scope, node), NodeKey(scope, node)});
  }
  for (const std::string& key : keys) {
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, key));
    if (row) return true;
  }
  return false;
}

}  // namespace

absl::StatusOr<std::optional<HubReply>> RefuseErasedUser(Fiber& fiber,
                                                         const machine::StoreView& view,
                                                         const HubCall& call,
                                                         const Claims* claims) {
  // A store erases itself on this answer, so only the JSON API may leave its namespace out.
  const bool has_defaults = claims != nullptr && ApiVerbNamed(call.what);
  Fields fields(call.body.view());
  const std::string tenant = fields.StringOr("tenant", has_defaults ? claims->tenant : "");
  const std::string space = fields.StringOr("ns", has_defaults ? claims->DefaultSpace() : "");
  if (tenant.empty() || space.empty()) return std::nullopt;
  const std::string scope = ScopeOf(tenant, space);
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, view, scope));
  if (!erased) return std::nullopt;
  ASSIGN_OR_RETURN(const bool was_of_user, WasOfUser(fiber, view, call, scope));
  const bool reaches = claims != nullptr && claims->tenant == tenant && claims->Reaches(space);
  if (!was_of_user && !reaches) return std::nullopt;
  return Fail(was_of_user ? 410 : 403, "E_ERASED", kErasedUserText);
}

absl::StatusOr<std::optional<HubReply>> RefuseFormerDevice(Fiber& fiber,
                                                           const machine::StoreView& view,
                                                           const HubCall& call) {
  const auto scope = ScopeOfUser(call.body);
  if (!scope.ok()) return std::nullopt;
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, view, *scope));
  if (!erased) return std::nullopt;
  const uint64_t epoch = DecodePullRequest(call.body.view()).value_or(PullRequest()).epoch;
  ASSIGN_OR_RETURN(const bool is_former, IsFormerHubEpoch(fiber, view, epoch));
  if (!is_former && call.token_hash != TokenHash(*scope)) return std::nullopt;
  return Fail(403, "E_ERASED", kErasedUserText);
}

std::optional<Document> UserOutsideOwnSpace(const HubCall& call) {
  if (call.vouched.empty()) return std::nullopt;
  const Claims claims = DecodeClaims(call.vouched.view()).value_or(Claims());
  if (ScopeOfUser(call.body).value_or("") == ScopeOf(claims.tenant, claims.DefaultSpace()))
    return std::nullopt;
  return Document{{"tenant", claims.tenant}, {"ns", claims.DefaultSpace()}};
}

HubReply RefusalOfErasedJwt() {
  return Fail(403, "E_FORBIDDEN", "the user of this JWT was erased");
}

absl::StatusOr<bool> IsErasedUser(Fiber& fiber, const machine::StoreView& view,
                                  const Document& user) {
  const auto scope = ScopeOfUser(user);
  if (!scope.ok()) return false;
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, view, *scope));
  return erased.has_value();
}

absl::StatusOr<uint64_t> RequestFilePurge(Fiber& fiber, machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(const uint64_t last, ReadWantedPurge(fiber, store));
  store.Put(Column::kPrimary, kWantedPurgeKey, BigEndian64(last + 1));
  return last + 1;
}

absl::StatusOr<HubReply> BeginErasure(Fiber& fiber, const Document& body, int64_t now_ms,
                                      machine::StoreTransaction& store) {
  const auto scope = ScopeOfUser(body);
  if (!scope.ok()) return Malformed(scope.status());
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, store, *scope));
  if (erased) {
    RETURN_IF_ERROR(PurgeAgain(fiber, body, store));
    return HubReply();
  }
  WriteErasedUser(*scope, {}, store);
  WriteUserSweep({*scope}, store);
  AuditedAct act;
  act.time_ms = now_ms;
  act.actor = "administrator";
  act.action = "erase-user";
  act.token = ErasedUserKey(*scope).substr(1, 6);
  RETURN_IF_ERROR(AppendAudit(fiber, store, TenantOf(*scope), act));
  return HubReply();
}

absl::StatusOr<bool> ContinueErasures(Fiber& fiber, int64_t now_ms,
                                      machine::StoreTransaction& store) {
  const auto row = store.NewIterator(Column::kPrimary);
  row->Seek(fiber, kUserSweepPrefix);
  RETURN_IF_ERROR(row->status());
  if (!row->Valid() || !row->key().starts_with(kUserSweepPrefix)) return false;
  if (row->value().size() < 8) return absl::DataLossError("hub: the row of an erasure is corrupt");
  const std::string key(row->key());
  UserSweep sweep{key.substr(kUserSweepPrefix.size()), FromBigEndian(row->value().substr(0, 8)),
                  std::string(row->value().substr(8))};
  ASSIGN_OR_RETURN(const bool is_finished, SweepUser(fiber, sweep, store));
  if (is_finished) {
    store.Delete(Column::kPrimary, key);
    RETURN_IF_ERROR(WantPurge(fiber, sweep.scope, now_ms, store));
  } else {
    WriteUserSweep(sweep, store);
  }
  return true;
}

absl::Status PurgeAgain(Fiber& fiber, const Document& body, machine::StoreTransaction& store) {
  const auto scope = ScopeOfUser(body);
  if (!scope.ok()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, store, *scope));
  if (!erased || erased->purge == 0) return absl::OkStatus();
  return WantPurge(fiber, *scope, erased->erased_ms, store);
}

absl::StatusOr<HubReply> NotePurged(Fiber& fiber, const Document& body,
                                    machine::StoreTransaction& store) {
  Fields fields(body.view());
  const uint64_t member = fields.Hex("member");
  ASSIGN_OR_RETURN(const PurgeProgress before, ReadPurgeProgress(fiber, store, member));
  const std::string row = BigEndian64(std::max(before.seen, fields.NumberOr("seen", 0))) +
                          BigEndian64(std::max(before.purged, fields.NumberOr("purge", 0))) +
                          BigEndian64(std::max(before.settled, fields.NumberOr("settled", 0)));
  if (!fields.status().ok()) return Malformed(fields.status());
  store.Put(Column::kPrimary, DonePurgeKey(member), row);
  return HubReply();
}

absl::StatusOr<HubReply> ReadErasure(Fiber& fiber, const machine::StoreView& view,
                                     const Document& body) {
  const auto scope = ScopeOfUser(body);
  if (!scope.ok()) return Malformed(scope.status());
  ASSIGN_OR_RETURN(const auto erased, ReadErasedUser(fiber, view, *scope));
  if (!erased) {
    ASSIGN_OR_RETURN(const bool is_known, IsKnownUser(fiber, view, *scope));
    return HubReply{200, Document{{"state", is_known ? "present" : "unknown"}}};
  }
  if (erased->purge == 0) return HubReply{200, Document{{"state", "deleting"}}};
  ASSIGN_OR_RETURN(const auto members, ReadHubMembers(fiber, view));
  std::vector<std::string> unpurged;
  std::vector<std::string> unsettled;
  for (const replica::Member& member : members) {
    const uint64_t id = member.id.value();
    const std::string name = member.name.empty() ? HexOf(id) : member.name;
    ASSIGN_OR_RETURN(const PurgeProgress done, ReadPurgeProgress(fiber, view, id));
    if (std::min(done.seen, done.purged) < erased->purge) unpurged.push_back(name);
    if (done.settled < erased->purge) unsettled.push_back(name);
  }
  // While a member is down nobody settles, but only that member needs the operator.
  const std::vector<std::string>& waiting = unpurged.empty() ? unsettled : unpurged;
  const bool is_done = waiting.empty() && !members.empty();
  return HubReply{200, Document{{"state", is_done ? "erased" : "purging"},
                                {"erased_at", erased->erased_ms},
                                {"waiting_for", EnvelopeArray(waiting, std::identity())}}};
}

absl::StatusOr<HubReply> ReadPurgeDue(Fiber& fiber, const machine::StoreView& view,
                                      const Document& body) {
  const uint64_t member = Fields(body.view()).Hex("member");
  ASSIGN_OR_RETURN(const uint64_t wanted, ReadWantedPurge(fiber, view));
  ASSIGN_OR_RETURN(const PurgeProgress own, ReadPurgeProgress(fiber, view, member));
  if (own.settled >= wanted && own.seen >= wanted) return HubReply();
  ASSIGN_OR_RETURN(const auto members, ReadHubMembers(fiber, view));
  uint64_t seen_by_all = own.seen;
  for (const replica::Member& other : members) {
    ASSIGN_OR_RETURN(const PurgeProgress done, ReadPurgeProgress(fiber, view, other.id.value()));
    seen_by_all = std::min(seen_by_all, done.seen);
  }
  const bool must_purge = own.purged < wanted || own.settled < seen_by_all;
  return HubReply{200, Document{{"seen", static_cast<int64_t>(own.seen < wanted ? wanted : 0)},
                                {"purge", static_cast<int64_t>(must_purge ? wanted : 0)},
                                {"settled", static_cast<int64_t>(seen_by_all)}}};
}

}  // namespace lockstep::docs
