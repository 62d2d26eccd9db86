// Concurrent changes of one document, pushed in every order.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/update/update.h"
#include "framework/base/random.h"
#include "tests/docs-memory/hub/api_hub.h"
#include "workloads/documents/alone/causal_model.h"

namespace lockstep::docs {
namespace {

class HubMergeTest : public testing::Test {
 protected:
  using Texts = std::vector<std::string>;
  static constexpr char kDelete[] = "";

  struct Device final {
    Texts updates;
    int64_t clock_ms = 0;
  };

  static Document Parse(const std::string& json) {
    return FromJson(absl::StrReplaceAll(json, {{"'", "\""}})).value();
  }

  PushChange Change(const Head& base, const std::string& update, uint64_t device,
                    int64_t ms) const {
    PushChange change;
    change.collection = "c";
    change.id = 1;
    change.edit.base = base.rev;
    Head& head = change.edit.head;
    head.rev = HybridClock((device + 1) << 32, base.rev).Next(ms);
    head.time_ms = ms;
    head.deleted = update.empty();
    if (!head.deleted) {
      if (life_ms_ != 0) head.expires_ms = ms + life_ms_;
      const Document parsed = Parse(update);
      head.document =
          Update::Parse(parsed.view())->Apply(Document::FromBytes(base.document), {})->bytes();
    }
    change.merge = request_.value_or(MakeMergeRequest(rules_, base, head));
    return change;
  }

  Head Send(ApiHub& hub, PushChange change, uint64_t uploader = 0) {
    PushRequest request;
    request.tenant = "t";
    request.space = "n";
    request.node = uploader != 0 ? uploader : change.edit.head.rev.node;
    change.number = ++numbers_[request.node];
    request.changes = {change};
    const HubReply reply = hub.Apply("push", Encode(request));
    EXPECT_EQ(DecodePushAnswer(reply.body.view())->verdicts.at(0).code, "");
    return change.edit.head;
  }

  static std::vector<Head> HeadsAt(ApiHub& hub) {
    const HubReply reply = hub.Query("pull", {{"tenant", "t"}, {"ns", "n"}});
    return DecodePullAnswer(reply.body.view())->changes.at(0).heads.all;
  }

  // The heads, after each device has changed `first` without seeing the others.
  Texts Outcome(const std::string& first, const std::vector<Device>& devices,
                const std::vector<size_t>& order) {
    ApiHub hub;
    hub.version = version_;
    numbers_.clear();
    Texts shown;
    hub.Run([&] {
      Head blank;
      blank.document = Document{{"_id", 1}}.bytes();
      const Head ancestor = Send(hub, Change(blank, "{'$set': " + first + "}", 99, 500));
      for (const size_t i : order) {
        before_push_(hub);
        Head own = ancestor;
        for (const std::string& update : devices[i].updates)
          own = Send(hub, Change(own, update, i, devices[i].clock_ms));
      }
      after_pushes_(hub);
      for (const Head& head : HeadsAt(hub)) {
        const std::string json =
            head.deleted ? "deleted" : ToJson(Document::FromBytes(head.document));
        shown.push_back(absl::StrReplaceAll(absl::StrReplaceAll(json, {{"\"", ""}, {" ", ""}}),
                                            {{"_id:1,", ""}}));
      }
    });
    return shown;
  }

  Texts InAnyOrder(const std::string& first, const std::vector<Device>& devices) {
    std::vector<size_t> order(devices.size());
    std::iota(order.begin(), order.end(), 0);
    Texts outcome = Outcome(first, devices, order);
    while (std::ranges::next_permutation(order).found)
      EXPECT_EQ(Outcome(first, devices, order), outcome) << testing::PrintToString(order);
    return outcome;
  }

  static Device Sets(const std::string& fields, int64_t clock_ms = 1000) {
    return {{"{'$set': {" + fields + "}}"}, clock_ms};
  }
  static void TrimHistory(ApiHub& hub) {
    hub.Apply("policy", {{"history_ms", 1}});
    hub.now_ms += 2;
    hub.Apply("retention", {});
    EXPECT_FALSE(hub.HasRow(machine::Column::kIndex, "w"));
  }
  static std::string Dated(const std::string& text, int ms) {
    const std::string date = absl::StrCat("{'$date': {'$numberLong': '", ms, "'}}");
    return absl::StrCat("'at': ", date, ", 'text': '", text, "', 'clockAt': ", date);
  }
  static Device Deletes() { return {{kDelete}, 0}; }

  MergeRules rules_ = MergeRules::kMemory;
  uint32_t version_ = kHubMergeVersion;
  int64_t life_ms_ = 0;
  std::optional<Document> request_;
  std::function<void(ApiHub&)> before_push_ = [](ApiHub&) {};
  std::function<void(ApiHub&)> after_pushes_ = [](ApiHub&) {};
  std::map<uint64_t, uint64_t> numbers_;
};

TEST_F(HubMergeTest, ThreeDevicesWithWrongClocksLoseNoEditInAnyOrder) {
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    base::SequentialRandom random(seed);
    std::vector<Device> devices(3);
    std::map<std::string, std::map<size_t, std::string>> last;  // by field and device
    std::set<std::string> gone;
    for (size_t i = 0; i < devices.size(); ++i) {
      devices[i].clock_ms = static_cast<int64_t>(random.Below(1000));
      for (uint64_t step = 1 + random.Below(4); step > 0; --step) {
        const std::string field = Texts{"text", "source", "m.a", "m.b", "tags"}[random.Below(5)];
        const std::string value = absl::StrCat("<", random.Below(10), i, step, ">");
        const std::string old = last[field].contains(i) ? last[field][i] : "old-" + field;
        gone.insert(old);
        last[field][i] = value;
        devices[i].updates.push_back(
            absl::StrCat("{'$set': {'", field, field == "tags" ? ".0" : "", "': '", value, "'}}"));
      }
    }
    const Texts heads = InAnyOrder(
        "{'text': 'old-text', 'source': 'old-source', 'm': {'a': 'old-m.a', 'b': 'old-m.b'}, "
        "'tags': ['old-tags']}",
        devices);
    size_t rivals = 1;
    for (const auto& [field, values] : last) {
      if (field != "tags") rivals = std::max(rivals, values.size());
      for (const auto& [device, value] : values) {
        EXPECT_THAT(heads, testing::Contains(testing::HasSubstr(value)));
        if (field != "tags" && values.size() > 1) continue;
        EXPECT_THAT(heads, testing::Each(testing::HasSubstr(value)));
      }
    }
    EXPECT_EQ(heads.size(), rivals);
    for (const std::string& value : gone)
      EXPECT_THAT(heads, testing::Each(testing::Not(testing::HasSubstr(value))));
  }
}

TEST_F(HubMergeTest, ThreeDevicesReplaceOnlyWhatTheySawWithoutAnyHistory) {
  for (uint64_t seed = 1; seed <= 400 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    base::SequentialRandom random(seed);
    rules_ = seed % 2 == 0 ? MergeRules::kMemory : MergeRules::kFields;
    after_pushes_ = [&](ApiHub& hub) {
      const Head first = HeadsAt(hub).at(0);
      std::vector<Head> views(3, first);
      alone::CausalModel model(rules_ == MergeRules::kMemory);
      model.Push(0, {{}, true, 0, 0, ""}, first, false);
      for (const size_t device : {1, 2}) model.Pull(device);
      for (int step = 0; step < 30; ++step) {
        const size_t device = random.Below(3);
        const Head winner = HeadsAt(hub).at(0);
        Head& view = views[device];
        if (random.Below(4) == 0) {
          view = winner;
          model.Pull(device);
        }
        const char* const field = alone::CausalModel::kFields[random.Below(2)];
        std::string update = absl::StrCat("{'$set': {'", field, "': '", random.Below(3), "'}}");
        if (!view.deleted && random.Below(5) == 0) update = kDelete;
        Head from = view;
        if (view.deleted) from.document = first.document;
        PushChange change = Change(from, update, device, static_cast<int64_t>(random.Below(2000)));
        if (change.edit.head.document == view.document) continue;
        model.Push(device, view, change.edit.head, view.rev == winner.rev);
        view = Send(hub, change);
        if (seed % 8 > 1) TrimHistory(hub);
        ASSERT_EQ(model.Judge(HeadsAt(hub), true), "") << step;
      }
    };
    Outcome("{'text': '0', 'n': '0'}", {}, {});
  }
}

TEST_F(HubMergeTest, KeepsBothSidesOfADocumentFromBeforeTheUpgrade) {
  version_ = kHubMergeVersion - 1;
  Head ancestor;
  std::string update = "{'$set': {'text': 'c'}}";
  before_push_ = [&](ApiHub& hub) { ancestor = HeadsAt(hub).at(0); };
  after_pushes_ = [&](ApiHub& hub) {
    hub.Upgrade();
    Send(hub, Change(ancestor, update, 7, 600));
  };
  const Device returns{{"{'$set': {'text': 'b'}}", "{'$set': {'text': 'a'}}"}, 2000};
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {returns}), (Texts{"{text:c}", "{text:a}"}));
  update = kDelete;
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {returns}), (Texts{"deleted", "{text:a}"}));
  after_pushes_ = [&](ApiHub& hub) {
    hub.Upgrade();
    Send(hub, Change(ancestor, "{'$set': {'text': 'c'}}", 7, 600));
    const Head own = Send(hub, Change(HeadsAt(hub).at(0), "{'$set': {'n': 1}}", 7, 600));
    Send(hub, Change(own, kDelete, 7, 600));
  };
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {returns}).at(0), "deleted");
}

TEST_F(HubMergeTest, AnUploadedTagUndoesNeitherACorrectionNorAForgetting) {
  for (const bool trims : {false, true}) {
    Head ancestor;
    before_push_ = [&](ApiHub& hub) {
      ancestor = HeadsAt(hub).at(0);
      hub.Apply("epoch", {});
    };
    after_pushes_ = [&](ApiHub& hub) {
      if (trims) TrimHistory(hub);
      PushChange upload = Change(ancestor, "{'$set': {'n': 2}}", 7, 5000);
      upload.edit.resolves = {std::exchange(upload.edit.base, {})};
      upload.merge = Document{{"rules", "memory"}};
      Send(hub, upload, uint64_t{50} << 32);
    };
    const std::string first = "{" + Dated("5mg", 1) + "}";
    const Texts heads = InAnyOrder(first, {Sets(Dated("2mg", 2))});
    EXPECT_THAT(heads.at(0), testing::ContainsRegex("2mg.*n:2"));
    EXPECT_EQ(heads.size(), trims ? 2U : 1U);
    EXPECT_THAT(InAnyOrder(first, {Deletes()}),
                testing::ElementsAre("deleted", testing::HasSubstr("5mg")));
  }
}

TEST_F(HubMergeTest, DatesOrderTheTextsOfTwoLostHistories) {
  request_ = Document{{"rules", "memory"}};
  after_pushes_ = [&](ApiHub& hub) {
    const Head ancestor = HeadsAt(hub).at(0);
    Send(hub, Change(ancestor, "{'$set': {" + Dated("2mg", 700) + "}}", 6, 700),
         uint64_t{50} << 32);
    Send(hub, Change(ancestor, "{'$set': {" + Dated("5mg", 600) + "}}", 7, 800),
         uint64_t{51} << 32);
  };
  EXPECT_THAT(InAnyOrder("{'text': 'a'}", {}).at(0), testing::HasSubstr("2mg"));
}

TEST_F(HubMergeTest, AnOlderUploadMayHaveWrittenAValueAgain) {
  request_ = Document{{"rules", "memory"}};
  std::vector<std::pair<std::string, int>> uploads;
  bool edits_first = false;
  after_pushes_ = [&](ApiHub& hub) {
    const Head ancestor = HeadsAt(hub).at(0);
    std::vector<Head> sent;
    for (const auto& [text, ms] : uploads) {
      const PushChange upload = Change(ancestor, "{'$set': {'text': '" + text + "'}}", ms, ms);
      sent.push_back(Send(hub, upload, uint64_t{50} << 32));
    }
    if (edits_first) Send(hub, Change(sent[0], "{'$set': {'text': 'c'}}", 1, 900));
  };
  uploads = {{"c", 800}, {"a", 600}};
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:c}", "{text:a}"}));
  uploads = {{"a", 600}, {"c", 800}};
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:c}", "{text:a}"}));
  uploads = {{"c", 800}, {"c", 600}, {"b", 700}};
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:c}", "{text:b}"}));
  uploads = {{"a", 800}, {"a", 600}};
  edits_first = true;
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:c}", "{text:a}"}));
}

TEST_F(HubMergeTest, ADroppedTombstoneConflictsWithChangesThatMissedIt) {
  request_ = Document{{"rules", "memory"}};
  for (const bool is_upload : {true, false}) {
    for (const bool saw_deletion : {true, false}) {
      after_pushes_ = [&](ApiHub& hub) {
        const Head ancestor = HeadsAt(hub).at(0);
        const Head tombstone = Send(hub, Change(ancestor, kDelete, 6, 600));
        hub.now_ms += int64_t{100} * 24 * 3600 * 1000;
        for (int i = 0; i < 3; ++i) hub.Apply("retention", {});
        EXPECT_FALSE(hub.HasRow(machine::Column::kPrimary, "d"));
        PushChange late = Change(ancestor, "{'$set': {'n': 2}}", 7, 700);
        if (saw_deletion) late.edit.base = tombstone.rev;
        if (is_upload) late.edit.resolves = {std::exchange(late.edit.base, {})};
        PushRequest report;
        report.tenant = "t";
        report.space = "n";
        report.node = is_upload ? uint64_t{50} << 32 : late.edit.head.rev.node;
        report.checkpoint = 2;
        EXPECT_EQ(hub.Apply("push", Encode(report)).status, 200);
        Send(hub, late, report.node);
      };
      EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}),
                (saw_deletion ? Texts{"{text:a,n:2}"} : Texts{"{text:a,n:2}", "deleted"}))
          << is_upload;
    }
  }
}

TEST_F(HubMergeTest, StampsAreBoundedAndGoWithAnErasure) {
  after_pushes_ = [&](ApiHub& hub) {
    const auto usage = [&] {
      return hub.Query("usage", {{"owner", "t"}}).body.Find("bytes")->int64();
    };
    EXPECT_LT(usage(), 250);
    const Head first = HeadsAt(hub).at(0);
    for (uint64_t i = 100; i < 300; ++i) {
      const Head added =
          Send(hub, Change(first, absl::StrCat("{'$set': {'f", i, "': 1}}"), i, 600));
      Send(hub, Change(added, absl::StrCat("{'$unset': {'f", i, "': 1}}"), i, 600));
    }
    EXPECT_LT(usage(), 3000);
    hub.Apply("erase", {{"tenant", "t"}, {"ns", "n"}, {"coll", "c"}, {"id", 1}});
    PushChange insertion = Change(first, "{'$set': {'n': 1}}", 1, hub.now_ms + 1);
    insertion.edit.base = HeadsAt(hub).at(0).rev;
    Send(hub, insertion);
    EXPECT_LT(usage(), 250);
  };
  Outcome("{'text': 'a'}", {}, {});
}

TEST_F(HubMergeTest, ForgettingWinsOverMetadataAndConflictsWithANewText) {
  const std::string first = "{'text': 'a', 'n': 1}";
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2"), Sets("'n': 3"), Deletes()}),
            Texts{"deleted"});
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2"), Sets("'text': 'b'")}),
            (Texts{"{text:b,n:2}", "deleted"}));
  rules_ = MergeRules::kFields;
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2")}), (Texts{"{text:a,n:2}", "deleted"}));
}

TEST_F(HubMergeTest, ATextKeepsItsDateAndVector) {
  const std::string first = "{'at': 1, 'text': 'a', 'vector': [1]}";
  const Device corrects = Sets("'at': 2, 'text': 'b', 'vector': [2]");
  EXPECT_EQ(InAnyOrder(first, {corrects, Sets("'vector': [9]")}),
            Texts{"{at:2,text:b,vector:[2]}"});
  EXPECT_EQ(InAnyOrder(first, {corrects, Sets("'at': 3, 'text': 'b', 'vector': [2]")}),
            Texts{"{at:3,text:b,vector:[2]}"});
  const Device goes_on{{"{'$set': {'at': 3, 'text': 'b'}}", "{'$set': {'at': 4, 'text': 'c'}}"},
                       2000};
  EXPECT_EQ(Outcome(first, {corrects, goes_on}, {0, 1}).size(), 2U);
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {corrects, Sets("'at': 9")}),
            Texts{"{at:2,text:b,vector:[2]}"});
}

TEST_F(HubMergeTest, ConflictingValuesOfOneWriteStayTogether) {
  rules_ = MergeRules::kFields;
  EXPECT_EQ(InAnyOrder("{'x': 0, 'y': 0, 'z': 0}", {Sets("'x': 1, 'y': 9", 2000),
                                                    Sets("'x': 9, 'y': 1"), Sets("'z': 1", 3000)}),
            (Texts{"{x:1,y:9,z:1}", "{x:9,y:1,z:1}"}));
}

TEST_F(HubMergeTest, OnlyOppositeResolutionsLeaveAConflict) {
  for (const std::string other : {"b", "c"}) {
    after_pushes_ = [&](ApiHub& hub) {
      const std::vector<Head> heads = HeadsAt(hub);
      uint64_t device = 10;
      for (const std::string& text : Texts{"b", other}) {
        PushChange change = Change(heads[0], "{'$set': {'text': '" + text + "'}}", ++device, 0);
        change.edit.resolves = {heads.at(1).rev};
        Send(hub, change);
      }
    };
    EXPECT_EQ(InAnyOrder("{'text': 'a'}", {Sets("'text': 'b'"), Sets("'text': 'c'")}),
              (other == "b" ? Texts{"{text:b}"} : Texts{"{text:c}", "{text:b}"}));
  }
}

TEST_F(HubMergeTest, NeedsNeitherTheAncestorNorTheTombstone) {
  before_push_ = [](ApiHub& hub) {
    hub.now_ms += int64_t{100} * 24 * 3600 * 1000;
    for (int i = 0; i < 3; ++i) hub.Apply("retention", {});
  };
  const std::string first = "{'text': 'a', 'n': 1}";
  EXPECT_EQ(InAnyOrder(first, {Sets("'text': 'b'"), Sets("'n': 2")}), Texts{"{text:b,n:2}"});
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2")}), Texts{"deleted"});
  const Device deletes_later{{kDelete}, 2000};
  EXPECT_EQ(InAnyOrder(first, {deletes_later, Sets("'n': 2")}), Texts{"deleted"});
  EXPECT_EQ(InAnyOrder(first, {deletes_later, Sets("'text': 'b'")}),
            (Texts{"{text:b,n:1}", "deleted"}));
  life_ms_ = int64_t{1000} * 24 * 3600 * 1000;
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2")}), Texts{"deleted"});
  request_ = Document{{"rules", "memory"}};
  EXPECT_EQ(InAnyOrder(first, {Deletes(), Sets("'n': 2")}), (Texts{"{text:a,n:2}", "deleted"}));
  EXPECT_EQ(InAnyOrder(first, {Sets("'text': 'b'"), Sets("'n': 2")}).size(), 2U);
}

TEST_F(HubMergeTest, AnOlderStoreIsMergedByTheHistory) {
  const auto merge = [this] {
    return InAnyOrder("{'text': 'a', 'n': 1}", {Sets("'text': 'b'"), Sets("'n': 2")});
  };
  request_ = Document();
  EXPECT_EQ(merge().size(), 2U);
  before_push_ = [](ApiHub& hub) {
    hub.Call("catalog", Parse("{'tenant': 't', 'ns': 'n', 'changes': [{'coll': 'c', 'index': "
                              "'memory_scope', 'spec': {'fields': {'user': 1}}}]}"));
  };
  EXPECT_EQ(merge(), Texts{"{text:b,n:2}"});
  request_ = Document{{"rules", "memory"}, {"base", Value::Binary(0, "malformed")}};
  EXPECT_EQ(merge(), Texts{"{text:b,n:2}"});
  version_ = kHubMergeVersion - 1;
  EXPECT_EQ(merge().size(), 2U);
}

TEST_F(HubMergeTest, AnUploadAfterARestoreMergesWithALaterChange) {
  request_ = Document{{"rules", "memory"}};
  Head ancestor;
  std::string lost;
  before_push_ = [&](ApiHub& hub) { ancestor = HeadsAt(hub).at(0); };
  after_pushes_ = [&](ApiHub& hub) {
    PushChange upload = Change(ancestor, lost, 7, 600);
    upload.edit.base = {};
    upload.edit.resolves = {ancestor.rev, {550, 0, 7}};
    Send(hub, upload);
  };
  EXPECT_EQ(InAnyOrder("{'text': '5mg', 'n': 1}", {Sets("'n': 2")}), Texts{"deleted"});
  lost = "{'$set': {'text': '2mg'}}";
  EXPECT_EQ(InAnyOrder("{'text': '5mg', 'n': 1}", {Sets("'n': 2")}), Texts{"{text:2mg,n:2}"});
}

TEST_F(HubMergeTest, AnUploadedCorrectionWinsWithoutAncestorsAndFromAnyAuthor) {
  request_ = Document{{"rules", "memory"}};
  Head ancestor;
  before_push_ = [&](ApiHub& hub) {
    ancestor = HeadsAt(hub).at(0);
    hub.Apply("epoch", {});
  };
  for (const bool is_of_hub : {false, true}) {
    after_pushes_ = [&](ApiHub& hub) {
      PushChange upload = Change(ancestor, "{'$set': {'text': '2mg'}}", 7, 600);
      upload.edit.base = {};
      if (is_of_hub) upload.edit.head.rev.node = 1;
      Send(hub, upload, uint64_t{50} << 32);
    };
    EXPECT_EQ(InAnyOrder("{'text': '5mg', 'n': 1}", {Sets("'n': 2")}).at(0), "{text:2mg,n:2}");
  }
}

TEST_F(HubMergeTest, AnUploadOfAMemoryThatWasInsertedAgainSurvives) {
  request_ = Document{{"rules", "memory"}};
  for (const bool is_deletion_first : {true, false}) {
    for (const std::string ancestor_is : {"base", "named", "unknown"}) {
      after_pushes_ = [&](ApiHub& hub) {
        const Head ancestor = HeadsAt(hub).at(0);
        PushChange first = Change(ancestor, kDelete, 6, 600);
        PushChange second = Change(ancestor, "{'$set': {'n': 2}}", 7, 700);
        if (!is_deletion_first) std::swap(first, second);
        if (ancestor_is != "base") second.edit.base = {};
        if (ancestor_is == "named") second.edit.resolves = {ancestor.rev};
        Send(hub, first, uint64_t{50} << 32);
        Send(hub, second, uint64_t{51} << 32);
      };
      EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:a,n:2}", "deleted"}))
          << is_deletion_first << ancestor_is;
    }
  }
}

TEST_F(HubMergeTest, AnEditOfALostVersionSurvivesUnlessTheDeletionFollowsIt) {
  bool is_named = false;
  after_pushes_ = [&](ApiHub& hub) {
    const Head ancestor = HeadsAt(hub).at(0);
    const Head lost = Change(ancestor, "{'$set': {'n': 1}}", 7, 700).edit.head;
    PushChange deletion = Change(ancestor, kDelete, 6, is_named ? 750 : 600);
    if (is_named) deletion.edit.resolves = {lost.rev};
    Send(hub, deletion);
    Send(hub, Change(lost, "{'$set': {'n': 2}}", 8, 800));
  };
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:a,n:2}", "deleted"}));
  is_named = true;
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), Texts{"deleted"});
}

TEST_F(HubMergeTest, ALateDeletionConflictsWithAnInsertionOfTheSameText) {
  after_pushes_ = [&](ApiHub& hub) {
    const Head ancestor = HeadsAt(hub).at(0);
    PushChange insertion = Change(ancestor, "{'$set': {'n': 2}}", 6, 700);
    insertion.edit.base = Send(hub, Change(ancestor, kDelete, 6, 600)).rev;
    Send(hub, insertion);
    TrimHistory(hub);
    Send(hub, Change(ancestor, kDelete, 7, 800));
  };
  EXPECT_EQ(InAnyOrder("{'text': 'a'}", {}), (Texts{"{text:a,n:2}", "deleted"}));
}

TEST_F(HubMergeTest, AnUploadedEditWithoutTextConflictsWithADeletion) {
  request_ = Document{{"rules", "memory"}};
  Head ancestor;
  before_push_ = [&](ApiHub& hub) { ancestor = HeadsAt(hub).at(0); };
  after_pushes_ = [&](ApiHub& hub) {
    PushChange upload = Change(ancestor, "{'$set': {'n': 2}}", 7, 600);
    upload.edit.base = {};
    Send(hub, upload, uint64_t{50} << 32);
  };
  EXPECT_EQ(InAnyOrder("{'n': 1}", {Deletes()}), (Texts{"{n:2}", "deleted"}));
}

TEST_F(HubMergeTest, AValueThatReturnsIsAWrite) {
  before_push_ = TrimHistory;
  const Device returns{
      {"{'$set': {'text': 'b', 'tags': []}}", "{'$set': {'text': 'a', 'tags': [1]}}"}, 2000};
  const std::string first = "{'text': 'a', 'tags': [1]}";
  EXPECT_EQ(InAnyOrder(first, {returns, Sets("'text': 'c', 'tags': []")}),
            (Texts{"{text:a,tags:[1]}", "{text:c,tags:[1]}"}));
  EXPECT_EQ(InAnyOrder(first, {returns, Sets("'text': 'b'")}),
            (Texts{"{text:a,tags:[1]}", "{text:b,tags:[1]}"}));
  EXPECT_EQ(InAnyOrder(first, {returns, Deletes()}), (Texts{"{text:a,tags:[1]}", "deleted"}));
}

TEST_F(HubMergeTest, KeepsWholeVersionsThatMustNotMix) {
  EXPECT_EQ(InAnyOrder("{'m': {'a': 1}}", {Sets("'m': 1"), Sets("'m.b': 1")}),
            (Texts{"{m:{a:1,b:1}}", "{m:1}"}));
  EXPECT_EQ(InAnyOrder("{'user': 'ann'}", {Sets("'user': 'bob'"), Sets("'n': 1")}),
            (Texts{"{user:ann,n:1}", "{user:bob}"}));
  EXPECT_EQ(InAnyOrder("{'path': 'p', 'value': {}, 'updatedAt': 1}",
                       {Sets("'value.a': 1"), Sets("'value.b': 1")})
                .size(),
            2U);
  const std::string half(kPortableBytesMax / 2, 'x');
  EXPECT_EQ(
      InAnyOrder("{'n': 1}", {Sets("'a': '" + half + "'"), Sets("'b': '" + half + "'")}).size(),
      2U);
}

}  // namespace
}  // namespace lockstep::docs
