// Text indexes of another analyzer. tests/e2e/released_data.py has those of real releases.
#include <string>
#include <vector>

#include "docs-memory/store/text_rows.h"
#include "tests/docs-memory/store/checked_store.h"

namespace lockstep::docs {
namespace {

constexpr char kMigratedSearch[] = R"({"$text": {"$search": "api w7*"}})";

// Enough rows for several steps of clearing and of adding.
void FillForMigration(Fiber& fiber, Store& store) {
  std::vector<Document> documents;
  for (int id = 0; id < 24; ++id) {
    std::string text = id % 5 == 0 ? "MY_API_KEY" : "";
    for (int word = 0; word < 500; ++word) text += " w" + std::to_string(id + word);
    documents.push_back({{"_id", id}, {"t", text}});
  }
  CHECK_OK(Collection(store, "c").CreateIndex(fiber, {{"$**", "text"}}));
  CHECK_OK(Collection(store, "c").InsertMany(fiber, documents).status());
}

void MakeOutdated(Fiber& fiber, machine::OrderedStore& rows) {
  const auto group = rows.Group(kStoreGroup);
  auto change = group->Begin();
  change->Put(machine::Column::kIndex, IndexPrefix(2) + "s", BigEndian64(24) + BigEndian64(99));
  change->Put(machine::Column::kIndex, IndexPrefix(2) + "wzz_old" + '\0' + KeyOf(Value(0)),
              BigEndian32(1) + BigEndian32(1));
  change->Delete(machine::Column::kSystem, kRowsFormatKey);
  CHECK_OK(group->Commit(fiber, std::move(change)));
}

bool IsMigrated(Fiber& fiber, const ReadState& state) {
  return IsTextIndexCurrent(fiber, *state.view, state.catalog->Find("c")->indexes[0]).value();
}

class OutdatedTextIndex : public CheckedStore {
 protected:
  // Returns the number of reads that an open with a whole migration takes.
  int Migrate(int failing_read = 0) {
    MakeOutdated(fiber(), memory_);
    rows_.reads = 0;
    rows_.failing_read = failing_read;
    CHECK_OK(Reopen());
    rows_.failing_read = 0;
    return rows_.reads;
  }
};

TEST_F(OutdatedTextIndex, AnswersAlikeUntilAnOpenFinishesTheRebuild) {
  Live([&] {
    FillForMigration(fiber(), *store_);
    AwaitIndexes();
    const RowMap built = Rows(Column::kIndex);
    const std::string ranked = Ids(kMigratedSearch);
    const int reads = Migrate();
    for (const int failing : {50, reads - 500, reads - 30, reads - 3}) {
      Migrate(failing);
      EXPECT_FALSE(IsMigrated(fiber(), state()));
      EXPECT_EQ(Ids(kMigratedSearch), ranked);
      rows_.reads = 0;
      CHECK_OK(Reopen());
      EXPECT_TRUE(Rows(Column::kIndex) == built) << failing;
    }
    EXPECT_LT(rows_.reads, 40) << "the last rebuild did not resume";
    EXPECT_EQ(Rows(Column::kSystem).at(kRowsFormatKey), "2");

    Migrate(reads - 3);
    Set(0, R"({"t": "written meanwhile"})");
    Delete(1);
    CHECK_OK(Reopen());
    EXPECT_TRUE(IsMigrated(fiber(), state()));
    EXPECT_EQ(Ids(R"({"$text": {"$search": "meanwhile"}})"), "0");
    Verify();
  });
}

TEST(OutdatedTextIndexOnDisk, SurvivesPowerLossesWithAnUnflushedLog) {
  Device device;
  sim::CalmUniverse& universe = device.universe;
  device.Live([](Fiber& fiber, Store& store) {
    FillForMigration(fiber, store);
    CHECK_OK(store.RenewLog(fiber));
    CHECK_OK(
        Collection(store, "c").ReplaceOne(fiber, {{"_id", 0}}, {{"t", "onlyInTheLog"}}).status());
  });
  device.LosePower();
  universe.Run(1, [&](Fiber& fiber, runtime::Environment& environment) {
    const auto rows =
        OpenSimulatedRows(fiber, environment, universe.node(1), "rows", nullptr).value();
    MakeOutdated(fiber, *rows);
    CHECK_OK(rows->Flush(fiber));
  });
  bool has_opened = false;
  for (int64_t us = 0; !has_opened; us += 300) {
    ASSERT_LT(us, 100'000);
    universe.Boot(1, [&](Fiber& fiber, runtime::Environment& environment) {
      const auto rows = OpenSimulatedRows(fiber, environment, universe.node(1), "rows", nullptr);
      has_opened = rows.ok() && Store::Open(fiber, environment, **rows, {}).ok();
    });
    universe.world.RunFor(Microseconds(us));
    device.LosePower();
    universe.world.RunFor(Milliseconds(1));
  }
  device.Live([](Fiber& fiber, Store& store) {
    EXPECT_TRUE(IsMigrated(fiber, *store.state()));
    EXPECT_EQ(VerifyStore(fiber, *store.state()), absl::OkStatus());
    EXPECT_EQ(IdsOf(fiber, store, R"({"$text": {"$search": "log"}})"), "0");
  });
  EXPECT_EQ(device.opened, absl::OkStatus());
}

}  // namespace
}  // namespace lockstep::docs
