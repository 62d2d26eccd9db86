#include "workloads/cluster/mixed/cluster_model.h"

#include <algorithm>
#include <boost/json.hpp>
#include <memory>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "framework/members/agreement.h"
#include "framework/members/envelope.h"
#include "framework/replica/keyed_results.h"
#include "framework/replica/premise_observer.h"
#include "kv/cluster/cluster_rows.h"
#include "kv/cluster/system_rows.h"

namespace lockstep::mixed {

// Passes everything on to the oracles of the framework.
class ClusterModel::Observer final : public replica::ReplicaObserver,
                                     public replica::PremiseObservers {
 public:
  Observer(ClusterModel& model, size_t node, ReplicaObserver& next)
      : model_(model), node_(node), next_(next) {}

  void OnStarted(GroupId group, const raft::Raft& raft) override {
    NoteProgress(group, raft);
    next_.OnStarted(group, raft);
  }
  void OnStep(GroupId group, const raft::Raft& raft, const raft::Effects& effects) override {
    NoteProgress(group, raft);
    if (effects.install_snapshot) model_.stateless_.insert(node_);
    next_.OnStep(group, raft, effects);
  }
  void OnApplied(GroupId group, const raft::Entry& entry, std::string_view result) override {
    model_.OnApplied(group, entry, result);
    next_.OnApplied(group, entry, result);
  }
  replica::PremiseObserver* ForGroup(GroupId group) override {
    return replica::PremisesOf(&next_, group);
  }
  void OnDurable(GroupId group, raft::WriteId id) override { next_.OnDurable(group, id); }
  void OnSend(GroupId group, const raft::Message& sent) override { next_.OnSend(group, sent); }
  void OnReceive(GroupId group, const raft::Message& got) override { next_.OnReceive(group, got); }
  void OnInstalled(GroupId group, const raft::SnapshotMeta& meta) override {
    next_.OnInstalled(group, meta);
  }
  void OnIds(GroupId group, const replica::ReplicaIds& ids) override { next_.OnIds(group, ids); }
  void OnEntryDigest(GroupId group, raft::Index index, const replica::EntryDigest& digest,
                     absl::FunctionRef<std::string()> describe) override {
    next_.OnEntryDigest(group, index, digest, describe);
  }
  void OnDivergenceAlarm(GroupId group, std::string_view text) override {
    next_.OnDivergenceAlarm(group, text);
  }
  void OnApplyThrew(GroupId group, std::string_view text) override {
    next_.OnApplyThrew(group, text);
  }

 private:
  // An entry that a replica has yet to apply.
  struct Awaited final {
    uint64_t index = 0;
    int64_t since_ns = 0;
  };

  void NoteLag(GroupId group, const raft::Raft& raft, const Ledger& ledger) {
    Referee& referee = model_.referee_;
    Awaited& awaited = awaited_[group];
    if (raft.applied().value() >= awaited.index) {
      awaited = {std::max(raft.last_index().value(), ledger.at(ledger.position()).index),
                 referee.now_ns()};
    }
    referee.was_late |= referee.now_ns() - awaited.since_ns >= kLateAfter.count();
  }

  void NoteProgress(GroupId group, const raft::Raft& raft) {
    if (raft.state_lost()) model_.stateless_.insert(node_);
    const auto keyspace = model_.keyspaces_.find(group);
    if (keyspace == model_.keyspaces_.end()) return;
    Ledger::Progress& progress = keyspace->second.ledger.progress(node_);
    NoteLag(group, raft, keyspace->second.ledger);
    if (progress.led_since_ns != INT64_MAX)
      model_.referee_.was_late |=
          raft.leader() == NodeId(0) || progress.term != raft.term().value();
    if (raft.applied().value() < progress.applied) ++progress.starts;
    progress.applied = raft.applied().value();
    progress.leads = raft.role() == raft::Role::kLeader;
    if (progress.term != raft.term().value() || progress.led_since_ns == INT64_MAX)
      progress.led_since_ns = model_.referee_.now_ns();
    if (raft.leader() == NodeId(0)) progress.led_since_ns = INT64_MAX;
    progress.term = raft.term().value();
  }

  ClusterModel& model_;
  const size_t node_;
  ReplicaObserver& next_;
  std::map<GroupId, Awaited> awaited_;
};

ClusterModel::ClusterModel(Referee& referee) : referee_(referee) {
  keyspaces_.try_emplace(GroupId(1), referee, "main");
  keyspaces_.try_emplace(system::kSystemGroup, referee, "system");
}

Keyspace& ClusterModel::system() { return keyspaces_.at(system::kSystemGroup); }

Keyspace* ClusterModel::Find(const std::string& name) {
  for (auto& [group, keyspace] : keyspaces_) {
    if (keyspace.name == name) return &keyspace;
  }
  return nullptr;
}

void ClusterModel::Observe(size_t node, replica::NodeOptions& options) {
  if (main().ledger.at(0).members == nullptr) {
    replica::MemberChange initial;
    for (const auto& [id, peers] : options.members) {
      replica::Member& member = initial.steps.emplace_back().member;
      member.id = id;
      member.peers = peers;
    }
    main().ledger.OnMembers(0, initial);
  }
  for (auto& [group, keyspace] : keyspaces_) {
    Ledger::Progress& progress = keyspace.ledger.progress(node);
    progress = {progress.starts + 1, 0};
  }
  // A node with a wiped disk has no observer, and its peers must refuse it.
  if (options.observer == nullptr) {
    stateless_.insert(node);
    return;
  }
  observers_.push_back(std::make_unique<Observer>(*this, node, *options.observer));
  options.observer = observers_.back().get();
}

void ClusterModel::OnApplied(GroupId group, const raft::Entry& entry, std::string_view result) {
  Seen& seen = seen_[group];
  if (entry.index <= seen.index || !keyspaces_.contains(group)) return;
  seen.index = entry.index;
  Ledger& ledger = keyspaces_.at(group).ledger;
  const bool is_command = entry.kind == raft::EntryKind::kCommand;
  ledger.OnEntry(entry.term.value(),
                 is_command ? replica::VersionProposed(entry.payload).value_or(0) : 0);
  if (!is_command || result.empty()) return;
  const replica::Envelope envelope = replica::DecodeEnvelope(*entry.payload).value();
  if (!seen.requests.emplace(envelope.session.value(), envelope.number.value()).second) return;
  const int64_t revision = ledger.model().keys().revision();
  const uint64_t index = entry.index.value();
  if (envelope.kind == replica::EnvelopeKind::kCommand) {
    ledger.OnCommand(index, envelope.command, result);
  } else if (envelope.kind == replica::EnvelopeKind::kKeyed) {
    const auto command = replica::MachineCommand(envelope.kind, envelope.command);
    const auto executed = replica::ResultIfExecuted(result);
    if (command && executed) ledger.OnCommand(index, *command, *executed);
  } else if (envelope.kind == replica::EnvelopeKind::kMembers && &ledger == &main().ledger &&
             replica::DecodeRefusal(result) == replica::MemberRefusal::kNone) {
    ledger.OnMembers(index, replica::DecodeMemberChange(envelope.command).value());
  }
  marks::Sometimes(ledger.model().auth().is_enabled(), {"kv.auth_was_enabled"});
  if (group != system::kSystemGroup) return;
  for (auto at = ledger.events().upper_bound(revision); at != ledger.events().end(); ++at) {
    OnSystemRow(at->second);
  }
}

// The rows are those of docs/partitions.md.
void ClusterModel::OnSystemRow(const mvccpb::Event& event) {
  const mvccpb::KeyValue& row = event.kv();
  const auto fail = [&](const char* what) {
    system().ledger.Fail("catalog", absl::StrCat(what, ": ", row.key(), " = ", row.value()));
  };
  constexpr std::string_view kGroups = "_/groups/";
  if (row.key().starts_with(kGroups)) {
    if (row.version() != 1) return fail("a group id was used twice");
    const boost::json::value fields = boost::json::parse(row.value());
    if (fields.at("kind").as_string() != "keyspace") return;
    const std::string name(fields.at("name").as_string());
    if (Find(name) != nullptr) return fail("two keyspaces have one name");
    keyspaces_.try_emplace(GroupId(std::stoull(row.key().substr(kGroups.size()))), referee_, name);
    if (name == kClosedKeyspace) Find(name)->ledger.ExpectClosed();
  }
  if (row.key() == system::kMembersVersionKey && row.value() < event.prev_kv().value()) {
    fail("an older member list replaced a newer one");
  }
  for (auto& [group, keyspace] : keyspaces_) {
    if (row.key() != "_/config/keyspaces/" + keyspace.name + "/port-offset") continue;
    const int offset = std::stoi(row.value());
    if (offset == 0) continue;
    for (const auto& [other_group, other] : keyspaces_) {
      if (other_group != group && other.port_offset == offset) fail("two keyspaces have one port");
    }
    keyspace.port_offset = offset;
  }
}

}  // namespace lockstep::mixed
