#include "workloads/documents/reference/generator.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"

namespace lockstep::docs::reference {

Document Json(std::string text) {
  std::ranges::replace(text, '\'', '"');
  return FromJson(text).value();
}

std::string SecretOf(std::string_view collection, int32_t id) {
  return absl::StrCat("secret-", std::string(collection), id, "-");
}

std::string Generator::Expand(char symbol) {
  switch (symbol) {
    case '#':
      return std::to_string(Below(6));
    case '@':
      return OneIn(3) ? OneOf({"null", "2.0", "2.5", "-1", "255", "''", "'a'", "'ab'", "'b'",
                               "true", "{'x': 1}"})
                      : Expand('#');
    case '%':
      return OneOf({"'a'", "'a'", "'b'", "'tags'", "'u'", "'_id'"});
    case '~':
      return OneOf({"'$gt'", "'$gte'", "'$lt'", "'$lte'"});
    case '&':
      return OneOf({"tea", "teas", "team", "café", "cafe", "running", "runs", "Bern"});
    default:
      return {symbol};
  }
}

Document Generator::Fill(std::initializer_list<const char*> patterns) {
  std::string text;
  for (const char symbol : std::string_view(OneOf(patterns))) text += Expand(symbol);
  return Json(std::move(text));
}

Document Generator::DrawDocument(const std::string& collection, int32_t id) {
  DocumentBuilder fields;
  fields.Add("_id", id);
  fields.Add("secret", SecretOf(collection, id));
  fields.AddAll(OneIn(12) ? Fill({"{}", "{'a': [@, @]}", "{'_rev': 'foreign'}"})
                          : Fill({"{'a': @}"}));
  fields.AddAll(OneIn(60) ? Document{{"b", std::string(kIndexKeyBytesMax + 1, 'b')}}
                          : Fill({"{}", "{'b': @}", "{'b': #}"}));
  fields.AddAll(Fill({"{}", "{}", "{'u': #}", "{'u': 1#}"}));
  fields.AddAll(Fill({"{}", "{'tags': []}", "{'tags': [@]}", "{'tags': [#, @, #]}"}));
  fields.AddAll(Fill({"{}", "{'text': '&'}", "{'text': '& &', 'user': 'ann'}",
                      "{'text': '& & &', 'user': 'bob', 'agent': 'x'}"}));
  if (!OneIn(8)) fields.AddAll(Fill({"{'v': [1, #, #]}"}));
  if (OneIn(3)) fields.Add("at", Value::Date(DrawFutureMs()));
  return fields.Build();
}

Document Generator::DrawFilter() {
  return Fill({"{}", "{%: @}", "{%: {~: @}}", "{%: {~: #}}", "{%: {'$gte': @, '$lt': @}}",
               "{%: {'$in': [@, @, @]}}", "{%: {'$ne': @}}", "{'a': @, 'b': {~: @}}",
               "{'a': {'$in': [#, @]}, 'tags': {~: @}}", "{'a': {~: #}, 'b': {'$gt': #}}",
               "{'$or': [{%: @}, {%: {~: @}}, {%: @}]}",
               "{'$or': [{'a': {~: @}}, {'_id': #}, {'a': @}]}",
               "{'$and': [{%: {~: @}}, {%: {~: @}}]}", "{%: {'$regex': '^a'}}",
               "{%: {'$exists': false}}", "{'tags': [@]}", "{'tags': {'$elemMatch': {~: #}}}"});
}

Document Generator::DrawSort() {
  return Fill({"{%: 1}", "{%: -1}", "{'a': 1, 'b': -1}", "{'a': -1, 'b': 1}", "{'a': 1, 'b': 1}"});
}

Document Generator::DrawProjection() {
  return Fill({"{}", "{}", "{'a': 1}", "{'text': 0}", "{'tags': {'$slice': [1, 1]}}"});
}

void Generator::DrawUpdate(Operation& operation) {
  operation.kind = Operation::Kind::kUpdate;
  if (OneIn(12)) {
    operation.update = Fill({"{'$set': {'tags.$[t]': @}}"});
    operation.options.array_filters = {Fill({"{'t': {~: #}}"})};
    return;
  }
  operation.update =
      Fill({"{'$set': {'a': @}}", "{'$set': {'u': #}}", "{'$inc': {'b': #}}",
            "{'$set': {'text': '& &'}}", "{'$set': {'user': 'ann'}, '$setOnInsert': {'a': #}}",
            "{'$unset': {'user': 1, 'u': 1, 'at': 1}}", "{'$addToSet': {'tags': @}}",
            "{'$pull': {'tags': {~: #}}}", "{'$pipeline': [{'$set': {'a': '$b', 'b': '$a'}}]}",
            "{'$pipeline': [{'$set': {'v': [1, #, #]}}, {'$unset': 'text'}]}"});
}

Operation Generator::DrawWrite() {
  const int32_t id = Below(OneIn(3) ? 2 : kIds);
  Operation operation = DeleteOp(DrawCollection(), {{"_id", id}}, /*many=*/false);
  WriteOptions& options = operation.options;
  if (OneIn(5)) options.expires_at_ms = DrawFutureMs();
  const int32_t choice = Below(10);
  if (choice < 2) {
    operation.kind = Operation::Kind::kInsert;
    for (int32_t left = Below(3); left >= 0; --left)
      operation.documents.push_back(DrawDocument(operation.collection, Below(kIds)));
    return operation;
  }
  if (choice < 5) {
    operation.kind = Operation::Kind::kReplace;
    operation.documents = {DrawDocument(operation.collection, id)};
  } else if (choice < 9) {
    DrawUpdate(operation);
  }
  if (choice >= 5 && OneIn(2)) {
    operation.filter = DrawFilter();
    operation.many = OneIn(2);
    if (operation.many) return operation;
    options.pick.sort = DrawSort();
  } else {
    options.upsert = choice < 9 && !OneIn(4);
  }
  if (OneIn(15)) options.expect_rev = kStaleRevision;
  options.pick.returns = static_cast<PickOptions::Returns>(Below(choice < 9 ? 3 : 2));
  options.pick.projection = DrawProjection();
  return operation;
}

Request Generator::DrawBatch() {
  Request request{{}, static_cast<BatchMode>(Below(3))};
  for (int32_t left = 2 + Below(4); left > 0; --left) request.operations.push_back(DrawWrite());
  return request;
}

Operation Generator::DrawIndex(const std::string& collection) {
  IndexOptions options{.name = DrawIndexName()};
  Document key;
  const int32_t choice = Below(12);
  if (choice < 3) {
    key = Json("{'text': 'text'}");
    options.words.is_folded = OneIn(2);
    if (OneIn(2)) options.words.SetLanguage("english");
  } else if (choice == 3) {
    key = Fill({"{'at': 1}", "{'at': -1}"});
    options.expire_after_seconds = Below(2);
  } else if (choice == 4) {
    key = Fill({"{'v': 'vector'}", "{'v': 'vector:dot'}"});
  } else {
    options.unique = choice < 7;
    key = options.unique ? Fill({"{'u': 1}", "{'u': -1}", "{'u': 1, 'tags': 1}"})
                         : Fill({"{'a': 1}", "{'a': -1}", "{%: -1}", "{%: 1}", "{'a': 1, 'b': -1}",
                                 "{'a': -1, 'tags': 1}"});
    options.sparse = OneIn(options.unique ? 2 : 4);
    if (!options.sparse && OneIn(3))
      options.only = Fill({"{'b': {~: #}}", "{'$and': [{'a': {'$exists': true}}]}"});
  }
  return CreateIndexOp(collection, key, options).value();
}

CollectionPolicy Generator::DrawPolicy(bool limits_versions) {
  CollectionPolicy policy;
  if (OneIn(2)) policy.history_ms = kShortHistoryMs;
  if (limits_versions) policy.versions_max = Below(3);
  if (OneIn(5)) policy.expire_after_ms = 4 * kTickMs;
  policy.append_only = OneIn(10);
  policy.schema = Fill({"{}", "{'required': ['a']}", "{'properties': {'b': {'maximum': 4}}}"});
  policy.schema_warns = OneIn(2);
  return policy;
}

}  // namespace lockstep::docs::reference
