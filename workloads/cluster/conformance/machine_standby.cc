// A standby of etcd without a cluster: steps in any order, some malformed or late, against a model.
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/state/auth/auth_requests.h"
#include "workloads/cluster/conformance/machine_script.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::mixed {
namespace {

using kv::StandbyState;
using kv::StandbyStep;

class LoneStandby final {
 public:
  explicit LoneStandby(MachineScript& script) : script_(script) { Reload(); }

  void Run() {
    using Step = void (LoneStandby::*)();
    for (int turn = 0; turn < 150; ++turn) {
      now_ = now_ + Seconds(script_.OneOf({0, 0, 0, 0, 0, 0, 0, 1, 1, 20, 200}));
      (this->*script_.OneOf<Step>({&LoneStandby::Lead, &LoneStandby::Load, &LoneStandby::Copy,
                                   &LoneStandby::Copy, &LoneStandby::CopyOthers,
                                   &LoneStandby::Switch, &LoneStandby::Switch,
                                   &LoneStandby::Intervene}))();
      Judge();
    }
    script_.ExpectOk(machine_->CheckInvariants(script_.fiber(), *rows_->Snapshot()));
  }

 private:
  bool IsIn(StandbyState::Phase phase) const { return phase_ == phase; }
  bool Follows() const { return IsIn(StandbyState::FOLLOWING) || IsIn(StandbyState::SWITCHING); }
  bool IsStandby() const { return !IsIn(StandbyState::NONE) && !IsIn(StandbyState::PROMOTED); }
  bool IsRecent(WallTime time) const { return now_ - time <= Seconds(10); }
  int FailingRead() { return script_.Chance(15) ? static_cast<int>(script_.Between(1, 5)) : 0; }

  void Reload() {
    const auto transaction = rows_->Begin();
    machine_ = std::make_unique<kv::KvMachine>(kv::ResponseLimits(), 4096, Seconds(1), true);
    if (machine_->Load(script_.fiber(), kv::CountingStore(*transaction, FailingRead())).ok())
      return;
    script_.ExpectOk(machine_->Load(script_.fiber(), *transaction));
  }

  Answer Apply(CommandKind kind, const std::string& body) {
    for (int failing = FailingRead();; failing = 0, Reload()) {
      auto transaction = rows_->Begin();
      kv::CountingStore counted(*transaction, failing);
      ScriptContext context(counted, now_, false);
      auto result = machine_->Apply(script_.fiber(),
                                    OnBehalfOf(kMember, kv::EncodeCommand(kind, body)), context);
      if (failing != 0 && absl::IsUnavailable(result.status())) continue;
      script_.ExpectOk(rows_->Commit(script_.fiber(), std::move(transaction)));
      return FromOutcome(script_.ValueOf(std::move(result)));
    }
  }

  Answer Query(CommandKind kind, const Message& request) {
    for (int failing = FailingRead();; failing = 0) {
      const auto transaction = rows_->Begin();
      auto result =
          machine_->Query(script_.fiber(), OnBehalfOf(kMember, kv::EncodeCommand(kind, request)),
                          kv::CountingStore(*transaction, failing));
      if (failing == 0 || result.ok()) return FromOutcome(script_.ValueOf(std::move(result)));
    }
  }

  // Sends the step, at times in parts or from an old epoch. Returns whether it was accepted, which
  // must be what the model allows.
  bool Send(StandbyStep step, bool is_allowed) {
    const bool needs_epoch = step.step_case() > StandbyStep::kForce;
    const bool is_old = needs_epoch && script_.Chance(5);
    step.set_epoch(epoch_ - (is_old ? 1 : 0));
    if (needs_epoch && script_.Chance(15)) {
      const std::string whole = step.SerializeAsString();
      step.mutable_part()->set_bytes(whole.substr(0, whole.size() / 2));
      Apply(CommandKind::kStandbyStep, step.SerializeAsString());
      script_.Require(Apply(CommandKind::kStandbyStep, step.SerializeAsString()).code != 0,
                      "a repeated part is refused");
      step.mutable_part()->set_index(1);
      step.mutable_part()->set_bytes(whole.substr(whole.size() / 2));
      step.mutable_part()->set_is_last(true);
    }
    script_.NoteRequest("StandbyStep", step.SerializeAsString());
    const Answer answer = Apply(CommandKind::kStandbyStep, step.SerializeAsString());
    script_.Require((answer.code == 0) == (is_allowed && !is_old),
                    absl::StrCat("another verdict in phase ", phase_, " than ", Show(answer)));
    if (needs_epoch && !is_old && IsStandby()) answered_ = now_;
    if (answer.code == 0) has_more_ = Parse<StandbyState>(answer.body).has_more();
    return answer.code == 0;
  }

  void EndEpoch() {
    ++epoch_;
    if (IsIn(StandbyState::SWITCHING)) phase_ = StandbyState::FOLLOWING;
  }

  void Lead() {
    StandbyStep step;
    if (script_.Chance(25) || IsIn(StandbyState::NONE)) {
      step.mutable_claim()->set_source(script_.Chance(90) ? "a/,b" : "");
      if (!Send(step, !IsIn(StandbyState::PROMOTED) && !step.claim().source().empty())) return;
      if (IsIn(StandbyState::NONE)) phase_ = StandbyState::LOADING;
      answered_ = now_;
      EndEpoch();
    } else if (script_.Chance(30)) {
      step.mutable_note()->set_is_fence_lifted(true);
      if (Send(step, IsStandby()) && !IsIn(StandbyState::SWITCHING)) fenced_ = WallTime();
    } else {
      step.mutable_note()->set_lag_ms(1);
      step.mutable_note()->set_ends_problem(true);
      step.mutable_note()->set_verified_revision(revision_);
      if (Send(step, Follows())) current_ = now_ + Milliseconds(-1);
    }
  }

  // At times they lack a TTL.
  bool DrawLeases(kv::StandbyLeases& leases) {
    for (int64_t count = script_.Between(0, 3); count > 0; --count) {
      leases.add_ids(script_.Between(0, 3));
      leases.add_ttls(script_.Between(-1, 3));
    }
    if (script_.Chance(92)) return true;
    leases.add_ids(1);
    return false;
  }

  void Load() {
    StandbyStep step;
    const bool is_loading = IsIn(StandbyState::LOADING);
    if (script_.Chance(30)) {
      step.mutable_wipe();
      if (!Send(step, is_loading)) return;
      while (has_more_) Send(step, true);
      keys_.clear();
      revision_ = 1;
      is_wiped_ = true;
    } else if (script_.Chance(50)) {
      const bool is_sound = script_.Chance(90);
      step.mutable_begin_load()->set_compacted(is_sound ? 0 : INT64_MAX);
      Send(step, is_loading && is_wiped_ && is_sound);
    } else if (const bool is_sound = DrawLeases(*step.mutable_end_load());
               Send(step, is_loading && is_sound)) {
      phase_ = StandbyState::FOLLOWING;
    }
  }

  void Spoil(kv::StandbyVersion& version) {
    mvccpb::KeyValue& kv = *version.mutable_kv();
    version.set_is_deletion(false);
    const std::vector<std::function<void()>> faults = {
        [&] {
          version.set_sub_revision(script_.OneOf<int64_t>({-1, INT64_MAX}));
        },
        [&] {
          version.set_revision(script_.OneOf<int64_t>({0, 1, INT64_MAX}));
        },
        [&] { kv.set_mod_revision(version.revision() + 1); }, [&] { kv.set_version(0); },
        [&] {
          kv.set_create_revision(script_.OneOf<int64_t>({1, version.revision() + 1}));
        }};
    faults[script_.Below(faults.size())]();
  }

  void Copy() {
    StandbyStep step;
    auto keys = keys_;
    // A snapshot lacks compacted revisions, but a watch must not.
    const bool skips = script_.Chance(8);
    const int64_t revision = revision_ + (skips ? 2 : 1);
    for (int64_t sub = 0, count = script_.Between(1, 3); sub < count; ++sub) {
      kv::StandbyVersion& version = *step.mutable_versions()->add_versions();
      version.set_revision(revision);
      version.set_sub_revision(sub);
      const std::string key = absl::StrCat(sub, script_.Below(3));
      version.set_is_deletion(keys.contains(key) && script_.Chance(40));
      mvccpb::KeyValue& kv = keys[key];
      kv.set_key(key);
      kv.set_value(script_.Value());
      kv.set_lease(script_.Between(0, 3));
      if (kv.version() == 0) kv.set_create_revision(revision);
      kv.set_mod_revision(revision);
      kv.set_version(kv.version() + 1);
      *version.mutable_kv() = kv;
      if (version.is_deletion()) keys.erase(key);
    }
    bool is_sound = DrawLeases(*step.mutable_versions()->mutable_leases());
    if (script_.Chance(10)) {
      Spoil(*step.mutable_versions()->mutable_versions()->rbegin());
      is_sound = false;
    }
    if (!Send(step, is_sound && (IsIn(StandbyState::LOADING) || (Follows() && !skips)))) return;
    keys_ = std::move(keys);
    revision_ = revision;
    is_wiped_ = false;
  }

  void CopyOthers() {
    StandbyStep step;
    if (script_.Chance(35)) {
      const bool is_sound = DrawLeases(*step.mutable_leases());
      Send(step, Follows() && is_sound);
    } else if (script_.Chance(50)) {
      step.set_compact(revision_ + script_.Between(-3, 1));
      Send(step, Follows() && step.compact() <= revision_);
    } else {
      StandbyStep::Users& users = *step.mutable_users();
      const int64_t fault = script_.Between(0, 11);
      users.set_is_enabled(script_.Chance(50));
      users.set_revision(1 + script_.Below(5));
      kv::User user;
      user.password = script_.OneOf({"a", "b"});
      users.add_user_names(script_.OneOf({"u", "v"}));
      users.add_role_names("r");
      if (fault != 0) users.add_users(fault == 1 ? kGarbage : kv::EncodeUser("u", user));
      if (fault != 2) users.add_roles(fault == 3 ? kGarbage : kv::EncodeRole("r", {}));
      Send(step, fault > 3 && (Follows() || IsIn(StandbyState::LOADING)));
    }
  }

  void Switch() {
    StandbyStep step;
    const bool is_switching = IsIn(StandbyState::SWITCHING);
    if (script_.Chance(45)) {
      step.set_request_switch(script_.OneOf({"a", "b/", "c,a", "c"}));
      const bool is_ready = Follows() && IsRecent(current_) && fenced_ == WallTime();
      if (Send(step, step.request_switch() != "c" && (is_switching || is_ready)))
        phase_ = StandbyState::SWITCHING;
    } else if (script_.Chance(60)) {
      step.set_fence(1 + script_.Below(100));
      if (Send(step, is_switching)) fenced_ = now_;
    } else {
      step.set_promote(revision_ + (script_.Chance(70) ? 0 : 1));
      if (Send(step,
               is_switching && now_ - fenced_ <= kv::kFencedTimeMax && step.promote() == revision_))
        phase_ = StandbyState::PROMOTED;
    }
  }

  void Intervene() {
    StandbyStep step;
    if (script_.Chance(50)) {
      step.mutable_cancel_switch();
      if (Send(step, IsStandby()) && IsIn(StandbyState::SWITCHING)) EndEpoch();
    } else if (script_.Chance(10)) {
      step.mutable_stop()->set_code(1);
      if (!Send(step, Follows())) return;
      EndEpoch();
      phase_ = StandbyState::STOPPED;
    } else if (script_.Chance(30)) {
      step.set_force(script_.OneOf({"a", "c"}));
      const bool is_loaded = IsStandby() && !IsIn(StandbyState::LOADING);
      if (!Send(step, step.force() == "a" && is_loaded && !IsRecent(answered_))) return;
      phase_ = StandbyState::PROMOTED;
      revision_ += 1'000'000'000;
    } else {
      script_.Require(Apply(CommandKind::kStandbyStep, kGarbage).code != 0, "a refusal");
      if (!IsStandby()) return;
      script_.Expect(Apply(CommandKind::kPut, PutOf("k").SerializeAsString()), kv::kIsStandby);
      script_.Expect(Apply(CommandKind::kAuth, kv::EncodeAuthRequest(kv::AuthOp::kDisable, "")),
                     kv::kIsStandby);
    }
  }

  void Judge() {
    const auto state = Parse<StandbyState>(Query(CommandKind::kStandbyState, Strings()).body);
    script_.Expect(state.phase(), phase_);
    script_.Expect(state.revision(), revision_);
    pb::TxnRequest txn;
    pb::RangeRequest& range = *txn.add_success()->mutable_request_range() = AllKeysAt();
    range.set_serializable(script_.Chance(70));
    const bool is_loaded = phase_ > StandbyState::LOADING;
    const bool serves = IsIn(StandbyState::PROMOTED) || (is_loaded && range.serializable());
    script_.Expect(Query(CommandKind::kTxn, txn).code == 0, serves);
    const Answer read = Query(CommandKind::kRange, range);
    if (!serves) return script_.Expect(read, kv::kIsStandby);
    const auto found = Parse<pb::RangeResponse>(read.body).kvs();
    script_.Expect(found.size(), std::ssize(keys_));
    for (const mvccpb::KeyValue& one : found) {
      script_.Require(one.SerializeAsString() == keys_[one.key()].SerializeAsString(),
                      "etcd's version of " + one.key());
    }
    kv::internal::StandbyDigestRequest digest;
    digest.set_first(revision_ - script_.Between(0, 4));
    digest.set_last(revision_ + script_.Between(-1, 1));
    script_.Expect(
        Query(CommandKind::kStandbyDigest, digest).code == 0,
        digest.first() >= std::max<int64_t>(state.compacted(), 1) && digest.last() <= revision_);
    digest.set_is_etcds_hash(true);
    script_.Expect(Query(CommandKind::kStandbyDigest, digest),
                   Query(CommandKind::kHashKv, Numbers(digest.last())));
  }

  MachineScript& script_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
  std::unique_ptr<kv::KvMachine> machine_;
  WallTime now_ = WallTime() + Seconds(1'800'000'000);
  bool has_more_ = false;  // to wipe

  StandbyState::Phase phase_ = StandbyState::NONE;
  uint64_t epoch_ = 0;
  std::map<std::string, mvccpb::KeyValue> keys_;
  int64_t revision_ = 1;
  bool is_wiped_ = true;
  WallTime current_;
  WallTime answered_;
  WallTime fenced_;
};

}  // namespace

std::vector<MachineStep> MachineStandby() {
  return {{1, [](MachineScript& script) { LoneStandby(script).Run(); }}};
}

}  // namespace lockstep::mixed
