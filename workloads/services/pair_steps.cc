// MakePairSteps of sketch.h: one program meets the manifest, the types or the rows of another.
#include <array>

#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "framework/calls/routes.h"
#include "framework/machine/program_notes.h"
#include "framework/service/function_samples.h"
#include "framework/service/leader_types.h"
#include "framework/service/manifest_file.h"
#include "framework/service/method_records.h"
#include "framework/service/restore_marks.h"
#include "framework/service/service_format.h"
#include "framework/service/tables.h"
#include "workloads/services/sketch.h"

namespace lockstep::services {

enum class ShelfSide : uint8_t { kLeft, kRight };

namespace {

using internal::Storage;
using machine::Column;
using service::Encoded;
using service::Handlers;

constexpr std::array kSketchTables = {kTableA, kTableB, kTableC};
constexpr size_t kNoTable = kSketchTables.size();

// Without a target, it is a backfill.
struct SketchedMigration final {
  bool operator==(const SketchedMigration&) const = default;
  void AddTo(Sketch& program, uint32_t since) const {
    if (table == kNoTable) return;
    if (target == kNoTable) return program.HandleBackfill(kSketchTables[table], since);
    program.HandleConversion(kSketchTables[table], kSketchTables[target], since);
  }

  size_t table = kNoTable;
  size_t target = kNoTable;
};

struct SketchedRouting final {
  Sketch::KeyFunction key;
  bool is_visible;  // it adds a fixed text to each key
};

constexpr SketchedRouting kSketchedRoutings[] = {
    {[](const std::string& key) { return key; }, false},
    {[](const std::string& key) { return key + "/x"; }, true},
    {[](const std::string& key) { return "eu/" + UnlessFatal(key.empty() ? kFatalText : key); },
     true},
    {[](const std::string& key) { return key.starts_with("Shelf") ? "eu/" + key : key; }, false},
    {[](const std::string& key) { return key.starts_with("Shelf !") ? "other" : "eu/" + key; },
     false}};

template <typename Cursor>
void HandleNews(Sketch& program) {
  using News = SketchNews<Cursor>;
  program.Handle(ServerStream<News, News>{"news"},
                 [](View&, const News&) { return std::vector<News>(); });
}

class PairSteps final : public SketchSteps {
 public:
  using SketchSteps::SketchSteps;

  absl::Status Step() override {
    using Self = PairSteps;
    return (
        this->*dice_.Pick({&Self::ChainMigrations, &Self::MigrateBesideLeader,
                           &Self::ReceiveOddTypes, &Self::ReplayChangedTypes, &Self::ChangeCursor,
                           &Self::StartOnOddRecord, &Self::FindBlindSpots, &Self::DeclareAhead,
                           &Self::CheckUndeclaredRows, &Self::ChangeRouting}))();
  }

 private:
  static machine::ChangingProgram& ProgramOf(machine::StateMachine& made) {
    return dynamic_cast<machine::ChangingProgram&>(made);
  }

  std::shared_ptr<Sketch> MakeIndexed(uint32_t version) const {
    const std::shared_ptr<Sketch> program = Make(version);
    program->DeclareTables();
    program->DeclareIndex(kTableC, "index", 1);
    return program;
  }

  // Only a correction may follow a conversion, and no table may be filled twice.
  absl::Status ChainMigrations() {
    const std::string file = service::WriteManifest(*MakeIndexed(1));
    const std::shared_ptr<Sketch> next = MakeIndexed(6);
    std::array targets = {kNoTable, kNoTable, kNoTable};
    const char* objection = nullptr;
    for (uint32_t version = 2; version <= 6 && objection == nullptr; ++version) {
      const auto one = dice_.Pick<SketchedMigration>(
          {{0, 1}, {0, 1}, {0, 1}, {1, 2}, {1, 2}, {2, 1}, {0, 2}, {0}, {2}});
      const bool converts = one.target != kNoTable;
      const bool fills_converted = converts && targets[one.target] != kNoTable;
      if (targets[one.table] != kNoTable) {
        if (fills_converted) objection = "which is converted itself";
        if (one.target != targets[one.table]) objection = "would miss the rows";
      } else if (fills_converted) {
        continue;  // only its trial refuses that
      } else if (converts && std::ranges::count(targets, one.target) > 0) {
        objection = "would overwrite rows";
      }
      targets[one.table] = one.target;
      one.AddTo(*next, version);
      ASSIGN_OR_RETURN(const auto found, service::CheckManifest(*next, file));
      const absl::Status verdict = found.empty()
                                       ? absl::OkStatus()
                                       : absl::FailedPreconditionError(absl::StrJoin(found, "; "));
      RETURN_IF_ERROR(Verdict("verdict on a chain of migrations", verdict, objection));
    }
    return absl::OkStatus();
  }

  // Returns the objections.
  absl::StatusOr<std::string> SendTypes(const Service& leader) {
    std::string objections;
    for (const auto& change :
         service::TypesBeforeUpgrade(Handlers(leader), group_->position().version)) {
      ASSIGN_OR_RETURN(const std::string result, ApplyOwn(service::kTypesCommand, Encoded(change)));
      objections += result;
    }
    return objections;
  }

  absl::Status MigrateBesideLeader() {
    const auto draw = [&] { return dice_.Pick<SketchedMigration>({{}, {0}, {0, 1}, {0, 2}}); };
    const SketchedMigration theirs = draw();
    const SketchedMigration own = draw();
    const std::shared_ptr<Sketch> leader = Make(2);
    leader->DeclareTables();
    theirs.AddTo(*leader, 2);
    const std::shared_ptr<Sketch> member = Make(2);
    own.AddTo(*member, 2);
    const bool ignores = dice_.OneIn(4);
    if (ignores) member->IgnoreStoredType("a to version 2");
    const bool are_rivals = own.table == theirs.table && own != theirs;
    const auto conflict =
        service::FindConflictWith(Handlers(*member), service::ProgramTypes::Of(Handlers(*leader)));
    RETURN_IF_ERROR(Same("conflict between two members", conflict.has_value(),
                         own != theirs && !(are_rivals && ignores)));

    RETURN_IF_ERROR(Found(member));
    RETURN_IF_ERROR(Fill(kTableA));
    const bool are_types_first = dice_.OneIn(2);
    if (are_types_first) RETURN_IF_ERROR(SendTypes(*leader).status());
    const std::string mark(service::kTypeConflictKey);
    Plant(Column::kSystem, mark, "");
    RETURN_IF_ERROR(UpgradeTo(member));
    RETURN_IF_ERROR(
        Same("mark of a conflict", !Stored(Column::kSystem, mark), are_rivals && are_types_first));
    if (are_types_first) return absl::OkStatus();

    RETURN_IF_ERROR(RunBackfills());
    const bool drops_migration = dice_.OneIn(2);
    if (drops_migration) RETURN_IF_ERROR(group_->Start(Make(2)));
    ASSIGN_OR_RETURN(const std::string objections, SendTypes(*leader));
    return Same("objection to late types", !objections.empty(),
                are_rivals && !ignores && !drops_migration);
  }

  // What a later release sends, or a leader from before an upgrade, is no conflict.
  absl::Status ReceiveOddTypes() {
    RETURN_IF_ERROR(Found(Make()));
    RETURN_IF_ERROR(Fill(kTableA));
    const std::string version("\0\0\0\1", 4);
    const service::LeaderTypesChange change{
        dice_.Between(1u, 2u),
        {{version + "~?", "?"}, {version + service::RecordKey(Storage::kCommand, "write"), "?"}}};
    ASSIGN_OR_RETURN(const std::string objection,
                     ApplyOwn(service::kTypesCommand, Encoded(change)));
    RETURN_IF_ERROR(Same("objection to unknown types", objection, ""));
    const std::string key = std::string{machine::kProgramNotes, 'l', ' '} + change.types[0].key;
    return Same("presence of the leader's type", Stored(Column::kSystem, key).has_value(),
                change.version == 1);
  }

  // A member that has begun with an empty disk must accept the state that it has made.
  absl::Status ReplayChangedTypes() {
    const std::shared_ptr<Sketch> program = Make(2);
    const Command<Empty, std::string> old{"changing"};
    const auto text = [](Transaction&, Empty) { return std::string(); };
    program->Handle(old, text);
    if (dice_.OneIn(3)) {
      program->Handle(old, text, Service::Since{2});
    } else {
      const auto number = [](Transaction&, Empty) { return uint64_t{0}; };
      program->Handle(Command<Empty, uint64_t>{old.name}, number, Service::Since{2});
    }
    if (dice_.OneIn(4)) program->IgnoreStoredType("changing");
    program->HandleEffects();
    const Inbox<uint64_t> later{kSketchInbox.name};
    program->Handle(
        later, [](Transaction&, uint64_t) {}, Service::Since{2});
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(group_->Apply(old().bytes).status());
    RETURN_IF_ERROR(Write([](Transaction& tx) { kSketchInbox.Send(tx, "", ""); }));
    ASSIGN_OR_RETURN(const bool has_agreed, group_->Migrate());
    RETURN_IF_ERROR(Require(has_agreed, "a replay refuses an upgrade"));
    RETURN_IF_ERROR(Write([&](Transaction& tx) { later.Send(tx, "", 1); }));
    return Verdict("restart after a replay", group_->TryStart(*program), nullptr);
  }

  absl::StatusOr<service::MethodRecords> RecordMethods(const std::string& change) {
    RETURN_IF_ERROR(ApplyOwn(service::kStartCommand, change).status());
    ASSIGN_OR_RETURN(const std::string bytes, AskOwn(service::kRoutingQuery));
    return service::Decoded<service::MethodRecords>(bytes);
  }

  absl::Status ChangeCursor() {
    const std::shared_ptr<Sketch> first = Make();
    HandleNews<uint32_t>(*first);
    RETURN_IF_ERROR(Found(first));
    const std::vector<service::MethodRecord> malformed = {{"write", "\xff"}};
    ASSIGN_OR_RETURN(auto stored, RecordMethods(Encoded(malformed)));
    RETURN_IF_ERROR(Require(stored.records.empty(), "a malformed record is stored"));
    ASSIGN_OR_RETURN(stored, RecordMethods(stored.NextChange(Handlers(*first))));

    const std::shared_ptr<Sketch> next = Make(2);
    const bool is_wider = dice_.OneIn(2);
    is_wider ? HandleNews<uint64_t>(*next) : HandleNews<std::string>(*next);
    const bool ignores = dice_.OneIn(4);
    if (ignores) next->IgnoreStoredType("news");
    // From then on it is no stream.
    const auto nothing = [](View&, Empty) { return Empty(); };
    next->Handle(Query<Empty, Empty>{"news"}, nothing, Service::Since{2});
    RETURN_IF_ERROR(Same("number of refused streams", stored.Check(Handlers(*next)).size(),
                         !is_wider && !ignores));
    if (is_wider && !ignores) {
      ASSIGN_OR_RETURN(stored, RecordMethods(stored.NextChange(Handlers(*next))));
      RETURN_IF_ERROR(Same("number of recorded cursors",
                           service::TypesOfRecord(stored.records.at(0).record).size(), 2));
      RETURN_IF_ERROR(Verdict("start beside a wider cursor", group_->TryStart(*first), nullptr));
    }
    if (ignores) first->IgnoreStoredType("news");
    RETURN_IF_ERROR(Same("warnings of a short cursor",
                         service::DescribeUnmarkedStreams(Handlers(*first)).size(), !ignores));

    // After a restore too, a malformed request is for the handler to refuse.
    const auto refuse = [](std::string_view request) {
      return absl::AbortedError(service::Quoted(request));
    };
    const auto answer = service::RunStream(*Handlers(*first).Find(Handlers::Kind::kMethod, "news"),
                                           {5, 7}, /*is_ignored=*/false, "\xff", refuse);
    return Same("answer of a stream", answer.status().ToString(), refuse("\xff").ToString());
  }

  absl::Status StartOnOddRecord() {
    using enum absl::StatusCode;
    const std::shared_ptr<Sketch> program = Make();
    program->Declare(Slots{2});
    program->HandleKeyed("keyed", UnlessFatal);
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));

    const auto numbers =
        service::TypeGraph::Of({&internal::kTypeOf<int64_t>, &internal::kTypeOf<int64_t>});
    service::TypeGraph unknown = numbers;
    unknown.nodes.back().kind = "later";
    service::TypeGraph half = numbers;
    half.nodes[0].fields.pop_back();
    service::TypeGraph misnamed = numbers;
    misnamed.nodes[0].name = "full ?";
    const std::string table = service::RecordKey(Storage::kTable, "a");
    const std::tuple<std::string, std::string, absl::StatusCode> records[] = {
        {table, service::Pack(service::Pack(false, misnamed.Encode())), kDataLoss},
        {table, service::TypeEntry(unknown), kFailedPrecondition},
        {service::RecordKey(Storage::kCommand, "write"), service::TypeEntry(half, 5),
         kFailedPrecondition},
        {service::RecordKey(Storage::kRoute, "keyed"),
         Encoded(service::FunctionRecord{1, "?", {1}}), kDataLoss},
        {service::RecordKey(Storage::kSlotKey, "a"), "?", kOk},
        {std::string(1, machine::kProgramNotes), "?", kOk}};
    for (const auto& [key, record, code] : records) {
      const std::optional<std::string> intact = Stored(Column::kSystem, key);
      Plant(Column::kSystem, key, record);
      RETURN_IF_ERROR(HasCode("start with an odd record " + key, group_->TryStart(*program), code));
      Plant(Column::kSystem, key, intact);
    }
    return absl::OkStatus();
  }

  static void DeclareSlotKey(Sketch& program, TextTable table, uint32_t since) {
    program.Declare(SlotKey{table, &UnlessFatal}, Service::Since{since});
  }

  absl::Status FindBlindSpots() {
    const uint32_t slots = dice_.Pick({0u, 2u, 2u});
    const bool has_slot_keys = dice_.OneIn(2);
    const auto make = [&](Sketch::KeyFunction key) {
      const std::shared_ptr<Sketch> program = Make();
      if (slots > 0) program->Declare(Slots{slots});
      program->DeclareTables();
      for (size_t i = 0; has_slot_keys && i < kNoTable; ++i)
        DeclareSlotKey(*program, kSketchTables[i], 1);
      program->HandleKeyed("keyed", key);
      return program;
    };
    const std::shared_ptr<Sketch> first = make(UnlessFatal);
    const std::shared_ptr<Sketch> picky =
        make([](const std::string&) { return UnlessFatal(kFatalText); });
    const uint32_t slot = dice_.Between(0u, std::min(slots, 1u));
    const bool is_old = dice_.OneIn(2);
    RETURN_IF_ERROR(Found(first, slot));
    const auto look = [&](machine::StateMachine& made, machine::StoreTransaction&) -> absl::Status {
      const machine::ChangingProgram& program = ProgramOf(made);
      RETURN_IF_ERROR(
          Same("number of blind spots",
               program.DescribeBlindSpots(machine::kManifestVersion - (is_old ? 1 : 0)).size(),
               slot > 0 ? is_old : slots > 0 && !has_slot_keys));
      RETURN_IF_ERROR(HasCode("check against another file", program.CheckManifest("?").status(),
                              absl::StatusCode::kInvalidArgument));
      ASSIGN_OR_RETURN(const auto found, program.CheckManifest(service::WriteManifest(*first)));
      return Same("objections to a function that rejects all samples", absl::StrJoin(found, ""),
                  "");
    };
    return Examine(*picky, look, slot);
  }

  // What begins with version 2 says nothing about the rows of version 1.
  absl::Status DeclareAhead() {
    const std::shared_ptr<Sketch> program = Make(2);
    program->Declare(Slots{2});
    program->Declare(kTableA);
    program->Declare(kTableB, Service::Since{2});
    program->Declare(kTableC);
    program->Declare(kTableC, Service::Since{2});
    program->IgnoreStoredType("c");
    program->Drop(program->DeclareIndex(kTableA, "index", 1), Service::Since{2});
    // It would not fit the rows, but Migrate may replace them.
    const bool converts = dice_.OneIn(2);
    if (converts) program->Declare(Table<std::string, uint64_t>("a"), Service::Since{2});
    DeclareSlotKey(*program, kTableA, 2);
    RETURN_IF_ERROR(Found(program));
    RETURN_IF_ERROR(Fill(kTableA));
    RETURN_IF_ERROR(Verdict("start with a later slot key", group_->TryStart(*program),
                            converts ? nullptr : "does not fit the rows"));
    RETURN_IF_ERROR(CheckRows(*program));
    if (converts) return absl::OkStatus();

    ASSIGN_OR_RETURN(const bool has_agreed, group_->Migrate());
    RETURN_IF_ERROR(Require(has_agreed, "a harmless upgrade is refused"));
    RETURN_IF_ERROR(RunBackfills());
    return Examine(*program, [&](machine::StateMachine& made, machine::StoreTransaction& rows) {
      return Same("unused code",
                  absl::StrJoin(ProgramOf(made).FindUnusedCode(fiber_, rows).value(), ", "),
                  "the types of 'c' before version 2, the index 'index'");
    });
  }

  // The deploy check finds the table by a trial run, and must name a row that another type wrote.
  absl::Status CheckUndeclaredRows() {
    static constexpr Table<std::tuple<uint64_t, std::string>, std::string> kPairs{"pairs"};
    const std::shared_ptr<Sketch> program = Make();
    program->HandleKeyed("named-by-request", nullptr);
    program->Handle(Command<Empty, Empty>{"timed"}, [](Transaction& tx, Empty) {
      tx.PlainCursor(ServerStream<SketchNews<uint64_t>, SketchNews<uint64_t>>{"news"}, 1).value();
      kSketchTimer.Set(tx, "", Seconds(1));
      return Empty();
    });
    const bool ignores = dice_.OneIn(4);
    RETURN_IF_ERROR(Found(program));
    const Sketch::Script put = [](Transaction& tx) { kPairs.Put(tx, {1, "one"}, ""); };
    RETURN_IF_ERROR(Write(put));
    RETURN_IF_ERROR(Write([](Transaction& tx) {
      kTableA.Put(tx, "", "");
      kTableA.Delete(tx, "");
    }));
    if (ignores) program->IgnoreStoredType("pairs");
    const std::string whole = service::Pack(uint64_t{2}, std::string("two"));
    const std::string key = whole.substr(0, dice_.Below(whole.size() + 1));
    Plant(Column::kPrimary, service::TableKey("pairs", key), "");
    const Sketch::Script usual = std::exchange(script_, put);
    const absl::Status verdict = CheckRows(*program);
    const std::string file = dice_.OneIn(6) ? service::WriteManifest(*program) : "";
    script_ = usual;
    RETURN_IF_ERROR(Verdict("check of a row with a short key", verdict,
                            key == whole || ignores ? nullptr : "cannot read the row"));
    if (file.empty()) return absl::OkStatus();
    RETURN_IF_ERROR(Same("table in the manifest", absl::StrContains(file, "pairs"), !ignores));
    const Service plain("plain", [] { return nullptr; });
    return Require(!absl::StrContains(service::WriteManifest(plain), "table") &&
                       !Handlers(plain).IgnoresAnyType(),
                   "a plain state machine has tables");
  }

  absl::Status ChangeRouting() {
    static constexpr Table<std::tuple<ShelfSide, std::string>, std::string> kShelves{"shelves"};
    constexpr uint32_t kSlots = 256;
    const SketchedRouting& routing = dice_.From(kSketchedRoutings);
    const std::shared_ptr<Sketch> program = Make();
    program->Declare(Slots{kSlots});
    program->Declare(kShelves);
    for (const char* name : {"put", "take"}) program->HandleKeyed(name, routing.key);
    const uint32_t slot = dice_.Between(1u, kSlots);
    RETURN_IF_ERROR(Found(program, slot));
    bool has_moved = false;
    std::string key;
    for (const char* form : {"Shelf !", "Shelf ", "Shelf with a long name "}) {
      do {
        key = absl::StrCat(form, dice_.Below(100'000));
      } while (service::SlotOf(key, kSlots) != slot);
      RETURN_IF_ERROR(Write([&](Transaction& tx) {
        kShelves.Put(tx, {ShelfSide::kLeft, key}, "");
      }));
      has_moved |= service::SlotOf(routing.key(key), kSlots) != slot;
    }
    RETURN_IF_ERROR(Verdict("start with other key functions", group_->TryStart(*program),
                            routing.is_visible && has_moved ? "'put' has changed" : nullptr));
    Plant(Column::kSystem, service::RecordKey(Storage::kTable, "shelves"), "");
    RETURN_IF_ERROR(HasCode("start with an empty record", group_->TryStart(*program),
                            absl::StatusCode::kDataLoss));

    const bool ignores = dice_.OneIn(2);
    if (ignores) program->IgnoreStoredType("put");
    const bool refuses = !ignores && service::SlotOf(routing.key(key), kSlots) != slot;
    const auto look = [&](machine::StateMachine& made, machine::StoreTransaction&) {
      return Verdict("verdict on a logged command",
                     ProgramOf(made).CheckLoggedCommand(internal::EncodeRequest("put", key)),
                     refuses ? "a command in the log" : nullptr);
    };
    return Examine(*program, look, slot);
  }
};

}  // namespace

std::unique_ptr<Steps> MakePairSteps(const Steps::Setup& setup) {
  return std::make_unique<PairSteps>(setup);
}

}  // namespace lockstep::services
