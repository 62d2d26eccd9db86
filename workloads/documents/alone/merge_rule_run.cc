// RunMergeRules of runs.h. Each turn has a new memory. Offline stores change it, and sync in any
// order. Every store must then have the versions that the manual promises.
#include <algorithm>
#include <deque>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/sync_reader.h"
#include "workloads/documents/alone/device.h"
#include "workloads/documents/alone/runs.h"

namespace lockstep::docs::alone {
namespace {

class MergeRuleRun final {
 public:
  explicit MergeRuleRun(Turns& turns) : turns_(turns) {}

  void Run() {
    for (const char* name : {"a", "b", "c"}) {
      devices_.emplace_back(turns_, wire_, name, token_, "n")
          .Write(*CreateIndexOp("c", {{"user", 1}}, {.name = kMemoryScopeIndex}));
    }
    SetSchemas();
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/retention", {{"versions_max", 11}}));
    turns_.Take(8, {{"tags", 6, [this] { ChangeTags(); }},
                    {"vectors", 3, [this] { ChangeVectors(); }},
                    {"positions", 1, [this] { ChangePositions(); }},
                    {"opposite resolutions", 2, [this] { ResolveTwice(); }},
                    {"late decision", 2, [this] { DecideLate(); }},
                    {"new date", 1, [this] { ChangeDate(); }},
                    {"empty period", 1, [this] { EndCorrectedFact(); }},
                    {"lost correction", 1, [this] { ForgetLostCorrection(); }},
                    {"another owner", 2, [this] { ChangeOwner(); }},
                    {"framework item", 1, [this] { ChangeFrameworkItem(); }},
                    {"another type", 2, [this] { ChangeType(); }},
                    {"schema", 2, [this] { BreakSchema(); }},
                    {"forgotten twice", 1, [this] { ForgetTwice(); }}});
  }

 private:
  using Strings = std::set<std::string>;
  enum class SchemaKind : uint8_t { kOfHub, kShared, kWarning };

  void SetSchemas() {
    const Document schema = Json("{'properties': {'metadata': {'required': ['a']}}}");
    if (schema_kind_ == SchemaKind::kOfHub) {
      hub_.Granted(hub_.Post(token_, "/v1/schemas",
                             {{"tenant", "t"}, {"ns", "n"}, {"coll", "c"}, {"schema", schema}}));
    } else {
      devices_[0].Write(*SetPolicyOp(
          "c", {.schema = schema, .schema_warns = schema_kind_ == SchemaKind::kWarning}));
    }
    Sync(devices_[0]);
  }

  void Sync(Device& device) {
    if (turns_.has_failed()) return;
    turns_.Same(device.Sync(), "", "outcome of a sync");
    turns_.Same(device.CountDeadLetters(), 0U, "number of dead letters");
  }

  std::vector<Head> HeadsAt(Device& device) {
    const ReadStateRef state = device.store().state();
    return turns_.Must(ReadHeads(turns_.fiber, *state, "c", Value(id_))).all;
  }

  // Returns the live versions that all stores have, the winner first.
  std::vector<Document> Settle() {
    const int first = turns_.Below(3);
    const int stride = 1 + turns_.Below(2);
    for (int i = 0; i < 5; ++i) Sync(devices_[(first + i * stride) % 3]);
    const std::vector<Head> heads = HeadsAt(devices_[0]);
    for (Device& device : devices_) turns_.Expect(HeadsAt(device) == heads, "stores differ");
    std::vector<Document> versions;
    for (const Head& head : heads) {
      if (!head.deleted) versions.push_back(Document::FromBytes(head.document));
    }
    return versions;
  }

  Document SettleWithoutConflict() {
    const std::vector<Document> versions = Settle();
    return turns_.Same(versions.size(), 1U, "number of versions") ? versions[0] : Document();
  }

  void Begin(const Document& fields) {
    const Document memory = With(With(fields, "text", Value("first")), "_id", Value(++id_));
    turns_.Among(devices_).Write(InsertOp("c", {memory}));
    Settle();
  }

  void Update(Device& device, const Document& update) {
    turns_.fiber.SleepFor(Milliseconds(turns_.Below(3)));
    device.Write(UpdateOp("c", {{"_id", id_}}, update, false));
  }
  void Set(Device& device, const Document& fields) { Update(device, {{"$set", fields}}); }

  // The tags are a set in which an addition wins over a concurrent removal.
  void ChangeTags() {
    const std::string pool[] = {"a", "b", "c"};
    Strings first;
    for (const std::string& tag : pool) {
      if (turns_.OneIn(2)) first.insert(tag);
    }
    Begin({{"tags", BuildArray(first)}});
    Strings untouched = first;
    Strings expected;
    for (Device& device : devices_) {
      Strings own = first;
      Strings added;
      for (int left = turns_.Below(4); left > 0; --left) {
        const std::string& tag = turns_.Among(pool);
        untouched.erase(tag);
        if (own.erase(tag) > 0) {
          added.erase(tag);
        } else {
          own.insert(tag);
          added.insert(tag);
        }
        Set(device, {{"tags", BuildArray(own)}});
      }
      expected.merge(added);
    }
    expected.merge(untouched);
    const Document tags = Inner(SettleWithoutConflict(), "tags");
    std::vector<std::string> found;
    for (const std::string& index : NamesIn(tags)) found.push_back(TextAt(tags, index));
    turns_.Same(absl::StrJoin(found, ","), absl::StrJoin(expected, ","), "merged tags");
  }

  // Here a vector is the text that it was made of, with the name of its model.
  void ChangeVectors() {
    Begin(turns_.OneIn(2) ? Document{{"vector", "first/old"}} : Document());
    const bool corrects = turns_.OneIn(2);
    const bool embeds_correction = turns_.OneIn(2);
    if (corrects) {
      Update(devices_[0], embeds_correction
                              ? Json("{'$set': {'text': 'second', 'vector': 'second/old'}}")
                              : Json("{'$set': {'text': 'second'}, '$unset': {'vector': 1}}"));
    }
    Set(devices_[1], {{"vector", "first/new"}});
    Set(devices_[2], {{"importance", 1}});
    const Document merged = SettleWithoutConflict();
    const char* const of_correction = embeds_correction ? "second/old" : "";
    turns_.Same(TextAt(merged, "text"), corrects ? "second" : "first", "merged text");
    turns_.Same(TextAt(merged, "vector"), corrects ? of_correction : "first/new", "merged vector");
    turns_.Same(NumberAt(merged, "importance"), 1, "merged importance");
  }

  void ChangePositions() {
    Begin({});
    for (const int i : {0, 1}) Set(devices_[i], {{"position", i}});
    turns_.Expect(NumberAt(SettleWithoutConflict(), "position") >= 0, "a position is lost");
  }

  static std::string ValuesOf(const std::vector<Document>& versions, const char* field) {
    Strings values;
    for (const Document& version : versions) values.insert(TextAt(version, field));
    return absl::StrJoin(values, ",");
  }

  // Two users see one conflict, and each takes a side.
  void ResolveTwice() {
    Begin({});
    const char* const field = turns_.Pick({"text", "source"});
    Set(devices_[0], {{field, "x"}});
    Set(devices_[1], {{field, "y"}});
    if (!turns_.Same(ValuesOf(Settle(), field), "x,y", "values of a conflict")) return;
    const std::vector<Head> heads = HeadsAt(devices_[0]);
    std::vector<Document> chosen;
    for (const int i : {0, 1}) {
      chosen.push_back(Document::FromBytes(turns_.Among(heads).document));
      if (i == 1 && turns_.OneIn(3)) chosen[1] = With(chosen[1], field, Value("z"));
      devices_[i].Write(
          ReplaceOp("c", {{"_id", id_}}, chosen.back(), {.resolves = {heads[1].rev}}));
    }
    turns_.Same(ValuesOf(Settle(), field), ValuesOf(chosen, field), "values after resolutions");
  }

  // The hub trims the conflicting versions before it hears how a user has decided them.
  void DecideLate() {
    Begin({});
    Set(devices_[0], {{"text", "x"}});
    Set(devices_[1], {{"text", "y"}});
    if (!turns_.Same(ValuesOf(Settle(), "text"), "x,y", "values of a conflict")) return;
    const WriteOptions options{.resolves = {HeadsAt(devices_[0])[1].rev}};
    const bool forgets = turns_.OneIn(2);
    const Document by_id{{"_id", id_}};
    devices_[0].Write(forgets ? DeleteOp("c", by_id, false, options)
                              : ReplaceOp("c", by_id, {{"text", "z"}}, options));
    for (int i = 0; i < 6; ++i) {
      Set(devices_[1], {{"importance", i}});
      Sync(devices_[1]);
    }
    turns_.Same(ValuesOf(Settle(), "text"), forgets ? "" : "z", "texts after a decision");
  }

  void ChangeDate() {
    Begin({{"at", Value::Date(1)}, {"localAt", Value::Date(1)}});
    const int corrector = turns_.Below(2);
    for (const int i : {0, 1})
      Set(devices_[i], i == corrector
                           ? Document{{"text", "second"}}
                           : Document{{"at", Value::Date(2)}, {"localAt", Value::Date(2)}});
    const std::vector<Document> versions = Settle();
    if (!turns_.Same(ValuesOf(versions, "text"), "first,second", "texts of a conflict")) return;
    turns_.Same(TextAt(versions[0], "text"), "second", "winner over a new date");
    for (const Document& version : versions)
      turns_.Expect(version.Find("localAt") == version.Find("at"), "a date loses its marker");
  }

  void ForgetLostCorrection() {
    Begin({});
    const AllRows backup = hub_.Rows();
    Set(devices_[0], {{"text", "second"}});
    Sync(devices_[0]);
    turns_.fiber.SleepFor(Milliseconds(2));
    devices_[1].Delete(id_);
    hub_.Load(backup);
    hub_.Granted(hub_.Post(LoneHub::kAdmin, "/v1/epoch", {}));
    Settle();
    const std::vector<Head> heads = HeadsAt(devices_[2]);
    turns_.Same(devices_[2].Read()[id_], "second", "text of a forgotten correction");
    turns_.Expect(heads.size() > 1 && std::ranges::any_of(heads, &Head::deleted),
                  "a deletion is no conflict");
  }

  // Two stores make one change each, and the hub must keep both versions as they are.
  void ExpectWholeVersions(const Document& one, const Document& other) {
    Update(devices_[0], one);
    Update(devices_[1], other);
    Strings expected;
    for (const int i : {0, 1})
      expected.insert(ToJson(Document::FromBytes(HeadsAt(devices_[i]).at(0).document)));
    Strings found;
    for (const Document& version : Settle()) found.insert(ToJson(version));
    turns_.Same(absl::StrJoin(found, " "), absl::StrJoin(expected, " "), "unmerged versions");
  }

  void ChangeOwner() {
    Begin({{"user", "ann"}, {"agent", "ann"}});
    ExpectWholeVersions({{"$set", Document{{turns_.Pick({"user", "agent"}), "bob"}}}},
                        Json("{'$set': {'source': 'private'}}"));
  }

  void EndCorrectedFact() {
    Begin({{"at", Value::Date(1)}});
    ExpectWholeVersions({{"$set", Document{{"validUntil", Value::Date(2)}}}},
                        {{"$set", Document{{"text", "second"}, {"at", Value::Date(3)}}}});
  }

  void ChangeFrameworkItem() {
    Begin(Json("{'path': 'p', 'value': {}, 'updatedAt': 1}"));
    ExpectWholeVersions(Json("{'$set': {'value.a': 1}}"), Json("{'$set': {'value.b': 1}}"));
  }

  void ChangeType() {
    Begin(Json("{'metadata': {'a': 1}}"));
    ExpectWholeVersions(Json("{'$set': {'metadata': 5}}"), Json("{'$set': {'metadata.b': 2}}"));
  }

  // Each change fits the schema. Their merge lacks a required field.
  void BreakSchema() {
    Begin(Json("{'metadata': {'a': 1}}"));
    const Document removal = Json("{'$unset': {'metadata': 1}}");
    const Document addition = Json("{'$set': {'metadata.b': 2}}");
    if (schema_kind_ != SchemaKind::kWarning) return ExpectWholeVersions(removal, addition);
    Update(devices_[0], removal);
    Update(devices_[1], addition);
    turns_.Expect(Inner(SettleWithoutConflict(), "metadata") == Json("{'b': 2}"),
                  "a schema that only warns prevents a merge");
  }

  void ForgetTwice() {
    Begin({});
    for (const int i : {0, 1}) devices_[i].Delete(id_);
    Set(devices_[2], {{"importance", 1}});
    turns_.Same(Settle().size(), 0U, "number of versions of a forgotten memory");
  }

  Turns& turns_;
  LoneHub hub_{turns_, 5};
  Wire wire_{turns_, hub_};
  const std::string token_ = hub_.MakeToken();
  const SchemaKind schema_kind_ =
      turns_.Pick({SchemaKind::kOfHub, SchemaKind::kShared, SchemaKind::kWarning});
  std::deque<Device> devices_;
  int id_ = 0;
};

}  // namespace

void RunMergeRules(Turns& turns) { MergeRuleRun(turns).Run(); }

}  // namespace lockstep::docs::alone
