// A member has lost its store and gets no snapshot. It must take the first group's state from a
// quarantined store, whichever call fails on the way, and never a state that does not fit its log.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/node/peers/report_request.h"
#include "framework/node/safety/history_report.h"
#include "framework/node/snapshots/snapshot_rows.h"
#include "framework/node/threads/view_lender.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "sim/cluster/sealed_store.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"
#include "workloads/replication/failing_store.h"

namespace lockstep::components {
namespace {

// The quarantined store, as the member's StoreReader finds it.
struct KeptStore final {
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> Open(Fiber& fiber) {
    ++openings;
    RETURN_IF_ERROR(calls.Count());
    auto store = std::make_unique<store::MemoryStore>();
    for (const GroupId id : {GroupId(1), GroupId(2)}) {
      const auto group = store->Group(id);
      auto change = group->Begin();
      for (const wire::SnapshotRow& row : id == GroupId(1) ? rows : other_rows)
        change->Put(machine::Column{row.column}, row.key, row.value);
      RETURN_IF_ERROR(group->Commit(fiber, std::move(change)));
    }
    if (disk != nullptr) disk->FailAfter(good_disk_calls++);
    return replication::WithFailure(std::move(store), calls);
  }

  std::vector<wire::SnapshotRow> rows;
  std::vector<wire::SnapshotRow> other_rows;  // of the second group
  absl::Status verdict;
  replication::Countdown calls;
  sim::FailingDisk* disk = nullptr;  // if set, it fails a little later after each opening
  int64_t good_disk_calls = 0;
  int examinations = 0;
  int openings = 0;
};

class StoreReturnTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    UseProductionLimits();
    options_.more_groups = {kOther};
    options_.snapshots.bytes_per_second = 1;
    options_.tick = Milliseconds(200);
    options_.raft.election_ticks = 10;
    for (size_t member = 0; member < fleet_.size(); ++member) Start(member);
    fleet_.AwaitLeader(fiber_);
    for (const GroupId group : {GroupId(1), kOther})
      Ok("a command", fleet_.Ask(fiber_, 0, text_, group));
    Sleep(Seconds(2));
    for (size_t member = 0; member < fleet_.size(); ++member)
      Ok("a purge", fleet_.Purge(fiber_, member));
    LoseStore();
    Steps(1, {&StoreReturnTrial::FindItUseless});
    Steps(1, {&StoreReturnTrial::TakeItBack});
    fleet_.PowerOff(fiber_);
  }

 private:
  static constexpr GroupId kOther{2};
  // A member looks at the quarantined store so often.
  static constexpr Duration kRound = Seconds(3);

  void Start(size_t member) {
    replica::NodeOptions options = options_;
    sim::UseSealedRocks(fleet_.host(member), options);
    options.store_reader.examine = [&kept = kept_](auto&...) {
      ++kept.examinations;
      return kept.verdict;
    };
    options.store_reader.open = [&kept = kept_, real = options.store_reader.open](
                                    Fiber& fiber, runtime::Environment& node,
                                    const std::string& path) {
      return path.ends_with(".damaged") ? kept.Open(fiber) : real(fiber, node, path);
    };
    fleet_.Start(member, options);
  }

  void LoseStore() {
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      const auto read = [&](Fiber& there, const machine::StoreView& view,
                            const replica::GivePiece&) -> absl::Status {
        for (replica::RowPlace place;;) {
          ASSIGN_OR_RETURN(const auto rows, ReadSnapshotRows(there, view, 1 << 20, place));
          if (rows.empty()) return absl::OkStatus();
          kept_.rows.insert(kept_.rows.end(), rows.begin(), rows.end());
        }
      };
      client.ReadState(own, read, [](auto&&...) {}).IgnoreError();
    });
    Ok("a stop", fleet_.Stop(fiber_, 0));
    Ok("a rename", fleet_.host(0).disk().Rename("shard-0/db", "shard-0/db.damaged"));
  }

  bool Awaits(GroupId group) {
    const auto status = fleet_.Status(0, group);
    return !status || status->awaits_state;
  }

  // An empty store must not pass for the state, whoever asks.
  void ExpectNoState() {
    absl::Status read;
    absl::Status lent;
    fleet_.RunOn(fiber_, 0, [&](Fiber& own, replica::GroupClient& client) {
      read = client.ReadState(
          own, [](auto&&...) { return absl::OkStatus(); }, [](auto&&...) {});
      fiber::Event answered;
      client.local().lender->Lend({GroupId(1),
                                   {.catches_up = false},
                                   own.now() + Seconds(1),
                                   "",
                                   ShardId(0),
                                   &fleet_.host(0).environment(ShardId(0)).offload,
                                   [&](const replica::ViewLender::Loan& loan) {
                                     lent = loan.view.status();
                                     answered.Set();
                                   }});
      answered.Wait(own);
    });
    Expect("a missing state is neither read nor lent", !read.ok() && !lent.ok());
    const std::string report =
        Ok("a history",
           replica::AskForReport(fiber_, environment_.network, "n1:2380", now() + Seconds(2)));
    Equal("the groups that it reports",
          Ok("a history", replica::DecodeHistoryReport(report)).groups.size(), 0);
  }

  void FindItUseless() {
    kept_.verdict =
        Pick({absl::DataLossError(""), absl::NotFoundError(""), absl::UnavailableError("")});
    Start(0);
    Sleep(2 * kRound + Seconds(2));
    Equal("the examinations of a store", kept_.examinations,
          absl::IsUnavailable(kept_.verdict) ? 2 : 1);
    Expect("a store in doubt is not used", kept_.openings == 0 && Awaits(GroupId(1)));
    ExpectNoState();
    Ok("a stop", fleet_.Stop(fiber_, 0));
  }

  void TakeItBack() {
    kept_.verdict = absl::OkStatus();
    kept_.other_rows = {{0, std::string(replica::kAppliedKey), "garbage"}};
    Start(0);
    Sleep(kRound + Seconds(2));
    Expect("a malformed store is not used", Awaits(GroupId(1)));

    // The second group's state is beyond its log, or missing.
    raft::SnapshotMeta ahead;
    ahead.index = raft::Index(1000);
    ahead.term = raft::Term(1);
    ahead.configuration.voters = {NodeId(1)};
    kept_.other_rows[0].value = wire::EncodeSnapshotMeta(ahead);
    if (OneIn(2)) kept_.other_rows.clear();
    // Reading the state takes more calls than this.
    constexpr int64_t kFailingReads = 8;
    for (int64_t round = 0; Awaits(GroupId(1)); ++round) {
      Expect("a state that fits is taken back", round < 40);
      if (!fleet_.host(0).running()) Start(0);
      const bool fails_read = round < kFailingReads;
      kept_.calls.good_calls = fails_read ? round : sim::FailingDisk::kNever;
      kept_.disk = fails_read ? nullptr : &fleet_.disk(0);
      Sleep(kRound);
    }
    kept_.disk = nullptr;
    kept_.calls = {};
    fleet_.disk(0).FailAfter(sim::FailingDisk::kNever);
    Equal("the state", Ok("a query", fleet_.Ask(fiber_, 0)), text_);

    Sleep(kRound);
    const int openings = kept_.openings;
    Sleep(5 * kRound);
    Expect("a state that does not fit is left alone", Awaits(kOther) && kept_.openings == openings);
  }

  KeptStore& kept_ = setup_.stage.scenario().Make<KeptStore>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
  replica::NodeOptions options_ = QuietOptions();
  const std::string text_ = Word();
};

}  // namespace

void TryStoreReturn(const Setup& setup) { StoreReturnTrial(setup).Run(); }

}  // namespace lockstep::components
