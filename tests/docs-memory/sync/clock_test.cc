// A store whose clock is ahead of its hub's, and what asking for the hub's time costs.
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <utility>

#include "docs-memory/sync/mutants.h"
#include "framework/base/mutant_on.h"
#include "tests/docs-memory/store/device.h"
#include "tests/docs-memory/sync/small_hub.h"

namespace lockstep::docs {
namespace {

// Runs `body` on node 2, whose clock is ahead by `skew`.
void RunStore(sim::CalmUniverse& universe, Duration skew,
              const std::function<void(Fiber&, Store&, Syncer&)>& body) {
  universe.node(2).clock().StepWall(skew);
  universe.Run(2, [&](Fiber& fiber, runtime::Environment& environment) {
    auto rows = OpenSimulatedRows(fiber, environment, universe.node(2), "rows");
    CHECK_OK(rows.status());
    auto store = Store::Open(fiber, environment, **rows, StoreOptions());
    CHECK_OK(store.status());
    SyncOptions options = OptionsFor(false);
    options.timeout = Seconds(5);
    Syncer syncer(**store, environment, environment.network, options);
    body(fiber, **store, syncer);
  });
}

void InsertAndSync(Fiber& fiber, Store& store, Syncer& syncer, int id) {
  ASSERT_TRUE(Collection(store, "c").InsertOne(fiber, Document{{"_id", id}}).ok());
  EXPECT_EQ(syncer.Once(fiber).message(), "");
  EXPECT_EQ(store.state()->state.sync.queued, 0U);
}

// The first push of one change arrives 40 s late, when the hub's clock allows its revision. Pushes
// with another revision are lost until then. Returns under how many revisions the hub applied it.
size_t RevisionsAfterALatePush() {
  sim::CalmUniverse universe(2);
  std::set<Revision> applied;
  Revision late;
  SmallHub::Process arrive;
  MonoTime due;
  bool has_arrived = false;
  BootHub(universe, [&](Fiber& fiber, const PushRequest& push, const SmallHub::Process& process) {
    if (push.changes.empty()) return process(fiber);
    const Revision rev = push.changes[0].edit.head.rev;
    HubReply lost = Unavailable(absl::UnavailableError("no leader"));
    if (!arrive) {
      late = rev;
      arrive = process;
      due = fiber.now() + Seconds(40);
      return lost;
    }
    if (fiber.now() < due && rev != late) return lost;
    if (fiber.now() >= due && !std::exchange(has_arrived, true) && arrive(fiber).status == 200)
      applied.insert(late);
    HubReply reply = process(fiber);
    if (reply.status == 200) applied.insert(rev);
    return reply;
  });
  RunStore(universe, Seconds(150), [](Fiber& fiber, Store& store, Syncer& syncer) {
    ASSERT_TRUE(Collection(store, "c").InsertOne(fiber, Document{{"_id", 1}}).ok());
    for (const MonoTime end = fiber.now() + Seconds(60); fiber.now() < end;) {
      syncer.Once(fiber).IgnoreError();
      fiber.SleepFor(Seconds(1));
    }
    EXPECT_EQ(store.state()->state.sync.queued, 0U);
  });
  return applied.size();
}

TEST(SyncClock, ALatePushIsNotAppliedBesideItsRestampedCopy) {
  EXPECT_EQ(RevisionsAfterALatePush(), 1U);
  mutant::Plant(mutant::kM419RestampRacesWithOldPush);
  EXPECT_EQ(RevisionsAfterALatePush(), 2U);
  mutant::Plant(mutant::Id::kNone);
}

TEST(SyncClock, TheHubsTimeIsAskedOnlyWhenTheLastOneIsTooOld) {
  sim::CalmUniverse universe(2);
  int questions = 0;
  BootHub(universe, [&](Fiber& fiber, const PushRequest& push, const SmallHub::Process& process) {
    // A report has no changes either, but names the epoch.
    questions += push.changes.empty() && push.epoch == 0 ? 1 : 0;
    return process(fiber);
  });
  RunStore(universe, Seconds(0), [&](Fiber& fiber, Store& store, Syncer& syncer) {
    const auto pass = [&](Duration time) {
      for (const uint32_t node : {1, 2}) universe.node(node).clock().StepWall(time);
    };
    EXPECT_EQ(syncer.Once(fiber).message(), "");
    EXPECT_EQ(questions, 0) << "nothing was queued";
    for (int id = 0; id < 3; ++id) {
      pass(Seconds(100));
      InsertAndSync(fiber, store, syncer, id);
    }
    EXPECT_EQ(questions, 1);
    pass(Seconds(130));
    InsertAndSync(fiber, store, syncer, 3);
    EXPECT_EQ(questions, 2);
    EXPECT_EQ(store.state()->state.sync.clock_offset_ms, 0);
  });
}

TEST(SyncClock, AStoreFollowsAHubWhoseTimeWentBack) {
  sim::CalmUniverse universe(2);
  int refusals = 0;
  BootHub(universe, [&](Fiber& fiber, const PushRequest&, const SmallHub::Process& process) {
    HubReply reply = process(fiber);
    refusals += CodeIn(reply) == "E_CLOCK_SKEW" ? 1 : 0;
    return reply;
  });
  RunStore(universe, Seconds(0), [&](Fiber& fiber, Store& store, Syncer& syncer) {
    InsertAndSync(fiber, store, syncer, 1);
    universe.node(2).clock().StepWall(Seconds(100));
    universe.node(1).clock().StepWall(Seconds(-100));
    InsertAndSync(fiber, store, syncer, 2);
  });
  EXPECT_EQ(refusals, 1);
}

TEST(SyncRate, OneSyncWaitsForItsTokensRateButNotForEver) {
  sim::CalmUniverse universe(2);
  MonoTime allowed_at;
  Duration interval = Seconds(1);
  BootHub(universe, [&](Fiber& fiber, const PushRequest&, const SmallHub::Process& process) {
    if (fiber.now() < allowed_at) return Fail(429, "E_RATE", "the token's rate is used up", true);
    allowed_at = fiber.now() + interval;
    return process(fiber);
  });
  RunStore(universe, Seconds(0), [&](Fiber& fiber, Store& store, Syncer& syncer) {
    InsertAndSync(fiber, store, syncer, 1);
    interval = Seconds(3600);
    InsertAndSync(fiber, store, syncer, 2);
    ASSERT_TRUE(Collection(store, "c").InsertOne(fiber, Document{{"_id", 3}}).ok());
    EXPECT_EQ(CodeOf(syncer.Once(fiber)), "E_RATE");
  });
}

}  // namespace
}  // namespace lockstep::docs
