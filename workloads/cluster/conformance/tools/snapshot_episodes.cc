// Imports generated snapshots of etcd and exports them again, while reads and commits fail.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"
#include "framework/edge/tls/digest.h"
#include "framework/members/keys.h"
#include "framework/members/member_list.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "kv/backup/etcd_export.h"
#include "kv/backup/etcd_import.h"
#include "kv/backup/revision_bump.h"
#include "sim/failing_rows.h"
#include "workloads/cluster/conformance/tools/episodes.h"
#include "workloads/cluster/conformance/tools/etcd_database.h"

namespace lockstep::mixed {
namespace {

// It is often busy. With `fails`, a read or a commit may fail too.
class UnsteadyStore final : public machine::GroupStore {
 public:
  UnsteadyStore(Script& script, machine::GroupStore& below, bool fails)
      : script_(script), below_(below), fails_(fails) {}

  std::unique_ptr<machine::StoreView> Snapshot() override { return below_.Snapshot(); }
  std::unique_ptr<machine::StoreTransaction> Begin() override {
    open_ = below_.Begin();
    const size_t reads = script_.Below(script_.OneOf<size_t>({4, 20, 100}));
    return std::make_unique<sim::FailingRows>(*open_, fails_ ? static_cast<int>(reads) : INT32_MAX);
  }
  absl::Status Commit(Fiber& fiber, std::unique_ptr<machine::StoreTransaction>&& rows) override {
    script_.Require(!dynamic_cast<sim::FailingRows&>(*rows).has_failed(),
                    "no commit after a failed read");
    if (script_.Chance(20)) return absl::ResourceExhaustedError("busy");
    if (fails_ && script_.Chance(20)) return absl::UnavailableError("injected");
    rows.reset();
    return below_.Commit(fiber, std::move(open_));
  }
  absl::StatusOr<std::optional<std::string>> GetFlushed(Fiber& fiber,
                                                        std::string_view key) override {
    return below_.GetFlushed(fiber, key);
  }
  absl::Status Clear(Fiber& fiber) override { return below_.Clear(fiber); }

 private:
  Script& script_;
  machine::GroupStore& below_;
  const bool fails_;
  std::unique_ptr<machine::StoreTransaction> open_;
};

class SnapshotTrip final {
 public:
  explicit SnapshotTrip(Script& script) : script_(script), model_(EtcdDatabase::Draw(script)) {}

  void Run() {
    BoltContent content = model_.Buckets();
    content["members"] = {{"a", R"({"name":"one"})"},
                          {"b", script_.OneOf({"{", "[]", "{}", R"({"name":1})"})}};
    std::string bytes = BoltBuilder(script_).Build(content);
    bytes += edge::Sha256(bytes);
    script_.NoteRequest("a snapshot",
                        absl::StrCat(model_.rows.size(), " rows in ", bytes.size(), " bytes"));
    FailingFile file(bytes, script_.Chance(30) ? script_.Between(0, 40) : -1);
    const bool store_fails = script_.Chance(40);
    const absl::Status imported = Import(file, store_fails);
    if (file.has_failed || (store_fails && !imported.ok())) return ExpectInjected(imported);
    script_.ExpectOk(imported);
    const auto rows = rows_->Begin();
    AddMembers(*rows);
    Compare(script_.ValueOf(Export(*rows)));
    FailExports(*rows);
  }

 private:
  void ExpectInjected(const absl::Status& status) {
    script_.Require(status.message() == "injected", "the injected error, not " + status.ToString());
  }

  absl::Status Import(FailingFile& file, bool store_fails) {
    ASSIGN_OR_RETURN(const kv::SnapshotDigest digest, kv::ReadDigest(fiber_, file));
    RETURN_IF_ERROR(digest.Check());
    ASSIGN_OR_RETURN(auto first_pass, kv::EtcdSnapshot::Open(fiber_, file));
    ASSIGN_OR_RETURN(const kv::EtcdFacts facts, first_pass.ReadFacts(fiber_));
    script_.Require(facts.members == std::vector<std::string>{"one", "b"},
                    "each member's name, or else its id");
    kv::Renumbering renumber;
    if (script_.Chance(60)) {
      ASSIGN_OR_RETURN(renumber, kv::Renumbering::Of(fiber_, first_pass, facts));
      Renumber(renumber);
    } else {
      RETURN_IF_ERROR(first_pass.VisitRows(fiber_, kv::CheckRow));
    }
    ASSIGN_OR_RETURN(auto snapshot, kv::EtcdSnapshot::Open(fiber_, file));
    const int64_t bump = script_.OneOf({0, 0, 0, 1, 500});
    UnsteadyStore store(script_, *rows_, store_fails);
    ASSIGN_OR_RETURN(const kv::Imported imported,
                     kv::ImportSnapshot(fiber_, snapshot, facts, bump, store, renumber));
    script_.Expect(static_cast<int64_t>(imported.versions), std::ssize(model_.rows));
    model_.Restore(bump);
    script_.Expect(imported.head.revision, model_.revision);
    return absl::OkStatus();
  }

  void Renumber(const kv::Renumbering& renumber) {
    int64_t least = 1 + kv::kDefaultRevisionBump;  // for the next long revision
    for (EtcdDatabase::Row& row : model_.rows) {
      const int64_t old = std::exchange(row.revision, renumber(row.revision));
      const bool is_long = old >= kv::kFirstLongRevision;
      script_.Require(is_long ? (row.sub > 0 || row.revision >= least) &&
                                    row.revision < 2 * kv::kDefaultRevisionBump
                              : row.revision == old,
                      "short revisions stay, and long ones follow far after them in their order");
      least = row.revision + (is_long ? 1 : kv::kDefaultRevisionBump);
      row.version.set_create_revision(renumber(row.version.create_revision()));
      row.version.set_mod_revision(renumber(row.version.mod_revision()));
    }
    model_.revision = renumber(model_.revision);
    model_.compacted = renumber(model_.compacted);
  }

  void AddMembers(machine::StoreTransaction& rows) {
    raft::SnapshotMeta applied;
    applied.index = raft::Index(70);
    applied.term = raft::Term(3);
    applied.configuration.voters = {NodeId(10)};
    applied.configuration.learners = {NodeId(11)};
    rows.Put(machine::Column::kSystem, replica::kAppliedKey, wire::EncodeSnapshotMeta(applied));
    model_.others["meta"] = {
        {"consistent_index", base::BigEndian64(70)},
        {"term", base::BigEndian64(3)},
        {"confState", R"({"voters":[10],"learners":[11],"auto_leave":false})"}};
    replica::MemberList list;
    for (const uint64_t id : {10, 11, 12}) {
      replica::Member& member =
          id == 12 ? list.removed.emplace_back().member : list.members.emplace_back();
      member.id = NodeId(id);
      member.peers = {absl::StrCat("p:", id)};
      member.is_learner = id == 11;
    }
    list.members[0].name = "one";
    list.members[0].client_urls = {"http://c:1"};
    rows.Put(machine::Column::kSystem, replica::kMembersKey, replica::EncodeMemberList(list));
    model_.others["members"] = {
        {"a", R"({"id":10,"peerURLs":["https://p:10"],"name":"one","clientURLs":["http://c:1"]})"},
        {"b", R"({"id":11,"peerURLs":["https://p:11"],"isLearner":true})"}};
    model_.others["members_removed"]["c"] = "removed";
  }

  // The receiver fails after `good_parts`, unless that is negative.
  absl::StatusOr<std::string> Export(const machine::StoreView& view, int good_parts = -1) {
    kv::EtcdExport snapshot(view, "https://");
    RETURN_IF_ERROR(snapshot.Measure(fiber_).status());
    std::string bytes;
    RETURN_IF_ERROR(snapshot.Write(fiber_, [&](std::string_view part) {
      bytes += part;
      return good_parts-- == 0 ? absl::UnavailableError("injected") : absl::OkStatus();
    }));
    return bytes;
  }

  void Compare(const std::string& exported) {
    FailingFile file(exported);
    BoltContent found = script_.ValueOf(ReadBolt(fiber_, file));
    BoltContent expected = model_.Buckets();
    if (model_.compacted > 0)
      expected["meta"]["finishedCompactRev"] = expected["meta"]["scheduledCompactRev"];
    for (const auto& [name, entries] : expected) {
      script_.Require(found.contains(name), "the bucket " + name);
      script_.Require(found[name] == entries,
                      absl::StrCat("the model's ", entries.size(), " rows in the bucket ", name,
                                   ", which has ", found[name].size()));
    }
  }

  void FailExports(machine::StoreTransaction& rows) {
    ExpectInjected(Export(rows, /*good_parts=*/0).status());
    for (int reads = 0;; reads += 1 + static_cast<int>(script_.Between(0, 3 + reads))) {
      const sim::FailingRows failing(rows, reads);
      const absl::Status exported = Export(failing).status();
      if (!failing.has_failed()) break;
      ExpectInjected(exported);
    }
    sim::FailingRows failing(rows, 0);
    ExpectInjected(script_.Chance(50) ? kv::BumpRevision(fiber_, failing, 1)
                                      : kv::OpenRevisionGap(fiber_, failing));
    rows.Put(machine::Column::kSystem,
             script_.OneOf<std::string_view>({replica::kAppliedKey, replica::kMembersKey}), "\xff");
    script_.Require(!Export(rows).ok(), "a malformed row ends the export");
  }

  Script& script_;
  Fiber& fiber_ = script_.fiber();
  EtcdDatabase model_;
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> rows_ = store_.Group(GroupId(1));
};

}  // namespace

void SnapshotEpisodes(Script& script) {
  for (uint64_t step = 0; step < 60; ++step) {
    if (script.TakesStep(step, 0)) SnapshotTrip(script).Run();
  }
}

}  // namespace lockstep::mixed
