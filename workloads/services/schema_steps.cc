// MakeSchemaSteps of steps.h: programs that give one table, timer and outbox different types take
// turns on one state. Each must read the rows correctly, or be refused.
#include <algorithm>
#include <set>

#include "framework/machine/program_notes.h"
#include "framework/service/manifest_file.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "workloads/services/lone_machine.h"

namespace lockstep::services {

struct ShortRow final {
  int64_t number = 0;
};
struct LongRow final {
  int64_t number = 0;
  int64_t added = 0;
};

namespace {

// A type reads those of its family that are not wider.
struct TableType final {
  bool Reads(const TableType& writer) const {
    return family == writer.family && width >= writer.width;
  }

  char family;
  int width;
  void (*declare)(Service&, uint32_t since);
  void (*put)(Transaction&, uint8_t key, uint8_t number);
  void (*erase)(Transaction&, uint8_t key);
  bool (*has)(View&, uint8_t key, uint8_t number);
};

template <typename T>
constexpr Table<uint8_t, T> kTypedTable{"table"};

template <typename T>
constexpr TableType TableTypeOf(char family, int width) {
  return {
      family,
      width,
      [](Service& service, uint32_t since) { service.Declare(kTypedTable<T>, {since}); },
      [](Transaction& tx, uint8_t key, uint8_t number) { kTypedTable<T>.Put(tx, key, T{number}); },
      [](Transaction& tx, uint8_t key) { kTypedTable<T>.Delete(tx, key); },
      [](View& view, uint8_t key, uint8_t number) {
        const std::optional<T> value = kTypedTable<T>.Get(view, key);
        return value ? Codec<T>::Encode(*value) == Codec<T>::Encode(T{number}) : number == 0;
      }};
}

constexpr TableType kTableTypes[] = {TableTypeOf<int16_t>('i', 1),
                                     TableTypeOf<int64_t>('i', 2),
                                     TableTypeOf<uint64_t>('u', 1),
                                     TableTypeOf<std::optional<int64_t>>('l', 1),
                                     TableTypeOf<std::vector<int64_t>>('l', 2),
                                     TableTypeOf<ShortRow>('s', 1),
                                     TableTypeOf<LongRow>('s', 1)};

constexpr Command<Empty, std::string> kActCommand{"act"};
constexpr Query<Empty, std::string> kActQuery{"look"};
constexpr Table<uint8_t, std::string> kTexts{"texts"};
constexpr size_t kScannedBytesMax = 300'000;

struct TypedProgram final {
  enum class Declaration : uint8_t { kNone, kAll, kOthers };
  enum class Effects : uint8_t { kNumbers, kStrings, kNone };

  const TableType* type = kTableTypes;
  const TableType* next_type = nullptr;  // of a next version, if it has one
  Declaration declaration = Declaration::kNone;
  Effects effects = Effects::kNumbers;
  bool ignores_type = false;
};

// All its handlers run `act`.
class TypedService final : public Service {
 public:
  using Act = std::function<std::string(Transaction&)>;

  TypedService(const TypedProgram& program, uint32_t version, const Act& act)
      : Service("typed", version + (program.next_type != nullptr ? 1 : 0)), act_(act) {
    Handle(kActCommand, [&act](Transaction& tx, Empty) { return act(tx); });
    Handle(kActQuery, [&act](View& view, Empty) { return act(dynamic_cast<Transaction&>(view)); });
    Handle(Inbox<std::string>{"inbox"}, [](Transaction&, const std::string&) {});
    if (program.declaration != TypedProgram::Declaration::kNone) Declare(kTexts);
    if (program.declaration == TypedProgram::Declaration::kAll) {
      program.type->declare(*this, 1);
      if (program.next_type != nullptr) program.next_type->declare(*this, version + 1);
    }
    if (program.ignores_type) IgnoreStoredType("table");
    if (program.effects == TypedProgram::Effects::kNumbers) HandleEffects<uint64_t>();
    if (program.effects == TypedProgram::Effects::kStrings) HandleEffects<std::string>();
  }

  void Migrate(Transaction& tx, uint32_t /*version*/) const override { act_(tx); }
  absl::Status CheckInvariants(View& view) const override {
    return Require(!kTexts.First(view), "a text is stored");
  }

 private:
  template <typename T>
  void HandleEffects() {
    Handle(Timer<T>{"timer"}, [](Transaction&, const T&) {});
    Handle(Outbox<T>{"outbox"}, [](Delivery&, const T&) { return absl::OkStatus(); });
  }

  const Act& act_;
};

// Its command writes only into an empty table.
template <typename Key>
std::shared_ptr<Service> MakePrices() {
  static constexpr Table<Key, Empty> kPrices{"prices"};
  auto prices = std::make_shared<Service>("prices");
  prices->Declare(kPrices);
  prices->Handle(kActCommand, [](Transaction& tx, Empty) {
    if (!kPrices.First(tx)) kPrices.Put(tx, 1);
    return std::string();
  });
  return prices;
}

constexpr Table<uint8_t, uint8_t> kMergedTables[] = {Table<uint8_t, uint8_t>{"left"},
                                                     Table<uint8_t, uint8_t>{"right"}};

// Its command writes into the first `tables` of those. Version 2 converts both into one.
std::shared_ptr<Service> MakeMerger(uint32_t version, size_t tables) {
  static constexpr Table<uint8_t, uint16_t> kBoth{"both"};
  auto merger = std::make_shared<Service>("merger", version);
  merger->Handle(kActCommand, [tables](Transaction& tx, Empty) {
    for (size_t i = 0; i < tables; ++i) kMergedTables[i].Put(tx, 1, 1);
    return std::string();
  });
  if (version == 1) return merger;
  for (const auto& table : kMergedTables)
    merger->Handle(
        Conversion{table, kBoth}, [](uint8_t old) { return uint16_t{old}; }, Service::Since{2});
  return merger;
}

// Version 2 of that service, with a backfill (0) or a conversion into one of two tables.
std::shared_ptr<Service> MakeMigrator(uint64_t kind) {
  static constexpr Table<uint8_t, uint16_t> kTargets[] = {Table<uint8_t, uint16_t>{"first"},
                                                          Table<uint8_t, uint16_t>{"second"}};
  auto migrator = std::make_shared<Service>("merger", 2);
  if (kind == 0) {
    migrator->Handle(
        Backfill{kMergedTables[0]}, [](Transaction&, uint8_t, uint8_t) {}, Service::Since{2});
  } else {
    migrator->Handle(
        Conversion{kMergedTables[0], kTargets[kind - 1]}, [](uint8_t old) { return uint16_t{old}; },
        Service::Since{2});
  }
  return migrator;
}

class SchemaSteps final : public Steps {
 public:
  explicit SchemaSteps(const Setup& setup) : Steps(setup) {
    CHECK_OK(Start(lone_, program_));
    // The model follows only the table's record, so the command's must be complete from the start.
    CHECK_EQ(Act(lone_, /*is_query=*/false, [](Transaction&) {}), "OK");
  }

  absl::Status Step() override {
    if (dice_.OneIn(30)) return dice_.OneIn(3) ? LimitScans() : LimitSizes();
    if (dice_.OneIn(30)) return CheckPendingWork();
    if (dice_.OneIn(30)) return dice_.OneIn(4) ? MergeByConversions() : OpenOldRecord();
    if (dice_.OneIn(50)) return dice_.OneIn(2) ? MisplaceCorrection() : EditMigration();
    if (dice_.OneIn(20)) return ForgetTypes();
    return (this->*dice_.Pick({&SchemaSteps::Deploy, &SchemaSteps::Put, &SchemaSteps::Put,
                               &SchemaSteps::Get, &SchemaSteps::Delete, &SchemaSteps::Upgrade}))();
  }

 private:
  using Declaration = TypedProgram::Declaration;

  // One whose upgrade is not finished writes only what its predecessor would.
  struct Writer final {
    const TableType* type;
    uint32_t ahead_version;  // 0 if the group had the writer's version
  };

  uint32_t VersionOf(const TypedProgram& program) {
    return lone_.position().version + (program.next_type != nullptr ? 1 : 0);
  }
  Writer WriterOf(const TableType& type) {
    return {&type, program_.next_type != nullptr ? VersionOf(program_) : 0};
  }

  absl::Status Start(LoneMachine& lone, const TypedProgram& program) {
    return lone.Start(std::make_shared<TypedService>(program, lone.position().version, act_));
  }

  // Returns the code of the call.
  std::string Act(LoneMachine& lone, bool is_query, const std::function<void(Transaction&)>& act) {
    act_ = [&](Transaction& tx) {
      act(tx);
      return "";
    };
    const auto result = is_query ? lone.Query(kActQuery().bytes) : lone.Apply(kActCommand().bytes);
    return result.ok() ? CodeOf(internal::DecodeResult(*result).status())
                       : result.status().ToString();
  }

  bool ReadsAll(const TableType& type, const TypedProgram& program) {
    return std::ranges::all_of(writers_, [&](const Writer& writer) {
      return type.Reads(*writer.type) ||
             (writer.ahead_version > VersionOf(program) && writer.type->Reads(type));
    });
  }
  bool ReadsAll(const TableType& type) { return ReadsAll(type, program_); }
  bool MayUse(const TableType& type) { return rows_.empty() || ReadsAll(type); }

  // Mostly one of the family that is in use.
  const TableType& DrawType() {
    const char family =
        (writers_.empty() || dice_.OneIn(3) ? program_.type : writers_[0].type)->family;
    for (;;) {
      const TableType& type = dice_.From(kTableTypes);
      if (type.family == family || dice_.OneIn(8)) return type;
    }
  }

  absl::Status Deploy() {
    TypedProgram next{&DrawType()};
    if (dice_.OneIn(2)) next.next_type = dice_.OneIn(2) ? &DrawType() : &dice_.From(kTableTypes);
    next.declaration =
        dice_.OneIn(8) ? Declaration::kOthers : dice_.Pick({Declaration::kNone, Declaration::kAll});
    // A declaration would count as a write; OpenOldRecord checks that.
    if (has_short_record_) next.declaration = Declaration::kNone;
    const bool fits = rows_.empty() || next.declaration == Declaration::kNone ||
                      (next.declaration == Declaration::kAll && ReadsAll(*next.type, next));
    if (fits) program_ = next;
    RETURN_IF_ERROR(HasCode("start with other types", Start(lone_, next),
                            fits ? absl::StatusCode::kOk : absl::StatusCode::kFailedPrecondition));
    return fits ? RecordDeclaredType() : absl::OkStatus();
  }

  // As RecordDeclaredTypes does. After a rollback, the declaration counts as a write.
  absl::Status RecordDeclaredType() {
    const auto binds = [&](const Writer& one) { return one.ahead_version <= VersionOf(program_); };
    const bool is_missing = program_.declaration == Declaration::kAll && !writers_.empty() &&
                            std::ranges::none_of(writers_, binds) && ReadsAll(*program_.type);
    ASSIGN_OR_RETURN(const std::string pending,
                     lone_.Query(internal::EncodeRequest(service::kMissingEntriesQuery, "")));
    RETURN_IF_ERROR(Same("a missing entry", !pending.empty(), is_missing));
    if (!is_missing) return absl::OkStatus();
    writers_.push_back(WriterOf(*program_.type));
    return lone_.Apply(internal::EncodeRequest(service::kStartCommand, "")).status();
  }

  absl::Status Put() {
    const TableType& type = DrawType();
    const auto key = dice_.Between<uint8_t>(0, 2);
    const auto number = dice_.Between<uint8_t>(1, 200);
    const bool is_undone = dice_.OneIn(5);
    const bool fits =
        MayUse(type) && (program_.declaration == Declaration::kNone ||
                         (program_.declaration == Declaration::kAll && program_.type->Reads(type)));
    if (fits && !is_undone) {
      if (!ReadsAll(type)) writers_.clear();
      writers_.push_back(WriterOf(type));
      if (program_.next_type == nullptr) has_short_record_ = false;
      rows_[key] = number;
    }
    const std::string code = Act(lone_, /*is_query=*/false, [&](Transaction& tx) {
      type.put(tx, key, number);
      if (is_undone) tx.WaitFor("event", Seconds(1));
    });
    return Same("verdict on a write's type", code, fits ? "OK" : "INTERNAL");
  }

  absl::Status Get() { return GetAs(DrawType()); }

  absl::Status GetAs(const TableType& type) {
    bool is_right = true;
    const std::string code = Act(lone_, dice_.OneIn(2), [&](Transaction& tx) {
      for (uint8_t key = 0; key < 3; ++key)
        is_right &= type.has(tx, key, rows_.contains(key) ? rows_[key] : 0);
    });
    RETURN_IF_ERROR(Require(is_right, "a row is misread"));
    RETURN_IF_ERROR(Same("verdict on a read's type", code, MayUse(type) ? "OK" : "INTERNAL"));
    ASSIGN_OR_RETURN(const std::string mismatch,
                     lone_.Query(internal::EncodeRequest(service::kMismatchQuery, "")));
    return Require(MayUse(type) || !mismatch.empty(), "the doctor does not hear of a wrong type");
  }

  absl::Status Delete() {
    const TableType& type = DrawType();
    const uint8_t key = rows_.empty() ? 0 : dice_.From(rows_).first;
    const bool fits = MayUse(type);
    if (fits) rows_.erase(key);
    return Same("verdict on a deletion's type",
                Act(lone_, /*is_query=*/false, [&](Transaction& tx) { type.erase(tx, key); }),
                fits ? "OK" : "INTERNAL");
  }

  absl::Status Upgrade() {
    if (program_.next_type == nullptr || program_.declaration == Declaration::kOthers)
      return Deploy();
    const TableType& type = *program_.next_type;
    auto converted = rows_;
    if (!rows_.empty() && dice_.OneIn(2)) converted.erase(dice_.From(rows_).first);
    act_ = [&](Transaction& tx) {
      for (const auto& [key, number] : converted) type.put(tx, key, number);
      return "";
    };
    const bool fits = ReadsAll(type) || converted == rows_ ||
                      (converted.empty() && program_.declaration == Declaration::kNone);
    RETURN_IF_ERROR(Same("trial of a conversion", lone_.TryMigration().ok(), fits));
    ASSIGN_OR_RETURN(const bool has_agreed, lone_.Migrate());
    RETURN_IF_ERROR(Same("outcome of a conversion", has_agreed, fits));
    if (!fits) return absl::OkStatus();
    if (!converted.empty() && !ReadsAll(type)) writers_.clear();
    if (!converted.empty()) writers_.push_back({&type, 0});
    program_.type = std::exchange(program_.next_type, nullptr);
    return GetAs(type);
  }

  // The rows are then like those from before types were stored. A read or a declaration adopts
  // them.
  absl::Status ForgetTypes() {
    if (rows_.empty()) return Put();
    const TableType& type = *writers_.back().type;
    const auto nothing = [&] {
      return Same("empty command", Act(lone_, /*is_query=*/false, [](Transaction&) {}), "OK");
    };
    RETURN_IF_ERROR(Start(lone_, {.type = &dice_.From(kTableTypes),
                                  .declaration = Declaration::kAll,
                                  .ignores_type = true}));
    RETURN_IF_ERROR(nothing());
    program_ = {.type = &type, .declaration = dice_.Pick({Declaration::kNone, Declaration::kAll})};
    writers_ = {{&type, 0}};
    has_short_record_ = program_.declaration == Declaration::kNone;
    RETURN_IF_ERROR(Start(lone_, program_));
    if (program_.declaration == Declaration::kAll) {
      ASSIGN_OR_RETURN(const std::string pending,
                       lone_.Query(internal::EncodeRequest(service::kMissingEntriesQuery, "")));
      RETURN_IF_ERROR(Require(!pending.empty(), "an idle group would stay without a record"));
      return nothing();
    }
    // A type that cannot read the rows is not adopted.
    const auto misread = [](Transaction& tx) { kTypedTable<Empty>.First(tx); };
    RETURN_IF_ERROR(
        Same("read with a wrong type", Act(lone_, /*is_query=*/true, misread), "INTERNAL"));
    RETURN_IF_ERROR(GetAs(type));
    return nothing();
  }

  // Release 0.5.0 let a float key become a double. Only a full entry forbids that.
  absl::Status OpenOldRecord() {
    LoneMachine lone(fiber_, dice_, 0);
    const auto add_price = [&](bool is_double) -> absl::Status {
      // lint: allow(float) only as the types of keys
      RETURN_IF_ERROR(lone.Start(is_double ? MakePrices<double>() : MakePrices<float>()));
      return lone.Apply(kActCommand().bytes).status();
    };
    lone.position().protocol = service::kFullEntriesVersion - 1;
    RETURN_IF_ERROR(add_price(/*is_double=*/false));
    const bool is_upgraded = !dice_.OneIn(3);
    if (is_upgraded) lone.position().protocol = service::kFullEntriesVersion;
    const bool is_double = dice_.OneIn(2);
    RETURN_IF_ERROR(add_price(is_double));
    return Same("start with a double key", add_price(/*is_double=*/true).ok(),
                is_double || !is_upgraded);
  }

  // The second conversion would overwrite the rows of the first.
  absl::Status MergeByConversions() {
    LoneMachine lone(fiber_, dice_, 0);
    const size_t tables = dice_.Below(3);
    RETURN_IF_ERROR(lone.Start(MakeMerger(1, tables)));
    RETURN_IF_ERROR(lone.Apply(kActCommand().bytes).status());
    RETURN_IF_ERROR(lone.Start(MakeMerger(2, tables)));
    ASSIGN_OR_RETURN(const bool has_agreed, lone.Migrate());
    RETURN_IF_ERROR(Same("upgrade with two conversions into one table", has_agreed, tables < 2));
    if (tables < 2) return absl::OkStatus();
    const std::string file = service::WriteManifest(*MakeMerger(1, tables));
    ASSIGN_OR_RETURN(const auto objections, service::CheckManifest(*MakeMerger(2, tables), file));
    return Same("objections to two conversions into one table", objections.size(), 1);
  }

  // Its state would pass for that of the edited migration.
  absl::Status EditMigration() {
    const uint64_t before = dice_.Below(3), after = dice_.Below(3);
    LoneMachine lone(fiber_, dice_, 0);
    RETURN_IF_ERROR(lone.Start(MakeMerger(1, 1)));
    RETURN_IF_ERROR(lone.Apply(kActCommand().bytes).status());
    RETURN_IF_ERROR(lone.Start(MakeMigrator(before)));
    RETURN_IF_ERROR(lone.Migrate().status());
    if (dice_.OneIn(2))
      RETURN_IF_ERROR(lone.Apply(internal::EncodeRequest(service::kBackfillCommand, "")).status());
    RETURN_IF_ERROR(Same("start with an edited migration", lone.TryStart(*MakeMigrator(after)).ok(),
                         before == after));
    if (dice_.OneIn(2)) return absl::OkStatus();
    const std::string file = service::WriteManifest(*MakeMigrator(before));
    ASSIGN_OR_RETURN(const auto objections, service::CheckManifest(*MakeMigrator(after), file));
    return Same("verdict of the file on an edited migration", objections.empty(), before == after);
  }

  // A correction into another table would leave behind the rows that have moved.
  absl::Status MisplaceCorrection() {
    static constexpr Table<uint8_t, uint16_t> kElsewhere{"elsewhere"};
    const std::shared_ptr<Service> misplaced = MakeMerger(3, 1);
    misplaced->Handle(
        Conversion{kMergedTables[0], kElsewhere}, [](uint8_t old) { return uint16_t{old}; },
        Service::Since{3});
    LoneMachine lone(fiber_, dice_, 0);
    // A member with an empty disk gets as far as the migration.
    const bool is_new_member = dice_.OneIn(2);
    RETURN_IF_ERROR(lone.Start(is_new_member ? misplaced : MakeMerger(1, 1)));
    RETURN_IF_ERROR(lone.Apply(kActCommand().bytes).status());
    RETURN_IF_ERROR(HasCode("start with a misplaced correction", lone.TryStart(*misplaced),
                            absl::StatusCode::kFailedPrecondition));
    if (!is_new_member) return absl::OkStatus();
    for (const bool must_agree : {true, false}) {
      ASSIGN_OR_RETURN(const bool has_agreed, lone.Migrate());
      RETURN_IF_ERROR(Same("upgrade with a misplaced correction", has_agreed, must_agree));
    }
    return absl::OkStatus();
  }

  // A timer or an outbox may change its type, or go, only while it has no work.
  absl::Status CheckPendingWork() {
    using enum service::Outcome::Verdict;
    LoneMachine lone(fiber_, dice_, 0);
    RETURN_IF_ERROR(Start(lone, {}));
    const bool has_timer = dice_.OneIn(4);
    const auto leave_work = [&](Transaction& tx) {
      Outbox<uint64_t>{"outbox"}.Send(tx, 1);
      Timer<uint64_t>{"timer"}.Set(tx, 1, Seconds(1));
      if (!has_timer) Timer<uint64_t>{"timer"}.Cancel(tx, 1);
    };
    RETURN_IF_ERROR(Same("command", Act(lone, /*is_query=*/false, leave_work), "OK"));
    const auto outcome = dice_.Pick<service::Outcome>(
        {{0}, {1, kFailed}, {1, kGivenUp}, {1, kDelivered}, {1, kDelivered}});
    RETURN_IF_ERROR(lone.Apply(internal::EncodeRequest(service::kOutcomesCommand,
                                                       service::Encoded(std::vector{outcome})))
                        .status());
    const auto effects =
        dice_.Pick({TypedProgram::Effects::kStrings, TypedProgram::Effects::kNone});
    RETURN_IF_ERROR(Same("start with other effects", Start(lone, {.effects = effects}).ok(),
                         !has_timer && outcome.verdict == kDelivered));
    lone.Edit([](machine::StoreTransaction& rows) {
      rows.Put(machine::Column::kSystem, machine::kProgramNotes + std::string("ttimer"),
               service::Pack(service::Pack(false, std::string("x"))));
    });
    return HasCode("start with a corrupt type", Start(lone, {}), absl::StatusCode::kDataLoss);
  }

  absl::Status LimitScans() {
    LoneMachine lone(fiber_, dice_, 0, kScannedBytesMax);
    RETURN_IF_ERROR(Start(lone, {}));
    RETURN_IF_ERROR(lone.CheckInvariants());
    // A row counts twice, and 256 bytes more.
    const bool fits = dice_.OneIn(2);
    const std::string text((kScannedBytesMax - 256) / 2 - sizeof(uint64_t) + (fits ? 0 : 1), 'x');
    RETURN_IF_ERROR(Same(
        "command", Act(lone, /*is_query=*/false, [&](Transaction& tx) { kTexts.Put(tx, 0, text); }),
        "OK"));
    RETURN_IF_ERROR(Require(!lone.CheckInvariants().ok(), "a broken invariant is not reported"));
    const auto scan = [](Transaction& tx) { kTexts.Scan(tx); };
    for (const uint64_t limit : {kScannedBytesMax, size_t{0}}) {
      RETURN_IF_ERROR(
          lone.Apply(internal::EncodeRequest(service::kScanLimitCommand, service::Pack(limit)))
              .status());
      RETURN_IF_ERROR(Same("large scan of a query", Act(lone, /*is_query=*/true, scan),
                           fits ? "OK" : "RESOURCE_EXHAUSTED"));
      RETURN_IF_ERROR(Same("large scan of a command", Act(lone, /*is_query=*/false, scan),
                           fits || limit == 0 ? "OK" : "RESOURCE_EXHAUSTED"));
    }
    return absl::OkStatus();
  }

  absl::Status LimitSizes() {
    LoneMachine lone(fiber_, dice_, 0);
    RETURN_IF_ERROR(Start(lone, {}));
    const size_t excess = dice_.Below(2);
    const auto expect = [&](const char* refusal, const std::function<void(Transaction&)>& act) {
      return Same("verdict at a limit", Act(lone, /*is_query=*/false, act),
                  excess == 0 ? "OK" : refusal);
    };
    RETURN_IF_ERROR(expect("INVALID_ARGUMENT", [&](Transaction& tx) {
      Outbox<uint64_t>{"outbox"}.SendInOrder(tx, std::string(4096 + excess, 'k'), 1);
    }));
    RETURN_IF_ERROR(expect("INTERNAL", [&](Transaction& tx) {
      for (size_t i = 0; i <= excess; ++i) tx.WaitFor("event", Seconds(1));
    }));
    ASSIGN_OR_RETURN(const std::string failure,
                     lone.Query(internal::EncodeRequest(service::kFailureQuery, "")));
    RETURN_IF_ERROR(Same("report of a mistake", failure.empty(), excess == 0));
    if (!dice_.OneIn(6)) return absl::OkStatus();
    RETURN_IF_ERROR(expect("OK", [&](Transaction& tx) {
      for (size_t i = 0; i < 1000 + 2 * excess; ++i) tx.Log("");
    }));
    RETURN_IF_ERROR(Same("lines of a second", lone.TakeLog(),
                         std::string(1000, ' ') + (excess == 0 ? "" : "...")));
    return expect("INTERNAL", [&](Transaction& tx) {
      Inbox<std::string>{"inbox"}.Send(tx, "", std::string((1 << 20) + excess, 'm'));
    });
  }

  TypedService::Act act_;
  TypedProgram program_;
  LoneMachine lone_{fiber_, dice_, 0};
  std::map<uint8_t, uint8_t> rows_;
  bool has_short_record_ = false;
  std::vector<Writer> writers_;  // since a write last replaced the type
};

}  // namespace

std::unique_ptr<Steps> MakeSchemaSteps(const Steps::Setup& setup) {
  return std::make_unique<SchemaSteps>(setup);
}

}  // namespace lockstep::services
