// ClientLimits of a service: single cases, and an oracle under faults.
#include <algorithm>
#include <set>
#include <string>
#include <tuple>

#include "lockstep/sim_test.h"
#include "tests/framework/service/test_cluster.h"

namespace lockstep::service {
namespace {

constexpr Command<std::tuple<uint64_t, std::string>, uint64_t> kStock{
    "stock"};  // returns its index
constexpr Command<Empty, Empty> kLabel{"label"};
constexpr Command<Empty, Empty> kClearShelf{"clear"};
constexpr Table<uint64_t, std::string> kShelf{"shelf"};
constexpr int64_t kShelfQuota = 2000;
constexpr size_t kShelfRequestBytes = 900;
constexpr marks::Mark kShelfFull{"shelf.full"};
constexpr marks::Mark kShelfTooFast{"shelf.too_fast"};

struct Shelf final : Adder {
  explicit Shelf(int64_t rate = 0) {
    SetLimits({.request_bytes = kShelfRequestBytes,
               .quota_bytes = kShelfQuota,
               .user_rate = rate,
               .audit_log = true});
    Handle(kStock, [](Transaction& tx, const std::tuple<uint64_t, std::string>& item) {
      kShelf.Put(tx, std::get<0>(item), std::get<1>(item));
      return tx.index();
    });
    Handle(kLabel, [](Transaction& tx, Empty) {
      kShelf.Put(tx, 1, kShelf.Get(tx, 1).value() + std::string(500, 'l'));
      return Empty();
    });
    Handle(kClearShelf, [](Transaction& tx, Empty) {
      for (const auto& row : kShelf.Scan(tx)) kShelf.Delete(tx, row.key);
      return Empty();
    });
  }
  bool IsExemptFromQuota(std::string_view command) const override {
    return kIncrement.Parse(command).has_value();
  }
};

using ServiceLimits = TestCluster;

TEST_F(ServiceLimits, AFullServiceAnswersRetriesAndHasAWayBack) {
  const Shelf shelf;
  served = &shelf;
  Play([&] {
    const std::string item(700, 'x');
    CallOptions once;
    once.idempotency_key = "first";
    const uint64_t index = Call(kStock({9, item}), once).value();
    ASSERT_TRUE(Call(kClearShelf()).ok());
    for (const uint64_t id : {1U, 2U, 3U}) ASSERT_TRUE(Call(kStock({id, item})).ok());
    EXPECT_TRUE(Fails(Call(kStock({4, item})), "--quota-backend-bytes"));
    EXPECT_EQ(Call(kStock({9, item}), once).value_or(0), index);
    EXPECT_TRUE(Call(kStock({2, item})).ok()) << "it replaces as much as it adds";
    EXPECT_TRUE(Call(kIncrement(1)).ok());
    EXPECT_TRUE(Call(kTotal()).ok());
    int labels = 0;
    for (; labels < 20 && Call(kLabel()).ok(); ++labels) self->SleepFor(Seconds(1));
    EXPECT_GE(labels, 4) << "rows may grow a little, up to twice the quota";
    EXPECT_LE(labels, 5);
    EXPECT_TRUE(Call(kClearShelf()).ok());
    EXPECT_TRUE(Call(kStock({4, item})).ok());
  });
}

struct ShelfModel final {
  std::set<uint64_t> applied;
  std::set<uint64_t> refused;
  int64_t bytes = 0;  // at least those of the rows
  int64_t peak_bytes = 0;
};

void UseShelf(Scenario& run, ShelfModel& model, Turn& turn) {
  const auto names = [](const auto& result, const char* flag) {
    return absl::IsResourceExhausted(result.status()) &&
           absl::StrContains(result.status().message(), flag);
  };
  if (turn.Below(12) == 0) {
    if (names(turn.Send(kClearShelf()), "quota") || names(turn.Send(kTotal()), "quota"))
      run.Fail("a full service has no way back");
    return;
  }
  const auto result = turn.Send(kStock({turn.id(), std::string(turn.Below(1000), 'x')}));
  const bool is_full = names(result, "--quota-backend-bytes");
  const bool is_too_fast = names(result, "--user-rate-limit");
  marks::Sometimes(is_full, kShelfFull);
  marks::Sometimes(is_too_fast, kShelfTooFast);
  if (is_full && model.peak_bytes < kShelfQuota) run.Fail("a command is refused below the quota");
  if (is_full || is_too_fast) model.refused.insert(turn.id());
}

void SetUpShelf(Scenario& run) {
  auto& model = run.Make<ShelfModel>();
  run.AddAction([&](Turn& turn) { UseShelf(run, model, turn); });
  run.OnCommand([&](std::string_view command, std::string_view, const auto&) {
    if (command.size() > kShelfRequestBytes) return absl::InternalError("a large request passed");
    if (kClearShelf.Parse(command)) model.bytes = 0;
    if (const auto item = kStock.Parse(command)) {
      model.applied.insert(std::get<0>(*item));
      model.bytes += std::ssize(command) + 100;
      model.peak_bytes = std::max(model.peak_bytes, model.bytes);
    }
    return absl::OkStatus();
  });
  run.Always([&] {
    const auto is_applied = [&](uint64_t id) { return model.applied.contains(id); };
    return std::ranges::any_of(model.refused, is_applied)
               ? absl::InternalError("a refused command took effect")
               : absl::OkStatus();
  });
}

SIM_TEST(ShelfLimits, RefuseOnlyWhatNeverHappens, 12,
         Simulation(Shelf(8)).Setup(SetUpShelf).Expect(kShelfFull).Expect(kShelfTooFast))

}  // namespace
}  // namespace lockstep::service
