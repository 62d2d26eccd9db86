// Two appliers follow one log in different batches, with restarts, snapshots and failing calls.
// Their results, events, predictions and sessions must be the model's, and all their rows must be
// equal at the same index.
#include <algorithm>
#include <array>
#include <optional>

#include "framework/base/status_macros.h"
#include "framework/members/keys.h"
#include "framework/replica/applier.h"
#include "framework/replica/apply_failure.h"
#include "framework/replica/time_jumps.h"
#include "framework/store/memory_store.h"
#include "sim/cluster/exemptions.h"
#include "sim/failing_disk.h"
#include "workloads/replication/failing_store.h"
#include "workloads/replication/request_log.h"
#include "workloads/replication/trials.h"

namespace lockstep::replication {
namespace {

using machine::Column;
using raft::Index;
using SnapshotRows = std::vector<wire::SnapshotRow>;

constexpr uint64_t kApplierSteps = 300;
constexpr GroupId kAppliedGroup{1};

class Follower final : private replica::ApplySink {
 public:
  Follower(Trial& trial, Fiber& fiber, runtime::Environment& environment, const RequestLog& log,
           const std::string& directory)
      : trial_(trial),
        fiber_(fiber),
        environment_(environment),
        log_(log),
        directory_(directory),
        disk_(environment.disk),
        snapshots_(disk_, directory) {
    CHECK_OK(snapshots_.Open(fiber));
    CHECK_OK(Restart());
  }

  // Does one thing, in which a call may fail, and checks the state after it.
  void Step(Follower& peer) {
    if (trial_.OneIn(4))
      store_calls_.good_calls = static_cast<int64_t>(trial_.Below(trial_.OneIn(2) ? 4 : 30));
    if (trial_.OneIn(3)) disk_.FailAfter(static_cast<int64_t>(trial_.Below(30)));
    const absl::Status status = Act(peer);
    const bool was_injected = store_calls_.has_failed() || disk_.has_failed();
    store_calls_ = {};
    disk_.FailAfter(sim::FailingDisk::kNever);
    if (!status.ok()) {
      if (!TakeSkipToken(status) && !sim::Exempts(was_injected, {"exemption.injected_failure"}))
        trial_.ExpectOk(status, "applying");
      if (!trial_.ExpectOk(Restart(), "a restart after a failure")) return;
    }
    if (std::exchange(is_snapshot_bad_, false)) {
      trial_.Expect(applied().index == Index(0), "a malformed snapshot leaves a state");
      log_start_ = {};
    }
    trial_.Expect(applied().index >= log_start_.index, "a staged snapshot is not installed");
    CheckState();
  }

  const raft::SnapshotMeta& applied() const { return applier_->applied(); }
  SnapshotRows ReplicatedRows() const {
    SnapshotRows rows;
    for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
      const Table table = ReadTable(fiber_, *rows_->Snapshot(), Column{column}).value();
      for (const auto& [key, value] : table) {
        if (key != replica::kSegmentsKey) rows.push_back({column, key, value});
      }
    }
    return rows;
  }

 private:
  absl::Status Act(Follower& peer) {
    if (trial_.OneIn(6)) return Restart();
    if (peer.applied().index > applied().index && trial_.OneIn(3)) return Install(peer);
    const bool meets_peer = peer.applied().index > applied().index && trial_.OneIn(2);
    return ApplyUpTo(meets_peer ? peer.applied().index : log_.last());
  }

  absl::Status Restart() {
    running_.reset();
    applier_.reset();
    ended_ = absl::OkStatus();
    rows_ = store_->Group(kAppliedGroup);
    machine_ = MakeTallyMachine();
    replica::Applier::Parts parts{
        kAppliedGroup, *rows_, *machine_, snapshots_, *this, environment_.fault_points, nullptr};
    parts.whole_store = parts.store_to_flush = store_.get();
    if (has_segments_) parts.store_with_segments = store_.get();
    parts.hashes_state = true;
    parts.skip_entries = skip_tokens_;
    applier_.emplace(parts, raft::Configuration{{NodeId(1)}, {}, {}, {}});
    RETURN_IF_ERROR(applier_->Recover(fiber_, log_start_));
    reported_ = applied().index;
    running_.emplace(fiber_.scheduler());
    running_->Spawn("applier", [this](Fiber& own) {
      ended_ = applier_->Run(own);
      changed_.WakeAll();
    });
    return absl::OkStatus();
  }

  bool TakeSkipToken(const absl::Status& status) {
    const std::string message(status.message());
    if (message.find(replica::kSkipAdvice) == std::string::npos) return false;
    const std::string token = message.substr(message.rfind(' ') + 1);
    trial_.Expect(std::ranges::count(skip_tokens_, token) == 0, "--skip-entry skips nothing");
    trial_.Expect(!replica::CheckSkipTokens({token.substr(0, trial_.Below(token.size()))}).ok(),
                  "a truncated --skip-entry is accepted");
    skip_tokens_.push_back(token);
    return true;
  }

  absl::Status ApplyUpTo(Index last) {
    const Index first = applied().index + 1;
    std::vector<raft::Entry> entries;
    for (Index index = first; index <= last; ++index) entries.push_back(log_.at(index).entry);
    applier_->Enqueue(std::move(entries));
    for (Index turn = first; turn <= last && ended_.ok(); ++turn) {
      fiber_.Yield();
      CheckPrediction(first + trial_.Below(last - first + 1));
    }
    while (reported_ < last && ended_.ok()) changed_.Wait(fiber_);
    return ended_;
  }

  std::optional<replica::Envelope> RequestAt(Index index) const {
    const raft::Payload& payload = log_.at(index).entry.payload;
    return payload == nullptr ? std::nullopt : replica::DecodeEnvelope(*payload);
  }

  void CheckPrediction(Index index) {
    const auto request = RequestAt(index);
    if (!request || request->kind != replica::EnvelopeKind::kCommand || index <= reported_) return;
    const auto predicted = applier_->Predict(
        *request, index, [this](Index at) -> const raft::Entry& { return log_.at(at).entry; });
    if (!predicted) return;
    // Another copy of the request may be the one that runs.
    bool is_true = false;
    for (Index at = log_.last(); at > Index(0) && !is_true; --at) {
      is_true = log_.at(at).event == *predicted && RequestAt(at)->number == request->number &&
                RequestAt(at)->session == request->session;
    }
    trial_.Expect(is_true, "a wrong result is predicted for index ", index.value());
  }

  // As a sender whose connection breaks now and then.
  absl::Status Stage(const raft::SnapshotMeta& meta, const SnapshotRows& rows) {
    const wire::SnapshotBegin begin{kAppliedGroup, meta, meta.term, NodeId(1), trial_.step()};
    const size_t chunk_rows = 1 + trial_.Below(rows.size());
    for (uint64_t sent = 0;;) {
      ASSIGN_OR_RETURN(replica::PartialSnapshot partial, snapshots_.Resume(fiber_, begin));
      trial_.Expect(partial.chunks == sent || (disk_.has_failed() && partial.chunks < sent),
                    "a snapshot resumes at the wrong chunk");
      for (sent = partial.chunks; sent * chunk_rows < rows.size() && !trial_.OneIn(5); ++sent) {
        const auto part = absl::MakeConstSpan(rows).subspan(sent * chunk_rows, chunk_rows);
        for (const wire::SnapshotRow& row : part) partial.sums.Add(row);
        RETURN_IF_ERROR(
            partial.writer->Append(fiber_, wire::SnapshotChunk{sent, {part.begin(), part.end()}}));
      }
      if (sent * chunk_rows < rows.size()) continue;
      trial_.Expect(partial.sums.end().rows == rows.size(),
                    "a resumed snapshot miscounts its rows");
      RETURN_IF_ERROR(partial.writer->Append(fiber_, partial.sums.end()));
      return partial.writer->Commit(fiber_);
    }
  }

  // Returns whether it has hit a row that loading must check.
  bool BreakRow(wire::SnapshotRow& row) {
    constexpr std::array kLoadedKeys = {"S", "s", "jumps", "v", "history", "#"};
    const auto is_loaded = [&](const char* prefix) { return row.key.starts_with(prefix); };
    if (Column{row.column} == Column::kHistory || std::ranges::none_of(kLoadedKeys, is_loaded))
      return false;
    row.value = trial_.OneIn(2) ? "" : row.value + "?";
    return true;
  }

  void BreakStagedFile(Index index) {
    const std::string path = absl::StrCat(directory_, "/g1-", index.value(), ".snap");
    const auto file = environment_.disk.Open(fiber_, path, runtime::OpenMode::kReadWrite).value();
    const uint64_t offset = trial_.Below(file->Size(fiber_).value() - 8);
    CHECK_OK(trial_.OneIn(2) ? file->Truncate(fiber_, offset)
                             : file->Write(fiber_, offset, "garbage!"));
  }

  absl::Status Install(Follower& peer) {
    SnapshotRows rows = peer.ReplicatedRows();
    const bool is_malformed = trial_.OneIn(4) && BreakRow(trial_.OneOf(rows));
    RETURN_IF_ERROR(Stage(peer.applied(), rows));
    log_start_ = peer.applied();
    is_snapshot_bad_ = is_malformed || trial_.OneIn(20);
    if (is_snapshot_bad_ && !is_malformed) BreakStagedFile(log_start_.index);
    RETURN_IF_ERROR(snapshots_.RemoveUpTo(fiber_, kAppliedGroup, log_start_.index - 1));
    if (trial_.OneIn(3)) return Restart();
    applier_->EnqueueInstall(log_start_);
    changed_.Wait(fiber_);
    return ended_;
  }

  void CheckState() {
    const Index index = applied().index;
    const RequestLog::Item& item = log_.at(index);
    const auto view = rows_->Snapshot();
    trial_.Expect(ReadTable(fiber_, *view).value() == item.machine.rows, "wrong rows at index ",
                  index.value());
    trial_.Expect(
        applied().term == item.entry.term && applied().timestamp_ns == item.entry.timestamp_ns,
        "a wrong applied term or time");
    trial_.Expect(applier_->machine_version() == item.machine.version &&
                      applier_->agreed_version() == item.agreed_version,
                  "a wrong version");
    trial_.Expect(applier_->time_jumps().settled().ns <= item.entry.timestamp_ns,
                  "the settled time is ahead");
    CheckSessions(item, ReadTable(fiber_, *view, Column::kSystem).value());
    const auto next = index < log_.last() ? RequestAt(index + 1) : std::nullopt;
    if (!next || next->kind != replica::EnvelopeKind::kKeyed ||
        log_.at(index + 1).admission != replica::Admission::kNew)
      return;
    const auto is_known =
        replica::IsKeyedKnown(fiber_, *view, *replica::DecodeKeyedCommand(next->command));
    trial_.Expect(is_known.value() == log_.at(index + 1).is_key_known, "IsKeyedKnown is wrong");
  }

  void CheckSessions(const RequestLog::Item& item, const Table& system_rows) {
    const replica::ClientSessions& sessions = applier_->sessions();
    trial_.Expect(sessions.size() == item.sessions.size(), "a wrong number of sessions");
    for (const auto& [id, session] : item.sessions) {
      if (!trial_.Expect(sessions.Knows(id) && sessions.HasSessionOf(session.owner),
                         "a session is lost"))
        return;
      size_t bytes = 0;
      for (const auto& [number, outcome] : session.outcomes) {
        const std::string* const result = sessions.Find(id, number);
        if (trial_.Expect(result != nullptr, "an unacknowledged result is lost"))
          bytes += result->size();
      }
      trial_.Expect(sessions.ResultBytes(id) == bytes, "a session miscounts its bytes");
    }
    for (const auto& [key, value] : system_rows) {
      if (key.size() != 17 || key[0] != 's') continue;
      trial_.Expect(item.sessions.contains(SessionId(replica::ReadBigEndian64(key.substr(1)))),
                    "a closed session leaves results behind");
    }
  }

  void OnBatchApplied(Index index, std::vector<replica::AppliedRequest> requests) override {
    std::map<Index, std::string> events;
    for (auto next = requests.begin(); reported_ < index;) {
      const RequestLog::Item& item = log_.at(++reported_);
      const auto request = RequestAt(reported_);
      if (!request || !trial_.Expect(next != requests.end(), "a request is not reported")) continue;
      const std::string outcome = RequestLog::OutcomeOf(*request, next->result);
      trial_.Expect(next->admission == item.admission && outcome == item.outcome, "index ",
                    reported_.value(), " gives '", outcome, "' instead of '", item.outcome, "'");
      if (!item.event.empty()) events[reported_] = item.event;
      ++next;
    }
    trial_.Expect(std::exchange(events_, {}) == events, "a batch publishes the wrong events");
    changed_.WakeAll();
  }
  void OnSnapshotInstalled(const raft::SnapshotMeta& meta) override {
    reported_ = meta.index;
    changed_.WakeAll();
  }
  void OnSnapshotRejected(const raft::SnapshotMeta&, const absl::Status&) override {
    OnSnapshotInstalled({});
  }
  void OnPublished(Index index, const std::string& event) override { events_[index] += event; }
  void OnMembersChanged() override {}

  Trial& trial_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  const RequestLog& log_;
  const std::string directory_;
  const bool has_segments_ = trial_.OneIn(2);
  Countdown store_calls_;
  sim::FailingDisk disk_;
  replica::SnapshotStore snapshots_;
  const std::unique_ptr<machine::OrderedStore> store_ =
      WithFailure(std::make_unique<store::MemoryStore>(), store_calls_);
  std::vector<std::string> skip_tokens_;
  raft::SnapshotMeta log_start_;
  bool is_snapshot_bad_ = false;
  Index reported_;
  std::map<Index, std::string> events_;  // of the current batch
  absl::Status ended_;
  fiber::WaitQueue changed_;
  std::unique_ptr<machine::GroupStore> rows_;
  std::unique_ptr<machine::StateMachine> machine_;
  std::optional<replica::Applier> applier_;
  std::optional<fiber::Scope> running_;
};

}  // namespace

void TryApplier(Trial& trial) {
  Host(trial).RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    RequestLog log(trial);
    Follower one(trial, fiber, environment, log, "one");
    Follower other(trial, fiber, environment, log, "other");
    while (trial.NextStep(kApplierSteps)) {
      for (uint64_t count = trial.Below(5); count > 0; --count) log.Append();
      trial.OneIn(3) ? one.Step(other) : other.Step(one);
      if (one.applied().index != other.applied().index) continue;
      trial.Expect(one.ReplicatedRows() == other.ReplicatedRows(),
                   "two replicas have different rows at index ", one.applied().index.value());
    }
  });
}

}  // namespace lockstep::replication
