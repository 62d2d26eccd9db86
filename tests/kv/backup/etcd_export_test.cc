// The state as etcd's database, and as the messages of Maintenance.Snapshot.
#include "kv/backup/etcd_export.h"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "framework/base/bytes.h"
#include "framework/edge/tls/digest.h"
#include "framework/members/keys.h"
#include "framework/members/member_list.h"
#include "framework/wire/codec.h"
#include "kv/api/snapshot_messages.h"
#include "kv/bbolt/reader.h"
#include "kv/state/mvcc/etcd_row.h"
#include "tests/kv/bbolt/string_source.h"
#include "tests/kv/state/test_kv.h"

namespace lockstep::kv {
namespace {

using Buckets = std::map<std::string, std::map<std::string, std::string>>;

// A store that has the framework's rows, too.
class EtcdExportTest : public testing::Test {
 protected:
  EtcdExportTest() {
    raft::SnapshotMeta applied;
    applied.index = raft::Index(77);
    applied.term = raft::Term(5);
    applied.configuration.voters = {NodeId(0xa1)};
    replica::Member member;
    member.id = NodeId(0xa1);
    member.name = "n1";
    member.peers = {"10.0.0.1:2380"};
    member.client_urls = {"http://10.0.0.1:2379"};
    replica::MemberList list = replica::InitialList({member});
    list.removed.push_back({member, {}});
    list.removed.back().member.id = NodeId(0xb2);
    machine::StoreTransaction& store = kv_.machine.store();
    store.Put(machine::Column::kSystem, replica::kAppliedKey, wire::EncodeSnapshotMeta(applied));
    store.Put(machine::Column::kSystem, replica::kMembersKey, replica::EncodeMemberList(list));
  }

  std::string Export() {
    std::string file;
    kv_.machine.InFiber([&](Fiber& fiber) {
      EtcdExport state(kv_.machine.store(), "http://");
      const auto bytes = state.Measure(fiber);
      CHECK_OK(bytes.status());
      CHECK_OK(state.Write(fiber, [&](std::string_view part) {
        file.append(part);
        return absl::OkStatus();
      }));
      CHECK_EQ(file.size(), *bytes);
    });
    return file;
  }
  Buckets Read(const std::string& file) {
    Buckets buckets;
    bbolt::StringSource source(file);
    kv_.machine.InFiber([&](Fiber& fiber) {
      auto database = bbolt::Database::Open(fiber, source);
      CHECK_OK(database.status());
      for (const bbolt::Bucket& bucket : database->buckets()) {
        bbolt::Cursor cursor = database->Walk(bucket);
        buckets[bucket.name];
        while (cursor.Next(fiber).value()) {
          buckets[bucket.name][std::string(cursor.key())] = std::string(cursor.value());
        }
      }
    });
    return buckets;
  }
  static std::vector<std::string> RevisionsOf(const Buckets& buckets) {
    std::vector<std::string> revisions;
    for (const auto& [key, value] : buckets.at("key")) {
      const EtcdRowPlace place = DecodeEtcdRowKey(key).value();
      revisions.push_back(absl::StrCat(place.revision.main, ".", place.revision.sub,
                                       place.is_tombstone ? "t" : ""));
    }
    return revisions;
  }

  TestKv kv_;
};

TEST_F(EtcdExportTest, MembersAndMetadataAreAsEtcdWritesThem) {
  const Buckets buckets = Read(Export());
  EXPECT_EQ(buckets.size(), 10u);
  EXPECT_EQ(buckets.at("members").at("a1"),
            R"({"id":161,"peerURLs":["http://10.0.0.1:2380"],"name":"n1",)"
            R"("clientURLs":["http://10.0.0.1:2379"]})");
  EXPECT_EQ(buckets.at("members_removed").at("b2"), "removed");
  EXPECT_EQ(buckets.at("meta").at("consistent_index"), base::BigEndian64(77));
  EXPECT_EQ(buckets.at("meta").at("term"), base::BigEndian64(5));
  EXPECT_EQ(buckets.at("meta").at("confState"), R"({"voters":[161],"auto_leave":false})");
  EXPECT_FALSE(buckets.at("meta").contains("finishedCompactRev"));
  EXPECT_TRUE(buckets.at("key").empty());
}

TEST_F(EtcdExportTest, WhatACompactionHasPassedIsLeftOut) {
  kv_.Put("a", "1");                           // 2
  kv_.Put("b", "1");                           // 3
  kv_.Put("a", "2");                           // 4
  kv_.Delete("b");                             // 5
  kv_.Txn(MakeTxn({PutOp("c"), PutOp("a")}));  // 6
  kv_.Delete("c");                             // 7
  using Strings = std::vector<std::string>;
  EXPECT_EQ(RevisionsOf(Read(Export())),
            (Strings{"2.0", "3.0", "4.0", "5.0t", "6.0", "6.1", "7.0t"}));
  kv_.Compact(6);
  // The sweep keeps 4.0 for the change at the compacted revision.
  EXPECT_EQ(RevisionsOf(Read(Export())), (Strings{"6.0", "6.1", "7.0t"}));
  EXPECT_EQ(Read(Export()).at("meta").at("finishedCompactRev"), EtcdRowKey({6, 0}, false));
}

TEST_F(EtcdExportTest, MessagesCountDownAndEndWithTheChecksum) {
  for (int i = 0; i < 100; ++i) kv_.Put(std::to_string(i), std::string(2000, 'v'));
  std::vector<etcdserverpb::SnapshotResponse> messages;
  kv_.machine.InFiber([&](Fiber& fiber) {
    CHECK_OK(SnapshotMessages("http://")(fiber, kv_.machine.store(),
                                         [&](Fiber&, const std::string& piece) {
                                           CHECK(messages.emplace_back().ParseFromString(piece));
                                           return absl::OkStatus();
                                         }));
  });
  std::string file;
  for (size_t i = 0; i + 1 < messages.size(); ++i) {
    file += messages[i].blob();
    EXPECT_LE(messages[i].blob().size(), 32u * 1024);
    EXPECT_EQ(messages[i].remaining_bytes(), Export().size() - file.size());
  }
  EXPECT_EQ(file, Export());
  EXPECT_EQ(messages.back().remaining_bytes(), 0u);
  EXPECT_EQ(messages.back().blob(), edge::Sha256(file));
}

TEST_F(EtcdExportTest, AMemberWithoutAStateSaysSo) {
  kv_.machine.store().Delete(machine::Column::kSystem, replica::kAppliedKey);
  kv_.machine.InFiber([&](Fiber& fiber) {
    EtcdExport state(kv_.machine.store(), "http://");
    EXPECT_TRUE(absl::IsUnavailable(state.Measure(fiber).status()));
  });
}

}  // namespace
}  // namespace lockstep::kv
