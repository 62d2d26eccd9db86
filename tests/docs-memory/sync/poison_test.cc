// Documents that the hub or the wire does not take, and that are in nobody's way for it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/sync/syncer.h"
#include "tests/docs-memory/store/device.h"
#include "tests/docs-memory/sync/small_hub.h"

namespace lockstep::docs {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;

Document Nested(const std::string& id, int depth) {
  Document inner{{"n", 1}};
  for (int i = 2; i < depth; ++i) inner = Document{{"d", Value(inner)}};
  return Document{{"_id", id}, {"d", Value(inner)}};
}

// Ten times as long in JSON.
Document Wide(const std::string& id) {
  std::string bytes;
  Writer writer(bytes);
  writer.AppendString("_id", id);
  for (int i = 0; i < 90'000; ++i) {
    const std::string name = std::to_string(i);
    writer.Append(name, {Type::kRegex, std::string_view("\0\0", 2)});
  }
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

struct Synced final {
  std::map<std::string, std::string> documents;  // by id
  std::map<std::string, std::string> refused;    // codes, by id
  uint64_t queued = 0;
};

// Writes the documents, each synced with what is there by then.
Synced Sync(uint32_t node, sim::CalmUniverse& universe, const std::vector<Document>& documents,
            bool speaks_json) {
  Synced synced;
  universe.Run(node, [&](Fiber& fiber, runtime::Environment& environment) {
    auto rows = OpenSimulatedRows(fiber, environment, universe.node(node), "rows");
    CHECK_OK(rows.status());
    StoreOptions store_options;
    store_options.rules.depth_max = 180;
    // (As a store that does not know what a hub takes.)
    store_options.synced_bytes_max = size_t{16} << 20;
    auto store = Store::Open(fiber, environment, **rows, store_options);
    CHECK_OK(store.status());
    for (const Document& document : documents)
      CHECK_OK(Collection(**store, "c").InsertOne(fiber, document).status());
    Syncer syncer(**store, environment, environment.network, OptionsFor(speaks_json));
    EXPECT_EQ(syncer.Once(fiber).message(), "");
    const ReadStateRef state = (*store)->state();
    synced.queued = state->state.sync.queued;
    const auto refused = ReadRejected(fiber, *state, 100);
    for (const RejectedChange& one : *refused)
      synced.refused[std::string(one.mutation.id.ref().string())] = one.why.code;
    if (const CollectionInfo* const info = state->catalog->Find("c")) {
      CHECK_OK(VisitRows(fiber, *state, *info, [&](std::string_view, const Record& record) {
        const std::string id(FindField(record.document, "_id")->string());
        synced.documents[id] = record.document;
      }));
    }
  });
  return synced;
}

TEST(Poison, NeitherBlocksTheQueueNorWhoPulls) {
  for (const bool speaks_json : {false, true}) {
    sim::CalmUniverse universe(3);
    BootHub(universe);
    const std::vector<Document> documents = {
        Nested("a: as deep as may be", 100),
        Nested("b: too deep", 101),
        Nested("c: deepest", 180),
        Wide("d: wide"),
        Document{{"_id", "e: too large"}, {"t", std::string(size_t{9} << 20, 'x')}},
        Document{{"_id", "f: last"}}};
    const Synced one = Sync(2, universe, documents, speaks_json);
    EXPECT_EQ(one.queued, 0u);
    EXPECT_THAT(one.refused, ElementsAre(Pair("b: too deep", "E_DOC_TOO_DEEP"),
                                         Pair("c: deepest", "E_DOC_TOO_DEEP"),
                                         Pair("e: too large", "E_DOC_TOO_LARGE")));
    EXPECT_EQ(one.documents.size(), 3u);
    EXPECT_EQ(Sync(3, universe, {}, speaks_json).documents, one.documents);
  }
}

// (Protocol 1 does not know such names, nor do hubs of the version before.)
TEST(Wire, CarriesEveryName) {
  const std::vector<Document> documents = {
      Document{{"_id", "a"}, {"__v", 0}, {"_rev", "2-5f2a"}},
      Document{{"_id", "b"}, {"$schema", "x"}, {"p", Document{{"$ref", "#/$defs/p"}}}},
      Document{{"_id", "c"}, {"author", Document{{"$ref", "people"}, {"$id", 7}}}},
      Document{{"_id", "d"}, {"", Document{{"$oid", "no id"}, {"lockstep:$x", 1}}}}};
  for (const bool speaks_json : {false, true}) {
    sim::CalmUniverse universe(3);
    BootHub(universe);
    const Synced one = Sync(2, universe, documents, speaks_json);
    EXPECT_THAT(one.refused, testing::IsEmpty());
    ASSERT_EQ(one.documents.size(), documents.size());
    for (const Document& document : documents)
      EXPECT_EQ(one.documents.at(std::string(document.Find("_id")->string())), document.bytes());
    EXPECT_EQ(Sync(3, universe, {}, speaks_json).documents, one.documents);
  }
}

// A hub knows no indexes: a store that has one deletes what ends by it, for all.
TEST(Wire, WhatEndsByAnIndexEndsEverywhere) {
  sim::CalmUniverse universe(3);
  BootHub(universe);
  const auto count = [&](uint32_t node, bool has_index) {
    uint64_t left = 0;
    universe.Run(node, [&](Fiber& fiber, runtime::Environment& environment) {
      auto rows = OpenSimulatedRows(fiber, environment, universe.node(node), "rows");
      CHECK_OK(rows.status());
      StoreOptions options;
      options.maintenance_interval = Milliseconds(20);
      auto store = Store::Open(fiber, environment, **rows, options);
      CHECK_OK(store.status());
      Collection c(**store, "c");
      Collection own(**store, "private");
      SyncOptions sync = OptionsFor(false);
      sync.scope.collections = {"c"};
      Syncer syncer(**store, environment, environment.network, sync);
      ASSERT_EQ(syncer.Once(fiber).message(), "");
      const Document ended{{"at", Value::Date((*store)->now_ms() - 5000)}};
      if (has_index) {
        IndexOptions ends;
        ends.expire_after_seconds = 1;
        for (Collection* one : {&c, &own}) {
          ASSERT_TRUE(one->CreateIndex(fiber, Document{{"at", 1}}, ends).ok());
          ASSERT_TRUE(one->InsertOne(fiber, ended).ok());
        }
      } else {
        ASSERT_TRUE(c.InsertOne(fiber, ended).ok());
      }
      ASSERT_EQ(syncer.Once(fiber).message(), "");
      EXPECT_EQ((*store)->state()->state.sync.queued, 0u);
      fiber.SleepFor(Milliseconds(100));
      FindOptions all;
      all.show_expired = true;
      EXPECT_FALSE(*(*own.Find(fiber, {}, all))->Next(fiber)) << "nobody else deletes these";
      const auto cursor = c.Find(fiber, {}, all);
      while (*(*cursor)->Next(fiber)) ++left;
    });
    return left;
  };
  EXPECT_EQ(count(2, false), 1u) << "nobody has an index";
  EXPECT_EQ(count(3, true), 0u);
  EXPECT_EQ(count(2, false), 1u) << "one came, and one went";
}

TEST(Wire, WhatIsTooLargeForItIsRefusedBefore) {
  sim::CalmUniverse universe(2);
  BootHub(universe);
  universe.Run(2, [&](Fiber& fiber, runtime::Environment& environment) {
    auto rows = OpenSimulatedRows(fiber, environment, universe.node(2), "rows");
    CHECK_OK(rows.status());
    auto opened = Store::Open(fiber, environment, **rows, StoreOptions());
    CHECK_OK(opened.status());
    Collection c(**opened, "c");
    const Document large{{"_id", 1}, {"t", std::string(size_t{2} << 20, 'x')}};
    ASSERT_TRUE(c.InsertOne(fiber, large).ok());
    Syncer syncer(**opened, environment, environment.network, OptionsFor(false));
    EXPECT_THAT(std::string(syncer.Once(fiber).message()), HasSubstr("E_DOC_TOO_LARGE: field 'c'"));
    EXPECT_TRUE(*c.Get(fiber, Value(1))) << "it is still there";
    ASSERT_TRUE(c.DeleteOne(fiber, {}).ok());
    ASSERT_EQ(syncer.Once(fiber).message(), "");
    EXPECT_THAT(std::string(c.InsertOne(fiber, large).status().message()), HasSubstr("is synced"));
    ASSERT_TRUE(c.InsertOne(fiber, Document{{"_id", 1}}).ok());
    EXPECT_EQ(
        CodeOf(
            c.UpdateOne(fiber, {}, Document{{"$set", Document{{"t", *large.Find("t")}}}}).status()),
        "E_DOC_TOO_LARGE");
  });
}

// A store notices that its disk is full by a write, which waits for space.
void WriteLarge(Fiber& fiber, Store& store) {
  const Document large{{"_id", "large"}, {"t", std::string(size_t{1} << 19, 'x')}};
  EXPECT_TRUE(Collection(store, "c").InsertOne(fiber, large).ok());
}

TEST(Poison, IsADeadLetterAlsoIfTheDiskWasFullWhenTheHubRefusedIt) {
  sim::CalmUniverse universe(2);
  sim::SimDiskCore& disk = universe.node(2).disk();
  bool fills = false, is_full = false;
  BootHub(universe, [&](Fiber& fiber, const PushRequest& push, const SmallHub::Process& process) {
    HubReply reply = process(fiber);
    if (push.changes.empty() || !std::exchange(fills, false)) return reply;
    disk.set_capacity(disk.used_bytes());
    is_full = true;
    fiber.SleepFor(Seconds(1));
    return reply;
  });
  universe.Run(2, [&](Fiber& fiber, runtime::Environment& environment) {
    auto rows = OpenSimulatedRows(fiber, environment, universe.node(2), "rows");
    CHECK_OK(rows.status());
    auto opened = Store::Open(fiber, environment, **rows, {.rules = {.depth_max = 180}});
    CHECK_OK(opened.status());
    Store& store = **opened;
    Syncer syncer(store, environment, environment.network, OptionsFor(false));
    ASSERT_EQ(syncer.Once(fiber).message(), "");
    fiber::Scope others(fiber.scheduler());
    others.Spawn("large", [&](Fiber& writing) {
      while (!is_full) writing.SleepFor(Milliseconds(10));
      WriteLarge(writing, store);
    });
    for (const Document& document : {Nested("a: too deep", 101), Nested("b", 1)})
      ASSERT_TRUE(Collection(store, "c").InsertOne(fiber, document).ok());
    fills = true;
    EXPECT_THAT(std::string(syncer.Once(fiber).message()), HasSubstr("the disk is full"));
    disk.set_capacity(uint64_t{1} << 40);
    while (others.size() > 0) fiber.SleepFor(Milliseconds(10));
    ASSERT_EQ(syncer.Once(fiber).message(), "");
    EXPECT_EQ(store.state()->state.sync.queued, 0u);
    EXPECT_EQ(ReadRejected(fiber, *store.state(), 100)->size(), 1u);
    EXPECT_EQ(syncer.status().rejected, 1u);
  });
}

// A full store refuses at once: who asked again without a pause would never end.
TEST(FullDisk, KeepsASyncerWaitingThatHasSomethingToReport) {
  sim::CalmUniverse universe(2);
  sim::SimDiskCore& disk = universe.node(2).disk();
  BootHub(universe);
  universe.Run(2, [&](Fiber& fiber, runtime::Environment& environment) {
    auto rows = OpenSimulatedRows(fiber, environment, universe.node(2), "rows");
    CHECK_OK(rows.status());
    auto opened = Store::Open(fiber, environment, **rows, StoreOptions());
    CHECK_OK(opened.status());
    Store& store = **opened;
    SyncOptions options = OptionsFor(false);
    options.scope.collections = {"c"};
    options.report_interval = Seconds(1);
    Syncer syncer(store, environment, environment.network, options);
    ASSERT_TRUE(Collection(store, "c").InsertOne(fiber, Document{{"_id", 1}}).ok());
    fiber::Scope others(fiber.scheduler());
    others.Spawn("sync", [&](Fiber& syncing) { syncer.Run(syncing); });
    while (syncer.status().pulled == 0) fiber.SleepFor(Milliseconds(10));
    // It has pulled what it pushed, and looks when the hub shall hear of that.
    ASSERT_TRUE(Collection(store, "private").InsertOne(fiber, Document{{"_id", 1}}).ok());
    disk.set_capacity(disk.used_bytes());
    fiber::Scope writers(fiber.scheduler());
    writers.Spawn("large", [&](Fiber& writing) { WriteLarge(writing, store); });
    fiber.SleepFor(Seconds(5));
    const uint64_t requests = syncer.status().requests;
    disk.set_capacity(uint64_t{1} << 40);
    while (writers.size() > 0) fiber.SleepFor(Milliseconds(10));
    fiber.SleepFor(Seconds(5));
    EXPECT_GT(syncer.status().requests, requests);
  });
}

}  // namespace
}  // namespace lockstep::docs
