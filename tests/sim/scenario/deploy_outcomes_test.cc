// What a user's simulation adds around deploys, restores and outside calls, and what it excuses.
#include <gmock/gmock.h>

#include <cstdint>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "lockstep/module.h"
#include "lockstep/service.h"
#include "lockstep/simulation.h"

namespace lockstep::depot {
namespace {

using testing::AllOf;
using testing::HasSubstr;

enum class Flaw : uint8_t {
  kNone,
  kForgetsVersion,
  kShortIndex,
  kShortMessageId,
  kIgnoresSecondCall,
  kSwapsCalls,
  kThrowsOnDoubt
};

constexpr Command<uint64_t, Empty> kStore{"store"};
constexpr Query<uint64_t, Empty> kAwait{"await"};
constexpr Table<uint64_t, uint64_t> kParcels{"parcels"};
constexpr Table<uint64_t, uint64_t> kLabels{"labels"};
constexpr Outbox<uint64_t> kShip{"ship"};
constexpr Timer<uint64_t> kSweep{"sweep"};

uint32_t Narrowed(uint64_t number) {
  if (number > UINT32_MAX) throw std::out_of_range("the number needs 64 bits");
  return static_cast<uint32_t>(number);
}

absl::Status Ship(Flaw flaw, Delivery& delivery, uint64_t parcel) {
  const auto post = [&](const std::string& path, const std::string& body) {
    absl::Status sent = delivery.Post("http://carrier/" + path, body);
    if (flaw == Flaw::kThrowsOnDoubt && absl::IsFailedPrecondition(sent))
      throw std::logic_error("unexpected status");
    return sent;
  };
  if (flaw == Flaw::kSwapsCalls || flaw == Flaw::kThrowsOnDoubt) {
    // From the second attempt on, a new call to the same path comes first.
    if (delivery.failures > 0) post("rpc", R"({"login":1})").IgnoreError();
    return post("rpc", R"({"book":1})");
  }
  absl::Status booked = post("book", std::to_string(parcel));
  if (!booked.ok()) return booked;
  const absl::Status confirmed = post("confirm", std::to_string(parcel));
  return flaw == Flaw::kIgnoresSecondCall ? absl::OkStatus() : confirmed;
}

Service Depot(Flaw flaw, uint32_t version = 1) {
  Service depot("depot", version);
  depot.Handle(kStore, [flaw](Transaction& tx, uint64_t parcel) {
    if (flaw == Flaw::kShortIndex) Narrowed(tx.index());
    kParcels.Put(tx, parcel, flaw == Flaw::kForgetsVersion ? 2 : 1);
    const uint64_t id = kShip.Send(tx, parcel);
    if (flaw == Flaw::kShortMessageId) Narrowed(id);
    return Empty();
  });
  depot.Handle(
      kShip, [flaw](Delivery& delivery, uint64_t parcel) { return Ship(flaw, delivery, parcel); });
  for (uint32_t since = 2; since <= version; ++since) {
    depot.Handle(
        Backfill{kParcels},
        [since](Transaction& tx, uint64_t parcel, uint64_t) { kLabels.Put(tx, parcel, since); },
        Service::Since{since});
  }
  return depot;
}

Operation Store(Turn& turn) { return kStore(turn.id()); }

void AddCarrier(Scenario& scenario) {
  auto& unconfirmed = scenario.Make<std::map<std::string, bool>>();  // by parcel
  scenario.AddHttpHost("carrier:80", [&](const edge::HttpRequest& request) {
    if (request.target == "/book") unconfirmed.try_emplace(request.body, true);
    if (request.target == "/confirm") unconfirmed[request.body] = false;
    return 200;
  });
  scenario.Eventually([&] {
    for (const auto& [parcel, is_open] : unconfirmed) {
      if (is_open) return absl::InternalError("the parcel " + parcel + " was not confirmed");
    }
    return absl::OkStatus();
  });
}

Simulation DepotWith(Flaw flaw, uint32_t version = 1) {
  return Simulation(Depot(flaw, version), Store).Setup(AddCarrier).Tune([](auto& options) {
    options.operations_per_second = 10;
  });
}

// Of a run in which one client stores one parcel.
std::string VerdictOfOneParcel(const Simulation& simulation, const std::string& faults = "") {
  const sim::Tape tape = *sim::Tape::Parse("tape 2\nseed 1\nclient.turn 0 0 1\n" + faults);
  const auto violation = sim::RunSeed(1, simulation, &tape).violation;
  return violation ? violation->oracle + ": " + violation->verdict : "passed";
}

TEST(Depot, AForgottenVersionIsNamedWithItsWayOut) {
  EXPECT_THAT(VerdictOfOneParcel(DepotWith(Flaw::kForgetsVersion).UpgradeFrom(Depot(Flaw::kNone))),
              AllOf(HasSubstr("deterministic apply: the old and the new program"),
                    HasSubstr("parcels 1000 = 2"), HasSubstr("under a new version")));
}

SIM_TEST(Depot, ANewBuildNeedsNoVersion, 6,
         DepotWith(Flaw::kNone)
             .UpgradeFrom(Depot(Flaw::kNone))
             .Expect({"builds.outcome_confirmed"})
             .Expect({"builds.group_build_changed"}))

void MigrateSingleRows(sim::RunOptions& options) {
  options.operations_per_second = 30;
  options.on_world = [](sim::World& world) { world.draws().FixLimit("service.backfill_rows", 1); };
}

SIM_TEST(Depot, ALongJumpIsRefusedAndThenMadeInSteps, 6,
         DepotWith(Flaw::kNone, 3)
             .UpgradeFrom(Depot(Flaw::kNone))
             .Tune(MigrateSingleRows)
             .Expect({"service.long_jump_refused"}))

constexpr auto kNumberOf = [](const uint64_t& parcel, const uint64_t&) {
  return std::tuple(parcel);
};
constexpr SecondaryIndex kByNumber{kParcels, "by-number", kNumberOf};
constexpr Query<uint64_t, bool> kHasParcel{"has-parcel"};

Simulation AddedIndex() {
  Service depot = Depot(Flaw::kNone, 2);
  depot.Declare(kByNumber, Service::Since{2});
  depot.Handle(
      kHasParcel,
      [](View& view, uint64_t parcel) { return kByNumber.Find(view, {parcel}).has_value(); },
      Service::Since{2});
  const auto generate = [](Turn& turn) -> Operation {
    const uint64_t parcel = turn.Below(40);
    if (turn.Below(2) == 0) return kHasParcel(parcel);
    return kStore(parcel);
  };
  return Simulation(depot, generate).UpgradeFrom(Depot(Flaw::kNone)).Setup(AddCarrier);
}

SIM_TEST(Depot, AnIndexIsReadInItsBuild, 12,
         AddedIndex().Expect({"outcome.the upgrade to version 2: a read of an index in its build"}))

TEST(Depot, IndexesAndMessageIdsJumpAtARestore) {
  EXPECT_EQ(VerdictOfOneParcel(DepotWith(Flaw::kNone)), "passed");
  for (const Flaw flaw : {Flaw::kShortIndex, Flaw::kShortMessageId}) {
    EXPECT_THAT(VerdictOfOneParcel(DepotWith(flaw)),
                AllOf(HasSubstr("needs 64 bits"), HasSubstr("this happens if a restore")));
  }
}

TEST(Depot, TheTapeSaysWhichCallIsRefused) {
  const std::string first = "outbox.refusals 0 0 2\n";
  const std::string second = first + "outbox.refused_call 0 0 1\n";
  EXPECT_EQ(VerdictOfOneParcel(DepotWith(Flaw::kNone), second), "passed");
  EXPECT_EQ(VerdictOfOneParcel(DepotWith(Flaw::kIgnoresSecondCall), first), "passed");
  EXPECT_THAT(VerdictOfOneParcel(DepotWith(Flaw::kIgnoresSecondCall), second),
              HasSubstr("1000 was not confirmed"));
}

SIM_TEST(Depot, ALaterCallIsRefused, 4,
         DepotWith(Flaw::kNone).Expect({"simulation.later_call_refused"}))

TEST(Depot, AKeyInDoubtIsNamedWithItsWayOut) {
  const std::string refusal = "outbox.refusals 0 0 1\n";
  EXPECT_THAT(VerdictOfOneParcel(DepotWith(Flaw::kSwapsCalls), refusal),
              AllOf(HasSubstr("delivery: "), HasSubstr("is in doubt, so name the keys")));
  EXPECT_THAT(VerdictOfOneParcel(DepotWith(Flaw::kThrowsOnDoubt), refusal),
              AllOf(HasSubstr("unexpected status"), HasSubstr("is in doubt, so name the keys")));
}

// Its calls wait for an hour, and its receiver does not exist.
Service Restless(Duration period) {
  Service depot = Depot(Flaw::kNone);
  depot.Handle(kSweep, [](Transaction& tx, uint64_t) { kLabels.Put(tx, 0, tx.index()); });
  depot.Handle(kFirstStart, [period](Transaction& tx) { kSweep.Set(tx, 0, {.every = period}); });
  depot.Handle(kAwait, [](View& view, uint64_t) {
    view.WaitFor("nothing", Seconds(3600));
    return Empty();
  });
  return depot;
}

Simulation RestlessWith(Duration period) {
  const auto generate = [](Turn& turn) -> Operation {
    if (turn.Below(2) == 0) return kAwait(0);
    return Store(turn);
  };
  return Simulation(Restless(period), generate).Setup([](Scenario& scenario) {
    scenario.AllowUndeliveredMessages();
  });
}

SIM_TEST(Depot, IsTimedAndComesToRest, 6, RestlessWith(Seconds(2)).Expect({"outage.timed"}))
SIM_TEST(Depot, NeedsNoRestWithAFastTimer, 2,
         RestlessWith(Milliseconds(10)).Expect({"exemption.service_never_rests"}))

// Its own port keeps each connection, to push news later.
struct Broadcaster final : Service {
  Broadcaster() : Service(Depot(Flaw::kNone)) {}

  void Configure(replica::NodeOptions& options) const override {
    Service::Configure(options);
    const std::string port = options.client_listen.empty() ? "" : options.client_listen.front();
    AddTask(options, [address = port + "0"](Fiber& fiber, const Group&, auto& environment) {
      const auto listener = environment.network.Listen(address).value();
      std::vector<std::unique_ptr<runtime::Stream>> subscribers;
      for (;;) {
        if (auto stream = listener->Accept(fiber); stream.ok())
          subscribers.push_back(*std::move(stream));
      }
    });
  }
};

Operation SubscribeAndStore(Turn& turn) {
  const MonoTime deadline = turn.fiber().now() + Seconds(1);
  turn.environment().network.Dial(turn.fiber(), "n1:23790", deadline).IgnoreError();
  return Store(turn);
}

SIM_TEST(Depot, MayKeepTheConnectionsOfItsOwnProtocol, 2,
         Simulation(Broadcaster(), SubscribeAndStore)
             .Setup(AddCarrier)
             .Expect({"exemption.own_connections"}))

}  // namespace
}  // namespace lockstep::depot
