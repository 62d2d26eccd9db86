#include "workloads/documents/hub_watch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_commit.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_node.h"
#include "docs-memory/hub/hub_push.h"
#include "docs-memory/hub/hub_read.h"
#include "docs-memory/hub/revision_clock.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/fields.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/node/node_options.h"
#include "framework/replica/time_jumps.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr char kBackup = 'B';
constexpr Column kColumns[] = {Column::kPrimary, Column::kIndex, Column::kHistory};

// What is there becomes the backup, or the other way round.
absl::Status Exchange(Fiber& fiber, bool restores, machine::StoreTransaction& store) {
  for (const Column column : kColumns) {
    std::map<std::string, std::string> rows;
    const auto iterator = store.NewIterator(column);
    for (iterator->Seek(fiber, ""); iterator->Valid(); iterator->Next(fiber)) {
      const std::string key(iterator->key());
      // This stands for the administrator, who raises it again when a store asks for that.
      if (key == kRevisionClockKey) continue;
      const bool is_backup = key[0] == kBackup;
      if (is_backup == restores) rows.emplace(key, iterator->value());
      if (is_backup != restores) store.Delete(column, key);
    }
    RETURN_IF_ERROR(iterator->status());
    for (const auto& [key, value] : rows)
      store.Put(column, restores ? key.substr(1) : kBackup + key, value);
  }
  return absl::OkStatus();
}

absl::Status WipeHub(Fiber& fiber, machine::StoreTransaction& store) {
  for (const Column column : kColumns) {
    const auto row = store.NewIterator(column);
    for (row->Seek(fiber, ""); row->Valid(); row->Next(fiber)) {
      const std::string key(row->key());
      const bool is_setting =
          column == Column::kPrimary &&
          (key.starts_with(TokenKey("")) || key == kPolicyKey || key == kRevisionClockKey);
      if (!is_setting && key[0] != kBackup) store.Delete(column, key);
    }
    RETURN_IF_ERROR(row->status());
  }
  return absl::OkStatus();
}

absl::StatusOr<std::map<std::string, uint64_t>> Trails(Fiber& fiber,
                                                       const machine::StoreView& view) {
  std::map<std::string, uint64_t> trails;
  const auto heads = view.NewIterator(Column::kPrimary);
  for (heads->Seek(fiber, kHubAuditHeadPrefix); heads->Valid(); heads->Next(fiber)) {
    if (heads->key().substr(0, 1) != kHubAuditHeadPrefix) break;
    trails[std::string(heads->key().substr(1))] = FromBigEndian(heads->value().substr(0, 8));
  }
  RETURN_IF_ERROR(heads->status());
  return trails;
}

HubTruth::Version VersionIn(ValueRef value) {
  Fields fields(value.bytes);
  HubTruth::Version version;
  version.sequence = fields.Number("seq");
  version.time_ms = static_cast<int64_t>(fields.Number("time"));
  version.head.rev = fields.RevOr("rev", {});
  version.base = fields.RevOr("base", {});
  version.head.deleted = fields.BoolOr("deleted", false);
  fields.ForEach("resolves", [&](ValueRef rev) -> absl::Status {
    version.resolves.push_back(*Revision::FromText(rev.string()));
    return absl::OkStatus();
  });
  CHECK_OK(fields.status());
  return version;
}

}  // namespace

// A replica's machine.
class HubWatch::Machine final : public machine::StateMachine {
 public:
  Machine(HubWatch& watch, bool is_older) : watch_(watch), is_older_(is_older) {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& context) override {
    machine::StoreTransaction& store = context.store();
    watch_.NoteTime(context);
    const auto call = ParseDocument(command);
    const std::string what = call.ok() ? Fields(call->view()).StringOr("c", "") : std::string();
    if (what.starts_with("test."))
      return Operate(fiber, what, static_cast<uint64_t>(call->Find("salt")->int64()), context);
    if (is_older_ && (what == "commit" || what == "catalog"))
      watch_.Fail(absl::StrCat("an older member has to apply the unknown command ", what));
    ASSIGN_OR_RETURN(const auto trails, Trails(fiber, store));
    ASSIGN_OR_RETURN(std::string reply, hub_.Apply(fiber, command, context));
    const int64_t now_ms = context.time().ns / 1'000'000;
    if (what == "push") {
      if (watch_.IsFirst(context.index()))
        watch_.NotePush(FindField(command, "body")->bytes, reply, now_ms,
                        context.machine_version());
    } else if (what == "erase" && DecodeReply(reply)->status == 200) {
      RETURN_IF_ERROR(watch_.NoteErasure(fiber, store, context.index(),
                                         FindField(command, "body")->bytes, now_ms));
    } else if (what == "commit") {
      RETURN_IF_ERROR(watch_.NoteCommit(fiber, store, context.index(),
                                        Fields(command).DocumentOr("body", {}),
                                        *DecodeReply(reply)));
    } else if (what == "retention") {
      RETURN_IF_ERROR(watch_.NoteRetention(fiber, store, context.index(), trails));
    }
    return reply;
  }
  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    return hub_.Query(fiber, request, view);
  }
  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    return hub_.Load(fiber, view);
  }
  void LeaderDuty(Fiber& fiber, machine::Proposer& proposer) override {
    hub_.LeaderDuty(fiber, proposer);
  }
  uint32_t HighestMachineVersion() const override { return hub_.HighestMachineVersion(); }
  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& context) override {
    return hub_.MigrateToMachineVersion(fiber, version, context);
  }
  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    ASSIGN_OR_RETURN(const std::string mark, FindMark(fiber, view, watch_.erased_marks_));
    if (!mark.empty())
      return absl::DataLossError(absl::StrCat("the hub has erased ", mark, ", and has it"));
    return hub_.CheckInvariants(fiber, view);
  }

 private:
  absl::StatusOr<std::string> Operate(Fiber& fiber, const std::string& what, uint64_t salt,
                                      machine::ApplyContext& context) {
    machine::StoreTransaction& store = context.store();
    if (what == "test.backup") {
      RETURN_IF_ERROR(Exchange(fiber, /*restores=*/false, store));
      return std::string();
    }
    ASSIGN_OR_RETURN(const auto backup,
                     store.Get(fiber, Column::kPrimary, kBackup + std::string(kHubKey)));
    if (!backup) return std::string();
    RETURN_IF_ERROR(what == "test.wipe" ? WipeHub(fiber, store)
                                        : Exchange(fiber, /*restores=*/true, store));
    const bool keeps_epoch = what == "test.rollback";
    RETURN_IF_ERROR(watch_.NoteRestore(fiber, store, context.index(), keeps_epoch ? 0 : salt));
    if (keeps_epoch) {
      RETURN_IF_ERROR(hub_.Load(fiber, store));
      return std::string();
    }
    HubCall change;
    change.what = "epoch";
    change.salt = salt;
    return hub_.Apply(fiber, Encode(change), context);
  }

  HubWatch& watch_;
  const bool is_older_;  // the release that has no JSON API
  HubMachine hub_;
};

// A node's HTTP.
class HubWatch::Door final : public edge::HttpHandler {
 public:
  Door(const Group& group, runtime::Random& random, edge::HttpHandler& service)
      : group_(group), random_(random), service_(service) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (request.path().substr(0, 6) != "/test/") return service_.Handle(fiber, request);
    HubCall call;
    call.what = "test." + std::string(request.path().substr(6));
    call.salt = random_.Draw("test.epoch") >> 1;
    edge::HttpResponse response;
    response.headers.Add("Content-Type", kJsonType);
    response.body = "{}";
    const auto done = group_.Propose(fiber, Encode(call), fiber.now() + Seconds(5));
    if (!done.ok()) response.status = 503;
    return response;
  }
  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return service_.Refuse(refusal);
  }

 private:
  const Group& group_;
  runtime::Random& random_;
  edge::HttpHandler& service_;
};

void HubWatch::Configure(replica::NodeOptions& options, const HubServiceOptions& service) {
  struct DoorModule final : Module {
    explicit DoorModule(const ModuleHost& host)
        : group(host.group), random(host.environment.random) {}
    std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                                 edge::GrpcServer* /*grpc*/) override {
      return std::make_unique<Door>(group, random, next);
    }
    const Group group;
    runtime::Random& random;
  };
  AddModule<DoorModule>(options);
  ConfigureHub(options, service);
  options.make_machine = [this, is_older = options.protocol_version_max < kHubCommitVersion] {
    return std::make_unique<Machine>(*this, is_older);
  };
}

// (Before any replica applies an entry, some replica has applied every earlier one.)
bool HubWatch::IsFirst(uint64_t index) {
  if (!IsNews(index)) return false;
  index_ = index;
  return true;
}

void HubWatch::NoteTime(const machine::ApplyContext& context) {
  if (context.index() <= times_.index) return;
  times_.index = context.index();
  const int64_t now_ms = context.time().ns / 1'000'000;
  if (const int64_t back_ms = std::exchange(times_.last_ms, now_ms) - now_ms; back_ms > 0) {
    marks::Reach({"hub.time_set_back"});
    times_.revision_lead_ms += back_ms + static_cast<int64_t>(kClockSkewMsMax);
  }
  times_.may_go_back = context.protocol_version() >= replica::kGroupTimeVersion;
}

void HubWatch::NotePush(std::string_view request, std::string_view reply, int64_t now_ms,
                        uint32_t machine_version) {
  const auto push = DecodePushRequest(request);
  const auto told = DecodeReply(reply);
  if (!push.ok() || !told.ok() || push->space != space_) return;
  const auto error = told->body.Find("error");
  const auto was_in_time = [&](const PushChange& change) {
    return times_.revision_lead_ms > 0 &&
           change.edit.head.rev.ms <= RevisionMsLimit(now_ms + times_.revision_lead_ms);
  };
  // A delayed attempt of such a push would be accepted later, beside the change's new revision.
  if (error && FindField(*error, "code")->string() == "E_CLOCK_SKEW" &&
      !sim::Exempts(std::ranges::all_of(push->changes, was_in_time),
                    {"exemption.hub_time_set_back"}))
    Fail(absl::StrCat("node ", HexOf(push->node), " pushed a revision that is ahead of the hub"));
  past_.refusals.NotePush(*push);
  if (told->status != 200) return;
  const auto answer = DecodePushAnswer(told->body.view());
  CHECK_OK(answer.status());
  if (push->checkpoint > 0) told_[push->node] = {push->epoch, push->checkpoint};
  for (size_t i = 0; i < answer->verdicts.size(); ++i) {
    const PushChange& change = push->changes[i];
    const Head& head = change.edit.head;
    if (answer->verdicts[i].code == kSuperseded && ever_undone_.contains(head.rev) &&
        sim::Exempts(ever_undone_.contains(ExpiryRevision(head.rev)),
                     {"exemption.hub_expired_before_return"}))
      expired_before_return_.push_back(head);
    if (answer->verdicts[i].verdict == Verdict::kRejected)
      past_.refusals.NoteRefusal(*push, change, answer->verdicts[i].code);
    if (answer->verdicts[i].verdict != Verdict::kApplied) continue;
    past_.refusals.NoteVersion(push->tenant, head.rev);
    const std::string id(change.id.ref().string());
    auto& versions = ever_[push->tenant].documents[id].versions;
    if (const auto known = versions.find(change.edit.head.rev); known != versions.end()) {
      // (An answer of before, told again, is of the sequence of then.)
      if (known->second.sequence != answer->verdicts[i].sequence)
        Fail(absl::StrCat("applied twice: ", known->first.ToText(), " of ", id));
      continue;
    }
    CheckGrave(push->tenant, id, change.edit);
    CheckLife(push->tenant, id, change.edit);
    HubTruth::Version version;
    version.sequence = answer->verdicts[i].sequence;
    version.time_ms = now_ms;
    version.base = change.edit.base;
    version.resolves = change.edit.resolves;
    version.head = change.edit.head;
    version.follows_bookkeeping = machine_version >= kHubPushRulesVersion;
    version.is_returned = ever_undone_.contains(version.head.rev);
    if (!version.head.deleted)
      version.head.document = FromPortable(std::move(version.head.document));
    versions.emplace(change.edit.head.rev, std::move(version));
  }
}

// HubWriter changes one fact in each request.
absl::Status HubWatch::NoteCommit(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                                  const Document& request, const HubReply& reply) {
  if (!IsNews(index) || reply.status != 200 || reply.body.Find("replayed")->boolean())
    return absl::OkStatus();
  ASSIGN_OR_RETURN(const HubCommit commit, DecodeHubCommit(request));
  if (commit.space != space_ || commit.edits.empty()) return absl::OkStatus();
  const Value& id = commit.edits[0].id;
  const Revision rev =
      Fields(FindField(*reply.body.Find("documents"), "0")->bytes).RevOr("rev", {});
  const std::string scope = ScopeOf(commit.tenant, space_);
  const std::string key = HubVersionKey(HubDocumentKey(scope, commit.collection, KeyOf(id)), rev);
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kHistory, key));
  ASSIGN_OR_RETURN(const Heads heads, ReadHubHeads(fiber, view, scope, commit.collection, id));
  ASSIGN_OR_RETURN(HubVersion version, DecodeHubVersion(row.value_or("")));
  if (!IsFirst(index)) return absl::OkStatus();
  if (heads.winner()->rev != rev || rev <= version.base)
    Fail(absl::StrCat("a write at the hub does not win: ", rev.ToText(), " of ", docs::ToText(id)));
  if (!version.head.deleted) version.head.document = FromPortable(std::move(version.head.document));
  past_.refusals.NoteVersion(commit.tenant, rev);
  ever_[commit.tenant].documents[std::string(id.ref().string())].versions[rev] = {
      version.sequence, version.time_ms, version.base, version.resolves, version.head};
  return absl::OkStatus();
}

// [reference: I17] Also if somebody has begun the document anew meanwhile.
void HubWatch::CheckGrave(const std::string& tenant, const std::string& id, const Edit& edit) {
  const auto grave = graves_.find({tenant, id});
  if (grave == graves_.end() || edit.base.none() || edit.head.rev > grave->second.rev) return;
  const auto& versions = ever_[tenant].documents[id].versions;
  const auto base = versions.find(edit.base);
  if (base != versions.end() && base->second.sequence > grave->second.sequence) return;
  Fail(absl::StrCat(id, " came back after it was deleted and purged: ", edit.head.rev.ToText(),
                    " of ", edit.base.ToText(), ", deleted with ", grave->second.rev.ToText()));
}

// What was made of an erased document is not taken, however late it was made.
void HubWatch::CheckLife(const std::string& tenant, const std::string& id, const Edit& edit) {
  const auto erased = erased_.find({tenant, id});
  if (erased == erased_.end() || edit.base.none()) return;
  const auto& versions = ever_[tenant].documents[id].versions;
  const auto base = versions.find(edit.base);
  if (base != versions.end() && base->second.sequence >= erased->second) return;
  Fail(absl::StrCat(id, " came back after it was erased: ", edit.head.rev.ToText(), " of ",
                    edit.base.ToText()));
}

absl::Status HubWatch::NoteErasure(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                                   std::string_view request, int64_t now_ms) {
  if (!IsNews(index)) return absl::OkStatus();
  Fields fields(request);
  const std::string tenant = fields.String("tenant");
  const Value id = fields.Any("id");
  ASSIGN_OR_RETURN(const Heads heads,
                   ReadHubHeads(fiber, view, ScopeOf(tenant, space_), fields.String("coll"), id));
  if (!IsFirst(index)) return absl::OkStatus();
  const std::string text(id.ref().string());
  auto& versions = ever_[tenant].documents[text].versions;
  HubTruth::Version erasure;
  for (const auto& [rev, version] : versions) {
    erasure.resolves.push_back(rev);
    if (!version.head.deleted) erased_marks_.insert(MarkOf(version.head.document));
  }
  erasure.sequence = heads.sequence;
  erasure.time_ms = now_ms;
  erasure.head = heads.all[0];
  erasure.erases = true;
  versions.emplace(erasure.head.rev, erasure);
  erased_[{tenant, text}] = heads.sequence;
  past_.refusals.NoteVersion(tenant, erasure.head.rev);
  past_.refusals.NoteErasure(tenant, text);
  marks::Reach({"hub.erased"});
  return absl::OkStatus();
}

std::string HubWatch::CheckErased(Fiber& fiber, const ReadState& state,
                                  const std::string& tenant) const {
  if (erased_.empty()) return {};
  std::set<std::string> gone = erased_marks_;
  const auto rejected = ReadRejected(fiber, state, SIZE_MAX);
  if (!rejected.ok()) return rejected.status().ToString();
  for (const RejectedChange& one : *rejected) {
    const Mutation& change = one.mutation;
    // Another refusal may be of a new document with that id, which keeps its history.
    if (change.op == MutationOp::kPut && one.why.code == "E_DELETED" &&
        erased_.count({tenant, std::string(change.id.ref().string())}) != 0)
      gone.insert(MarkOf(change.document));
  }
  gone.erase("");  // of dead letters without a body
  const auto mark = FindMark(fiber, *state.view, gone);
  if (!mark.ok()) return mark.status().ToString();
  return mark->empty() ? "" : absl::StrCat("the hub has erased ", *mark, ", and the store has it");
}

absl::StatusOr<std::vector<HubWatch::Fate>> HubWatch::ReadFates(
    Fiber& fiber, const machine::StoreView& view,
    const std::map<std::string, uint64_t>& before) const {
  std::vector<Fate> fates;
  ASSIGN_OR_RETURN(const auto trails, Trails(fiber, view));
  for (const auto& [tenant, last] : trails) {
    const auto seen = before.find(tenant);
    const uint64_t after = seen == before.end() ? 0 : seen->second;
    if (after == last) continue;
    ASSIGN_OR_RETURN(const Document trail, ReadHubAudit(fiber, view, tenant, after, 10));
    Fields records(trail.view());
    records.ForEach("records", [&](ValueRef record) -> absl::Status {
      Fields act(FindField(record, "act")->bytes);
      act.ForEach("changes", [&](ValueRef value) -> absl::Status {
        Fields change(value.bytes);
        Fate& fate = fates.emplace_back();
        fate.tenant = tenant;
        fate.is_purge = change.String("op") == "purge";
        fate.rev = change.RevOr("rev", {});
        const Value id = change.Any("id");
        fate.id = id.ref().string();
        if (fate.is_purge) return absl::OkStatus();
        ASSIGN_OR_RETURN(
            const Document history,
            ReadHubHistory(fiber, view, ScopeOf(tenant, space_), change.String("coll"), id));
        Fields versions(history.view());
        versions.ForEach("versions", [&](ValueRef one) -> absl::Status {
          HubTruth::Version version = VersionIn(one);
          if (version.head.rev == fate.rev) fate.tombstone = std::move(version);
          return absl::OkStatus();
        });
        return versions.status();
      });
      return act.status();
    });
    RETURN_IF_ERROR(records.status());
  }
  return fates;
}

absl::Status HubWatch::NoteRetention(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                                     const std::map<std::string, uint64_t>& before) {
  if (!IsNews(index)) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::vector<Fate> fates, ReadFates(fiber, view, before));
  if (!IsFirst(index)) return absl::OkStatus();
  for (const Fate& fate : fates) {
    auto& versions = ever_[fate.tenant].documents[fate.id].versions;
    if (fate.is_purge) {
      marks::Reach({"hub.purged"});
      past_.purged_ids.insert(fate.id);
      past_.refusals.NotePurge(fate.tenant, fate.rev);
      Grave& grave = graves_[{fate.tenant, fate.id}];
      grave.rev = std::max(grave.rev, fate.rev);
      grave.versions = versions.size();
      if (const auto deleted = versions.find(fate.rev); deleted != versions.end())
        grave.sequence = deleted->second.sequence;
    } else {
      marks::Reach({"hub.expired"});
      const auto base = versions.find(fate.tombstone.base);
      const int64_t due_ms = base == versions.end() ? 0 : base->second.head.expires_ms;
      if (due_ms == 0 || due_ms > fate.tombstone.time_ms)
        Fail(absl::StrCat("the hub deleted ", fate.tombstone.base.ToText(), " at ",
                          fate.tombstone.time_ms, " ms, which ends at ", due_ms, " ms"));
      times_.last_expiry_ms = std::max(times_.last_expiry_ms, fate.tombstone.time_ms);
      versions.emplace(fate.rev, fate.tombstone);
      past_.refusals.NoteVersion(fate.tenant, fate.rev);
    }
  }
  return absl::OkStatus();
}

bool HubWatch::HasPurged(const std::string& tenant, const std::string& id) const {
  const auto grave = graves_.find({tenant, id});
  return grave != graves_.end() &&
         ever_.at(tenant).documents.at(id).versions.size() == grave->second.versions;
}

size_t HubWatch::RestoresBefore(uint64_t epoch) const {
  const auto found = std::find(epochs_.begin(), epochs_.end(), epoch);
  return found == epochs_.end() ? 0 : static_cast<size_t>(found - epochs_.begin()) + 1;
}

// (Who begins anew has a checkpoint of its own again at the end only.)
std::string HubWatch::CheckTold(const ReadState& state) const {
  const SyncState& sync = state.state.sync;
  const auto told = told_.find(state.state.node);
  if (told == told_.end() || sync.reconciling || told->second.first != sync.epoch) return {};
  if (sync.checkpoint >= told->second.second) return {};
  return absl::StrCat("the hub was told of checkpoint ", told->second.second,
                      ", and a power loss took it back to ", sync.checkpoint);
}

absl::Status HubWatch::NoteRestore(Fiber& fiber, const machine::StoreView& view, uint64_t index,
                                   uint64_t epoch) {
  if (!IsNews(index)) return absl::OkStatus();
  std::map<std::string, uint64_t> last;
  for (const auto& [tenant, truth] : ever_) {
    ASSIGN_OR_RETURN(const HubScope counts, ReadScope(fiber, view, ScopeOf(tenant, space_)));
    last[tenant] = counts.last;
  }
  if (!IsFirst(index)) return absl::OkStatus();
  marks::Reach({epoch == 0 ? "hub.rolled_back" : "hub.restored"});
  if (epoch != 0) ++restored_;
  if (epoch != 0) epochs_.push_back(epoch);
  past_.was_restored = true;
  told_.clear();
  graves_.clear();
  for (auto& [tenant, truth] : ever_) {
    for (auto& [id, one] : truth.documents) {
      std::erase_if(one.versions, [&](const auto& version) {
        if (version.second.sequence <= last[tenant]) return false;
        undone_.emplace(std::pair(id, version.first), version.second.head);
        ever_undone_.insert(version.first);
        past_.undone_ids.insert(id);
        past_.undone_marks.insert(MarkOf(version.second.head.document));
        return true;
      });
    }
    std::erase_if(truth.documents,
                  [](const auto& document) { return document.second.versions.empty(); });
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
