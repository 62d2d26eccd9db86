#include "kv/state/mvcc/value_layout.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "tests/kv/state/test_kv.h"
#include "workloads/kv/counting_store.h"

namespace lockstep::kv {
namespace {

class ValueLayoutTest : public testing::Test {
 protected:
  static std::string KeyAt(int i) { return "k" + std::to_string(10'000 + i); }
  static etcdserverpb::RangeRequest Everything() {
    etcdserverpb::RangeRequest request;
    request.set_key("k");
    request.set_range_end("l");
    return request;
  }
  void Fill(int keys, size_t bytes) {
    for (int i = 0; i < keys; ++i) kv_.Put(KeyAt(i), KeyAt(i) + std::string(bytes, 'v'));
  }
  void Upgrade() {
    kv_.machine.InFiber([&](Fiber& fiber) {
      MachineOnMap::Context context(store_);
      CHECK_OK(
          kv_.machine.machine().MigrateToMachineVersion(fiber, kSeparateValuesVersion, context));
    });
  }
  std::string RowOf(const std::string& key) const {
    return store_.rows(machine::Column::kPrimary).at(PrimaryKey(key));
  }
  absl::StatusOr<int> ReadsOf(const etcdserverpb::RangeRequest& request) {
    const CountingStore counted(store_);
    absl::Status status;
    kv_.machine.InFiber([&](Fiber& fiber) {
      status =
          KvMachine().Query(fiber, EncodeCommand(CommandKind::kRange, request), counted).status();
    });
    if (!status.ok()) return status;
    return counted.reads();
  }

  TestKv kv_;
  MapStore& store_ = kv_.machine.store();
};

TEST_F(ValueLayoutTest, OnlyVersionTwoSeparatesValuesAbove512Bytes) {
  kv_.Put("old", std::string(513, 'v'));
  EXPECT_GT(RowOf("old").size(), 513U);
  Upgrade();
  kv_.Put("small", std::string(512, 'v'));
  kv_.Txn(MakeTxn({PutOp("new", std::string(513, 'v'))}));
  EXPECT_GT(RowOf("small").size(), 512U);
  EXPECT_EQ(RowOf("old"), std::string("\x10\2\0\0\1\0\0\x81\4", 9));
  EXPECT_EQ(RowOf("new").size(), 9U);
  EXPECT_FALSE(DecodeNewest(RowOf("new") + "x").ok());
  EXPECT_FALSE(DecodeNewest(RowOf("new").substr(0, 7) + '\0').ok());
}

TEST_F(ValueLayoutTest, MigrationResumesAfterEachChunkAndChangesNoAnswer) {
  Fill(2500, 1);
  Fill(200, 10'000);
  const auto answers = [&] {
    return kv_.Range(Everything()).response.SerializeAsString() +
           kv_.machine.Query(EncodeCommand(CommandKind::kHashKv, ""));
  };
  const std::string before = answers();
  Upgrade();
  int chunks = 1;
  for (; kv_.machine.machine().layout().is_migrating() && chunks < 99; ++chunks) {
    kv_.machine.Load();
    // A physical compaction does not wait for the migration.
    EXPECT_EQ(kv_.machine.Apply(EncodeCommand(CommandKind::kSweep, "")), std::string(1, '\0'));
    EXPECT_TRUE(answers() == before);
    EXPECT_EQ(kv_.machine.CheckInvariants(), absl::OkStatus());
  }
  EXPECT_EQ(chunks, 6);  // three end by bytes, two by keys
}

TEST_F(ValueLayoutTest, ARangeReadsOnlyTheValuesThatItMayReturn) {
  Fill(300, 600);
  std::vector requests(5, Everything());
  requests[1].set_keys_only(true);
  requests[2].set_min_mod_revision(300);
  requests[3].set_count_only(true);
  requests[4].set_limit(250);  // both layouts walk all keys, so only the lookups differ
  std::vector<int> lookups(requests.size());
  for (size_t i = 0; i < requests.size(); ++i) lookups[i] -= ReadsOf(requests[i]).value();
  Upgrade();
  for (size_t i = 0; i < requests.size(); ++i) lookups[i] += ReadsOf(requests[i]).value();
  EXPECT_EQ(lookups, (std::vector{300, 0, 2, 0, 251}));
}

TEST_F(ValueLayoutTest, AMissingValueIsAnError) {
  Upgrade();
  Fill(3, 600);
  store_.Delete(machine::Column::kIndex, RevisionKey({3, 0}));
  EXPECT_TRUE(absl::IsDataLoss(ReadsOf(Everything()).status()));
  EXPECT_TRUE(absl::IsDataLoss(ReadsOf(RangeOp(KeyAt(1)).request_range()).status()));
}

TEST_F(ValueLayoutTest, TheInvariantFindsRowsOfTheWrongLayout) {
  Fill(2, 600);
  const std::string old_row = RowOf(KeyAt(0));
  Upgrade();
  store_.Put(machine::Column::kPrimary, PrimaryKey(KeyAt(0)), old_row);
  EXPECT_NE(kv_.machine.CheckInvariants().message().find("stored twice"), std::string::npos);
  store_.Delete(machine::Column::kPrimary, kValueLayoutKey);
  EXPECT_NE(kv_.machine.CheckInvariants().message().find("older members"), std::string::npos);
}

}  // namespace
}  // namespace lockstep::kv
