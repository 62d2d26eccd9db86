// Rows that the machine never writes: the check of invariants names them, and reads refuse them.
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/check.h"
#include "kv/state/lease/lease_rows.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "tests/kv/state/lessor_testing.h"

namespace lockstep::kv {
namespace {

using machine::Column;
using std::string_literals::operator""s;

class DamagedStoreTest : public LessorTest {
 protected:
  // Revisions 2 and 3 put a, 4 puts b, 5 deletes it, and 6 puts c with lease 7.
  DamagedStoreTest() {
    Grant(7, 10);
    for (const char* key : {"a", "a", "b"}) kv_.Put(key, "v");
    kv_.Delete("b");
    PutWith("c", 7);
    store_ = kv_.machine.store();
  }
  Change ChangeAt(int64_t main) {
    return DecodeChange(kv_.machine.store().rows(Column::kIndex).at(RevisionKey({main, 0})),
                        {main, 0})
        .value();
  }
  void Edit(int64_t main, void (*edit)(Change&)) {
    Change change = ChangeAt(main);
    edit(change);
    store_.Put(Column::kIndex, RevisionKey({main, 0}), EncodeChange(change, {main, 0}));
  }
  void Lose(int64_t main) { store_.Delete(Column::kIndex, RevisionKey({main, 0})); }
  void SweptTo(int64_t main) { store_.Put(Column::kPrimary, kSweepKey, RevisionKey({main, 0})); }
  // So many changes of the revision before `main`.
  static std::string Older(int64_t main, int64_t count) {
    std::string list;
    for (int64_t sub = 0; sub < count; ++sub) {
      list = PrependOlder(sub + 1 == count ? Revision{main, 0} : Revision{main - 1, sub + 1},
                          {main - 1, sub}, list);
    }
    return list;
  }
  void SetOlderOfA(size_t claimed, int64_t count) {
    store_.Put(Column::kPrimary, PrimaryKey("a"),
               EncodeNewest({ChangeAt(3).record, claimed, Older(3, count)}));
  }
  void PutBlock(const char* key, int64_t place, int64_t newest, int64_t older = 1) {
    store_.Put(Column::kHistory, HistoryKey(key, {place, 0}),
               EncodeBlock({newest, 0}, Older(newest, older)));
  }
  // The error up to its details, or "". Undoes the damage.
  std::string ErrorOf(const std::function<absl::Status(Fiber&)>& work) {
    std::string text;
    kv_.machine.InFiber([&](Fiber& fiber) { text = std::string(work(fiber).message()); });
    store_ = kv_.machine.store();
    return text.substr(0, text.find(':'));
  }
  std::string Check() {
    return ErrorOf([&](Fiber& fiber) { return KvMachine().CheckInvariants(fiber, store_); });
  }
  std::string Load() {
    return ErrorOf([&](Fiber& fiber) { return KvMachine().Load(fiber, store_); });
  }
  std::string LoadWith(Column column, std::string_view key, std::string_view value) {
    store_.Put(column, key, value);
    return Load();
  }
  std::string Read(const char* key, int64_t revision) {
    const std::string query =
        EncodeCommand(CommandKind::kRange, RangeOp(key, revision).request_range());
    return ErrorOf([&](Fiber& fiber) { return KvMachine().Query(fiber, query, store_).status(); });
  }

  MapStore store_;
};

TEST_F(DamagedStoreTest, TheCheckNamesAnImpossibleChange) {
  WriteHead({5, kNeverCompacted, 0}, store_);
  EXPECT_EQ(Check(), "the future");
  Edit(2, [](Change& one) { one.record.version = 0; });
  EXPECT_EQ(Check(), "an impossible version");
  Edit(2, [](Change& one) { one.record.create = 1; });
  EXPECT_EQ(Check(), "an impossible version");
  // The key's age is -1.
  store_.Put(Column::kIndex, RevisionKey({2, 0}), "\0"s + std::string(9, '\xFF') + "\1\1\1a");
  EXPECT_EQ(Check(), "an impossible version");
  Edit(5, [](Change& one) { one.previous.reset(); });
  EXPECT_EQ(Check(), "a tombstone of nothing");
  Edit(5, [](Change& one) { one.block.reset(); });
  EXPECT_EQ(Check(), "a tombstone of nothing");
  Edit(2, [](Change& one) { one.key = "b"; });
  EXPECT_EQ(Check(), "another key's version");
  Edit(3, [](Change& one) { one.previous = Revision{1, 0}; });
  EXPECT_EQ(Check(), "a wrong predecessor");
}

TEST_F(DamagedStoreTest, TheCheckComparesAKeyWithItsChanges) {
  Lose(3);
  EXPECT_EQ(Check(), "a newest version that no change made");
  const std::vector<void (*)(Change&)> edits = {
      [](Change& one) { one.key = "b"; }, [](Change& one) { ++one.record.create; },
      [](Change& one) { ++one.record.version; }, [](Change& one) { ++one.record.lease; },
      [](Change& one) { one.record.value = "w"; }};
  for (const auto edit : edits) {
    Edit(3, edit);
    EXPECT_EQ(Check(), "a newest version that is not its change's");
  }
  SetOlderOfA(2, 1);
  EXPECT_EQ(Check(), "a wrong number of older versions");
  SetOlderOfA(kOlderMax, kOlderMax);
  EXPECT_EQ(Check(), "a wrong number of older versions");
  SetOlderOfA(0, 0);
  EXPECT_EQ(Check(), "a change that its key does not know");
  store_.Delete(Column::kPrimary, PrimaryKey("a"));
  EXPECT_EQ(Check(), "a change that its key does not know");
  store_.Delete(Column::kPrimary, PrimaryKey("a"));
  PutBlock("a", 2, 3);
  EXPECT_EQ(Check(), "deleted without a trace");
}

TEST_F(DamagedStoreTest, TheCheckNamesWrongBlocksAndWrongSweeps) {
  PutBlock("b", 3, 5);
  EXPECT_EQ(Check(), "misplaced");
  PutBlock("b", 4, 5, kOlderMax + 1);
  EXPECT_EQ(Check(), "too long");
  PutBlock("a", 2, 3);
  EXPECT_EQ(Check(), "known twice");
  Edit(3, [](Change& one) { one.block = Revision{2, 0}; });
  EXPECT_EQ(Check(), "a missing block");
  SweptTo(3);
  PutBlock("a", 0, 1);
  EXPECT_EQ(Check(), "a block that no change wrote");
  SweptTo(3);
  PutBlock("a", 0, 1);
  Edit(2, [](Change& one) { one.block = Revision{0, 0}; });
  EXPECT_EQ(Check(), "an unswept block");
  SweptTo(2);
  Lose(2);
  EXPECT_EQ(Check(), "a missing version");
  SweptTo(4);
  EXPECT_EQ(Check(), "an unswept version");
  SweptTo(6);
  EXPECT_EQ(Check(), "unswept tombstone");
}

TEST_F(DamagedStoreTest, TheCheckComparesLeasesAndAlarmsWithKeys) {
  AttachKey(7, "a", store_);
  EXPECT_EQ(Check(), "a key without its lease");
  AttachKey(7, "", store_);
  EXPECT_EQ(Check(), "a malformed row of a lease");
  DetachKey(7, "c", store_);
  EXPECT_EQ(Check(), "a key that its lease does not know");
  store_.Delete(Column::kPrimary, PrimaryKey("c"));
  EXPECT_EQ(Check(), "a key without its lease");
  DeleteLeaseRow(7, store_);
  WriteHead({6, kNeverCompacted, kNeverLeased}, store_);
  EXPECT_EQ(Check(), "a lease that does not exist");
  PutLeaseUntil(5, 5, store_);
  EXPECT_EQ(Check(), "ticks that are not those that leases count from");
  store_.Put(Column::kPrimary, "\0alarm\1member 1"s, "5");
  EXPECT_EQ(Check(),
            "'c' was put at revision 6 although an alarm of type 1 was raised at revision 5");
}

TEST_F(DamagedStoreTest, TheCheckOfAlarmsSurvivesAHeadThatSkipsItsOwnRevision) {
  WriteHead({.revision = 6, .gap = {5, 7}}, store_);
  store_.Put(Column::kPrimary, "\0alarm\1member 1"s, "6");
  EXPECT_EQ(Check(), "the newest revision cannot be read");
}

TEST_F(DamagedStoreTest, ALoadRefusesMalformedRows) {
  constexpr Column kPrimary = Column::kPrimary;
  EXPECT_EQ(LoadWith(kPrimary, kHeadKey, std::string(17, '\1')), "malformed head of the key space");
  EXPECT_EQ(LoadWith(kPrimary, kHeadKey, std::string(16, '\0')),
            "impossible head of the key space");
  EXPECT_EQ(LoadWith(kPrimary, kHeadKey, "1111111122222222"), "impossible head of the key space");
  EXPECT_EQ(LoadWith(kPrimary, kSweepKey, std::string(13, 'x')),
            "malformed key in the order of changes");
  EXPECT_EQ(LoadWith(kPrimary, "\0alarm\1member 1"s, "x"), "a malformed alarm row");
  EXPECT_EQ(LoadWith(kPrimary, "\0hashes"s, "\xFF"), "malformed reports of hashes");
  EXPECT_EQ(LoadWith(kPrimary, "\0auth"s, std::string(16, '\0')),
            "a malformed row of the head of users and roles");
  EXPECT_EQ(LoadWith(kPrimary, "\0userann"s, "1234567"), "a malformed row of a user");
  EXPECT_EQ(LoadWith(kPrimary, "\0userann"s, "12345678\xFF"), "a malformed row of a user");
  EXPECT_EQ(LoadWith(kPrimary, "\0roler"s, "\xFF"), "a malformed row of a role");
  EXPECT_EQ(LoadWith(Column::kIndex, "ls1234567", "12345678"), "a malformed row of a lease");
  EXPECT_EQ(LoadWith(Column::kIndex, "ls12345678", "1234567"), "a malformed row of a lease");
  PutLeaseRow(8, {10, 99}, store_);
  EXPECT_EQ(Load(), "a lease without an end");
}

TEST_F(DamagedStoreTest, AReadRefusesWhatDoesNotFit) {
  Lose(2);
  EXPECT_EQ(Read("a", 2), "a version of a key is missing");
  Edit(2, [](Change& one) { one.key = "b"; });
  EXPECT_EQ(Read("a", 2), "a version under another key's revision");
  PutBlock("b", 2, 5);
  EXPECT_EQ(Read("b", 2), "a block of revisions in the wrong place");
  store_.Put(Column::kHistory, "ab", "");
  EXPECT_EQ(Read("a", 2), "malformed key in the history");
  AttachKey(7, "", store_);
  EXPECT_EQ(ErrorOf([&](Fiber& fiber) { return AttachedKeys(store_).Find(fiber, 7, "").status(); }),
            "a malformed row of a lease");
}

TEST_F(DamagedStoreTest, ASumRefusesAChangeWhosePredecessorIsMissing) {
  KeySet keys;
  keys.Add("a", "");
  keys.Merge();
  KeySizes sizes;
  const auto sum = [&](Fiber& fiber) {
    CHECK_OK(sizes.Sum(fiber, MapStore(), Head(), keys).status());
    return sizes.Sum(fiber, store_, kv_.machine.machine().head(), keys).status();
  };
  Lose(2);
  EXPECT_EQ(ErrorOf(sum), "the version before a change is missing");
}

}  // namespace
}  // namespace lockstep::kv
