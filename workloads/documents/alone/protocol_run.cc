#include "workloads/documents/alone/protocol_run.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/hub/repeated_erasures.h"
#include "framework/base/marks.h"
#include "framework/node/node_options.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {

ProtocolRun::ProtocolRun(Turns& turns)
    : turns_(turns), hub_(turns, turns.Pick({1, 2, 3, 4, 5, 5, 5, 5})) {
  turns_.Same(HubMachine().HighestMachineVersion(), 5U, "newest version that SpaceModel knows");
  hub_.trim_limit = turns_.Pick({0, 0, 600, 1500, 6000});
  hub_.is_flaky = true;
  token_ = hub_.MakeToken();
  Audit("token", {}, 0);
  state_.spaces = {NewSpace(), NewSpace()};
  filtered_token_ = hub_.MakeToken({{"filters", Value::Array({HexOf(filter_id_)})}});
  Audit("token", {}, 0);
  epoch_ = turns_.Must(
      FromHex("epoch", TextAt(hub_.Read("pull", ScopeOf(state_.spaces[0]), token_), "epoch")));
  state_.policy.versions_max = turns_.Pick({11, 14, 32});
  SetPolicy();
}

void ProtocolRun::Run() {
  turns_.Take(150, {{"push", 40, [this] { Push(); }},
                    {"wrong push", 4, [this] { PushWrongly(); }},
                    {"API write", 8, [this] { WriteByApi(); }},
                    {"erase", 1, [this] { EraseDocument(); }},
                    {"schema", 1, [this] { SetSchema(); }},
                    {"pull", 10, [this] { Pull(); }},
                    {"past", 5, [this] { ReadPast(); }},
                    {"totals", 3, [this] { ReadTotals(); }},
                    {"time", 8,
                     [this] {
                       hub_.now_ms += turns_.Pick({100, 100, 200, 1000});
                     }},
                    {"retention", 6, [this] { Retain(); }},
                    {"policy", 1, [this] { SetPolicy(); }},
                    {"upgrade", 2, [this] { Upgrade(); }},
                    {"restore", 1, [this] { Restore(); }},
                    {"erase user", 1, [this] { EraseUser(); }}});
  ReadAudit();
}

HubRules ProtocolRun::rules() const {
  return {hub_.version(), hub_.now_ms, state_.policy, hub_.version() >= 5 ? hub_.trim_limit : 0};
}

Document ProtocolRun::NameOf(const SpaceModel& space, const std::string& id) {
  return {{"tenant", "t"}, {"ns", space.name}, {"coll", CollectionOf(id)}, {"id", id}};
}

std::string ProtocolRun::DrawId() { return {static_cast<char>('a' + turns_.Below(ids_))}; }

void ProtocolRun::Audit(const char* action, const SpaceModel& space, size_t count) {
  state_.audit.push_back(absl::StrCat(action, " ", space.name, " ", count));
}

int64_t ProtocolRun::WantedPurge() {
  return std::max<int64_t>(NumberAt(hub_.Read("purge-due", {{"member", HexOf(99)}}), "purge"), 0);
}

SpaceModel ProtocolRun::NewSpace() {
  SpaceModel space;
  space.name = absl::StrCat("user", ++serial_, "x");
  const Document made = hub_.Granted(
      hub_.Post(token_, "/v1/filters", With(ScopeOf(space), "filter", Document{{"mine", true}})));
  filter_id_ = turns_.Must(FromHex("id", TextAt(made, "id")));
  Audit("filter", space, 0);
  return space;
}

// All times are multiples of 100 ms, so retention often runs at the very instant of a deadline.
void ProtocolRun::SetPolicy() {
  HubPolicy& policy = state_.policy;
  policy.node_ttl_ms = turns_.Pick({100, 300, 1000});
  policy.tombstones_ms = policy.node_ttl_ms + turns_.Pick({0, 200, 5000});
  policy.history_ms = turns_.Pick({100, 500, 100'000});
  const Document wanted{{"tombstones_ms", policy.tombstones_ms},
                        {"node_ttl_ms", policy.node_ttl_ms},
                        {"history_ms", policy.history_ms},
                        {"versions_max", static_cast<int64_t>(policy.versions_max)}};
  hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/retention", wanted));
  const auto wrong = turns_.Pick<Document>({{{"history_ms", 0}},
                                            {{"history_ms", int64_t{1} << 42}},
                                            {{"versions_max", 10}},
                                            {{"versions_max", 1'000'001}},
                                            {{"node_ttl_ms", policy.tombstones_ms + 1}}});
  turns_.Same(OutcomeOf(hub_.Post(LoneHub::kAdmin, "/v1/retention", wrong)), "400 E_PARSE",
              "answer to a bad policy");
  turns_.Same(RenderJson(hub_.Get(LoneHub::kAdmin, "/v1/retention", {}).body), RenderJson(wanted),
              "policy");
}

void ProtocolRun::Retain() {
  HubRules known = rules();
  // Retention knows only the quota that a write has stored.
  if (std::ranges::none_of(hub_.Rows(), [](const auto& row) { return row.second.key == "B"; }))
    known.quota = 0;
  const int64_t wait_ms = hub_.Retain();
  for (SpaceModel& space : state_.spaces) {
    space.Retain(known);
    Compare(space);
    turns_.Expect(hub_.now_ms + wait_ms <= space.Retain(rules()),
                  "retention sleeps past a deadline");
  }
}

void ProtocolRun::Upgrade() {
  if (hub_.version() == 5) return;
  hub_.Upgrade();
  for (SpaceModel& space : state_.spaces) {
    if (hub_.version() == 5) space.FinishPurges(rules());
    Compare(space);
  }
}

void ProtocolRun::Restore() {
  if (!backup_) backup_.emplace(state_, hub_.Rows());
  state_ = backup_->first;
  hub_.Load(backup_->second);
  const PullRequest former = PullOf(state_.spaces[0]);
  epoch_ = turns_.Must(
      FromHex("epoch", TextAt(hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {})), "epoch")));
  turns_.Same(OutcomeOf(hub_.Post(token_, "/v1/pull", Encode(former))), "409 E_EPOCH",
              "answer to a former epoch");
  for (SpaceModel& space : state_.spaces) Compare(space);
}

void ProtocolRun::EraseUser() {
  if (hub_.version() < 4) return;
  SpaceModel& slot = DrawSpace();
  const SpaceModel gone = std::exchange(slot, NewSpace());
  const Document user = ScopeOf(gone);
  const std::string both = hub_.MakeToken({{"ns", Value::Array({gone.name, slot.name})}});
  Audit("token", {}, 0);
  hub_.Granted(hub_.Post(
      both, "/v1/catalog",
      With(user, "changes",
           Value::Array({Json("{'coll': 'c', 'index': 'i', 'spec': {'fields': {'n': 1}}}")}))));
  Audit("catalog", gone, 1);
  const Document other = ScopeOf(slot);
  turns_.Same(TextAt(hub_.Read("erasure", user), "state"), "present", "state of a user");
  RepeatErasure(user);
  hub_.Command("erase-user", user);
  Audit("erase-user", {}, 0);
  std::erase_if(state_.audit,
                [&](const std::string& act) { return act.find(gone.name) != act.npos; });
  for (bool is_swept = false; !is_swept && !turns_.has_failed();) {
    is_swept = TextAt(hub_.Read("erasure", user), "state") != "deleting";
    PullRequest pull = PullOf(gone);
    pull.node = uint64_t{1} << (32 + turns_.Below(4));
    const bool is_valid = turns_.OneIn(2);
    const char* const stranger = is_valid ? "403 E_ERASED" : "401 E_AUTH";
    turns_.Same(OutcomeOf(hub_.Post(is_valid ? token_ : "unknown", "/v1/pull", Encode(pull))),
                gone.devices.contains(pull.node) ? "410 E_ERASED" : stranger,
                "answer to an erased user");
    if (turns_.OneIn(12)) Retain();
    hub_.Command("erase-step");
  }
  turns_.Same(RowWith(hub_.Rows(), gone.name), "", "row of an erased user");
  turns_.Same(OutcomeOf(hub_.Post(both, "/v1/pull", user)), "410 E_ERASED",
              "answer to an erased user's token");
  hub_.Granted(hub_.Post(both, "/v1/pull", other));
  PurgeFiles(user);
  hub_.Command("erase-user", user);
  PurgeFiles(user);
  for (SpaceModel& space : state_.spaces) Compare(space);
  marks::Reach({"hub.user_swept"});
}

// A restore of today's rows finds the user's erasure among the later commands.
void ProtocolRun::RepeatErasure(const Document& user) {
  RepeatedErasures erasures;
  replica::NodeOptions options;
  const WallTime time{hub_.now_ms * 1'000'000};
  erasures.Note("erase-user", time);
  erasures.Note(Encode(HubCaller().Call("put", {{"doc", "erase-user"}})), time);
  erasures.Note(Encode(HubCaller().Call("retention", {})), time);
  erasures.AddTo(options);
  turns_.Expect(options.modules.empty() && erasures.Fingerprint().empty(),
                "a restore repeats an erasure that nobody has asked for");
  erasures.Note(Encode(HubCaller().Call("erase-user", user)), time);
  erasures.AddTo(options);
  turns_.Same(erasures.ListUsers(), "t/" + TextAt(user, "ns"), "users to erase again");
  turns_.Expect(!erasures.Fingerprint().empty(), "members cannot compare their erasures");
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto finish = [&](machine::StoreTransaction& rows) {
    return options.modules.back()->finish_restore(
        turns_.fiber, {rows, ClusterId(8), 8, [](const std::string&) {}});
  };
  turns_.Expect(absl::IsFailedPrecondition(finish(*group->Begin())),
                "a hub that cannot erase users is restored with them");
  ReplaceAllRows(turns_.fiber, *group, hub_.Rows());
  const auto rows = group->Begin();
  turns_.Ok(finish(*rows));
  LoneHub restored(turns_, hub_.version());
  restored.Load(ReadAllRows(turns_.fiber, *rows));
  turns_.Same(TextAt(restored.Read("erasure", user), "state"), "deleting",
              "state of an erased user after a restore");
}

// The members do what the hub asks, in any order. A purge counts once all have seen the request.
void ProtocolRun::PurgeFiles(const Document& user) {
  std::set<int> seen;
  std::set<int> purged;
  for (int step = 0; purged.size() < LoneHub::kMembers && !turns_.has_failed(); ++step) {
    turns_.Expect(step < 500, "a member is never asked to purge");
    turns_.Same(TextAt(hub_.Read("erasure", user), "state"), "purging",
                "state before all have purged");
    const int id = 1 + turns_.Below(LoneHub::kMembers);
    const Document member{{"member", HexOf(id)}};
    const Document due = hub_.Read("purge-due", member);
    if (NumberAt(due, "seen") > 0 && turns_.OneIn(2)) {
      hub_.Command("purged", With(member, "seen", NumberAt(due, "seen")));
      seen.insert(id);
    } else if (NumberAt(due, "purge") > 0) {
      turns_.Expect(!purged.contains(id), "a member purges needlessly");
      hub_.Command("purged", With(With(due, "seen", 0), "member", HexOf(id)));
      if (seen.size() == LoneHub::kMembers) purged.insert(id);
    }
  }
  turns_.Same(TextAt(hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/users/erase", user)), "state"),
              "erased", "state after all have purged");
}

void RunProtocol(Turns& turns) { ProtocolRun(turns).Run(); }

}  // namespace lockstep::docs::alone
