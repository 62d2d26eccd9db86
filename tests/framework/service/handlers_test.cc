#include <map>

#include "framework/base/random.h"
#include "framework/service/service_format.h"
#include "framework/service/typed_machine.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

using TypedHandlers = TestCluster;
using Cell = std::tuple<int, int>;

constexpr Command<int, int> kTry{"try"};
constexpr Table<Cell, int> kCells{"cell"};

// Changes the table and a std::map at random, and compares their scans. Returns the rows compared.
int CompareScans(Transaction& tx, int seed) {
  base::SequentialRandom random(static_cast<uint64_t>(seed));
  const auto number = [&] { return static_cast<int>(random.Below(5)) - 2; };
  const auto cell = [&] { return Cell{number(), number()}; };
  std::map<Cell, int> model;
  for (const auto& [key, value] : kCells.Scan(tx)) model[key] = value;
  for (const char* neighbour : {"cel", "cells"}) Table<int, int>(neighbour).Put(tx, seed);
  int compared = 0;
  for (int i = 0; i < 10; ++i) {
    const Cell put = cell();
    const Cell deleted = cell();
    kCells.Put(tx, put, model[put] = seed + i);
    kCells.Delete(tx, deleted);
    model.erase(deleted);
    Table<Cell, int>::Range range{.limit = random.Below(20), .reverse = number() > 0};
    if (number() > 0) range.from = cell();
    if (number() > 0) range.to = cell();
    const bool has_prefix = number() > 0;
    std::vector<std::pair<Cell, int>> wanted(model.begin(), model.end());
    std::erase_if(wanted, [&](const auto& row) {
      return row.first < range.from || (range.to && row.first >= range.to) ||
             (has_prefix && std::get<0>(row.first) != -1);
    });
    if (range.reverse) std::ranges::reverse(wanted);
    wanted.resize(std::min(wanted.size(), range.limit));
    decltype(wanted) got;
    for (const auto& row : has_prefix ? kCells.ScanPrefix(tx, -1, range) : kCells.Scan(tx, range)) {
      got.emplace_back(row.key, row.value);
      ++compared;
    }
    EXPECT_EQ(got, wanted);
  }
  return compared;
}

TEST_F(TypedHandlers, ScansSeeStoredRowsAndOwnChanges) {
  adder.Handle(kTry, CompareScans);
  Play([&] {
    int compared = 0;
    for (int seed = 0; seed < 100; ++seed) compared += Call(kTry(seed)).value();
    EXPECT_GT(compared, 1000);
  });
}

TEST_F(TypedHandlers, AnErrorOrAMistakeIsNamedAndChangesNothing) {
  static constexpr Timer<int> kKnown{"known"};
  adder.Handle(kKnown, [](Transaction& tx, int) { Increment(tx, 1); });
  adder.Handle(kTry, [](Transaction& tx, int mistake) -> absl::StatusOr<int> {
    Increment(tx, 1);
    kKnown.Set(tx, 0, Seconds(0));
    if (mistake == 1) Table<Empty, Cell>("total").Get(tx, {});
    if (mistake == 2) Timer<int>{"t"}.Set(tx, 0, Seconds(1));
    if (mistake == 3) Outbox<int>{"o"}.Send(tx, 0);
    return absl::AbortedError("no");
  });
  Play([&] {
    EXPECT_TRUE(Fails(Call(kTry(0)), "ABORTED: no"));
    EXPECT_TRUE(Fails(Call(kTry(1)), "of the table 'total' does not have the table's types"));
    EXPECT_TRUE(Fails(Call(kTry(2)), "the timer 't' has no handler"));
    EXPECT_TRUE(Fails(Call(kTry(3)), "the outbox 'o' has no handler"));
    EXPECT_TRUE(Fails(Call(Command<std::string, int>{"try"}("x")), "the request is malformed"));
    EXPECT_TRUE(Fails(Call(Query<int, int>{"try"}(0)), "the service adder has no query 'try'"));
    EXPECT_TRUE(Fails(Call(Command<int, int>{kTickCommand}(0)), "UNIMPLEMENTED"));
    EXPECT_TRUE(Fails(Call(Query<int, int>{kDryRunQuery}(0)), "UNIMPLEMENTED"));
    self->SleepFor(Seconds(1));
    EXPECT_EQ(Call(kTotal()).value(), 0);
  });
}

TEST_F(TypedHandlers, AFailedReadIsTheStoresErrorAndNoResult) {
  struct Broken : machine::StoreView {
    absl::StatusOr<std::optional<std::string>> Get(Fiber&, machine::Column column,
                                                   std::string_view) const override {
      if (column == machine::Column::kSystem) return std::nullopt;
      return absl::DataLossError("bit rot");
    }
    std::unique_ptr<machine::Iterator> NewIterator(machine::Column column) const override {
      return empty->NewIterator(column);
    }
    store::MemoryStore memory;
    std::unique_ptr<machine::GroupStore> group = memory.Group(GroupId(1));
    std::unique_ptr<machine::StoreView> empty = group->Snapshot();
  };
  const auto machine = MakeTypedMachine(Handlers(adder));
  Play([&] { EXPECT_TRUE(Fails(machine->Query(*self, kTotal().bytes, Broken()), "bit rot")); }, 0);
}

struct SecondAdder : Adder {
  SecondAdder() : Adder(2) {
    Handle(kIncrement, &SecondAdder::Scaled, Since{2});
    Handle(kTry, Increment, Since{2});
    Handle(kNewTotal, Total, Since{2});
  }
  int Scaled(Transaction& tx, int amount) const { return Increment(tx, scale * amount); }
  void Migrate(Transaction& tx, uint32_t) const override {
    kTotalRow.Put(tx, {}, scale * Total(tx));
  }

  static constexpr Query<Empty, int> kNewTotal{"new-total"};
  int scale = 100;
};

TEST_F(TypedHandlers, NewHandlersApplyOnceTheVersionIsAgreed) {
  const SecondAdder second;
  Play([&] {
    EXPECT_EQ(Call(kIncrement(1)).value(), 1);
    served = &second;
    for (size_t i = 0; i < kNodes; ++i) {
      hosts[i].Kill();
      self->SleepFor(Seconds(1));
      Boot(i);
      self->SleepFor(Seconds(3));
    }
    EXPECT_EQ(Call(kIncrement(1)).value(), 2);
    EXPECT_TRUE(Fails(Call(kTry(1), {.idempotency_key = "k"}), "run `lockstep upgrade finish`"));
    EXPECT_TRUE(Fails(Call(SecondAdder::kNewTotal()), "needs version 2"));
    EXPECT_EQ(Grpc(Leader(), "/lockstep.Group/Agree", "7").message, "");
    EXPECT_EQ(Call(kIncrement(1)).value(), 300);
    EXPECT_EQ(Call(kTry(1), {.idempotency_key = "k"}).value(), 301);
  });
}

TEST_F(TypedHandlers, ANewClusterAnswersTheQueriesOfItsNewestVersion) {
  const SecondAdder second;
  served = &second;
  Play([&] { EXPECT_EQ(Call(SecondAdder::kNewTotal()).status(), absl::OkStatus()); });
}

TEST(ServiceDeathTest, MistakesInDeclarationsAreNamed) {
  EXPECT_DEATH(Adder().Handle(kIncrement, Increment), "increment has two handlers for version 1");
  EXPECT_DEATH(Adder().Handle(kTry, Increment, {2}),
               "since version 2, but the service has version 1");
  const auto declare = [](const char* name) { Adder().Handle(Command<int, int>{name}, Increment); };
  EXPECT_DEATH(declare("a b"), "without spaces");
  EXPECT_DEATH(declare("total"), "both as a command and as a query");
  EXPECT_DEATH(declare("Notes/Save"), "no .proto file of this program declares the rpc Notes/Save");
  EXPECT_DEATH(declare("notes.Notes/Save"), "takes notes.Note and returns notes.Note");
  EXPECT_DEATH(declare("notes.Notes/Follow"), "streams");
}

}  // namespace
}  // namespace lockstep::service
