#include "docs-memory/hub/hub_machine.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/binary.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/api_queries.h"
#include "docs-memory/hub/document_purge.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_catalog.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_lineage.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/hub/hub_read.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/hub_request.h"
#include "docs-memory/hub/hub_retention.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/hub/hub_usage.h"
#include "docs-memory/hub/revision_clock.h"
#include "docs-memory/hub/space_trimmer.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/hub/token_list.h"
#include "docs-memory/hub/unkept_results.h"
#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/sync/fields.h"
#include "docs-memory/sync/lists.h"
#include "docs-memory/sync/omitted_documents.h"
#include "framework/base/status_macros.h"
#include "framework/machine/history.h"
#include "lockstep/group.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr int64_t kNanosecondsPerMs = 1'000'000;
constexpr int64_t kRetentionMsMax = int64_t{100} * 366 * 24 * 3600 * 1000;
// Between two steps; and how long the leader believes that nothing falls due.
constexpr Duration kRetentionPause = Milliseconds(250);
constexpr Duration kRetentionTimeout = Seconds(5);
constexpr int64_t kRetentionWaitMsMax = 600'000;
static_assert(Milliseconds(kRetentionWaitMsMax) < Group::kTimeStepMax, "idleness must be no jump");

HubReply Refuse(int status, std::string_view code, std::string_view message) {
  WireError error;
  error.status = status;
  error.code = code;
  error.message = message;
  return {status, Encode(error)};
}
HubReply Refuse(const WireError& error) { return {error.status, Encode(error)}; }
std::string Encode(const HubReply& reply) {
  return Document{{"status", Value(int64_t{reply.status})}, {"body", Value(reply.body)}}.bytes();
}

absl::StatusOr<HubCall> DecodeCall(std::string_view bytes) {
  ASSIGN_OR_RETURN(const Document document, ParseDocument(bytes));
  Fields fields(document.view());
  HubCall call;
  call.what = fields.String("c");
  const Value hash = fields.Any("t");
  if (hash.type() == Type::kBinary) call.token_hash = BinaryContent(hash.ref());
  const auto salt = document.Find("salt");
  const auto now = document.Find("now");
  if (salt && salt->is(Type::kInt64)) call.salt = static_cast<uint64_t>(salt->int64());
  if (now && now->is(Type::kInt64)) call.now_ms = now->int64();
  const auto provisional = document.Find("provisional");
  if (provisional && provisional->is(Type::kInt64)) call.provisional_ms = provisional->int64();
  call.body = fields.DocumentOr("body", {});
  call.vouched = fields.DocumentOr("vouched", {});
  RETURN_IF_ERROR(fields.status());
  return call;
}

struct Admission final {
  HubReply refusal;
  bool is_refused = false;
  Claims claims;
};

Admission Refused(int status, std::string_view code, std::string_view message) {
  return {Refuse(status, code, message), true, {}};
}

absl::StatusOr<Admission> AdmitToken(Fiber& fiber, const machine::StoreView& view,
                                     const HubCall& call, int64_t now_ms) {
  std::optional<std::string> row = call.vouched.bytes();
  if (call.vouched.empty()) {
    ASSIGN_OR_RETURN(row, view.Get(fiber, Column::kPrimary, TokenKey(call.token_hash)));
  }
  if (!row) return Refused(401, "E_AUTH", "the token is not known");
  ASSIGN_OR_RETURN(const Document document, ParseDocument(*row));
  if (IsSuspended(document)) {
    return Refused(401, "E_AUTH",
                   "the token is suspended, because the hub was restored and cannot know whether "
                   "it was revoked: the administrator runs `lockstep docs token --reinstate`");
  }
  ASSIGN_OR_RETURN(Claims claims, DecodeClaims(document.view()));
  if (claims.not_after_ms != 0 && now_ms > claims.not_after_ms)
    return Refused(401, "E_AUTH", "the token has expired");
  return Admission{{}, false, std::move(claims)};
}

absl::StatusOr<Admission> Admit(Fiber& fiber, const machine::StoreView& view, const HubCall& call,
                                int64_t now_ms) {
  ASSIGN_OR_RETURN(Admission admission, AdmitToken(fiber, view, call, now_ms));
  const Claims* const claims = admission.is_refused ? nullptr : &admission.claims;
  ASSIGN_OR_RETURN(auto erased, RefuseErasedUser(fiber, view, call, claims));
  if (erased) return Admission{*std::move(erased), true, {}};
  return admission;
}

absl::StatusOr<HubReply> AdmitJwts(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const bool are_suspended, AreJwtsSuspended(fiber, view));
  if (!are_suspended) return HubReply();
  return Refuse(
      401, "E_AUTH",
      "JWTs are suspended, because the hub was restored and cannot know which users were erased: "
      "the administrator repeats those erasures and runs `lockstep docs token --reinstate-all`");
}

// A query precedes every command of a token, so these rules need no agreed version.
absl::StatusOr<Admission> AdmitQuery(Fiber& fiber, const machine::StoreView& view,
                                     const HubCall& call) {
  ASSIGN_OR_RETURN(Admission admission, Admit(fiber, view, call, call.now_ms));
  if (admission.refusal.status == 401) {
    ASSIGN_OR_RETURN(auto erased, RefuseFormerDevice(fiber, view, call));
    if (erased) admission.refusal = *std::move(erased);
  } else if (!admission.is_refused && !call.vouched.empty()) {
    ASSIGN_OR_RETURN(admission.refusal, AdmitJwts(fiber, view));
    admission.is_refused = admission.refusal.status != 200;
  }
  return admission;
}

absl::StatusOr<HubReply> ReadMetadata(Fiber& fiber, const HubCall& call,
                                      const machine::StoreView& view) {
  if (call.what == "metadata-usage") {
    ASSIGN_OR_RETURN(const int64_t bytes,
                     CountMetadataBytes(fiber, view, Fields(call.body.view()).String("owner")));
    return HubReply{200, Document{{"bytes", Value(bytes)}}};
  }
  const std::string command = call.what.substr(call.what.rfind('-') + 1);
  ASSIGN_OR_RETURN(const access::Growth growth, GrowthOfMetadata(fiber, view, command, call.body));
  return HubReply{200, Document{{"growth", Value(static_cast<int64_t>(growth))}}};
}

absl::StatusOr<uint64_t> EpochOf(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kHubKey));
  if (!row) return 0;
  // Two restores of one backup store the same number.
  ASSIGN_OR_RETURN(const machine::History history, machine::ReadHistory(fiber, view));
  return FromBigEndian(*row) ^ (history.is_restored() ? history.id >> 1 : 0);
}

// The hub's first, with its first command that has something to make it of.
absl::Status BeginEpoch(Fiber& fiber, uint64_t salt, machine::StoreTransaction& store) {
  if (salt == 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, store));
  if (epoch == 0) store.Put(Column::kPrimary, kHubKey, BigEndian64(salt));
  return absl::OkStatus();
}

AuditedAct ActOf(int64_t now_ms, std::string_view actor, std::string_view action) {
  AuditedAct act;
  act.time_ms = now_ms;
  act.actor = actor;
  act.action = action;
  return act;
}

// Enough to tell tokens apart, and of no use to anybody.
std::string Hint(std::string_view token_hash) { return std::string(token_hash.substr(0, 6)); }

absl::StatusOr<HubReply> RaiseRevisionClock(Fiber& fiber, const HubCall& call,
                                            machine::ApplyContext& context) {
  Fields fields(call.body.view());
  const uint64_t wanted_ms = fields.Number("at_least_ms");
  if (!fields.status().ok()) return Malformed(fields.status());
  if (wanted_ms > INT64_MAX / kNanosecondsPerMs)
    return Malformed(ParseError("at_least_ms", absl::StrCat(wanted_ms), "is after the year 2262"));
  ASSIGN_OR_RETURN(RevisionClock revisions, RevisionClock::Open(fiber, context));
  revisions.Note(static_cast<int64_t>(wanted_ms));
  const AuditedAct act = ActOf(context.time().ns / kNanosecondsPerMs, "administrator", call.what);
  RETURN_IF_ERROR(AppendAudit(fiber, context.store(), "", act));
  return HubReply{200, Document{{"revision_ms", Value(revisions.now_ms())}}};
}

absl::Status NoteOwnRevision(Fiber& fiber, machine::ApplyContext& context, int64_t revision_ms) {
  ASSIGN_OR_RETURN(RevisionClock revisions, RevisionClock::Open(fiber, context));
  revisions.Note(revision_ms);
  return absl::OkStatus();
}

absl::StatusOr<HubReply> PutToken(Fiber& fiber, const HubCall& call, int64_t now_ms,
                                  machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  const Value hash = fields.Any("hash");
  const auto claims = DecodeClaims(fields.DocumentOr("claims", {}).view());
  if (hash.type() != Type::kBinary || !claims.ok())
    return Malformed(claims.ok() ? ParseError("hash", "", "is missing") : claims.status());
  const std::string_view key = BinaryContent(hash.ref());
  store.Put(Column::kPrimary, TokenKey(key), Encode(*claims).bytes());
  AuditedAct act = ActOf(now_ms, "administrator", "token");
  act.token = Hint(key);
  RETURN_IF_ERROR(AppendAudit(fiber, store, claims->tenant, act));
  return HubReply{200, Document()};
}

absl::StatusOr<HubReply> RevokeToken(Fiber& fiber, const HubCall& call, int64_t now_ms,
                                     machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  const Value hash = fields.Any("hash");
  if (hash.type() != Type::kBinary) return Malformed(ParseError("hash", "", "is missing"));
  const std::string key = TokenKey(BinaryContent(hash.ref()));
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, key));
  if (!row) return Refuse(404, "E_NOT_FOUND", "there is no such token");
  store.Delete(Column::kPrimary, key);
  ASSIGN_OR_RETURN(const Document document, ParseDocument(*row));
  ASSIGN_OR_RETURN(const Claims claims, DecodeClaims(document.view()));
  RETURN_IF_ERROR(DropAuditQueue(fiber, store, claims.tenant, BinaryContent(hash.ref())));
  AuditedAct act = ActOf(now_ms, "administrator", "revoke");
  act.token = Hint(BinaryContent(hash.ref()));
  RETURN_IF_ERROR(AppendAudit(fiber, store, claims.tenant, act));
  return HubReply{200, Document()};
}

absl::StatusOr<HubReply> SuspendOrReinstate(Fiber& fiber, const HubCall& call, int64_t now_ms,
                                            machine::StoreTransaction& store) {
  const auto given = call.body.Find("hash");
  if (given && !given->is(Type::kBinary)) return Malformed(ParseError("hash", "", "is not binary"));
  const std::string_view hash = given ? BinaryContent(*given) : "";
  ASSIGN_OR_RETURN(const int64_t count, SetSuspended(fiber, hash, call.what == "suspend", store));
  if (given && count == 0) return Refuse(404, "E_NOT_FOUND", "there is no such token");
  AuditedAct act = ActOf(now_ms, "administrator", call.what);
  act.token = Hint(hash);
  RETURN_IF_ERROR(AppendAudit(fiber, store, "", act));
  return HubReply{200, Document()};
}

// With these commands the administrator does for a copy of the data directories what a restore
// does.
absl::Status NoteRestoredCopy(Fiber& fiber, const HubCall& call, machine::StoreTransaction& store) {
  if (call.what == "suspend" && !call.body.Find("hash")) return SuspendJwts(fiber, store);
  return call.what == "epoch" ? RememberHubEpoch(fiber, store) : absl::OkStatus();
}

absl::StatusOr<HubPolicy> ReadPolicy(Fiber& fiber, const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, kPolicyKey));
  if (!row) return HubPolicy();
  return DecodeHubPolicy(*row);
}

Document Describe(const HubPolicy& policy) {
  return Document{{"tombstones_ms", Value(policy.tombstones_ms)},
                  {"node_ttl_ms", Value(policy.node_ttl_ms)},
                  {"history_ms", Value(policy.history_ms)},
                  {"versions_max", Value(static_cast<int64_t>(policy.versions_max))}};
}

absl::StatusOr<HubReply> PutPolicy(Fiber& fiber, const HubCall& call, int64_t now_ms,
                                   machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  ASSIGN_OR_RETURN(HubPolicy policy, ReadPolicy(fiber, store));
  struct Line {
    const char* name;
    int64_t* ms;
  };
  for (const Line& line :
       {Line{"tombstones_ms", &policy.tombstones_ms}, Line{"node_ttl_ms", &policy.node_ttl_ms},
        Line{"history_ms", &policy.history_ms}}) {
    *line.ms = static_cast<int64_t>(fields.NumberOr(line.name, static_cast<uint64_t>(*line.ms)));
    if (*line.ms < 1 || *line.ms > kRetentionMsMax)
      fields.Fail(line.name, "is not 1 ms to 100 years");
  }
  policy.versions_max = fields.NumberOr("versions_max", policy.versions_max);
  if (policy.versions_max < kHeadsMax || policy.versions_max > 1'000'000)
    fields.Fail("versions_max", "is not 11 to 1000000");
  // (Who is waited for no more may come back before its tombstones are gone, not after.)
  if (policy.node_ttl_ms > policy.tombstones_ms)
    fields.Fail("node_ttl_ms", "is more than tombstones_ms");
  if (!fields.status().ok()) return Malformed(fields.status());
  store.Put(Column::kPrimary, kPolicyKey, EncodeHubPolicy(policy));
  RETURN_IF_ERROR(AppendAudit(fiber, store, "", ActOf(now_ms, "administrator", "policy")));
  return HubReply{200, Describe(policy)};
}

// Sequences go on; but nobody may compare one from before with one from now.
absl::StatusOr<HubReply> ChangeEpoch(Fiber& fiber, const HubCall& call, int64_t now_ms,
                                     machine::StoreTransaction& store) {
  SetHubEpoch(call.salt, store);
  ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, store));
  RETURN_IF_ERROR(AppendAudit(fiber, store, "", ActOf(now_ms, "administrator", "epoch")));
  return HubReply{200, Document{{"epoch", Value(HexOf(epoch))}}};
}

absl::StatusOr<HubReply> ReadTrail(Fiber& fiber, const HubCall& call, const Claims& claims,
                                   const machine::StoreView& view) {
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const uint64_t after = fields.NumberOr("after", 0);
  const uint64_t limit = std::min<uint64_t>(fields.NumberOr("limit", 100), 1000);
  if (!fields.status().ok()) return Malformed(fields.status());
  if (claims.tenant != tenant) return Refuse(403, "E_TENANT", "the token is not of this tenant");
  if ((claims.permissions & kMayAudit) == 0)
    return Refuse(403, "E_FORBIDDEN", "the token is not good for this");
  ASSIGN_OR_RETURN(const Document trail, ReadHubAudit(fiber, view, tenant, after, limit));
  return HubReply{200, trail};
}

absl::StatusOr<HubReply> ReadPull(Fiber& fiber, const HubCall& call, const Claims& claims,
                                  const machine::StoreView& view) {
  auto request = DecodePullRequest(call.body.view());
  if (!request.ok()) return Malformed(request.status());
  if (auto refusal = CheckScope(claims, kMayPull, request->tenant, request->space, request->node)) {
    return *std::move(refusal);
  }
  const std::string scope = ScopeOf(request->tenant, request->space);
  ASSIGN_OR_RETURN(const TokenFilters filters, TokenFilters::Load(fiber, view, claims, scope));
  if (const auto why = filters.RefusalOf(*request)) return Refuse(403, "E_FORBIDDEN", *why);
  if (request->filter_id != 0) {
    const std::string key = FilterKey(scope, request->filter_id);
    ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, key));
    if (!row) return Refuse(404, "E_FILTER", "there is no such filter");
    ASSIGN_OR_RETURN(request->filter, ParseDocument(*row));
  }
  ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, view));
  ASSIGN_OR_RETURN(PullOutcome outcome, Pull(fiber, view, epoch, *request));
  // Stores delete by this time.
  outcome.answer.server_ms = call.now_ms - call.provisional_ms;
  if (!outcome.refusal.code.empty()) return Refuse(outcome.refusal);
  filters.HideOthers(*request, outcome.answer);
  // Last, because the filters need the documents.
  if (request->omits_own) OmitOwnDocuments(request->node, outcome.answer);
  return HubReply{200, Encode(outcome.answer)};
}

// Until Apply may reject single changes for a token's filters, a push with one is refused whole.
absl::StatusOr<HubReply> ScreenPush(Fiber& fiber, const HubCall& call, const Claims& claims,
                                    const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
  if (version >= kHubPushRulesVersion) return HubReply();
  const auto push = DecodePushRequest(call.body.view());
  // Apply refuses and audits these.
  if (!push.ok() || CheckScope(claims, kMayPush, push->tenant, push->space, push->node))
    return HubReply();
  const std::string scope = ScopeOf(push->tenant, push->space);
  ASSIGN_OR_RETURN(const TokenFilters filters, TokenFilters::Load(fiber, view, claims, scope));
  for (const PushChange& change : push->changes) {
    ASSIGN_OR_RETURN(const Heads heads,
                     ReadHubHeads(fiber, view, scope, change.collection, change.id));
    if (const auto why = filters.RefusalOf(change.edit, heads)) {
      return Refuse(
          403, "E_FORBIDDEN",
          absl::StrCat("change ", change.number, ": ", *why,
                       ". The hub accepts the other changes after `lockstep upgrade finish`"));
    }
  }
  return HubReply();
}

absl::StatusOr<HubReply> ReadLineage(Fiber& fiber, const HubCall& call, const Claims& claims,
                                     const machine::StoreView& view) {
  const auto request = DecodePullRequest(call.body.view());
  if (!request.ok()) return Malformed(request.status());
  const Permission either = (claims.permissions & kMayPush) != 0 ? kMayPush : kMayPull;
  if (auto refusal = CheckScope(claims, either, request->tenant, request->space, request->node))
    return *std::move(refusal);
  if (request->lineage) {
    ASSIGN_OR_RETURN(const WireError lost, CheckLineage(fiber, view, *request));
    return lost.code.empty() ? HubReply() : Refuse(lost);
  }
  const std::string scope = ScopeOf(request->tenant, request->space);
  ASSIGN_OR_RETURN(const bool is_known,
                   KnowsCheckpoint(fiber, view, scope, request->node, request->since));
  if (is_known) return HubReply();
  return Refuse(
      409, "E_UPGRADE",
      "the hub was restored or replaced, and this older Lockstep would delete the local documents "
      "that the hub lacks: run `lockstep docs sync` of the hub's version on the store");
}

absl::StatusOr<HubReply> ReadDevice(Fiber& fiber, const HubCall& call, const Claims& claims,
                                    const machine::StoreView& view) {
  const auto push = DecodePushRequest(call.body.view());
  if (!push.ok()) return Malformed(push.status());
  if (auto refusal = CheckScope(claims, kMayPull, push->tenant, push->space, push->node))
    return *std::move(refusal);
  const std::string key = NodeKey(ScopeOf(push->tenant, push->space), push->node);
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, key));
  return row ? HubReply() : Refuse(404, "E_NOT_FOUND", "there is no such store");
}

// Short-lived readers of a shared namespace must not use up the quota of its writers' devices.
constexpr limits::Tunable<size_t> kDevicesBesideReadersMax{"hub.reader_devices", 1000, 2, 4};

// An erasure must reach a store that may only pull, also after its token is revoked. The row has no
// time, so retention does not wait for that store.
absl::Status NoteReader(Fiber& fiber, const Claims& claims, const PushRequest& report,
                        machine::StoreTransaction& store) {
  if (CheckScope(claims, kMayPull, report.tenant, report.space, report.node))
    return absl::OkStatus();
  const std::string scope = ScopeOf(report.tenant, report.space);
  const std::string key = NodeKey(scope, report.node);
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, key));
  if (row) return absl::OkStatus();
  const std::string prefix = NodePrefix(scope);
  const auto device = store.NewIterator(Column::kPrimary);
  size_t devices = 0;
  for (device->Seek(fiber, prefix); device->Valid() && device->key().starts_with(prefix);
       device->Next(fiber)) {
    if (++devices == kDevicesBesideReadersMax()) return absl::OkStatus();
  }
  RETURN_IF_ERROR(device->status());
  store.Put(Column::kPrimary, key, EncodeHubNode({}));
  return absl::OkStatus();
}

// Its id is made of what it says: the same filter is registered once, and never changes.
absl::StatusOr<HubReply> PutFilter(Fiber& fiber, const HubCall& call, const Claims& claims,
                                   int64_t now_ms, machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  const Document filter = fields.DocumentOr("filter", {});
  if (!fields.status().ok()) return Malformed(fields.status());
  if (auto refusal = CheckScope(claims, kMayAdmin, tenant, space, 0)) return *std::move(refusal);
  if (const auto parsed = Filter::Parse(filter.view(), FilterWords::kPortable); !parsed.ok())
    return Malformed(parsed.status());
  const uint64_t id = std::max<uint64_t>(FromBigEndian(BodyHash(filter.view())), 1);
  store.Put(Column::kPrimary, FilterKey(ScopeOf(tenant, space), id), filter.bytes());
  AuditedAct act = ActOf(now_ms, "token", "filter");
  act.token = Hint(call.token_hash);
  act.space = space;
  RETURN_IF_ERROR(AppendAudit(fiber, store, tenant, act));
  return HubReply{200, Document{{"id", Value(HexOf(id))}}};
}

// What stores push from then on must look like it. What is there stays.
absl::StatusOr<HubReply> PutSchema(Fiber& fiber, const HubCall& call, const Claims& claims,
                                   int64_t now_ms, machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  const std::string collection = fields.String("coll");
  const Document schema = fields.DocumentOr("schema", {});
  if (!fields.status().ok()) return Malformed(fields.status());
  if (auto refusal = CheckScope(claims, kMayAdmin, tenant, space, 0)) return *std::move(refusal);
  for (const absl::Status& wrong :
       {CheckCollectionName(collection), Schema::Parse(schema.view()).status()}) {
    if (!wrong.ok()) return Malformed(wrong);
  }
  const std::string key = SchemaKey(ScopeOf(tenant, space), collection);
  if (!fields.Has("schema")) {
    ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, key));
    ASSIGN_OR_RETURN(const Document known, row ? ParseDocument(*row) : Document());
    return HubReply{200, Document{{"schema", Value(known)}}};
  }
  if (schema.empty()) {
    store.Delete(Column::kPrimary, key);
  } else {
    store.Put(Column::kPrimary, key, schema.bytes());
  }
  AuditedAct act = ActOf(now_ms, "token", "schema");
  act.token = Hint(call.token_hash);
  act.space = space;
  RETURN_IF_ERROR(AppendAudit(fiber, store, tenant, act));
  return HubReply{200, Document{{"schema", Value(schema)}}};
}

// Stores that pull the deletion forget the document's history, too.
absl::StatusOr<HubReply> EraseDocument(Fiber& fiber, const HubCall& call, const Claims& claims,
                                       int64_t now_ms, uint32_t version,
                                       machine::StoreTransaction& store) {
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  const std::string collection = fields.String("coll");
  const Value id = fields.Any("id");
  if (!fields.status().ok()) return Malformed(fields.status());
  if (auto refusal = CheckScope(claims, kMayAdmin, tenant, space, 0)) return *std::move(refusal);
  const std::string scope = ScopeOf(tenant, space);
  const std::string key = HubDocumentKey(scope, collection, KeyOf(id));
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, key));
  if (!row) return Refuse(404, "E_NOT_FOUND", "there is no such document");
  ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(*row));
  ASSIGN_OR_RETURN(HubScope counts, ReadScope(fiber, store, scope));
  ASSIGN_OR_RETURN(const HubPolicy policy, ReadPolicy(fiber, store));
  HubChanges changes(store, policy, now_ms);
  const bool was_erased = !document.heads.erased.none();
  RETURN_IF_ERROR(changes.Erase(fiber, scope, key, ++counts.last, document));
  store.Put(Column::kPrimary, ScopeKey(scope), EncodeHubScope(counts));
  AuditedAct act = ActOf(now_ms, "token", "erase");
  act.token = Hint(call.token_hash);
  act.space = space;
  act.count = 1;
  act.is_again = was_erased && version >= kHubTrimVersion;
  act.changes = {{collection, id, document.heads.winner()->rev, "erase", "", ""}};
  RETURN_IF_ERROR(AppendAudit(fiber, store, tenant, act));
  return HubReply{200, Document{{"seq", Value(static_cast<int64_t>(counts.last))}}};
}

// heads, history, conflicts.
absl::StatusOr<HubReply> ReadDocuments(Fiber& fiber, const HubCall& call, const Claims& claims,
                                       const machine::StoreView& view) {
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  const std::string collection = fields.StringOr("coll", "");
  const Value id = fields.Has("id") ? fields.Any("id") : Value();
  const uint64_t limit = std::min<uint64_t>(fields.NumberOr("limit", 100), 1000);
  const uint64_t as_of = fields.NumberOr("as_of", 0);  // 0: now
  if (!fields.status().ok()) return Malformed(fields.status());
  if (auto refusal = CheckScope(claims, kMayRead, tenant, space, 0)) return *std::move(refusal);
  if (!claims.filters.empty())
    return Refuse(403, "E_FORBIDDEN", "a token with registered filters is for sync only");
  const std::string scope = ScopeOf(tenant, space);
  if (call.what == "conflicts") {
    ASSIGN_OR_RETURN(const Document found, ReadHubConflicts(fiber, view, scope, limit));
    return HubReply{200, found};
  }
  if (call.what == "history") {
    ASSIGN_OR_RETURN(const Document found, ReadHubHistory(fiber, view, scope, collection, id));
    return HubReply{200, found};
  }
  PulledChange change;
  change.collection = collection;
  change.id = id;
  if (as_of == 0) {
    ASSIGN_OR_RETURN(change.heads, ReadHubHeads(fiber, view, scope, collection, id));
  } else {
    ASSIGN_OR_RETURN(auto heads, ReadHubHeadsAt(fiber, view, scope, collection, id, as_of));
    if (!heads) return Refuse(410, "E_HISTORY_TRUNCATED", "versions of then are not kept any more");
    change.heads = *std::move(heads);
  }
  if (change.heads.all.empty()) return Refuse(404, "E_NOT_FOUND", "there is no such document");
  PullAnswer page;
  page.changes.push_back(std::move(change));
  const Document envelope = Encode(page);
  return HubReply{
      200, Document::FromBytes(std::string(FindField(*envelope.Find("changes"), "0")->bytes))};
}

absl::StatusOr<ApiContext> ContextOf(Fiber& fiber, const machine::StoreView& view,
                                     const HubCall& call, const Claims& claims, int64_t now_ms) {
  ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, view));
  return ApiContext{claims, Hint(call.token_hash), epoch, now_ms, call.salt};
}

absl::StatusOr<Document> QueryApi(Fiber& fiber, const HubCall& call, const Claims& claims,
                                  const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const ApiContext context, ContextOf(fiber, view, call, claims, call.now_ms));
  const std::optional<ApiVerb> verb = ApiVerbNamed(call.what);
  if (!verb) return ReadHubCatalog(fiber, view, context, call.body);
  ASSIGN_OR_RETURN(const ApiRequest request, ParseApiRequest(*verb, call.body, claims));
  if (IsWrite(*verb)) return PlanApiWrite(fiber, view, context, request);
  if (*verb == ApiVerb::kFind) return ApiFind(fiber, view, context, request);
  return ApiAggregate(fiber, view, context, request);
}

// Each gets a record of its own: that of the push lists only its first changes, and may be trimmed.
absl::Status AuditPurges(Fiber& fiber, machine::StoreTransaction& store, std::string_view tenant,
                         AuditedAct act, const std::vector<AuditedPurge>& purges) {
  act.action = "purge";
  act.count = 1;
  for (const AuditedPurge& purge : purges) {
    act.changes = {purge.change};
    act.is_again = purge.is_again;
    RETURN_IF_ERROR(AppendAudit(fiber, store, tenant, act));
  }
  return absl::OkStatus();
}

// After a push or a commit. A refusal is redacted only now, so that its token has been charged.
absl::Status FinishWrite(Fiber& fiber, const HubCall& call, const HubReply& reply,
                         machine::ApplyContext& context) {
  machine::StoreTransaction& store = context.store();
  if (reply.status == 200) {
    ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, store));
    return NoteEpochStart(fiber, store, epoch, context.time().ns / kNanosecondsPerMs);
  }
  ASSIGN_OR_RETURN(const bool is_erased, IsErasedUser(fiber, store, call.body));
  if (!is_erased) return absl::OkStatus();
  Fields fields(call.body.view());
  return RedactLastAuditRow(fiber, store, fields.String("tenant"), fields.String("ns"));
}

}  // namespace

std::optional<HubReply> CheckScope(const Claims& claims, Permission permission,
                                   std::string_view tenant, std::string_view space, uint64_t node) {
  for (const absl::Status& name : {CheckName("tenant", tenant), CheckName("ns", space)}) {
    if (!name.ok()) return Malformed(name);
  }
  if (claims.tenant != tenant) return Refuse(403, "E_TENANT", "the token is not of this tenant");
  if (!claims.Reaches(space))
    return Refuse(403, "E_FORBIDDEN", "the token is not good for this namespace");
  if ((claims.permissions & permission) == 0)
    return Refuse(403, "E_FORBIDDEN", "the token is not good for this");
  if (claims.node != 0 && node != 0 && claims.node != node)
    return Refuse(403, "E_FORBIDDEN", "the token is another node's");
  return std::nullopt;
}

std::string Encode(const HubCall& call) { return EncodeCommand(call, 0); }

std::string EncodeCommand(const HubCall& call, int64_t space_limit) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendString("c", call.what);
  if (call.token_hash.empty()) {
    writer.AppendBool("t", false);
  } else {
    writer.Append("t", Value::Binary(0, call.token_hash));
  }
  writer.AppendInt64("salt", static_cast<int64_t>(call.salt));
  writer.AppendInt64("now", call.now_ms);
  if (call.provisional_ms != 0) writer.AppendInt64("provisional", call.provisional_ms);
  if (space_limit > 0) writer.AppendInt64("space_limit", space_limit);
  writer.Append("body", call.body.ref());
  if (!call.vouched.empty()) writer.Append("vouched", call.vouched.ref());
  writer.Finish();
  return bytes;
}

absl::StatusOr<HubReply> DecodeReply(std::string_view bytes) {
  ASSIGN_OR_RETURN(const Document document, ParseDocument(bytes));
  Fields fields(document.view());
  if (fields.Has(kUnkeptResultField))
    return Fail(503, "E_NO_LEADER", "this node fell behind, and has missed the outcome", true);
  HubReply reply;
  reply.status = static_cast<int>(fields.Number("status"));
  reply.body = fields.DocumentOr("body", {});
  RETURN_IF_ERROR(fields.status());
  return reply;
}

absl::StatusOr<std::string> HubMachine::Apply(Fiber& fiber, std::string_view command,
                                              machine::ApplyContext& context) {
  auto call = DecodeCall(command);
  if (!call.ok()) return Encode(Malformed(call.status()));
  if (context.machine_version() < kHubUsersVersion) call->vouched = Document();
  RETURN_IF_ERROR(BeginEpoch(fiber, call->salt, context.store()));
  if (const auto user = UserOutsideOwnSpace(*call);
      user && context.machine_version() >= kHubTrimVersion) {
    ASSIGN_OR_RETURN(const bool is_erased, IsErasedUser(fiber, context.store(), *user));
    if (is_erased) {
      RETURN_IF_ERROR(PurgeAgain(fiber, *user, context.store()));
      recent_.Note(context.index(), "");
      return Encode(RefusalOfErasedJwt());
    }
  }
  SpaceTrimmer store(context.store(), context.term());
  ASSIGN_OR_RETURN(const HubReply reply, Execute(fiber, *call, context, store));
  if (context.machine_version() >= kHubTrimVersion) {
    // Retention is proposed by the state machine, which has no flags.
    std::optional<uint64_t> limit;
    if (call->what != "retention") limit = Fields(command).NumberOr("space_limit", 0);
    RETURN_IF_ERROR(store.Trim(fiber, limit));
    if (call->what == "push" || call->what == "commit")
      RETURN_IF_ERROR(FinishWrite(fiber, *call, reply, context));
  }
  if (CodeIn(reply) == "E_ERASED") RETURN_IF_ERROR(PurgeAgain(fiber, call->body, context.store()));
  NoteChange(*call, reply, context.index());
  return Encode(reply);
}

void HubMachine::NoteChange(const HubCall& call, const HubReply& reply, uint64_t index) {
  const bool is_quiet =
      call.what == "token" || call.what == "purged" || call.what == "erase-step" ||
      (call.what == "retention" && Fields(reply.body.view()).NumberOr("expired", 0) == 0);
  if (is_quiet || reply.status != 200) return recent_.Note(index, "");
  Fields fields(call.body.view());
  const std::string tenant = fields.String("tenant");
  const std::string space = fields.String("ns");
  if (!fields.status().ok()) return recent_.NoteAll(index);
  recent_.Note(index, ScopeOf(tenant, space));
}

absl::StatusOr<HubReply> HubMachine::ExecuteErasure(Fiber& fiber, const HubCall& call,
                                                    machine::ApplyContext& context) {
  const int64_t now_ms = context.time().ns / kNanosecondsPerMs;
  if (call.what == "purged") return NotePurged(fiber, call.body, context.store());
  if (call.what == "erase-user") {
    // Retention finishes it, even if the caller's node dies.
    NoteDue(0);
    return BeginErasure(fiber, call.body, now_ms, context.store());
  }
  RETURN_IF_ERROR(ContinueErasures(fiber, now_ms, context.store()).status());
  return HubReply();
}

absl::StatusOr<HubReply> HubMachine::Execute(Fiber& fiber, const HubCall& call,
                                             machine::ApplyContext& context,
                                             machine::StoreTransaction& store) {
  const int64_t now_ms = context.time().ns / kNanosecondsPerMs;
  if (call.what == "push") return Push(fiber, call, context, store);
  if (call.what == "commit" || call.what == "catalog")
    return ExecuteApi(fiber, call, context, store);
  if (call.what == "retention") return Retain(fiber, call, context, store);
  if (call.what == "token") return PutToken(fiber, call, now_ms, store);
  if (call.what == "revoke") return RevokeToken(fiber, call, now_ms, store);
  if (call.what == "revision-clock" && context.machine_version() >= kHubRevisionClockVersion)
    return RaiseRevisionClock(fiber, call, context);
  if ((call.what == "erase-user" || call.what == "erase-step" || call.what == "purged") &&
      context.machine_version() >= kHubUsersVersion)
    return ExecuteErasure(fiber, call, context);
  if (context.machine_version() >= kHubTrimVersion)
    RETURN_IF_ERROR(NoteRestoredCopy(fiber, call, store));
  if (call.what == "suspend" || call.what == "reinstate")
    return SuspendOrReinstate(fiber, call, now_ms, store);
  if (call.what == "epoch") {
    // (There may be another state altogether.)
    NoteDue(0);
    return ChangeEpoch(fiber, call, now_ms, store);
  }
  if (call.what == "filter" || call.what == "schema" || call.what == "erase") {
    ASSIGN_OR_RETURN(const Admission admission, Admit(fiber, store, call, now_ms));
    if (admission.is_refused) return admission.refusal;
    if (call.what == "filter") return PutFilter(fiber, call, admission.claims, now_ms, store);
    if (!admission.claims.filters.empty() && context.machine_version() >= kHubPushRulesVersion)
      return Refuse(403, "E_FORBIDDEN", "a token with registered filters is for sync only");
    if (call.what == "schema") return PutSchema(fiber, call, admission.claims, now_ms, store);
    // (The tombstone falls due like any other.)
    NoteDue(0);
    RETURN_IF_ERROR(NoteOwnRevision(fiber, context, now_ms));
    ASSIGN_OR_RETURN(HubReply reply, EraseDocument(fiber, call, admission.claims, now_ms,
                                                   context.machine_version(), store));
    if (reply.status == 200 && context.machine_version() >= kHubTrimVersion)
      RETURN_IF_ERROR(RequestFilePurge(fiber, store).status());
    return reply;
  }
  if (call.what != "policy") return Refuse(404, "E_NOT_FOUND", "there is no such command");
  NoteDue(0);
  return PutPolicy(fiber, call, now_ms, store);
}

absl::StatusOr<HubReply> HubMachine::Push(Fiber& fiber, const HubCall& call,
                                          machine::ApplyContext& context,
                                          machine::StoreTransaction& store) {
  const int64_t now_ms = context.time().ns / kNanosecondsPerMs;
  ASSIGN_OR_RETURN(const Admission admission, Admit(fiber, store, call, now_ms));
  if (admission.is_refused) return admission.refusal;
  const auto request = DecodePushRequest(call.body.view());
  if (!request.ok()) return Malformed(request.status());
  AuditedAct act = ActOf(now_ms, absl::StrCat("node ", HexOf(request->node)), "push");
  act.token = Hint(call.token_hash);
  act.space = request->space;
  const auto refuse = [&](HubReply reply) -> absl::StatusOr<HubReply> {
    act.code = CodeIn(reply);
    RETURN_IF_ERROR(AppendAudit(fiber, store, admission.claims.tenant, act));
    return reply;
  };
  if (auto refusal =
          CheckScope(admission.claims, kMayPush, request->tenant, request->space, request->node)) {
    if (context.machine_version() >= kHubTrimVersion)
      RETURN_IF_ERROR(NoteReader(fiber, admission.claims, *request, store));
    return refuse(*std::move(refusal));
  }
  ASSIGN_OR_RETURN(const uint64_t epoch, EpochOf(fiber, store));
  ASSIGN_OR_RETURN(const HubPolicy policy, ReadPolicy(fiber, store));
  ASSIGN_OR_RETURN(RevisionClock revisions, RevisionClock::Open(fiber, context));
  std::optional<TokenFilters> filters;
  if (context.machine_version() >= kHubPushRulesVersion) {
    ASSIGN_OR_RETURN(filters, TokenFilters::Load(fiber, store, admission.claims,
                                                 ScopeOf(request->tenant, request->space)));
  }
  HubPush push(store, policy, epoch, now_ms, std::move(filters));
  if (context.machine_version() >= kHubMergeVersion) push.MergeConcurrentChanges();
  if (context.machine_version() >= kHubTrimVersion) {
    push.AllowPurges();
    if (call.body.Find(kOverQuotaField)) push.RejectNewIds();
  }
  ASSIGN_OR_RETURN(PushOutcome outcome, push.Run(fiber, *request, revisions));
  if (push.needs_file_purge()) RETURN_IF_ERROR(RequestFilePurge(fiber, store).status());
  if (!outcome.refusal.code.empty()) return refuse(Refuse(outcome.refusal));
  NoteDue(outcome.due_ms);
  act.count = outcome.processed;
  act.changes = std::move(outcome.audited);
  if (act.count > 0) RETURN_IF_ERROR(AppendAudit(fiber, store, admission.claims.tenant, act));
  RETURN_IF_ERROR(
      AuditPurges(fiber, store, admission.claims.tenant, std::move(act), push.purges()));
  return HubReply{200, Encode(outcome.answer)};
}

absl::StatusOr<HubReply> HubMachine::ExecuteApi(Fiber& fiber, const HubCall& call,
                                                machine::ApplyContext& context,
                                                machine::StoreTransaction& store) {
  const int64_t now_ms = context.time().ns / kNanosecondsPerMs;
  ASSIGN_OR_RETURN(const Admission admission, Admit(fiber, store, call, now_ms));
  if (admission.is_refused) return admission.refusal;
  ASSIGN_OR_RETURN(ApiContext api, ContextOf(fiber, store, call, admission.claims, now_ms));
  if (call.what == "catalog") return ApiReply(ChangeHubCatalog(fiber, store, api, call.body));
  const auto commit = DecodeHubCommit(call.body);
  if (!commit.ok()) return Malformed(commit.status());
  ASSIGN_OR_RETURN(const HubPolicy policy, ReadPolicy(fiber, store));
  HubChanges changes(store, policy, now_ms);
  ASSIGN_OR_RETURN(RevisionClock revisions, RevisionClock::Open(fiber, context));
  api.revision_lead_ms = revisions.lead_ms();
  api.stamps_fields = context.machine_version() >= kHubMergeVersion;
  const auto answer = ApplyCommit(fiber, store, changes, api, *commit);
  if (answer.ok()) revisions.Note(revisions.now_ms());
  NoteDue(changes.due_ms());
  return ApiReply(answer);
}

absl::StatusOr<HubReply> HubMachine::Retain(Fiber& fiber, const HubCall& call,
                                            machine::ApplyContext& context,
                                            machine::StoreTransaction& store) {
  const int64_t now_ms = context.time().ns / kNanosecondsPerMs;
  ASSIGN_OR_RETURN(const HubPolicy policy, ReadPolicy(fiber, context.store()));
  int64_t horizon_ms = kNeverMs;
  if (context.machine_version() >= kHubReceiptClockVersion) {
    const uint64_t elapsed_ms = Fields(call.body.view()).NumberOr("elapsed_ms", 0);
    ASSIGN_OR_RETURN(horizon_ms,
                     AdvanceHubReceiptClock(fiber, context.store(), now_ms, elapsed_ms));
  }
  const int64_t settled_ms = context.settled_time().ns / kNanosecondsPerMs;
  HubRetention retention(store, policy, settled_ms);
  if (context.machine_version() >= kHubRevisionClockVersion) retention.CorrectTimesAfter(now_ms);
  if (context.machine_version() >= kHubPushRulesVersion) retention.ExpireAsBookkeeping();
  if (context.machine_version() >= kHubMergeVersion) retention.MarkTombstones();
  ASSIGN_OR_RETURN(RetentionOutcome outcome, retention.Run(fiber, horizon_ms));
  ASSIGN_OR_RETURN(const bool has_erased, ContinueErasures(fiber, now_ms, context.store()));
  outcome.more = outcome.more || has_erased;
  if (outcome.expired > 0) RETURN_IF_ERROR(NoteOwnRevision(fiber, context, settled_ms));
  due_ms_ = outcome.due_ms;
  const int64_t wait_ms =
      outcome.due_ms == kNeverMs ? kRetentionMsMax : outcome.due_ms - settled_ms;
  return HubReply{200, Document{{"expired", Value(static_cast<int64_t>(outcome.expired))},
                                {"trimmed", Value(static_cast<int64_t>(outcome.trimmed))},
                                {"purged", Value(static_cast<int64_t>(outcome.purged))},
                                {"more", Value(outcome.more)},
                                {"wait_ms", Value(wait_ms)}}};
}

void HubMachine::NoteDue(int64_t due_ms) {
  if (due_ms >= due_ms_) return;
  due_ms_ = due_ms;
  sooner_.Set();
}

void HubMachine::LeaderDuty(Fiber& fiber, machine::Proposer& proposer) {
  HubCall call;
  call.what = "retention";
  for (MonoTime reported = fiber.now();;) {
    // Documents that are new by the clocks would count as expired.
    while (proposer.IsTimeAhead()) fiber.SleepFor(kRetentionPause);
    sooner_.Reset();
    call.body = Document{{"elapsed_ms", Value((fiber.now() - reported) / Milliseconds(1))}};
    const auto outcome = proposer.Propose(fiber, Encode(call), fiber.now() + kRetentionTimeout);
    reported = fiber.now();
    const auto reply = outcome.ok() ? DecodeReply(*outcome) : outcome.status();
    const auto wait = reply.ok() ? reply->body.Find("wait_ms") : std::nullopt;
    const auto more = reply.ok() ? reply->body.Find("more") : std::nullopt;
    // Not applied, or not known to be: once too often does no harm.
    fiber.SleepFor(kRetentionPause);
    if (!wait || !more || more->boolean()) continue;
    const Duration quiet = Milliseconds(std::clamp<int64_t>(wait->int64(), 0, kRetentionWaitMsMax));
    sooner_.Wait(fiber, fiber.now() + quiet);
  }
}

// What a device does not give back is damage to whoever asks, and others have it: that is not to be
// taken for a node without a leader.
absl::StatusOr<std::string> HubMachine::Query(Fiber& fiber, std::string_view request,
                                              const machine::StoreView& view) {
  auto reply = Read(fiber, request, view);
  if (!absl::IsUnavailable(reply.status())) return reply;
  return absl::DataLossError(reply.status().message());
}

absl::StatusOr<std::string> HubMachine::Read(Fiber& fiber, std::string_view request,
                                             const machine::StoreView& view) {
  const auto call = DecodeCall(request);
  if (!call.ok()) return Encode(Malformed(call.status()));
  ASSIGN_OR_RETURN(const HubReply reply, AnswerService(fiber, *call, view));
  return Encode(reply);
}

absl::StatusOr<HubReply> HubMachine::AnswerService(Fiber& fiber, const HubCall& call,
                                                   const machine::StoreView& view) {
  Fields fields(call.body.view());
  if (call.what == "tokens") return ListTokens(fiber, view, call.body);
  if (call.what == "token-hash") return FindTokenHash(fiber, view, call.body);
  if (call.what == "erasure") return ReadErasure(fiber, view, call.body);
  if (call.what == "purge-due") return ReadPurgeDue(fiber, view, call.body);
  if (call.what == "jwts") return AdmitJwts(fiber, view);
  if (call.what.starts_with("metadata-")) return ReadMetadata(fiber, call, view);
  if (call.what == "changed") {
    const auto scopes = recent_.Between(fields.Number("after"), fields.Number("until"));
    if (!scopes) return HubReply();
    return HubReply{200, Document{{"scopes", EnvelopeArray(*scopes, std::identity())}}};
  }
  if (call.what == "version") {
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    return HubReply{200, Document{{"version", Value(int64_t{version})}}};
  }
  if (call.what == "usage") {
    ASSIGN_OR_RETURN(const int64_t bytes, CountHubBytes(fiber, view, fields.String("owner")));
    return HubReply{200, Document{{"bytes", Value(bytes)}}};
  }
  if (call.what != "policy" && call.what != "stats") return Answer(fiber, call, view);
  ASSIGN_OR_RETURN(const HubPolicy policy, ReadPolicy(fiber, view));
  if (call.what == "policy") return HubReply{200, Describe(policy)};
  ASSIGN_OR_RETURN(const Document stats,
                   ReadHubStats(fiber, view, call.now_ms - policy.node_ttl_ms));
  return HubReply{200, stats};
}

absl::StatusOr<HubReply> HubMachine::Answer(Fiber& fiber, const HubCall& call,
                                            const machine::StoreView& view) {
  ASSIGN_OR_RETURN(const Admission admission, AdmitQuery(fiber, view, call));
  if (admission.is_refused) return admission.refusal;
  if (call.what == "claims") return HubReply{200, Encode(admission.claims)};
  if (call.what == "pull") return ReadPull(fiber, call, admission.claims, view);
  if (call.what == "screen") return ScreenPush(fiber, call, admission.claims, view);
  if (call.what == "push-growth" || call.what == "commit-growth") {
    ASSIGN_OR_RETURN(const access::WriteEffect effect,
                     call.what == "push-growth"
                         ? EffectOfPush(fiber, view, admission.claims, call.body)
                         : EffectOfCommit(fiber, view, call.body));
    return HubReply{200, Document{{"growth", static_cast<int64_t>(effect.growth)},
                                  {"added", effect.added_bytes}}};
  }
  if (call.what == "lineage") return ReadLineage(fiber, call, admission.claims, view);
  if (call.what == "device") return ReadDevice(fiber, call, admission.claims, view);
  if (call.what == "audit") return ReadTrail(fiber, call, admission.claims, view);
  if (call.what == "catalog" || ApiVerbNamed(call.what))
    return ApiReply(QueryApi(fiber, call, admission.claims, view));
  return ReadDocuments(fiber, call, admission.claims, view);
}

absl::Status HubMachine::Load(Fiber&, const machine::StoreView&) {
  recent_ = RecentChanges();
  // Whoever leads looks once.
  NoteDue(0);
  return absl::OkStatus();
}

uint32_t HubMachine::HighestMachineVersion() const { return kHubMergeVersion; }

absl::Status HubMachine::MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                                 machine::ApplyContext& context) {
  if (version == kHubTrimVersion) {
    HubChanges changes(context.store(), HubPolicy(), context.time().ns / kNanosecondsPerMs);
    return FinishEarlierPurges(fiber, context.store(), changes);
  }
  return version == kHubRevisionClockVersion ? RevisionClock::Migrate(fiber, context)
                                             : absl::OkStatus();
}

absl::Status HubMachine::CheckInvariants(Fiber& fiber, const machine::StoreView& view) {
  return VerifyHub(fiber, view);
}

}  // namespace lockstep::docs
