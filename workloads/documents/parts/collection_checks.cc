// The limits of a store, and the calls of Collection that the store's model does not draw.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "docs-memory/query/expression.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

// Document N has the word N times among three, so a higher id has a higher score.
void CheckScoreOrder(Trial& trial, ScratchStore& store) {
  const Term sort = trial.Draw("{`'odd': 1`, 's': {'$meta': 'textScore'}}");
  const Term projection = trial.Draw("{`'t': false`, 's': {'$meta': 'textScore'}}");
  const Terms found =
      store
          .Find(trial.Draw("{`'odd': {'$gte': 0}`, '$text': {'$search': 'tea'}}"),
                {.sort = sort.document(), .projection = projection.document(), .highlight = true})
          .items();
  trial.Same("order by score",
             Term::Array(Mapped(found, [](const Term& one) { return one["_id"]; })),
             Term::Array(sort["odd"].exists() ? Terms{2, 3, 1} : Terms{3, 2, 1}));
  for (const Term& one : found) {
    trial.Expect(one["s"].is_true() && one["odd"].exists() &&
                     one["t"].exists() != projection["t"].exists() && one["_highlights"] == 1 &&
                     one["_highlights_"].exists(),
                 "a search result has wrong fields");
  }
}

// A worse plan gives the same documents, so only its explanation shows it.
void CheckExplanation(Rig& rig, Collection& collection) {
  // A filter with its stage, and the index and the number of ranges of its first scan.
  const Term drawn = rig.trial.Draw(
      "[{}, 'scan', '_id_', 1] | [{'odd': {'$regex': '`^.`a'}}, 'scan', '_id_', 1] | "
      "[{'odd': {'$regex': '^a'}}, 'index', 'odd', 1] | [{'odd': {'$gt': 0}}, 'index', 'odd', 1] | "
      "[{'odd': {'$in': [0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20]}}, 'index', 'odd', 11] | "
      "[{'$or': [{'odd': 1}, {'_id': 2}]}, 'union', 'odd', 1]");
  const std::string field = drawn["2"] == "odd" ? "odd" : "_id";
  const bool is_ordered = drawn["1"] != "union" && drawn["3"] == 1;
  const Term sort = is_ordered && rig.trial.OneIn(2)
                        ? Term::Object({{field, rig.trial.Draw("1 | -1")}})
                        : rig.trial.Draw("{`'t': 1`}");
  const Term plan =
      Term(collection.Explain(rig.fiber, drawn["0"].document(), {.sort = sort.document()}))["plan"];
  const Term scan = plan["scans"]["0"];
  const int64_t ranges = drawn["3"].whole();
  const char* const order = sort["t"].exists()     ? "in_memory"
                            : sort[field].exists() ? "index"
                                                   : "none";
  rig.trial.Same(
      "explanation",
      Term::Array({plan["stage"], scan["index"], scan["ranges"], std::ssize(scan["bounds"].items()),
                   scan["direction"], plan["sort"], plan["filter_residual"]}),
      Term::Array({drawn["1"], drawn["2"], ranges, std::min<int64_t>(ranges, 10),
                   sort[field] == -1 ? "backward" : "forward", order,
                   !drawn["0"].members().empty()}));
  if (!sort.members().empty()) return;
  const auto cursor = collection.Find(rig.fiber, drawn["0"].document()).value();
  rig.trial.Expect(cursor->documents_examined() == 0, "an unsorted find reads before it is asked");
}

// Decimals with large exponents are slow, so they must use up a query's budget.
void CheckArithmeticBudget(Trial& trial) {
  const std::string name = trial.Text("$add | $subtract | $multiply | $divide | $mod");
  const Expression expression =
      Expression::Parse(Document{{name, Value::Array({"$a", 3})}}.ref()).value();
  const Term row = trial.Draw("{'a': 5} | {'a': {'$numberDecimal': '1E`-`3000'}}");
  ExpressionContext context{WorkBudget(10'000)};
  trial.Same("outcome of costly arithmetic",
             Term::Of(expression.Evaluate(row.ref().bytes, context).status()),
             row["a"] == 5 ? Term(true) : Term::Refusal("E_QUERY_LIMIT"));
}

}  // namespace

void CheckCollectionCalls(Rig& rig) {
  Trial& trial = rig.trial;
  Fiber& fiber = rig.fiber;
  ScratchStore store(rig);
  Collection collection(store.store(), "c");
  int32_t id = 0;
  for (const char* text : {"tea pot pot", "tea tea pot", "tea tea tea"}) {
    ++id;
    store.Write(InsertOp("c", {{{"_id", id}, {"odd", id % 2}, {"t", text}, {"_highlights", 1}}}));
  }
  rig.Ok(collection.CreateIndex(fiber, {{"t", "text"}}, {.name = "t"}));
  rig.Ok(collection.RebuildIndex(fiber, "t"));
  rig.Ok(collection.CreateIndex(fiber, {{"odd", 1}}, {.name = "odd"}));
  store.AwaitIndexes();
  CheckScoreOrder(trial, store);
  for (int i = 0; i < 6; ++i) CheckExplanation(rig, collection);

  const Document by_id{{"_id", 4}};
  const Term first = trial.Draw("{'_id': 4, 'l': [<digit+>, 9]}");
  const bool is_after = trial.OneIn(2);
  WriteOptions options{.upsert = true};
  if (is_after) options.pick.returns = PickOptions::Returns::kAfter;
  trial.Same("replaced document",
             collection.FindOneAndReplace(fiber, by_id, first.With("_id", {}).document(), options),
             is_after ? first : Term());
  const Term last_item = trial.Draw(
      "{'l': {'$slice': -1}} | {'l': {'$slice': [-1, 1]}} | {'l': {'$slice': ['$l', -1]}} | {'l': "
      "{'$elemMatch': {'$gt': 8}}}");
  trial.Same("projection", store.Find(by_id, {.projection = last_item.document()})["0"],
             first.With("l", Term::Array({9})));
  trial.Same("updated document",
             collection.FindOneAndUpdate(fiber, by_id, {{"$unset", Document{{"l", 1}}}}, options),
             is_after ? Term(by_id) : first);
  trial.Same("deleted document",
             collection.FindOneAndDelete(fiber, {}, {.pick = {.sort = {{"_id", -1}}}}), by_id);
  trial.Expect(collection.Count(fiber).value() == 3, "wrong count after a deletion");
}

void CheckAuditPages(Rig& rig) {
  Trial& trial = rig.trial;
  StoreOptions options;
  options.audit = true;
  ScratchStore store(rig, options);
  const AuditQuery query{trial.Text("`c`"), trial.Text("`ann`"), trial.Below(3), trial.Below(4)};
  std::vector<uint64_t> expected;
  for (uint64_t number = 1; number <= 8; ++number) {
    const std::string collection = trial.Text("c | d");
    const std::string actor = trial.Text("ann | bob");
    store.Write(InsertOp(collection, {Document()}, {.actor = actor}));
    if (number > query.after && collection.starts_with(query.collection) &&
        actor.starts_with(query.actor) && (query.limit == 0 || expected.size() < query.limit))
      expected.push_back(number);
  }
  trial.Expect(std::ranges::equal(ReadAudit(rig.fiber, *store.state()->view, query).value(),
                                  expected, {}, &AuditRecord::number),
               "wrong page of the audit trail");
}

void CheckStoreLimits(Rig& rig) {
  CheckArithmeticBudget(rig.trial);
  ScratchStore store(rig);
  const auto expect = [&](const Operation& operation, bool fits, const char* code) {
    rig.trial.Same("outcome at a limit",
                   Term::Of(store.store().Write(rig.fiber, operation).status()),
                   fits ? Term(true) : Term::Refusal(code));
  };
  for (const size_t bytes : {120U, 121U})
    expect(InsertOp(std::string(bytes, 'c'), {Document()}), bytes == 120, "E_COLLECTION_NAME");
  for (const char letter : std::string("azAZ09`{@[/"))
    expect(InsertOp({'c', letter}, {Document()}),
           absl::ascii_isalnum(static_cast<unsigned char>(letter)), "E_COLLECTION_NAME");
  rig.trial.Expect(store.store().status().counters.refused == 6,
                   "the store miscounts its refusals");
  if (!rig.trial.OneIn(10)) return;
  for (int index = 1; index <= 65; ++index)
    expect(*CreateIndexOp("c", {{"f" + std::to_string(index), 1}}, {}), index <= 64, "E_INDEX");
  const std::vector batch(kBatchOperationsMax + 1, DeleteOp("c", {}, false));
  rig.trial.Same("outcome at a limit",
                 Term::Of(store.store().WriteBatch(rig.fiber, batch, Durability::kSync).status()),
                 Term::Refusal("E_BATCH"));
}

}  // namespace lockstep::docs::queries
