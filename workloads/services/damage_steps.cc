// MakeDamageSteps of sketch.h: rows that are lost or left over, commands that come late or from
// another program, and migrations that have stopped or crashed.
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/calls/inspection.h"
#include "framework/machine/query_identity.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/backfills.h"
#include "framework/service/channels.h"
#include "framework/service/handler_run.h"
#include "framework/service/manifest.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/slots/slot_backup.h"
#include "framework/service/slots/slot_map.h"
#include "framework/service/tables.h"
#include "framework/service/upgrade/migration_trial.h"
#include "sim/failing_rows.h"
#include "workloads/services/sketch.h"

namespace lockstep::services {
namespace {

using machine::Column;
using service::Encoded;
using service::Pack;

class DamageSteps final : public SketchSteps {
 public:
  explicit DamageSteps(const Setup& setup) : SketchSteps(setup) {
    setup.limits.FixLimit("service.backfill_rows", 2);
    setup.limits.FixLimit("service.backfill_bytes", 1 << 20);
    setup.limits.FixLimit("service.index_chunk_rows", 2);
    setup.limits.FixLimit("timers.scheduled_per_tick", 4);
    setup.limits.FixLimit("timers.fired_per_tick", 4);
  }

  absl::Status Step() override {
    using Self = DamageSteps;
    return (this->*dice_.Pick({&Self::LoseRow, &Self::RecordCallsLate, &Self::AbandonWork,
                               &Self::StepThroughPauses, &Self::FailFirstStart, &Self::MisuseType,
                               &Self::ExceedLimit, &Self::RepairIndex, &Self::SkipCrashedBatch,
                               &Self::PlantJob, &Self::IndexTwins, &Self::DeleteAhead,
                               &Self::LoseRecord, &Self::FailReads}))();
  }

 private:
  // A timer, a letter, and the message 1 in the outbox.
  absl::Status LeaveWork() {
    const std::shared_ptr<Sketch> program = Make();
    program->HandleEffects();
    RETURN_IF_ERROR(Found(program));
    return Write([](Transaction& tx) {
      kSketchTimer.Set(tx, "key", Seconds(1));
      kSketchOutbox.Send(tx, "message");
      kSketchInbox.Send(tx, "", "letter");
    });
  }

  absl::Status Tick(uint64_t ticks, Duration elapsed) {
    return ApplyOwn(service::kTickCommand, Pack(ticks, elapsed.count(), group_->position().index))
        .status();
  }

  absl::Status Report(service::Outcome::Verdict verdict) {
    const std::vector<service::Outcome> outcomes = {{1, verdict}};
    return ApplyOwn(service::kOutcomesCommand, Encoded(outcomes)).status();
  }

  static std::string FirstMessage(const char* range) { return range + Pack(uint64_t{1}); }

  absl::Status LoseRow() {
    using enum absl::StatusCode;
    RETURN_IF_ERROR(LeaveWork());
    if (dice_.OneIn(3)) {
      const std::string key = FirstMessage(service::kQueuedMessages);
      const std::string row = Stored(Column::kIndex, key).value();
      Plant(Column::kIndex, key, row.substr(0, dice_.Between<size_t>(16, 28)));
      RETURN_IF_ERROR(HasCode("backlog with a cut message", AskOwn(service::kBacklogQuery).status(),
                              kDataLoss));
      return HasCode("doctor's verdict after that", AskOwn(service::kMismatchQuery).status(),
                     kDataLoss);
    }
    RETURN_IF_ERROR(Report(service::Outcome::Verdict::kFailed));
    RETURN_IF_ERROR(Tick(0, Seconds(0)));
    const std::string timer = service::kTimers + Pack(std::string("timer"), std::string("key"));
    Plant(Column::kIndex, dice_.Pick({timer, FirstMessage(service::kPausedMessages)}),
          std::nullopt);
    return HasCode("tick after a row was lost", Tick(1, Seconds(5)), kDataLoss);
  }

  // A proposal of an earlier attempt or leader may come after a longer list, or after the outcome.
  absl::Status RecordCallsLate() {
    RETURN_IF_ERROR(LeaveWork());
    size_t longest = 0;
    for (int left = 4; left > 0; --left) {
      const service::AttemptCalls attempt{dice_.Between<uint64_t>(1, 2),
                                          std::vector<service::CallRecord>(dice_.Below(4))};
      RETURN_IF_ERROR(
          ApplyOwn(service::kCallsCommand, Encoded(service::CallsList{attempt})).status());
      if (attempt.position == 1) longest = std::max(longest, attempt.calls.size());
    }
    RETURN_IF_ERROR(Require(!Stored(Column::kIndex, service::kQueuedMessages + Pack(uint64_t{2})),
                            "late calls bring a message back"));
    const std::string row = Stored(Column::kIndex, FirstMessage(service::kQueuedMessages)).value();
    return Same("number of remembered calls",
                service::StoredMessage::Decode(row).notes.calls.size(), longest);
  }

  absl::Status AbandonWork() {
    RETURN_IF_ERROR(LeaveWork());
    const std::shared_ptr<Sketch> next = Make();
    const auto nothing = [](Transaction&, uint64_t) {};
    const bool keeps_timer = dice_.OneIn(2);
    if (keeps_timer) next->Handle(Timer<uint64_t>{kSketchTimer.name}, nothing);
    next->IgnoreStoredType("timer");
    next->IgnoreStoredType("outbox");
    const char* refusal = "the inbox 'inbox' has pending work";
    if (dice_.OneIn(2)) {
      // Release 0.5.0 has no records of inboxes.
      Plant(Column::kSystem, service::RecordKey(internal::Storage::kInbox, "inbox"), std::nullopt);
    } else {
      next->Handle(Inbox<uint64_t>{kSketchInbox.name}, nothing);
      refusal = "the inbox 'inbox' was stored with another type";
    }
    RETURN_IF_ERROR(Verdict("start with a waiting letter", group_->TryStart(*next), refusal));
    next->IgnoreStoredType("inbox");
    RETURN_IF_ERROR(group_->Start(next));

    RETURN_IF_ERROR(Report(service::Outcome::Verdict::kDelivered));
    RETURN_IF_ERROR(Require(!Stored(Column::kIndex, FirstMessage(service::kQueuedMessages)) &&
                                !Stored(Column::kIndex, FirstMessage(service::kDeadLetters)),
                            "a delivered message stays for lack of a handler"));
    RETURN_IF_ERROR(Tick(0, Seconds(0)));
    RETURN_IF_ERROR(Tick(1, Seconds(5)));
    const absl::Status fired = group_->CheckInvariants();
    RETURN_IF_ERROR(
        Require(absl::StrContains(fired.message(), keeps_timer ? "is malformed" : "no handler"),
                "wrong report of an abandoned timer: " + fired.ToString()));

    const std::vector<machine::AppliedCommand::Change> changes = {
        {Column::kIndex, service::kLetters + Pack(uint32_t{0}, uint64_t{2}), std::nullopt,
         Encoded(service::Letter{"gone", 1, "abc"})}};
    return Same("description of an unknown letter", group_->Describe({"", "", changes}),
                R"("framework":"","changes":[{"inbox":"gone","to_slot":0,)"
                R"("message":{"base64":"YWJj"}}])");
  }

  // Two coordinators' steps arrive in any order.
  absl::Status StepThroughPauses() {
    using enum service::UpgradeStep::Verb;
    RETURN_IF_ERROR(Found(Make(2)));
    uint64_t attempt = 0;
    uint32_t decided = 0;
    for (int left = 8; left > 0; --left) {
      const service::UpgradeStep step{dice_.Pick({kPause, kPause, kDecide, kDecide, kAbort, kEnd}),
                                      dice_.Between<uint64_t>(1, 2), 0, 2};
      const bool is_old = attempt == 0 && dice_.OneIn(4);
      group_->position().protocol = service::kUpgradePauseVersion - (is_old ? 1 : 0);
      const bool is_own = step.attempt == attempt;
      if (step.verb == kPause && attempt == 0 && !is_old) attempt = step.attempt;
      if (step.verb == kDecide && is_own) decided = step.version;
      if (is_own && (step.verb == kEnd || (step.verb == kAbort && decided == 0)))
        attempt = decided = 0;
      ASSIGN_OR_RETURN(const std::string result, ApplyOwn(service::kUpgradeCommand, Encoded(step)));
      ASSIGN_OR_RETURN(const auto pause, Request<service::UpgradePause>::Decode(result));
      RETURN_IF_ERROR(Same("pause", absl::StrCat(pause.attempt, " ", pause.decided_version),
                           absl::StrCat(attempt, " ", decided)));
    }
    return CheckPause(attempt, decided);
  }

  absl::Status CheckPause(uint64_t attempt, uint32_t decided) {
    using enum absl::StatusCode;
    const service::MigrationTrial trial{.version = 2, .attempt = 1};
    ASSIGN_OR_RETURN(const std::string vote, AskOwn(service::kTrialQuery, Encoded(trial)));
    RETURN_IF_ERROR(HasCode("vote of a trial", Request<uint32_t>::Decode(vote).status(),
                            attempt == trial.attempt ? kOk : kAborted));
    RETURN_IF_ERROR(Verdict("return of the previous program", group_->TryStart(*Make(1)),
                            decided > 0 ? "has decided on state machine version 2" : nullptr));
    ASSIGN_OR_RETURN(const std::string unknown, ApplyOwn(std::string_view("\0later", 6)));
    RETURN_IF_ERROR(HasCode("result of a later release's command",
                            internal::DecodeResult(unknown).status(),
                            attempt == 0 ? kUnimplemented : kUnavailable));
    ASSIGN_OR_RETURN(const std::string moved,
                     ApplyOwn(service::kSlotMapCommand, Encoded(service::SlotMap{1})));
    RETURN_IF_ERROR(Require(moved == "replaced", "a pause keeps the slots from moving"));

    const uint32_t before_pins = dice_.Between(0u, 1u);
    return Examine(*Make(2), [&](machine::StateMachine&, machine::StoreTransaction& rows) {
      const std::string pinned = service::DescribePinnedSlot(fiber_, {}, rows).value();
      return HasCode("verdict on a backup during an upgrade",
                     service::CheckPinnedVersions({{GroupId(1), pinned}}, before_pins),
                     attempt == 0 && before_pins == 1 ? kOk : kUnavailable);
    });
  }

  absl::Status FailFirstStart() {
    const uint32_t since = dice_.Between(1u, 2u);
    const auto with_hook = [&](const std::string& text) {
      const std::shared_ptr<Sketch> program = Make(2);
      const auto hook = [text](Transaction& tx) { kTableA.Put(tx, "", UnlessFatal(text)); };
      program->Handle(kFirstStart, hook, Service::Since{since});
      return program;
    };
    RETURN_IF_ERROR(Found(with_hook(kFatalText)));
    RETURN_IF_ERROR(HasCode("command while kFirstStart fails", Fill(kTableB),
                            since == 1 ? absl::StatusCode::kInternal : absl::StatusCode::kOk));
    if (since == 2) return Verdict("trial of a failing hook", group_->TryMigration(), "fatal text");
    RETURN_IF_ERROR(group_->Start(with_hook("started")));
    RETURN_IF_ERROR(Fill(kTableB));
    return Same("row of kFirstStart",
                Stored(Column::kPrimary, service::TableKey("a", "")).value_or(""), "started");
  }

  // Older members apply such a command, so it fails only once they are gone.
  absl::Status MisuseType() {
    RETURN_IF_ERROR(LeaveWork());
    RETURN_IF_ERROR(Fill(kTableA));
    const bool sends = dice_.OneIn(2);
    const bool is_old = dice_.OneIn(2);
    group_->position().protocol =
        (sends ? service::kCheckedLettersVersion : service::kCheckedValuesVersion) -
        (is_old ? 1 : 0);
    const absl::Status written = Write([&](Transaction& tx) {
      if (sends) return Inbox<uint64_t>{kSketchInbox.name}.Send(tx, "", 1);
      Table<std::string, uint64_t>("a").Put(tx, "", 1);
    });
    return HasCode("write with another type", written,
                   is_old ? absl::StatusCode::kOk : absl::StatusCode::kInternal);
  }

  absl::Status ExceedLimit() {
    RETURN_IF_ERROR(Found(Make()));
    const std::string name(200, 'n');
    const absl::Status set =
        Write([&](Transaction& tx) { Timer<std::string>{name}.Set(tx, "", Seconds(1)); });
    RETURN_IF_ERROR(Require(absl::StrContains(set.message(), "'" + name.substr(100) + "...'"),
                            "wrong error with a long name: " + set.ToString()));
    RETURN_IF_ERROR(HasCode("counter without a name", Write([](Transaction& tx) {
                              CounterMetric{"", ""}.Add(tx);
                            }),
                            absl::StatusCode::kInternal));
    return dice_.OneIn(6) ? WriteManyRows() : ScanTwiceAtOnce();
  }

  // Such a write pauses on its way.
  absl::Status WriteManyRows() {
    constexpr size_t kRows = 4100;
    return Examine(*Make(), [&](machine::StateMachine&, machine::StoreTransaction& store) {
      service::Rows rows(fiber_, store, Column::kPrimary);
      for (size_t i = 0; i < kRows; ++i) rows.Set(absl::StrCat(i), "");
      const MonoTime before = fiber_.now();
      rows.WriteTo(store);
      const bool has_paused = fiber_.now() > before;
      return Require(has_paused && rows.Scan({}).size() == kRows && rows.Scan({.limit = 0}).empty(),
                     "a large write holds the loop or loses rows");
    });
  }

  // Each scan fits alone, and gives its memory back.
  absl::Status ScanTwiceAtOnce() {
    RETURN_IF_ERROR(Write([](Transaction& tx) { kTableA.Put(tx, "", std::string(140'000, 'x')); }));
    const auto look = [&](machine::StateMachine& made, machine::StoreTransaction& rows) {
      std::vector<std::string> codes;
      const auto ask = [&] {
        const std::string result = made.Query(fiber_, kSketchRead().bytes, rows).value();
        codes.push_back(CodeOf(internal::DecodeResult(result).status()));
      };
      bool is_first = true;
      const Sketch::Script usual = std::exchange(script_, [&](Transaction& tx) {
        kTableA.Scan(tx);
        if (std::exchange(is_first, false)) ask();
      });
      ask();
      ask();
      script_ = usual;
      return Same("answers to large scans", absl::StrJoin(codes, " "), "RESOURCE_EXHAUSTED OK OK");
    };
    return Examine(*Make(), look, /*slot=*/0, /*scan_bytes_max=*/300'000);
  }

  // Replacing the row at which a build has stopped is the repair.
  absl::Status RepairIndex() {
    using enum absl::StatusCode;
    RETURN_IF_ERROR(Found(Make()));
    RETURN_IF_ERROR(Fill(kTableA));
    RETURN_IF_ERROR(Write([](Transaction& tx) { kTableA.Put(tx, "k3", kFatalText); }));
    const std::shared_ptr<Sketch> next = Make(2);
    next->DeclareIndex(kTableA, "index", 2);
    RETURN_IF_ERROR(UpgradeTo(next));
    RETURN_IF_ERROR(RunBackfills());
    const bool is_old = dice_.OneIn(3);
    group_->position().protocol = service::kUnbuiltIndexesVersion - (is_old ? 1 : 0);
    RETURN_IF_ERROR(HasCode("repair of a row", Fill(kTableA), is_old ? kInternal : kOk));
    if (is_old) return absl::OkStatus();

    RETURN_IF_ERROR(ApplyOwn(service::kResumeCommand).status());
    RETURN_IF_ERROR(RunBackfills());
    RETURN_IF_ERROR(CheckRows(*next));
    // In a complete index, the row's entry would be left behind.
    Plant(Column::kPrimary, service::TableKey("a", "k9"), kFatalText);
    RETURN_IF_ERROR(Verdict("check of all rows", CheckRows(*next), "fails for the row \"k9\""));
    return HasCode("write over a row that a complete index cannot read",
                   Write([](Transaction& tx) { kTableA.Put(tx, "k9", ""); }), kInternal);
  }

  // No call may meet the fatal row, and the backfill of the other table goes on.
  absl::Status SkipCrashedBatch() {
    const bool is_of_index = dice_.OneIn(2);
    const TextTable crashed = is_of_index ? kTableC : kTableA;
    const auto has_crashed = std::make_shared<bool>(false);
    const Sketch::Function function = [has_crashed](const std::string& text) {
      *has_crashed |= text == kFatalText;
      return text;
    };
    const std::shared_ptr<Sketch> program = Make(2);
    const Sketch::Index of_b = program->DeclareIndex(kTableB, "of-b", 1);
    const Sketch::Index of_c = program->DeclareIndex(kTableC, "of-c", 2, function);
    program->HandleConversion(kTableA, kTableB, 2, function);
    RETURN_IF_ERROR(Found(program));
    for (const TextTable& table : {kTableA, kTableC}) RETURN_IF_ERROR(Fill(table));
    RETURN_IF_ERROR(Write([&](Transaction& tx) { crashed.Put(tx, "k3", kFatalText); }));
    RETURN_IF_ERROR(UpgradeTo(program));
    RETURN_IF_ERROR(ApplyOwn(service::kBackfillCommand).status());
    group_->Skip(is_of_index ? service::IndexBackfillId("of-c") : service::MigrationId("a", 2));
    RETURN_IF_ERROR(RunBackfills());

    const bool is_old = dice_.OneIn(3);
    group_->position().protocol = service::kUnbuiltIndexesVersion - (is_old ? 1 : 0);
    for (const Sketch::Index* const index : {&of_b, &of_c}) {
      const bool is_stopped = (index == &of_c) == is_of_index;
      RETURN_IF_ERROR(Verdict("read of an index after a crash",
                              Write([&](Transaction& tx) { index->Find(tx, {"v5"}).value(); }),
                              is_stopped ? "the index 'of-" : nullptr));
    }
    RETURN_IF_ERROR(Fill(is_of_index ? kTableC : kTableB));
    return Require(!*has_crashed, "a function meets the row at which it has crashed");
  }

  absl::Status PlantJob() {
    using Phase = service::BackfillState::Phase;
    const std::shared_ptr<Sketch> program = Make(3);
    program->DeclareIndex(kTableC, "index", 2);
    program->HandleConversion(kTableA, kTableB, 2);
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));
    RETURN_IF_ERROR(UpgradeTo(program));
    RETURN_IF_ERROR(RunBackfills());
    if (dice_.OneIn(2)) {
      // As if the job had belonged to another declaration.
      if (dice_.OneIn(2)) {
        Plant(Column::kPrimary, service::TableKey("a", "left"), "");
      } else {
        Plant(Column::kIndex, service::IndexBackfillId("index"),
              Encoded(service::BackfillState{Phase::kDropping}));
      }
      return Verdict("start beside another job's state", group_->TryStart(*program), "it adds the");
    }
    const std::string id = service::MigrationId("c", 2);
    Plant(Column::kIndex, id, Encoded(service::BackfillState{Phase::kRunning}));
    const bool is_skipped = dice_.OneIn(2);
    if (is_skipped) group_->Skip(id);
    RETURN_IF_ERROR(RunBackfills());
    const auto state = service::Decoded<service::BackfillState>(Stored(Column::kIndex, id).value());
    RETURN_IF_ERROR(
        Same("error of an undeclared migration", state.error,
             is_skipped ? replica::CrashRefusal("1/1") : "this program does not declare it"));
    ASSIGN_OR_RETURN(const bool has_agreed, group_->Migrate());
    return Require(!has_agreed, "an upgrade passes a migration that has not ended");
  }

  // An earlier release let a conversion begin although the new table had rows. Those count.
  absl::Status IndexTwins() {
    const std::shared_ptr<Sketch> program = Make(2);
    const Sketch::Index index = program->DeclareIndex(kTableB, "index", 2);
    program->HandleConversion(kTableA, kTableB, 2);
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));
    // It fills a chunk by itself, before the twins or as one of them.
    const std::string large(dice_.OneIn(2) ? 1 << 20 : 1, 'u');
    const std::string key = dice_.Pick({"k0", "k1"});
    RETURN_IF_ERROR(Write([&](Transaction& tx) { kTableA.Put(tx, key, large); }));
    RETURN_IF_ERROR(UpgradeTo(program));
    Plant(Column::kPrimary, service::TableKey("b", "k1"), "w");
    std::string keys;
    RETURN_IF_ERROR(Read([&](Transaction& tx) {
      std::string listed;
      for (const auto& row : index.Walk(tx, {})) listed += row.key;
      keys = listed;
    }));
    return Same("rows by an unbuilt index", keys, "k0k2k3k4k5k1");
  }

  absl::Status DeleteAhead() {
    const std::shared_ptr<Sketch> program = Make(2);
    program->HandleBackfill(kTableA, 2, [](Transaction& tx, const std::string& key) {
      kTableB.Put(tx, "visited", kTableB.Get(tx, "visited").value_or("") + key);
      if (key == "k0") kTableA.Delete(tx, "k1");
    });
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));
    RETURN_IF_ERROR(UpgradeTo(program));
    RETURN_IF_ERROR(RunBackfills());
    return Same("rows that a backfill has visited",
                Stored(Column::kPrimary, service::TableKey("b", "visited")).value_or(""),
                "k0k2k3k4k5");
  }

  absl::StatusOr<service::InspectionPage> ListRows(const std::string& token) {
    const service::Inspection asked{service::Inspection::Subject::kRows, "a", {}, token, 1};
    ASSIGN_OR_RETURN(const std::string result, AskOwn(service::kInspectQuery, Encoded(asked)));
    return Request<service::InspectionPage>::Decode(result);
  }

  // As in the data of release 0.5.0. The next command adopts the program's, unless one has come.
  absl::Status LoseRecord() {
    const std::shared_ptr<Sketch> program = Make(2);
    program->HandleBackfill(kTableA, 2);
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));
    RETURN_IF_ERROR(UpgradeTo(program));
    Plant(Column::kSystem, service::RecordKey(internal::Storage::kTable, "a"), std::nullopt);
    ASSIGN_OR_RETURN(const service::InspectionPage page, ListRows(""));
    RETURN_IF_ERROR(Same("row without a type", absl::StrJoin(page.items, ""),
                         R"({"key":{"base64":"azA="},"value":{"base64":"djA="}})"));
    RETURN_IF_ERROR(HasCode("listing with a wrong token", ListRows("?").status(),
                            absl::StatusCode::kInvalidArgument));

    const std::string key = service::RecordKey(internal::Storage::kMigration, "a to version 2");
    std::string expected = Stored(Column::kSystem, key).value();
    Plant(Column::kSystem, key, std::nullopt);
    RETURN_IF_ERROR(group_->Start(program));
    if (dice_.OneIn(2)) {
      expected = "another";
      Plant(Column::kSystem, key, expected);
    }
    RETURN_IF_ERROR(ApplyOwn(service::kStartCommand).status());
    return Same("record of a migration", Stored(Column::kSystem, key).value_or("none"), expected);
  }

  // The calls that the twins of a LoneMachine leave out.
  absl::Status FailReads() {
    RETURN_IF_ERROR(Found(Make()));
    const auto look = [&](machine::StateMachine& made,
                          machine::StoreTransaction& rows) -> absl::Status {
      const std::string command = kSketchWrite().bytes;
      const std::function<bool(const machine::StoreView&)> calls[] = {
          [&](const auto& view) { return made.CheckInvariants(fiber_, view).ok(); },
          [&](const auto& view) { return service::DescribePinnedSlot(fiber_, {}, view).ok(); },
          [&](const auto& view) {
            return !made.DescribeApplied(fiber_, view, {command, "", {}}).empty();
          }};
      for (const auto& succeeds : calls) {
        for (int good = 0;; ++good) {
          const sim::FailingRows failing(rows, good);
          const bool has_succeeded = succeeds(failing);
          RETURN_IF_ERROR(Same("success of a call", has_succeeded, !failing.has_failed()));
          if (has_succeeded) break;
        }
      }
      RETURN_IF_ERROR(FailEndOfPause(made));
      return CheckNames(made);
    };
    return Examine(*Make(), look);
  }

  // The deploy check must not go on in a group that is still paused.
  absl::Status FailEndOfPause(machine::StateMachine& made) {
    store::MemoryStore store;
    const std::unique_ptr<machine::GroupStore> rows = store.Group(GroupId(1));
    auto paused = rows->Begin();
    paused->Put(Column::kIndex, service::kUpgradePauseKey, Encoded(service::UpgradePause{7}));
    RETURN_IF_ERROR(rows->Commit(fiber_, std::move(paused)));
    const auto apply = [](std::string_view command) -> LoneMachine::Result {
      if (command.starts_with(service::kUpgradeCommand)) return absl::UnavailableError("injected");
      return "";
    };
    return HasCode(
        "deploy check whose command fails",
        dynamic_cast<machine::ChangingProgram&>(made).FinishMigrations(fiber_, *rows, apply),
        absl::StatusCode::kUnavailable);
  }

  // A crash is blamed on the command, whatever the time of its trial run.
  absl::Status CheckNames(machine::StateMachine& made) {
    const auto& identity = dynamic_cast<machine::QueryIdentity&>(made);
    const std::string command = kSketchWrite().bytes;
    for (const std::string_view name : {service::kDryRunQuery, service::kGrowthQuery}) {
      const std::string query = internal::EncodeRequest(name, Pack(dice_.Bits()) + command);
      RETURN_IF_ERROR(
          Same("identity of a trial run", std::string(identity.IdentityOfQuery(query)), command));
    }
    return Same("name of an old command",
                made.DescribeCommand(internal::EncodeRequest(service::kDeliveredCommand, "")),
                "outcomes of the outbox");
  }
};

}  // namespace

std::unique_ptr<Steps> MakeDamageSteps(const Steps::Setup& setup) {
  return std::make_unique<DamageSteps>(setup);
}

}  // namespace lockstep::services
