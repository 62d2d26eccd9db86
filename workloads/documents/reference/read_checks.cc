#include "workloads/documents/reference/read_checks.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/memory/recall.h"
#include "docs-memory/query/schema.h"
#include "docs-memory/store/aggregation.h"
#include "docs-memory/store/meta_fields.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "sim/report/difference.h"
#include "workloads/documents/workload_universe.h"

namespace lockstep::docs::reference {
namespace {

std::vector<Document> DocumentsOf(const std::vector<StoredDocument>& found) {
  std::vector<Document> documents(found.size());
  std::ranges::transform(found, documents.begin(), &StoredDocument::document);
  return documents;
}

void KeepPage(std::vector<Document>& documents, int64_t skip, int64_t limit) {
  documents.erase(documents.begin(),
                  documents.begin() + std::min<int64_t>(skip, std::ssize(documents)));
  if (limit != 0 && limit < std::ssize(documents)) documents.resize(static_cast<size_t>(limit));
}

bool AnswersEveryQuery(const CollectionInfo* info, const std::string& name) {
  const IndexDefinition* const index = info == nullptr ? nullptr : info->Index(name);
  return index != nullptr && index->state == IndexState::kReady && !index->is_text &&
         !index->vector_metric && !index->options.sparse && index->only == nullptr &&
         index->misfits == 0;
}

absl::Status CompareRows(const char* what, const std::vector<StoredDocument>& found,
                         const CollectionModel& model) {
  auto row = model.rows.begin();
  for (const StoredDocument& one : found) {
    if (row == model.rows.end() || row->second.document != one.document) break;
    if (row->second.expires_ms != one.meta.expires_ms)
      return absl::InternalError("wrong expiry time: " + ToJson(one.document));
    ++row;
  }
  if (row == model.rows.end() && found.size() == model.rows.size()) return absl::OkStatus();
  return ExpectDocuments(what, DocumentsOf(found), model.Select({}));
}

absl::Status CompareCatalog(const CollectionInfo& info, const CollectionModel& model) {
  std::vector<Document> found{info.policy.Describe()};
  std::vector<Document> expected{model.policy.Describe()};
  for (const auto& [name, index] : model.indexes) expected.push_back(index.Describe());
  for (IndexDefinition index : info.indexes) {
    index.id = 0;
    index.multikey = false;
    index.build_cursor.clear();
    const auto known = model.indexes.find(index.options.name);
    if (index.state == IndexState::kBuilding && known != model.indexes.end())
      index.state = known->second.state;
    found.push_back(index.Describe());
  }
  return ExpectDocuments("wrong policy or indexes", found, expected);
}

}  // namespace

absl::Status Expect(bool holds, const std::string& failure) {
  return holds ? absl::OkStatus() : absl::InternalError(failure);
}

absl::Status ExpectSame(const std::string& what, const std::string& found,
                        const std::string& expected) {
  if (found == expected) return absl::OkStatus();
  return absl::InternalError(absl::StrCat(what, ": ", sim::ShowDifference(found, expected)));
}

absl::Status ExpectDocuments(const std::string& what, const std::vector<Document>& found,
                             const std::vector<Document>& expected) {
  if (found == expected) return absl::OkStatus();
  const auto rows = [](const std::vector<Document>& documents) {
    std::vector<std::string> texts;
    texts.reserve(documents.size());
    for (const Document& document : documents) texts.push_back(ToJson(document));
    return texts;
  };
  return absl::InternalError(
      absl::StrCat(what, ": ", sim::ShowDifference(rows(found), rows(expected))));
}

absl::Status CompareState(Fiber& fiber, const ReadStateRef& state, const StoreModel& model,
                          int64_t now_ms) {
  RETURN_IF_ERROR(Expect(state->catalog->snapshots.size() == model.snapshots.size(),
                         "wrong number of snapshots"));
  for (const auto& [name, collection] : model.collections) {
    const CollectionInfo* const info = state->catalog->Find(name);
    RETURN_IF_ERROR(CompareCatalog(info == nullptr ? CollectionInfo() : *info, collection));
    ASSIGN_OR_RETURN(auto found, FindAllIn(fiber, state, name, {}, {.hint = "$natural"}, now_ms));
    RETURN_IF_ERROR(CompareRows("wrong documents", found, collection));
    for (const auto& [snapshot, then] : model.snapshots) {
      RETURN_IF_ERROR(
          Expect(state->catalog->snapshots.contains(snapshot), "a snapshot is missing"));
      ASSIGN_OR_RETURN(found, FindAllIn(fiber, state, name, {},
                                        {.show_expired = true, .snapshot = snapshot}, now_ms));
      RETURN_IF_ERROR(CompareRows("wrong snapshot", found, then.at(name)));
    }
  }
  return absl::OkStatus();
}

absl::Status ReadChecks::CheckFind(Fiber& fiber, FindOptions options) const {
  const Document filter = draw.DrawFilter();
  if (draw.OneIn(2)) {
    options.sort = draw.DrawSort();
    options.skip = draw.Below(2);
    options.limit = draw.Below(5);
  }
  if (draw.OneIn(4)) options.hint = draw.DrawIndexName();
  options.with_meta = draw.OneIn(4);
  const bool computes = draw.OneIn(8);
  options.projection = computes ? Json("{'copy': '$_id'}") : draw.DrawProjection();
  auto result = FindAllIn(fiber, state, name, filter, options, now_ms);
  if (!options.hint.empty() && Is(result.status(), ErrorCode::kIndex)) {
    const bool is_unusable = !AnswersEveryQuery(state->catalog->Find(name), options.hint);
    return Expect(sim::Exempts(is_unusable, {"exemption.hint_unusable"}),
                  "a usable hint is refused");
  }
  RETURN_IF_ERROR(result.status());
  for (StoredDocument& one : *result) {
    if (!options.with_meta) break;
    RETURN_IF_ERROR(Expect(one.document.bytes().find(one.meta.rev.ToText()) != std::string::npos,
                           "a result lacks its revision"));
    one.document = WithoutMeta(one.document);
  }
  std::vector<Document> found = DocumentsOf(*result);
  if (options.sort.empty()) std::ranges::sort(found, {}, IdOf);
  std::vector<Document> expected = model.Select(filter, options.sort);
  KeepPage(expected, options.skip, options.limit);
  for (Document& one : expected) {
    one = computes ? Document{{"_id", IdOf(one)}, {"copy", IdOf(one)}}
                   : Projection::Parse(options.projection.view())->Apply(one);
  }
  const char* const time = options.as_of      ? " as of a sequence"
                           : options.as_of_ms ? " as of a time"
                                              : "";
  return ExpectDocuments(
      absl::StrCat("wrong find", time, ": ", ToJson(filter), " by ", ToJson(options.sort)), found,
      expected);
}

absl::Status ReadChecks::CheckAggregation(Fiber& fiber) const {
  const Document filter = draw.DrawFilter();
  const Document sort = draw.Fill({"{'_id': -1}", "{'a': 1, '_id': 1}"});
  const char* const field = draw.OneOf({"a", "tags", "_id"});
  const Document lookup{
      {"from", name}, {"localField", "_id"}, {"foreignField", field}, {"as", "all"}};
  const std::vector<Document> stages{Document{{"$match", filter}}, Document{{"$sort", sort}},
                                     Json("{'$limit': 4}"), Document{{"$lookup", lookup}},
                                     Json("{'$project': {'n': {'$size': '$all'}}}")};
  ASSIGN_OR_RETURN(const auto stream, Aggregate(state, name, stages, now_ms));
  std::vector<Document> found;
  for (;;) {
    ASSIGN_OR_RETURN(auto next, stream->Next(fiber));
    if (!next) break;
    found.push_back(*std::move(next));
  }
  std::vector<Document> expected = model.Select(filter, sort);
  KeepPage(expected, 0, 4);
  for (Document& one : expected) {
    one = Document{{"_id", IdOf(one)},
                   {"n", static_cast<int32_t>(model.Select({{field, IdOf(one)}}).size())}};
  }
  return ExpectDocuments("wrong aggregation: " + ToJson(filter), found, expected);
}

absl::Status ReadChecks::CheckNear(Fiber& fiber) const {
  const Document filter = draw.Fill({"{}", "{%: {'$gte': 0}}", "{'a': {~: #}}"});
  const FindOptions options{.near = draw.Fill({"{'v': [1, #, #]}"}),
                            .metric = static_cast<Metric>(draw.Below(3)),
                            .limit = 1 + draw.Below(2),
                            .candidates = draw.Below(2)};
  ASSIGN_OR_RETURN(const NearSearch near, NearSearch::Parse(options.near.view(), options.metric));
  std::vector<Document> expected = model.Select(filter);
  std::erase_if(expected, [](const Document& one) { return !one.Find("v"); });
  std::ranges::sort(expected, {}, [&](const Document& one) {
    return std::pair(near.Of(one.view())->key, IdOf(one));
  });
  KeepPage(expected, 0, options.limit);
  ASSIGN_OR_RETURN(const auto found, FindAllIn(fiber, state, name, filter, options, now_ms));
  return ExpectDocuments("wrong nearest documents: " + ToJson(options.near), DocumentsOf(found),
                         expected);
}

absl::Status ReadChecks::CheckText(Fiber& fiber) const {
  if (state->catalog->Find(name) == nullptr) return absl::OkStatus();
  const Document filter{{"$text", draw.Fill({"{'$search': '&'}", "{'$search': '& &'}",
                                             "{'$search': 'te* &'}", "{'$search': '& -Bern'}"})}};
  const FindOptions options{.projection = draw.Fill({"{}", "{'score': {'$meta': 'textScore'}}"}),
                            .highlight = draw.OneIn(2)};
  const auto result = FindAllIn(fiber, state, name, filter, options, now_ms);
  if (model.TextIndex() == nullptr)
    return Expect(Is(result.status(), ErrorCode::kNoIndex), "a text search works without an index");
  RETURN_IF_ERROR(result.status());
  RETURN_IF_ERROR(Expect(std::ranges::is_sorted(*result, std::greater(), &StoredDocument::score),
                         "text scores are out of order"));
  ASSIGN_OR_RETURN(const Projection plain,
                   Projection::Parse(Json("{'score': 0, '_highlights': 0}").view()));
  std::vector<Document> found = DocumentsOf(*result);
  for (Document& one : found) {
    const bool has_passage = one.Find("_highlights") && CountElements(*one.Find("_highlights")) > 0;
    RETURN_IF_ERROR(Expect(has_passage == options.highlight &&
                               one.Find("score").has_value() != options.projection.empty(),
                           "wrong highlights or score: " + ToJson(one)));
    one = plain.Apply(one);
  }
  std::ranges::sort(found, {}, IdOf);
  return ExpectDocuments("wrong text search: " + ToJson(filter), found, model.Select(filter));
}

absl::Status ReadChecks::CheckRecall(Fiber& fiber,
                                     std::shared_ptr<memory::IndexCache> cache) const {
  if (model.TextIndex() == nullptr) return absl::OkStatus();
  memory::MemoryView view{
      state, name, {draw.OneOf({"", "ann", "bob"}), draw.OneOf({"", "", "x"})}, now_ms};
  const memory::RecallRequest request{.query = draw.OneOf({"tea in Bern", "runs cafe team"})};
  ASSIGN_OR_RETURN(const memory::Recalled fresh, memory::Recall(fiber, view, request));
  view.cache = std::move(cache);
  ASSIGN_OR_RETURN(const memory::Recalled cached, memory::Recall(fiber, view, request));
  const std::vector<Document> in_scope = model.Select(view.scope.ToDocument());
  for (const memory::Memory& one : cached.memories) {
    RETURN_IF_ERROR(Expect(std::ranges::count(in_scope, one.stored.document) == 1,
                           "a recalled memory is stale or out of scope"));
  }
  return ExpectSame("a cached recall differs", ToJson(cached.reply), ToJson(fresh.reply));
}

absl::Status ReadChecks::CheckSummaries(Fiber& fiber, Collection collection) const {
  const Document filter = draw.DrawFilter();
  const Document sort = draw.DrawSort();
  const std::vector<Document> expected = model.Select(filter, sort);
  ASSIGN_OR_RETURN(const uint64_t count, collection.Count(fiber, filter));
  ASSIGN_OR_RETURN(const Document plan, collection.Explain(fiber, filter, {.sort = sort}));
  ASSIGN_OR_RETURN(const auto first, collection.FindOne(fiber, filter, {.sort = sort}));
  const std::string query = ToJson(filter) + ToJson(plan);
  RETURN_IF_ERROR(
      Expect(count == expected.size() &&
                 FindField(*plan.Find("stats"), "returned")->int64() == std::ssize(expected),
             "wrong count: " + query));
  RETURN_IF_ERROR(Expect(expected.empty() ? !first : first && first->document == expected[0],
                         "wrong first document: " + query));

  const char* const field = draw.OneOf({"a", "tags"});
  std::set<std::string> keys;
  for (const Document& document : expected) {
    const auto value = document.Find(field);
    if (!value) continue;
    const Value array = value->is(Type::kArray) ? Value(*value) : Value::Array({*value});
    ElementReader reader(array.ref());
    for (Element element; reader.Next(&element);) keys.insert(KeyOf(element.value));
  }
  ASSIGN_OR_RETURN(const std::vector<Value> values, collection.Distinct(fiber, field, filter));
  return Expect(std::ranges::equal(values, keys, {}, KeyOf), "wrong distinct values: " + query);
}

absl::Status ReadChecks::CheckViolations(Fiber& fiber, Collection collection) const {
  ASSIGN_OR_RETURN(const Schema schema, Schema::Parse(model.policy.schema.view()));
  const auto note = [](std::string& text, int32_t id, const absl::Status& why) {
    if (!why.ok()) absl::StrAppend(&text, id, " ", std::string(CodeOf(why)), " ");
  };
  std::string expected;
  for (const auto& [id, row] : model.rows) {
    note(expected, id, schema.Check(row.document.view()));
    for (const auto& [index_name, index] : model.indexes) {
      // Only a failed index can have duplicates here, and it constrains nothing.
      const absl::Status fits = model.CheckKeys(index, row.document);
      if (!Is(fits, ErrorCode::kUnique)) note(expected, id, fits);
    }
  }
  ASSIGN_OR_RETURN(const auto violations, collection.Violations(fiber));
  std::string found;
  for (const Violation& one : violations) note(found, one.id.ref().int32(), one.why);
  return ExpectSame("wrong violations", found, expected);
}

}  // namespace lockstep::docs::reference
