// Snapshots of etcd as the state of a new cluster: the rows, and what can be asked of them.
#include "kv/backup/etcd_import.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "framework/base/random.h"
#include "framework/members/keys.h"
#include "framework/store/memory_store.h"
#include "framework/wire/codec.h"
#include "kv/backup/etcd_export.h"
#include "kv/bbolt/writer.h"
#include "kv/state/invariants.h"
#include "kv/state/kv_machine.h"
#include "tests/framework/fiber/run_in_fiber.h"
#include "tests/kv/bbolt/string_source.h"
#include "tests/kv/state/test_kv.h"
#include "tests/kv/test_file.h"

namespace lockstep::kv {
namespace {

// A state that was made of a snapshot.
class Restored final {
 public:
  explicit Restored(const std::string& file, int64_t bump = 0) {
    RunInFiber([&](Fiber& fiber) {
      bbolt::StringSource source(file);
      auto snapshot = EtcdSnapshot::Open(fiber, source);
      status = snapshot.status();
      if (!status.ok()) return;
      auto facts = snapshot->ReadFacts(fiber);
      status = facts.status();
      if (!status.ok()) return;
      auto imported = ImportSnapshot(fiber, *snapshot, *facts, bump, *group_);
      status = imported.status();
      if (status.ok()) head = imported->head;
    });
  }

  template <typename Response, typename Request>
  Answer<Response> Ask(CommandKind kind, const Request& request) {
    Answer<Response> answer;
    RunInFiber([&](Fiber& fiber) {
      KvMachine machine;
      const auto view = group_->Snapshot();
      CHECK_OK(machine.Load(fiber, *view));
      const auto bytes = machine.Query(fiber, EncodeCommand(kind, request), *view);
      CHECK_OK(bytes.status());
      const auto outcome = DecodeOutcome(*bytes);
      CHECK_OK(outcome.status());
      answer.code = outcome->code;
      if (!outcome->ok()) return;
      CHECK(answer.response.ParseFromString(std::string(outcome->body)));
    });
    return answer;
  }
  uint32_t Hash(int64_t revision = 0) {
    etcdserverpb::HashKVRequest request;
    request.set_revision(revision);
    return Ask<etcdserverpb::HashKVResponse>(CommandKind::kHashKv, request).response.hash();
  }
  std::string All(int64_t revision = 0) {
    return Ask<etcdserverpb::RangeResponse>(CommandKind::kRange, AllAt(revision))
        .response.SerializeAsString();
  }
  absl::Status CheckInvariants() {
    absl::Status checked;
    RunInFiber([&](Fiber& fiber) { checked = CheckKeySpace(fiber, *group_->Snapshot()); });
    return checked;
  }
  std::string Export() {
    std::string file;
    RunInFiber([&](Fiber& fiber) {
      auto last = group_->Begin();
      last->Put(machine::Column::kSystem, replica::kAppliedKey, wire::EncodeSnapshotMeta({}));
      CHECK_OK(group_->Commit(fiber, std::move(last)));
      const auto view = group_->Snapshot();
      EtcdExport state(*view, "http://");
      CHECK_OK(state.Measure(fiber).status());
      CHECK_OK(state.Write(fiber, [&](std::string_view part) {
        file.append(part);
        return absl::OkStatus();
      }));
    });
    return file;
  }

  static etcdserverpb::RangeRequest AllAt(int64_t revision) {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(1, '\0'));
    request.set_range_end(std::string(1, '\0'));
    request.set_revision(revision);
    return request;
  }

  absl::Status status;
  Head head;

 private:
  store::MemoryStore store_;
  const std::unique_ptr<machine::GroupStore> group_ = store_.Group(GroupId(1));
};

std::string ExportOf(TestKv& kv) {
  std::string file;
  kv.machine.store().Put(machine::Column::kSystem, replica::kAppliedKey,
                         wire::EncodeSnapshotMeta({}));
  kv.machine.InFiber([&](Fiber& fiber) {
    EtcdExport state(kv.machine.store(), "http://");
    CHECK_OK(state.Measure(fiber).status());
    CHECK_OK(state.Write(fiber, [&](std::string_view part) {
      file.append(part);
      return absl::OkStatus();
    }));
  });
  return file;
}

void DoSomething(base::SequentialRandom& random, TestKv& kv) {
  const auto key = [&] { return std::string(1, static_cast<char>('a' + random.Below(8))); };
  const uint64_t what = random.Below(20);
  if (what < 10) {
    kv.Put(key(), std::to_string(random.Below(1000)));
  } else if (what < 14) {
    kv.Delete(key());
  } else if (what < 15) {
    kv.Delete(key(), "z");
  } else if (what < 19) {
    kv.Txn(MakeTxn({PutOp("t"), PutOp(key()), DeleteOp("u")}));
  } else {
    etcdserverpb::RangeRequest now;
    now.set_key("a");
    const int64_t revision = kv.Range(now).revision();
    kv.Compact(revision - static_cast<int64_t>(random.Below(6)));
  }
}

TEST(EtcdImportTest, AnyHistoryComesBackAsItWas) {
  for (uint64_t seed = 0; seed < 60; ++seed) {
    base::SequentialRandom random(seed);
    TestKv kv;
    for (uint64_t steps = random.Below(300); steps > 0; --steps) DoSomething(random, kv);
    const std::string file = ExportOf(kv);
    Restored restored(file);
    ASSERT_TRUE(restored.status.ok()) << restored.status << " with seed " << seed;
    ASSERT_TRUE(restored.CheckInvariants().ok()) << restored.CheckInvariants() << " " << seed;
    const int64_t first = std::max<int64_t>(1, restored.head.compacted);
    for (int64_t revision = first; revision <= restored.head.revision; ++revision) {
      const auto expected = kv.Range(Restored::AllAt(revision));
      ASSERT_EQ(restored.All(revision), expected.response.SerializeAsString())
          << "revision " << revision << " with seed " << seed;
      etcdserverpb::HashKVRequest hash;
      hash.set_revision(revision);
      const auto known =
          kv.Call<etcdserverpb::HashKVResponse>(CommandKind::kHashKv, hash, /*is_query=*/true);
      ASSERT_EQ(restored.Hash(revision), known.response.hash())
          << "revision " << revision << " with seed " << seed;
    }
    // (Of the first export only a deletion at the compacted revision is missing, if there was one.)
    ASSERT_TRUE(Restored(restored.Export()).All() == restored.All()) << "seed " << seed;
  }
}

TEST(EtcdImportTest, TheHashIsTheOneThatEtcdSaid) {
  Restored restored(ReadTestFile("etcd-3.4.db"));
  ASSERT_TRUE(restored.status.ok()) << restored.status;
  EXPECT_EQ(restored.head, (Head{37, 20, /*lease_time=*/0}));
  EXPECT_EQ(restored.Hash(), 2217437555u);
  EXPECT_TRUE(restored.CheckInvariants().ok()) << restored.CheckInvariants();
}

TEST(EtcdImportTest, ARaisedRevisionHidesWhatWasBefore) {
  Restored kept(ReadTestFile("etcd-3.4.db"));
  Restored raised(ReadTestFile("etcd-3.4.db"), 1000);
  EXPECT_EQ(raised.head, (Head{1037, 1037, /*lease_time=*/0}));
  EXPECT_TRUE(raised.CheckInvariants().ok()) << raised.CheckInvariants();
  using Range = etcdserverpb::RangeResponse;
  const auto old = Restored::AllAt(37);
  EXPECT_EQ(raised.Ask<Range>(CommandKind::kRange, old).code, kCompacted.code);
  Range now = raised.Ask<Range>(CommandKind::kRange, Restored::AllAt(0)).response;
  EXPECT_EQ(now.header().revision(), 1037);
  now.mutable_header()->set_revision(37);
  EXPECT_EQ(now.SerializeAsString(), kept.All());
}

TEST(EtcdImportTest, WhatIsBesideTheKeysIsTold) {
  RunInFiber([](Fiber& fiber) {
    bbolt::StringSource source(ReadTestFile("etcd-3.4.db"));
    const auto digest = ReadDigest(fiber, source);
    EXPECT_TRUE(digest->Check().ok());
    EXPECT_FALSE(digest->stored.empty());
    auto snapshot = EtcdSnapshot::Open(fiber, source);
    const auto facts = snapshot->ReadFacts(fiber);
    ASSERT_TRUE(facts.ok()) << facts.status();
    EXPECT_EQ(facts->members, std::vector<std::string>{"default"});
    EXPECT_EQ(facts->users.at("root").roles, std::vector<std::string>{"reader"});
    EXPECT_EQ(facts->roles.at("reader").permissions.at(0).key, "key/");
    EXPECT_FALSE(facts->auth.is_on);
    ASSERT_EQ(facts->leases.size(), 1u);
    EXPECT_EQ(facts->leases[0].ttl, 100'000);
  });
}

TEST(EtcdImportTest, LeasesAndUsersGoThereAndBack) {
  const auto facts_of = [](const std::string& file) {
    EtcdFacts facts;
    RunInFiber([&](Fiber& fiber) {
      bbolt::StringSource source(file);
      facts = EtcdSnapshot::Open(fiber, source)->ReadFacts(fiber).value();
    });
    return facts;
  };
  const std::string file = ReadTestFile("etcd-3.4.db");
  const EtcdFacts there = facts_of(file);
  const EtcdFacts back = facts_of(Restored(file).Export());
  ASSERT_EQ(back.leases.size(), 1u);
  EXPECT_EQ(back.leases[0].id, there.leases[0].id);
  EXPECT_EQ(back.leases[0].ttl, there.leases[0].ttl);
  EXPECT_EQ(back.auth, there.auth);
  EXPECT_EQ(back.users, there.users);
  EXPECT_EQ(back.roles, there.roles);
}

TEST(EtcdImportTest, TheStatusIsWhatEtcdctlSays) {
  RunInFiber([](Fiber& fiber) {
    bbolt::StringSource source(ReadTestFile("etcd-3.4.db"));
    const auto status = EtcdSnapshot::Open(fiber, source)->ReadStatus(fiber);
    ASSERT_TRUE(status.ok()) << status.status();
    EXPECT_EQ(status->hash, 3715469761u);
    EXPECT_EQ(status->revision, 37);
    EXPECT_EQ(status->rows, 2714u);
    EXPECT_EQ(status->bytes, 299008u);
  });
}

// A snapshot with these rows.
std::string FileOf(const std::vector<std::pair<std::string, std::string>>& rows) {
  const auto write = [&](std::string* out, const bbolt::Layout& layout) {
    bbolt::Writer writer(out, layout);
    writer.BeginBucket("key");
    for (const auto& [key, value] : rows) writer.Add(key, value);
    writer.BeginBucket("meta");
    return writer.Finish();
  };
  std::string file;
  write(&file, write(nullptr, {}));
  return file;
}

std::string RowOf(int64_t create, int64_t mod, int64_t version, size_t value_bytes = 1) {
  mvccpb::KeyValue row;
  row.set_key("k");
  row.set_create_revision(create);
  row.set_mod_revision(mod);
  row.set_version(version);
  row.set_value(std::string(value_bytes, 'v'));
  return row.SerializeAsString();
}

TEST(EtcdImportTest, RowsThatMakeNoSenseAreErrorsThatNameThem) {
  const std::string at = EtcdRowKey({5, 0}, false);
  EXPECT_TRUE(Restored(FileOf({{at, RowOf(5, 5, 1)}})).status.ok());
  const std::vector<std::string> bad = {RowOf(6, 5, 1), RowOf(5, 5, 0), RowOf(5, 4, 1),
                                        RowOf(1, 5, 2), "\x0a\x7f"};
  for (const std::string& row : bad) {
    const absl::Status status = Restored(FileOf({{at, row}})).status;
    EXPECT_TRUE(absl::IsDataLoss(status)) << status;
    EXPECT_NE(status.message().find("revision"), std::string::npos) << status;
  }
  EXPECT_TRUE(absl::IsDataLoss(Restored(FileOf({{"x", ""}})).status));
  EXPECT_TRUE(absl::IsDataLoss(Restored(FileOf({{std::string(17, '\xff'), ""}})).status));
  const absl::Status large = Restored(FileOf({{at, RowOf(5, 5, 1, 17 << 20)}})).status;
  EXPECT_TRUE(absl::IsInvalidArgument(large)) << large;
}

// (etcdutl marks a raised revision by a row without a key, and etcd keeps deletions at the
// compacted revision without what they deleted.)
TEST(EtcdImportTest, RowsWithoutAKeyOrAPastAreNothingButARevision) {
  Restored restored(FileOf({{EtcdRowKey({5, 0}, false), RowOf(5, 5, 1)},
                            {EtcdRowKey({6, 0}, true), "\x0a\x01q"},
                            {EtcdRowKey({9, 0}, false), ""}}));
  ASSERT_TRUE(restored.status.ok()) << restored.status;
  EXPECT_EQ(restored.head.revision, 9);
  EXPECT_TRUE(restored.CheckInvariants().ok());
}

int64_t GapEnd(int64_t start, int64_t seconds, int64_t open = RevisionGap::kOpen) {
  RevisionGap gap{start, open};
  gap.Close(WallTime() + Seconds(seconds));
  return gap.end;
}

TEST(RevisionGap, IsShortAndTellsRestoresApartWhateverTheClock) {
  for (const int64_t seconds : {int64_t{100}, int64_t{1'800'000'100}, int64_t{9'000'000'100}}) {
    // Each restores a backup of the one before, twice.
    for (int64_t start = 1'000'000'002, round = 0; round < 100; ++round) {
      const int64_t first = GapEnd(start, seconds + 2 * round);
      const int64_t second = GapEnd(start, seconds + 2 * round + 1);
      ASSERT_GE(first, start);
      ASSERT_EQ(second, first + 50'000);
      ASSERT_LT(second, kFirstLongRevision);
      start = second + 1'000'000'005;
    }
  }
}

TEST(RevisionGap, KeepsTheMicrosecondsOfOlderRestores) {
  constexpr int64_t kSeconds = 1'800'000'000;
  constexpr int64_t kLong = kSeconds * 1'000'000;
  EXPECT_EQ(GapEnd(5, kSeconds, RevisionGap::kOpenToMicroseconds), kLong);
  EXPECT_EQ(GapEnd(kLong - 7, kSeconds), kLong);
  const RevisionGap gap{5, GapEnd(5, kSeconds)};
  EXPECT_TRUE(gap.CancelsWatch(kLong, gap.end));
  EXPECT_FALSE(gap.CancelsWatch(kLong, kLong - 1)) << "an import has advanced the revision";
}

}  // namespace
}  // namespace lockstep::kv
