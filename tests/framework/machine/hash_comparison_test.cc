// Digests, histories and the search for the first difference, without nodes.
#include "framework/replica/hash_comparison.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "framework/replica/digesting_transaction.h"
#include "framework/store/memory_store.h"

namespace lockstep::replica {
namespace {

using Writes = std::vector<std::pair<std::string, std::string>>;

// The value "-" deletes the key, and "..END" a range.
EntryDigest DigestOf(const Writes& writes) {
  store::MemoryStore store;
  const auto group = store.Group(GroupId(1));
  const auto below = group->Begin();
  DigestingTransaction digesting;
  digesting.BeginEntry(*below);
  for (const auto& [key, value] : writes) {
    if (value == "-") {
      digesting.Delete(machine::Column::kPrimary, key);
    } else if (value.starts_with("..")) {
      digesting.DeleteRange(machine::Column::kPrimary, key, value.substr(2));
    } else {
      digesting.Put(machine::Column::kPrimary, key, value);
    }
  }
  return digesting.FinishEntry("", false);
}

TEST(EntryDigests, OnlyTheLastWriteOfEachKeyCountsInAnyOrder) {
  for (const int count : {3, 5000, 8192, 20000}) {
    Writes writes;
    for (int i = 0; i < count; ++i) writes.emplace_back(std::to_string(i), "v");
    const EntryDigest plain = DigestOf(writes);
    writes.emplace_back("1", "other");
    EXPECT_FALSE(plain.Matches(DigestOf(writes)));
    std::reverse(writes.begin(), writes.end());
    EXPECT_TRUE(plain.Matches(DigestOf(writes)));
  }
}

TEST(EntryDigests, EveryKindOfWriteDiffersAndItsKeyIsNamed) {
  const std::vector<Writes> kinds = {
      {}, {{"k\n", ""}}, {{"k\n", "-"}}, {{"k\n", "..l"}}, {{"k\n", "..m"}}};
  for (const Writes& one : kinds) {
    for (const Writes& other : kinds) {
      EXPECT_EQ(DigestOf(one).Matches(DigestOf(other)), one == other);
      EXPECT_EQ(DifferingKey(DigestOf(one).keys, DigestOf(other).keys),
                one == other ? "" : R"(key "k\n" of column 1)");
    }
  }
}

class HashComparisons : public testing::Test {
 protected:
  void Apply(uint64_t entries, uint64_t differing) {
    const EntryDigest right = DigestOf({{"k", "right"}});
    const EntryDigest wrong = DigestOf({{"k", "wrong"}});
    for (uint64_t index = 1; index <= entries; ++index) {
      ours_.Add(right);
      theirs_.Add(index == differing ? wrong : right);
    }
  }
  // Each side answers while it learns something. Returns the number of round trips.
  int Exchange() {
    int trips = 1;
    while (here_.Take(there_.MakeReport()) && there_.Take(here_.MakeReport())) ++trips;
    return trips;
  }

  HashHistory ours_;
  HashHistory theirs_;
  HashComparison here_{ours_};
  HashComparison there_{theirs_};
};

TEST_F(HashComparisons, AFewRoundTripsFindOneEntryAmongMany) {
  Apply(200'000, 123'457);
  EXPECT_LE(Exchange(), 4);
  for (const HashComparison* side : {&here_, &there_}) {
    EXPECT_EQ(side->differs_at(), raft::Index(123'457));
    EXPECT_EQ(side->finding(), R"(key "k" of column 1 differs)");
  }
}

TEST_F(HashComparisons, AForgottenEntryGivesAnUpperBound) {
  Apply(10'000, 5);
  theirs_.Trim(raft::Index(9000), 0);
  EXPECT_GT(theirs_.oldest(), raft::Index(8000));
  Exchange();
  EXPECT_EQ(here_.differs_at(), theirs_.oldest());
  EXPECT_FALSE(here_.is_exact());
  EXPECT_EQ(here_.finding(), "the writes differ");
}

TEST_F(HashComparisons, AReplicaThatAlwaysLagsStillCompares) {
  for (int i = 0; i < 10; ++i) {
    theirs_.Add(DigestOf({{"k", "right"}}));
    if (i >= 5) ours_.Add(DigestOf({{"k", "wrong"}}));
    here_.Take(there_.MakeReport());
  }
  EXPECT_EQ(here_.differs_at(), raft::Index(1));
}

}  // namespace
}  // namespace lockstep::replica
