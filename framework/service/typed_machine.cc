#include "framework/service/typed_machine.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/machine/migration.h"
#include "framework/machine/query_identity.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/backlog.h"
#include "framework/service/channels.h"
#include "framework/service/inspector.h"
#include "framework/service/leader_duties.h"
#include "framework/service/method_records.h"
#include "framework/service/outbox_history.h"
#include "framework/service/own_requests.h"
#include "framework/service/routing_evidence.h"
#include "framework/service/sample_crashes.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_map.h"
#include "framework/service/typed_program.h"
#include "framework/service/upgrade/migration_trial.h"
#include "framework/wire/frames.h"

namespace lockstep::service {
namespace {

// Higher than that of any command, so a key made of it is unused.
constexpr uint64_t kDryRunIndex = uint64_t{1} << 62;
constexpr size_t kPrincipalBytesMax = 1024;

// See EncodeCaller.
using CallerFields = std::tuple<std::string, bool, std::string, std::string>;

std::string ReadEvents(const Rows& rows, std::string_view buckets) {
  std::string indexes;
  for (size_t at = 0; at < buckets.size(); at += sizeof(uint64_t)) {
    const std::string bucket(buckets.substr(at, sizeof(uint64_t)));
    indexes += Pack(rows.GetNumber(kEventBuckets + bucket));
  }
  return indexes;
}

class TypedMachine final : public machine::StateMachine,
                           public machine::QueryIdentity,
                           public TypedProgram {
 public:
  TypedMachine(Handlers handlers, uint32_t slot, size_t scan_bytes_max,
               std::shared_ptr<ShardPools> pools)
      : handlers_(handlers), context_{handlers, slot, scan_bytes_max, std::move(pools)} {}

  absl::StatusOr<std::string> Apply(Fiber& fiber, std::string_view command,
                                    machine::ApplyContext& entry) override {
    return CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      return commands_.Apply(fiber, SplitRequest(command), entry);
    });
  }

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    auto result = CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      const CallParts call = SplitRequest(request);
      const bool is_own = call.method.starts_with('\0');
      if (auto answer = is_own ? ReadOwnRows(Rows(fiber, view), call) : std::nullopt)
        return *std::move(answer);
      ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
      return is_own ? AnswerOwn(fiber, view, version, call) : Answer(fiber, view, version, call);
    });
    if (result.status().message() == kMalformedOwnData) has_malformed_row_ = true;
    return result;
  }

  absl::Status Load(Fiber& fiber, const machine::StoreView& view) override {
    commands_.Forget();
    has_malformed_row_ = false;
    context_.types = SchemaCache();
    context_.restore_marks.reset();
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    HandlerRun run(fiber, view, context_, RunKind::kQuery, {version});
    return CatchStoreFailure([&]() -> absl::Status {
      RETURN_IF_ERROR(CheckSlotCount(run));
      RETURN_IF_ERROR(CheckDecidedVersion(run));
      SampleCrashReport crash_report(fiber, handlers_, context_.slot);
      std::optional<Incompatibility> mismatch = run.schema().CheckProgram();
      if (!mismatch) mismatch = CheckRoutesOfRows(fiber, view, handlers_, context_.slot);
      if (mismatch) return RefuseStart(*mismatch);
      RETURN_IF_ERROR(CheckBackfills(run));
      run.schema().AdoptDeclared();
      return absl::OkStatus();
    });
  }

  void RunLeaderDuty(Fiber& fiber, machine::LeaderContext& leader) override {
    RunLeaderDuties(fiber, leader, context_, commands_);
  }

  std::string DescribeCommand(std::string_view command) const override {
    const CallParts call = SplitRequest(command);
    if (call.method == kTickCommand) return "a tick of the timers";
    if (call.method == kDeliveredCommand || call.method == kOutcomesCommand)
      return "outcomes of the outbox";
    if (call.method == kTypesCommand) return "the leader's types";
    if (CommandRunner::IsOwnCommand(call.method))
      return "the framework's command " + Quoted(call.method.substr(1));
    return absl::StrCat(Quoted(call.method), " of ", call.message.size(), " bytes");
  }

  std::string DescribeApplied(Fiber& fiber, const machine::StoreView& view,
                              const machine::AppliedCommand& applied) override {
    const auto described = CatchStoreFailure([&]() -> absl::StatusOr<std::string> {
      ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
      return Inspector(fiber, view, context_, version).Describe(applied);
    });
    return described.value_or("");
  }

  absl::Status CheckInvariants(Fiber& fiber, const machine::StoreView& view) override {
    RETURN_IF_ERROR(commands_.timer_status());
    ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
    HandlerRun run(fiber, view, context_, RunKind::kQuery, {version});
    return CatchStoreFailure([&]() -> absl::Status {
      if (!HasStarted(run.own_rows(), context_, version)) return absl::OkStatus();
      RETURN_IF_ERROR(TryGauges(run));
      return run.Guard([&] { return handlers_.service().CheckInvariants(run); });
    });
  }

  uint32_t HighestMachineVersion() const override { return handlers_.version(); }

  uint32_t MachineVersionNeeded(std::string_view command) const override {
    const std::string_view method = SplitRequest(command).method;
    return CommandRunner::IsOwnCommand(method) ? machine::kFirstMachineVersion
                                               : handlers_.FirstVersion(method);
  }

  absl::Status MigrateToMachineVersion(Fiber& fiber, uint32_t version,
                                       machine::ApplyContext& entry) override {
    last_trial_ = {};
    return CatchStoreFailure([&] {
      return commands_.Migrate(fiber, version, entry) ? absl::OkStatus()
                                                      : machine::RefuseMigration();
    });
  }

  absl::Status TryMigration(Fiber& fiber, const machine::StoreView& view, WallTime now,
                            MonoTime deadline) override {
    // A handler that does not suspend can use up the caller's time. The next attempt goes ahead.
    if (std::exchange(is_trial_slow_, true)) return absl::OkStatus();
    absl::Status outcome;
    fiber::Event done;
    fiber::Scope trial(fiber.scheduler());
    trial.Spawn("service.trial", [&](Fiber& own) {
      const auto thrown = replica::ExceptionOf(
          [&] { outcome = CatchStoreFailure([&] { return RunTrial(own, view, now); }); });
      if (thrown)
        outcome = absl::ResourceExhaustedError("the trial of the migration threw " + *thrown);
      // The loop's clock has stood still meanwhile.
      own.SleepFor(Duration(1));
      done.Set();
    });
    done.Wait(fiber, deadline);
    is_trial_slow_ = outcome.ok() && fiber.now() >= deadline;
    return outcome;
  }

  std::string_view IdentityOfQuery(std::string_view request) const override {
    const CallParts call = SplitRequest(request);
    // Each attempt of an upgrade sends other bytes for the same migration.
    if (call.method == kTrialQuery) return kTrialQuery;
    if (call.method != kDryRunQuery && call.method != kGrowthQuery) return request;
    // A trial run of a command begins with the time.
    return call.message.substr(std::min(sizeof(int64_t), call.message.size()));
  }

  bool IsTrial(std::string_view request) const override {
    return SplitRequest(request).method == kTrialQuery;
  }

  void SetTrace(runtime::Trace& trace) override { output_.set_trace(trace); }

 private:
  const RunContext& context() const override { return context_; }
  const CommandRunner& commands() const override { return commands_; }

  // Keys would be looked for in other groups than those that have them.
  absl::Status CheckSlotCount(HandlerRun& run) const {
    const uint64_t stored = run.own_rows().GetNumber(kSlotCountKey);
    if (stored == handlers_.slots().count) return absl::OkStatus();
    const auto has_rows = [&] { return !run.tables().rows().Scan({.limit = 1}).empty(); };
    if (stored == 0 && !has_rows() && !run.own_rows().Get(kClockKey)) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "this program declares ", handlers_.slots().count,
        " slots, and the cluster was created with ", stored,
        ". The data is unchanged: declare that number, or create a new cluster and copy the data "
        "through the service's methods"));
  }

  // The group raises its version next, and this program could not apply that entry.
  absl::Status CheckDecidedVersion(HandlerRun& run) const {
    const uint32_t decided = UpgradePause::Read(run.own_rows()).decided_version;
    if (decided <= handlers_.version()) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster has decided on state machine version ", decided,
        ", and this program supports only version ", handlers_.version(),
        ". The data is unchanged: start the newer program, which completes the upgrade"));
  }

  // Replicas with different indexes or migrations would diverge.
  static absl::Status CheckBackfills(HandlerRun& run) {
    std::optional<std::string> mismatch;
    if (const auto failure = run.Try([&] { mismatch = run.tables().CheckProgram(); }))
      mismatch = "the function of an index fails for a stored row: " + failure->ToString();
    if (!mismatch) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("this program does not match the stored schema: ", *mismatch,
                     ". The data is unchanged, and the previous program still starts"));
  }

  absl::StatusOr<uint32_t> Try(Fiber& fiber, const machine::StoreView& view,
                               const MigrationTrial& trial) {
    absl::StatusOr<uint32_t> reached = TryMigrations(fiber, view, context_, trial);
    if (absl::IsFailedPrecondition(reached.status()))
      commands_.handler_failure().Set(std::string(reached.status().message()));
    return reached;
  }

  // A coordinator repeats the same request if it has lost the answer.
  std::string AnswerTrial(Fiber& fiber, const machine::StoreView& view, std::string_view request) {
    if (request.empty()) return "";
    if (request == last_trial_.first) return last_trial_.second;
    std::string answer = WithDecoded<MigrationTrial>(request, [&](const MigrationTrial& trial) {
      const absl::StatusOr<uint32_t> reached = Try(fiber, view, trial);
      return reached.ok() ? EncodeResult(Encoded(*reached)) : EncodeResult(reached.status());
    });
    last_trial_ = {std::string(request), answer};
    return answer;
  }

  absl::Status RunTrial(Fiber& fiber, const machine::StoreView& view, WallTime now) {
    ASSIGN_OR_RETURN(const uint32_t from, machine::ReadMachineVersion(fiber, view));
    const UpgradeState state = ReadUpgradeState(Rows(fiber, view), handlers_, from);
    if (!state.awaited.empty()) return AwaitedMigrationError(state);
    // The coordinator has already tried it at the agreed protocol version.
    const MigrationTrial trial{
        .version = handlers_.version(), .time_ns = now.ns, .protocol = wire::kProtocolVersion};
    absl::Status tried = Try(fiber, view, trial).status();
    if (!absl::IsFailedPrecondition(tried)) return tried;
    return absl::FailedPreconditionError(
        absl::StrCat(tried.message(), ". The cluster stays at version ", from,
                     "; correct the program or the rows, and try again"));
  }

  std::string Answer(Fiber& fiber, const machine::StoreView& view, uint32_t version,
                     const CallParts& call) {
    const auto handler = handlers_.FindMethod(call.method, /*is_query=*/true, version);
    const absl::Status runs =
        handler.ok() ? handlers_.CheckRunsIn(**handler, context_.slot) : handler.status();
    if (!runs.ok()) return EncodeResult(runs);
    HandlerRun run(fiber, view, context_, RunKind::kQuery,
                   {.version = version, .keeps_notes = true});
    const absl::StatusOr<std::string> response = run.RunQuery(**handler, call);
    if (!run.wait()) output_.Publish(run.notes(), response.ok(), fiber.now());
    if (run.has_failed()) output_.NoteFailedQuery(call.method, response.status());
    return ResultOf(run, response);
  }

  // Throws StoreFailed for `doctor`. Reads the rows that background work needs and no query parses.
  void CheckOwnRows(const Rows& rows) const {
    if (has_malformed_row_) ThrowMalformed();
    CheckTimerClocks(rows);
    for (const char* counter : {kLastTimerKey, kLastMessageKey, kScanLimitKey})
      rows.GetNumber(counter);
    [[maybe_unused]] const OutboxHistory history(rows);
    if (context_.slot == 0) rows.GetAs<SlotMap>(kSlotMapKey);
  }

  // The queries that run no handler.
  std::optional<std::string> ReadOwnRows(const Rows& rows, const CallParts& call) const {
    if (call.method == kEventsQuery) return ReadEvents(rows, call.message);
    if (call.method == kMismatchQuery) {
      CheckOwnRows(rows);
      return context_.types.mismatch;
    }
    if (call.method == kDeletionsQuery) return context_.types.HasDeletions() ? "1" : "";
    if (call.method == kFailureQuery) return commands_.last_failure().ToString();
    if (call.method == kBacklogQuery) return Encoded(Backlog::Read(rows));
    if (call.method == kSlotMapQuery) return rows.Get(kSlotMapKey).value_or("");
    if (call.method == kChannelsQuery) {
      const bool is_known = call.message == Pack(rows.GetNumber(kSentTotalKey));
      return is_known ? "" : Encoded(ChannelCounts::Read(rows, handlers_.slots().count));
    }
    if (call.method != kLettersQuery) return std::nullopt;
    return WithDecoded<std::tuple<uint32_t, uint64_t>>(call.message, [&](const auto& request) {
      const auto [destination, after] = request;
      return Encoded(ReadLetters(rows, context_.slot, destination, after));
    });
  }

  std::string AnswerOwn(Fiber& fiber, const machine::StoreView& view, uint32_t version,
                        const CallParts& call) {
    if (call.method == kRoutingQuery) return Encoded(MethodRecords::Read(fiber, view, version));
    if (call.method == kMissingEntriesQuery) {
      const Rows records(fiber, view, machine::Column::kSystem);
      return context_.types.HasMissingEntries(records, handlers_, version) ? "1" : "";
    }
    if (call.method == kHistoryMarkQuery) return Encoded(RestoreMarks::Read(fiber, view).history);
    if (call.method == kDryRunQuery || call.method == kGrowthQuery)
      return DryRun(fiber, view, version, call);
    if (call.method == kUpgradeQuery)
      return EncodeResult(Encoded(ReadUpgradeState(Rows(fiber, view), handlers_, version)));
    if (call.method == kTrialQuery) return AnswerTrial(fiber, view, call.message);
    if (call.method == kInspectQuery) {
      return WithDecoded<Inspection>(call.message, [&](const Inspection& inspection) {
        const auto page = Inspector(fiber, view, context_, version).Inspect(inspection);
        return page.ok() ? EncodeResult(Encoded(*page)) : EncodeResult(page.status());
      });
    }
    HandlerRun run(fiber, view, context_, RunKind::kQuery,
                   {.version = version, .keeps_notes = true});
    if (call.method == kAuthenticateQuery) {
      return WithDecoded<CallerFields>(call.message, [&](const CallerFields& fields) {
        return Encoded(Authenticate(fiber, run, fields));
      });
    }
    if (call.method == kMetricsQuery)
      return Encoded(Metrics(fiber, run, /*has_gauges=*/!call.message.empty()));
    if (call.method != kStartedQuery) return Answer(fiber, view, version, call);
    // A restored slot begins its own history with its next command.
    const bool has_history = context_.slot == 0 || run.own_rows().History().has_begun();
    return has_history && HasStarted(run.own_rows(), context_, version) ? "1" : "";
  }

  // The caller only wants to know whether the command would wait, or add data.
  std::string DryRun(Fiber& fiber, const machine::StoreView& view, uint32_t version,
                     const CallParts& call) {
    if (call.message.size() < sizeof(int64_t)) return MalformedRequestResult();
    const WallTime time{Decoded<int64_t>(call.message.substr(0, sizeof(int64_t)))};
    HandlerRun run(fiber, view, context_, RunKind::kQuery, {version, kDryRunIndex, time});
    std::optional<HandlerFailure> failure;
    const auto response =
        commands_.TryCommand(run, SplitRequest(call.message.substr(sizeof(int64_t))), failure);
    if (call.method == kDryRunQuery) return ResultOf(run, response);
    const bool writes = response.ok() && !run.wait();
    return {static_cast<char>(writes ? run.Growth() : access::Growth::kNone)};
  }

  Identification Authenticate(Fiber& fiber, HandlerRun& run, const CallerFields& fields) {
    const Handlers::Handler* const handler = handlers_.Authenticator(run.version());
    if (handler == nullptr) return {std::nullopt, /*depends_on_state=*/true};
    const Caller caller{std::get<0>(fields), std::get<1>(fields), std::get<2>(fields),
                        std::get<3>(fields)};
    absl::StatusOr<std::string> principal;
    // The caller is not known, so it does not get an exception's text.
    if (const auto failure =
            run.Try([&] { principal = handler->authenticate(handlers_.service(), run, caller); })) {
      LogFailure(fiber, "kAuthentication", *failure);
      principal =
          absl::InternalError("the service's authentication failed by a mistake in its handler");
    }
    if (principal.ok() && principal->size() > kPrincipalBytesMax)
      principal = absl::InternalError(
          "the service's authentication returned a principal of more than 1,024 bytes");
    output_.Publish(run.notes(), principal.ok(), fiber.now());
    return {EncodeResult(principal), run.has_read() || handler != handlers_.Authenticator()};
  }

  // For handlers whose failure no caller gets to see.
  void LogFailure(Fiber& fiber, std::string_view handler, const HandlerFailure& failure) {
    const std::string error = failure.ToString();
    output_.NoteFailedQuery(handler, absl::InternalError(error));
    HandlerNotes notes;
    notes.Log("handler.failed", {{"handler", handler}, {"error", error}});
    output_.Publish(notes, /*has_succeeded=*/false, fiber.now());
  }

  // No simulation scrapes the metrics.
  absl::Status TryGauges(HandlerRun& run) const {
    for (const auto& one : handlers_.all(Handlers::Kind::kGauge)) {
      const auto* gauge = handlers_.Find(Handlers::Kind::kGauge, one.first, run.version());
      if (gauge == nullptr) continue;
      if (const auto failure =
              run.Try([&] { gauge->run(handlers_.service(), run, "").IgnoreError(); }))
        return absl::InternalError("the gauge " + Quoted(one.first) +
                                   " failed: " + failure->ToString());
    }
    return absl::OkStatus();
  }

  std::vector<MetricSample> Metrics(Fiber& fiber, HandlerRun& run, bool has_gauges) {
    std::vector<MetricSample> samples = output_.counters();
    for (const auto& one : handlers_.all(Handlers::Kind::kGauge)) {
      const auto* gauge =
          has_gauges ? handlers_.Find(Handlers::Kind::kGauge, one.first, run.version()) : nullptr;
      if (gauge == nullptr) continue;
      // A gauge that throws is left out.
      const auto failure = run.Try([&] {
        const auto value = Decoded<int64_t>(gauge->run(handlers_.service(), run, "").value());
        samples.push_back({one.first, gauge->help, /*is_gauge=*/true, value});
      });
      if (failure) LogFailure(fiber, one.first, *failure);
    }
    return samples;
  }

  const Handlers handlers_;
  RunContext context_;
  HandlerOutput output_;
  CommandRunner commands_{context_, output_};
  bool is_trial_slow_ = false;
  std::pair<std::string, std::string> last_trial_;  // a kTrialQuery and its answer
  bool has_malformed_row_ = false;                  // a query has met one
};

}  // namespace

std::unique_ptr<machine::StateMachine> MakeTypedMachine(Handlers handlers, uint32_t slot,
                                                        size_t scan_bytes_max,
                                                        std::shared_ptr<ShardPools> pools) {
  return std::make_unique<TypedMachine>(handlers, slot, scan_bytes_max, std::move(pools));
}

std::string EncodeCaller(const Caller& caller) {
  return Pack(std::string(caller.method), caller.is_query, std::string(caller.token),
              std::string(caller.certificate_name));
}

}  // namespace lockstep::service
