// Tables, timers, outboxes and inboxes, as a user's unit test sees them.
#include "lockstep/in_memory_service.h"

#include <gmock/gmock.h>

#include <cmath>
#include <limits>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

namespace lockstep::shop {
namespace {

using std::string;
using testing::ElementsAre;
using testing::HasSubstr;

struct Item {
  string name;
  double price;
  std::vector<string> tags;
  std::optional<int32_t> stock;
  friend bool operator==(const Item&, const Item&) = default;
};
using ItemKey = std::tuple<string, uint64_t>;

constexpr Table<ItemKey, Item> kItems{"items"};
constexpr SecondaryIndex kByName{
    kItems, "by-name", [](const ItemKey&, const Item& item) { return std::tuple(item.name); },
    Uniqueness::kUnique};
constexpr SecondaryIndex kByPrice{
    kItems, "by-price", [](const ItemKey&, const Item& item) { return std::tuple(item.price); }};
constexpr Table<uint64_t, string> kJournal{"journal"};
constexpr Duration kDay = Seconds(86'400);

// Runs what the test has put into `*next`.
constexpr Command<string, Empty> kDo{"do", [](const string& key) { return key; }};

void Note(Transaction& tx, const string& text) { kJournal.Put(tx, kJournal.Scan(tx).size(), text); }

class InMemory : public testing::Test {
 protected:
  Service Shop(uint32_t version = 1) {
    Service service("shop", version);
    service.Handle(kDo, [this](Transaction& tx, const string&) {
      next_(tx);
      return Empty();
    });
    return service;
  }
  void Start(Service service) { shop.emplace(std::move(service)); }
  InMemoryService& running() { return shop.value(); }
  absl::Status Do(std::function<void(Transaction&)> work, const string& key = "",
                  const string& token = "") {
    next_ = std::move(work);
    return running().Call(kDo(key), token).status();
  }
  absl::Status Put(uint64_t id, const Item& item) {
    return Do([&](Transaction& tx) { kItems.Put(tx, {"a", id}, item); });
  }
  std::vector<string> Journal(const std::optional<string>& key = std::nullopt) {
    std::vector<string> lines;
    EXPECT_EQ(running().Read(
                  [&](View& view) {
                    for (const auto& row : kJournal.Walk(view)) lines.push_back(row.value);
                  },
                  key),
              absl::OkStatus());
    return lines;
  }
  template <typename Index>
  std::vector<uint64_t> Ids(const Index& index) {
    std::vector<uint64_t> ids;
    EXPECT_EQ(running().Read([&](View& view) {
      for (const auto& row : index.Walk(view)) ids.push_back(std::get<1>(row.key));
    }),
              absl::OkStatus());
    return ids;
  }

  std::optional<InMemoryService> shop;

 private:
  std::function<void(Transaction&)> next_;
};

#define ASSERT_SUCCEEDS(status) ASSERT_EQ(status, absl::OkStatus())

TEST(PlainStructs, SurviveTheirCodecAndANewLastField) {
  const Item item{string("a\0b", 3), -0.25, {"x", ""}, 0};
  EXPECT_EQ(Codec<Item>::Decode(Codec<Item>::Encode(item)), item);
  struct Older {
    string name;
    double price;
  };
  EXPECT_EQ(Codec<Item>::Decode(Codec<Older>::Encode({"tea", 2})), (Item{"tea", 2, {}, {}}));
  EXPECT_EQ(Codec<Item>::Encode({"tea", 2, {}, {}}), Codec<Older>::Encode({"tea", 2}));
  EXPECT_FALSE(Codec<Item>::Decode("\xff"));
}

TEST(Doubles, SortAsNumbersAndHaveOneNan) {
  using Limits = std::numeric_limits<double>;
  string before;
  for (const double number :
       {-Limits::infinity(), -1e9, -0.5, 0.0, Limits::denorm_min(), 3.0, Limits::infinity()}) {
    const string bytes = Codec<double>::Encode(number);
    EXPECT_LT(before, bytes);
    EXPECT_EQ(Codec<double>::Decode(before = bytes), number);
  }
  EXPECT_EQ(Codec<double>::Encode(std::nan("1")), Codec<double>::Encode(-std::nan("2")));
}

TEST_F(InMemory, AnIndexFollowsItsTableAndRefusesADuplicate) {
  Service service = Shop();
  service.Declare(kByName);
  service.Declare(kByPrice);
  Start(std::move(service));
  ASSERT_SUCCEEDS(Put(1, {"tea", 3, {}, {}}));
  ASSERT_SUCCEEDS(Put(2, {"milk", -1, {}, {}}));
  const absl::Status refused = Do([](Transaction& tx) {
    Note(tx, "lost");
    kItems.Put(tx, {"a", 3}, {"tea", 0, {}, {}});
  });
  EXPECT_EQ(refused,
            absl::AlreadyExistsError("another row has the same key in the unique index 'by-name'"));
  EXPECT_THAT(Journal(), ElementsAre());
  ASSERT_SUCCEEDS(Put(1, {"coffee", 3, {}, {}}));
  ASSERT_SUCCEEDS(Put(3, {"tea", 3, {}, {}}));
  EXPECT_THAT(Ids(kByName), ElementsAre(1, 2, 3));
  EXPECT_THAT(Ids(kByPrice), ElementsAre(2, 1, 3));
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    kItems.Delete(tx, {"a", 2});
    EXPECT_FALSE(kByName.Find(tx, {"milk"}));
    EXPECT_FALSE(kByName.Find(tx, {"te"}));
    EXPECT_TRUE(kByName.Find(tx, {"tea"}));
  }));
}

TEST_F(InMemory, PagesCoverARangeInBothDirectionsAndRefuseAForeignToken) {
  Start(Shop());
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    for (const char* owner : {"a", "b", "c"}) {
      for (uint64_t id = 0; id < 7; ++id) kItems.Put(tx, {owner, id});
    }
  }));
  ASSERT_SUCCEEDS(running().Read([](View& view) {
    for (const bool reverse : {false, true}) {
      auto range = kItems.Prefix("b");
      range.reverse = reverse;
      string seen;
      string token;
      do {
        const auto page = kItems.ReadPage(view, range, 3, token).value();
        for (const auto& row : page.rows) seen += std::to_string(std::get<1>(row.key));
        seen += "|";
        token = page.next_token;
      } while (!token.empty());
      EXPECT_EQ(seen, reverse ? "654|321|0|" : "012|345|6|");
    }
    const string token = kItems.ReadPage(view, kItems.Prefix("a"), 1, "").value().next_token;
    EXPECT_TRUE(
        absl::IsInvalidArgument(kItems.ReadPage(view, kItems.Prefix("b"), 1, token).status()));
    EXPECT_TRUE(absl::IsInvalidArgument(kJournal.ReadPage(view, {}, 1, token).status()));
    EXPECT_TRUE(absl::IsInvalidArgument(kItems.ReadPage(view, {}, 1, "no token").status()));
  }));
}

TEST_F(InMemory, AnUpgradeConvertsBackfillsAndIndexesManyBatches) {
  static constexpr Table<ItemKey, uint64_t> kCents{"cents"};
  static constexpr uint64_t kRows = 2500;
  Start(Shop());
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    for (uint64_t id = 0; id < kRows; ++id) kCents.Put(tx, {"a", id}, kRows - id);
    Note(tx, "line");
  }));
  Service second = Shop(2);
  second.Handle(
      Conversion{kCents, kItems},
      [](uint64_t cents) {
        return Item{"", static_cast<double>(cents) / 100, {}, {}};
      },
      Service::Since{2});
  second.Handle(
      Backfill{kJournal},
      [](Transaction& tx, uint64_t key, const string& line) { kJournal.Put(tx, key, line + "!"); },
      Service::Since{2});
  second.Declare(kByPrice, Service::Since{2});
  ASSERT_SUCCEEDS(running().UpgradeTo(std::move(second)));
  const std::vector<uint64_t> ids = Ids(kByPrice);
  ASSERT_EQ(ids.size(), kRows);
  EXPECT_EQ(ids.front(), kRows - 1);
  EXPECT_THAT(Journal(), ElementsAre("line!"));
  EXPECT_THAT(Do([](Transaction& tx) {
                kCents.Put(tx, {"a", 0}, 1);
              }).ToString(),
              HasSubstr("was converted"));
}

TEST_F(InMemory, AUniqueIndexOverDuplicatesNamesTheRow) {
  Start(Shop());
  ASSERT_SUCCEEDS(Put(1, {"tea", 1, {}, {}}));
  ASSERT_SUCCEEDS(Put(2, {"tea", 2, {}, {}}));
  Service second = Shop(2);
  second.Declare(kByName, Service::Since{2});
  EXPECT_THAT(running().UpgradeTo(std::move(second)).ToString(),
              HasSubstr("has the same key in this unique index"));
}

TEST_F(InMemory, AFailureInOneSlotUpgradesNone) {
  const auto program = [&](uint32_t version) {
    Service service = Shop(version);
    service.Declare(Slots{4});
    const auto check = [](Transaction&, uint64_t, const string& line) {
      if (line == "odd") throw std::runtime_error("an odd line");
    };
    if (version > 1) service.Handle(Backfill{kJournal}, check, Service::Since{2});
    return service;
  };
  Start(program(1));
  ASSERT_SUCCEEDS(Do([](Transaction& tx) { Note(tx, "odd"); }, "ann"));
  EXPECT_THAT(running().UpgradeTo(program(2)).ToString(), HasSubstr("an odd line"));
  ASSERT_SUCCEEDS(running().UpgradeTo(program(1)));
  ASSERT_SUCCEEDS(Do([](Transaction& tx) { kJournal.Delete(tx, 0); }, "ann"));
  ASSERT_SUCCEEDS(running().UpgradeTo(program(2)));
}

TEST_F(InMemory, AJumpWaitsForALongBackfill) {
  Start(Shop(1));
  // More batches than a trial runs.
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    for (uint64_t line = 0; line < 34'000; ++line) kJournal.Put(tx, line, "line");
  }));
  Service last = Shop(3);
  last.Handle(
      Backfill{kJournal}, [](Transaction&, uint64_t, const string&) {}, Service::Since{2});
  ASSERT_SUCCEEDS(running().UpgradeTo(last));
}

// Its Migrate converts the table to text for version 3, but leaves the row that version 2 adds.
class ForgetfulJump final : public Service {
 public:
  static constexpr Table<uint64_t, uint64_t> kNumbers{"rows"};
  static constexpr Table<uint64_t, string> kTexts{"rows"};

  explicit ForgetfulJump(uint32_t version) : Service("jump", version) {
    Handle(kDo, [](Transaction&, const string&) { return Empty(); });
    Declare(kNumbers);
    if (version > 2) Declare(kTexts, Since{3});
  }
  void Migrate(Transaction& tx, uint32_t version) const override {
    if (version == 2) kNumbers.Put(tx, 1, 1);
    if (version == 3) kTexts.Put(tx, 2, "two");
  }
};

TEST(InMemoryJump, ARowOfAnEarlierStepDoesNotCountAsConverted) {
  InMemoryService service{ForgetfulJump(1)};
  EXPECT_THAT(service.UpgradeTo(ForgetfulJump(3)).ToString(), HasSubstr("rows of its old type"));
  ASSERT_SUCCEEDS(service.UpgradeTo(ForgetfulJump(1)));
}

TEST_F(InMemory, IndexesChangeOnlyWithTheVersion) {
  const auto with = [&](uint32_t version, auto... indexes) {
    Service service = Shop(version);
    (service.Declare(indexes), ...);
    return service;
  };
  Start(with(1, kByName));
  ASSERT_SUCCEEDS(Put(1, {"tea", 1, {}, {}}));
  const auto refusal = [&](Service service) {
    return running().UpgradeTo(std::move(service)).ToString();
  };
  const SecondaryIndex changed{
      kItems, "by-name", [](const ItemKey& key, const Item&) { return key; }, Uniqueness::kUnique};
  EXPECT_THAT(refusal(with(2)), HasSubstr("it lacks the index 'by-name'"));
  EXPECT_THAT(refusal(with(1, changed)), HasSubstr("it has changed the index 'by-name'"));
  EXPECT_THAT(refusal(with(2, kByName, kByPrice)), HasSubstr("it adds the index 'by-price'"));
  Service second = with(2, kByName);
  second.Drop(kByName, Service::Since{2});
  ASSERT_SUCCEEDS(running().UpgradeTo(std::move(second)));
  ASSERT_SUCCEEDS(Put(2, {"tea", 1, {}, {}}));
  ASSERT_SUCCEEDS(running().UpgradeTo(with(2)));
}

class Converted : public InMemory {
 protected:
  static constexpr Table<ItemKey, string> kNames{"names"};
  static constexpr SecondaryIndex kOldByName{
      kNames, "old-by-name", [](const ItemKey&, const string& name) { return std::tuple(name); },
      Uniqueness::kUnique};

  static Item Convert(const string& name) { return {name, 1, {}, {}}; }
  static Item ConvertBadly(const string& name) {
    if (name == "1500") throw std::runtime_error("poison");
    return Convert(name);
  }
  Service Old(uint32_t version) {
    Service service = Shop(version);
    service.Declare(kOldByName);
    return service;
  }
  void SetUp() override {
    Start(Old(1));
    ASSERT_SUCCEEDS(Do([](Transaction& tx) {
      for (uint64_t id = 0; id < 2500; ++id) kNames.Put(tx, {"a", id}, std::to_string(id));
    }));
  }
};

TEST_F(Converted, AStoppedConversionKeepsItsConstraintAndALaterVersionCorrectsIt) {
  const auto program = [&](uint32_t version) {
    Service service = Old(version);
    service.Declare(kByName, Service::Since{2});
    service.Handle(Conversion{kNames, kItems}, ConvertBadly, Service::Since{2});
    if (version > 2) service.Handle(Conversion{kNames, kItems}, Convert, Service::Since{3});
    return service;
  };
  EXPECT_THAT(running().UpgradeTo(program(2)).ToString(), HasSubstr("poison"));
  EXPECT_TRUE(absl::IsAlreadyExists(Put(9000, Convert("2400"))));
  ASSERT_SUCCEEDS(Put(9000, Convert("new")));
  ASSERT_SUCCEEDS(running().UpgradeTo(program(3)));
  EXPECT_EQ(Ids(kByName).size(), 2501u);
  Service tidy = Shop(3);
  tidy.Declare(kByName, Service::Since{2});
  ASSERT_SUCCEEDS(running().UpgradeTo(std::move(tidy)));
}

TEST_F(Converted, AForgottenConversionOverwritesNothing) {
  ASSERT_SUCCEEDS(running().UpgradeTo(Old(2)));
  ASSERT_SUCCEEDS(Put(0, Convert("newer")));
  for (const uint32_t version : {2U, 3U}) {
    Service late = Old(version);
    late.Handle(Conversion{kNames, kItems}, Convert, Service::Since{version});
    EXPECT_THAT(running().UpgradeTo(std::move(late)).ToString(),
                HasSubstr(version == 2 ? "Raise the version" : "would overwrite"));
  }
}

TEST_F(InMemory, TimersFireAtTheirTimesWithoutDrift) {
  static constexpr Timer<string> kBell{"bell"};
  Service service = Shop();
  service.Handle(kBell, [](Transaction& tx, const string& key) {
    Note(tx, key + " " + std::to_string((tx.time() - InMemoryService::kStart) / kDay));
  });
  service.Handle(kFirstStart, [](Transaction& tx) { kBell.Set(tx, "first", 6 * kDay); });
  Start(std::move(service));
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    kBell.Set(tx, "date", {.at = tx.time() + 2 * kDay});
    kBell.Set(tx, "period", {.after = kDay, .every = 3 * kDay});
    kBell.Set(tx, "cancelled", {.after = kDay, .counts_downtime = true});
    EXPECT_EQ(kBell.Get(tx, "cancelled").value_or(TimerOptions()).at, tx.time() + kDay);
    kBell.Cancel(tx, "cancelled");
    EXPECT_FALSE(kBell.Get(tx, "cancelled"));
  }));
  ASSERT_SUCCEEDS(running().Advance(kDay - Duration(1)));
  EXPECT_THAT(Journal(), ElementsAre());
  ASSERT_SUCCEEDS(running().Advance(7 * kDay));
  EXPECT_THAT(Journal(), ElementsAre("period 1", "date 2", "period 4", "first 6", "period 7"));
}

TEST_F(InMemory, AnAnswerIsAppliedOnceAndADeadLetterHoldsOnlyItsKey) {
  static constexpr Outbox<string> kOrders{"orders", /*attempts_max=*/2};
  Service service = Shop();
  service.Handle(
      kOrders, [](Delivery&, const string&) -> absl::StatusOr<string> { return ""; },
      [](Transaction& tx, const string& order, const absl::StatusOr<string>& answer) {
        Note(tx, order + *answer);
      });
  Start(std::move(service));
  ASSERT_SUCCEEDS(Do([](Transaction& tx) {
    for (const string order : {"a1", "a2", "b1", "b2"})
      kOrders.SendInOrder(tx, order.substr(0, 1), order);
  }));
  std::vector<string> attempts;
  const auto receiver = [&](const string& order) -> absl::StatusOr<string> {
    attempts.push_back(order);
    if (order == "a1") return absl::UnavailableError("down");
    return " done";
  };
  for (int round = 0; round < 4; ++round) {
    ASSERT_SUCCEEDS(running().Deliver(kOrders, receiver).status());
    ASSERT_SUCCEEDS(running().Advance(Seconds(60)));
  }
  EXPECT_THAT(attempts, ElementsAre("a1", "b1", "b2", "a1"));
  EXPECT_THAT(Journal(), ElementsAre("b1 done", "b2 done"));
}

TEST_F(InMemory, InboxMessagesReachTheSlotOfTheirKeyInOrder) {
  static constexpr Inbox<string> kMail{"mail"};
  Service service = Shop();
  service.Declare(Slots{16});
  service.Handle(kMail, [](Transaction& tx, const string& text) {
    if (text == "bad") throw std::runtime_error("unreadable");
    Note(tx, text);
  });
  Start(std::move(service));
  ASSERT_SUCCEEDS(Do(
      [](Transaction& tx) {
        for (const char* text : {"one", "two"}) kMail.Send(tx, "bob", text);
      },
      "ann"));
  EXPECT_THAT(Journal("bob"), ElementsAre("one", "two"));
  EXPECT_THAT(Journal("ann"), ElementsAre());
  EXPECT_THAT(Do([](Transaction& tx) { kMail.Send(tx, "bob", "bad"); }).ToString(),
              HasSubstr("unreadable"));
}

TEST_F(InMemory, AHandlerKnowsItsCaller) {
  Service service = Shop();
  service.Handle(kAuthentication, [](View&, const Caller& caller) -> absl::StatusOr<string> {
    if (caller.token != "secret") return absl::UnauthenticatedError("who?");
    return "ann";
  });
  Start(std::move(service));
  const auto note = [](Transaction& tx) { Note(tx, string(tx.principal())); };
  EXPECT_TRUE(absl::IsUnauthenticated(Do(note)));
  ASSERT_SUCCEEDS(Do(note, "", "secret"));
  EXPECT_THAT(Journal(), ElementsAre("ann"));
}

}  // namespace
}  // namespace lockstep::shop
