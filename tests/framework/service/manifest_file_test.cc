// The text of a manifest. The workload service-machine judges the verdicts on changed builds.
#include "framework/service/manifest_file.h"

#include <gtest/gtest.h>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "framework/machine/changing_program.h"
#include "framework/service/leader_types.h"
#include "framework/service/typed_machine.h"
#include "framework/telemetry/top.pb.h"
#include "notes.pb.h"

namespace shop {
struct Booking final {
  std::string seat;
  std::optional<int32_t> price;
};
}  // namespace shop

namespace lockstep::service {
namespace {

using shop::Booking;

Service MakeShop() {
  constexpr Table<std::tuple<std::string, uint64_t>, Booking> kBookings{"my bookings"};
  Service shop("shop", 3);
  shop.Declare(Slots{4});
  shop.Declare(kBookings);
  shop.Declare(SlotKey{kBookings, [](const std::string& seat) { return seat; }});
  shop.Handle(Inbox<double>{"refund"}, [](Transaction&, double) {});
  shop.Handle(
      Command<Booking, Empty>{
          "book", [](const Booking& one) { return one.seat + std::to_string(one.price.value()); }},
      [](Transaction&, const Booking&) { return Empty(); });
  const auto whole = [](const notes::Position& at) { return at.SerializeAsString(); };
  shop.Handle(ServerStream<notes::Position, notes::Position>{"follow", whole},
              [](View&, const notes::Position&) { return std::vector<notes::Position>(); });
  return shop;
}

// Clusters store such results. If they change, every member refuses its own program.
constexpr char kShopManifest[] = R"(lockstep-manifest 1
service shop
version 3
slots 4

cursor follow
  0 key "tuple of 0"
  1 value uint32_t

inbox refund
  0 key "tuple of 0"
  1 value float64_t

route book
  0 key "C++ struct" shop::Booking
    0 seat std::string
    1 price std::optional
      0 0 int32_t
  1 value "tuple of 0"
  results dd70 6bd1 f776 b053 bfc1 d668 a437 247d 9039 4600 30a2 34d7 5a96 b761 84de 2ffa
  results ef5a dbf4 18fd 9ade 8692 06a0 a970 c968 9c0f c403 55ac 2851 a4a5 166c 9925 9fe3
  results a85f 5b4b 08dd 9122 0815 d1df c1c7 d680 693a 0a79 cfc8 c626 7cf8 4417 f061 3f38

route follow
  0 key message notes.Position
    1 list string
    2 cursor uint32
  1 value "tuple of 0"
  results 0dd6 0f08 4b68 eff0 7ca8 fcda aed2 704d 5140 df44 de4b c6b4 49f5 c30d c7e7 96be
  results f85a 25f7 9089 d6bb 3e06 3593 4d17 145c 700c 6f0c 7503 4d9e 5471 fe62 9c8c c367
  results 5c0a 90be 22cd 207d 0f2e d2a5 ba76 320f 6590 4771 905d a137 5ebf db02 6318 6ce3

command book
  0 key "C++ struct" shop::Booking
    0 seat std::string
    1 price std::optional
      0 0 int32_t
  1 value "tuple of 0"

table "my bookings"
  0 key "tuple of 2"
    0 0 std::string
    1 1 uint64_t
  1 value "C++ struct" shop::Booking
    0 seat std::string
    1 price std::optional
      0 0 int32_t

slot-key "my bookings"
  0 key "tuple of 1"
    0 0 std::string
  1 value "tuple of 0"
  results 80fb 557f 16f3 8633 7aa2 c8a4 1612 bfc1 5a52 8b93 b86e 0a0a 06df 5883 d915 c39b
  results d5c2 143e 2481 5b87 ad17 a599 b382 91c8 2b26 a947 096b 78f4 1789 5cbe a6c7 7b82
  results 8e3d d637 ad97 0920 efac 4a16 10d7 84f8 42d4 a743 201b 10f5 33a5 c1f1 4e5d 58e3

end
)";

TEST(ManifestFile, ItsTextAndItsSamplesNeverChange) {
  EXPECT_EQ(WriteManifest(MakeShop()), kShopManifest);
}

TEST(ManifestFile, CommentsAndLineEndsOfWindowsAreIgnored) {
  const std::string edited = absl::StrReplaceAll(kShopManifest, {{"\n", "\r\n# reviewed\r\n"}});
  EXPECT_EQ(CheckManifest(MakeShop(), edited).value(), std::vector<std::string>());
}

TEST(ManifestFile, AMalformedOneIsRefusedWithItsLine) {
  const auto error_after = [](const char* from, const char* to) {
    return CheckManifest(MakeShop(), absl::StrReplaceAll(kShopManifest, {{from, to}})).status();
  };
  EXPECT_TRUE(absl::StrContains(error_after("manifest 1", "manifest 2").message(),
                                "line 1: a later release"));
  EXPECT_TRUE(absl::StrContains(error_after("slots 4", "slots -4").message(), "line 4: '-4'"));
  EXPECT_TRUE(absl::StrContains(error_after("\nend", "").message(), "cut short"));
  EXPECT_TRUE(absl::StrContains(error_after("inbox", "<<<<<<<").message(), "not a kind of entry"));
  EXPECT_TRUE(absl::IsInvalidArgument(CheckManifest(MakeShop(), "").status()));
}

TEST(ManifestFile, KnowsTheNewTableOfAConversion) {
  const auto converting_into = [](std::string_view name) {
    Service service("prices", 2);
    const Table<uint8_t, uint8_t> cents{"cents"};
    const Table<uint8_t, uint16_t> wider{name};
    service.Declare(cents);
    service.Declare(Table<uint8_t, uint16_t>{"first"});
    service.Declare(Table<uint8_t, uint16_t>{"second"});
    service.Handle(
        Conversion{cents, wider}, [](uint8_t old) { return uint16_t{old}; }, Service::Since{2});
    return service;
  };
  const std::string file = WriteManifest(converting_into("first"));
  EXPECT_TRUE(CheckManifest(converting_into("first"), file).value().empty());
  const auto problems = CheckManifest(converting_into("second"), file).value();
  ASSERT_EQ(problems.size(), 1u);
  EXPECT_TRUE(absl::StrContains(problems[0], "another new table"));

  // The members of an upgrade compare their programs too.
  const auto conflict = [](const Service& one, const Service& other) {
    return FindConflictWith(Handlers(one), ProgramTypes::Of(Handlers(other))).value_or("");
  };
  const std::string migration = "the migration 'cents to version 2'";
  EXPECT_EQ(conflict(converting_into("first"), converting_into("first")), "");
  EXPECT_EQ(conflict(converting_into("first"), converting_into("second")), migration);
  EXPECT_EQ(conflict(converting_into("first"), Service("prices", 2)), migration);
  EXPECT_EQ(conflict(Service("prices", 2), converting_into("first")), migration);
  EXPECT_EQ(conflict(Service("prices", 3), converting_into("first")), "");
}

TEST(BlindSpots, NameAKeyFunctionWithoutSamplesUnlessThereAreSlotKeys) {
  constexpr Table<std::string, int> kSeats{"seats"};
  Service shop("shop");
  shop.Declare(Slots{4});
  shop.Declare(kSeats);
  const auto ignore = [](Transaction&, const std::string&) { return Empty(); };
  const auto whole = [](const std::string& seat) { return seat; };
  const auto none = [](const std::string&) { return std::optional<std::string>().value(); };
  shop.Handle(Command<std::string, Empty>{"book", whole}, ignore);
  shop.Handle(Command<std::string, Empty>{"swap", none}, ignore);
  const auto blind_spots = [&] {
    const auto typed = MakeTypedMachine(Handlers(shop));
    return dynamic_cast<machine::ChangingProgram&>(*typed).DescribeBlindSpots(
        machine::kManifestVersion);
  };
  const std::vector<std::string> found = blind_spots();
  ASSERT_EQ(found.size(), 1u);
  EXPECT_TRUE(absl::StrContains(found[0], "the key function of 'swap'"));
  shop.Declare(SlotKey{kSeats, whole});
  EXPECT_TRUE(blind_spots().empty());
  shop.Declare(Table<std::string, int>{"rows"});
  EXPECT_EQ(blind_spots(), found);
  using Lite = adminpb::TopRow;
  shop.Handle(Command<Lite, Empty>{"trim", [](const Lite& row) { return row.name(); }},
              [](Transaction&, const Lite&) { return Empty(); });
  EXPECT_TRUE(absl::StrContains(blind_spots().back(), "the key function of 'trim'"));
}

TEST(ManifestFile, RefusesACursorThatCannotNoticeARestore) {
  Service shop = MakeShop();
  const auto problems = [&] {
    const auto typed = MakeTypedMachine(Handlers(shop));
    return dynamic_cast<machine::ChangingProgram&>(*typed).CheckManifest(kShopManifest).value();
  };
  ASSERT_EQ(problems().size(), 1u);
  EXPECT_TRUE(absl::StrContains(problems()[0], "the stream 'follow' can fail after a restore"));
  shop.IgnoreStoredType("follow");
  EXPECT_TRUE(problems().empty());
}

}  // namespace
}  // namespace lockstep::service
