// Input at a documented limit is accepted, and one more is refused.
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/aggregate/pipeline.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/index/keys.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/shape.h"
#include "docs-memory/update/update.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

absl::Status AsFilter(const Document& input) { return Filter::Parse(input.view()).status(); }
absl::Status AsPortable(const Document& input) {
  return Filter::Parse(input.view(), FilterWords::kPortable).status();
}
absl::Status AsPipeline(const Document& input) {
  return Pipeline::Parse(Term(input)["p"].documents()).status();
}
absl::Status AsStored(const Document& input) {
  return Canonicalize(input, {.bytes_max = 1000}).status();
}
absl::Status AsBson(const Document& input) { return ParseDocument(input.view()).status(); }
absl::Status AsId(const Document& input) { return CheckId(*input.Find("_id")); }
absl::Status AsProjection(const Document& input) {
  return Projection::Parse(input.view()).status();
}
absl::Status AsIndexed(const Document& input) {
  return KeysOf(IndexDefinition::Make({{"a", 1}}, {}).value(), input.view()).status();
}
absl::Status AsUpdated(const Document& input) {
  ASSIGN_OR_RETURN(const Update update, Update::ParseWithPipeline(input.view()));
  return update.Apply({}, {}).status();
}

struct DocumentedLimit final {
  absl::Status (*take)(const Document& input);
  int most;
  const char* json;  // the parts between ~ repeat, with a counter for #
};

constexpr DocumentedLimit kDocumentedLimits[] = {
    {AsFilter, 31, "~{'$and': [~{}~]}~"},
    {AsFilter, 31, "{'a': ~{'$not': ~{'$eq': 1}~}~}"},
    {AsFilter, 1000, "{~, 'a': 1~}"},
    {AsFilter, 1000, "{'a': {~, '$ne': 1~}}"},
    {AsFilter, 999, "{~, 'a': 1~, '$expr': 1}"},
    {AsFilter, 9999, "{'a': {'$in': [1~,1~]}}"},
    {AsFilter, 9999, "{'a': {'$bitsAllSet': [1~,1~]}}"},
    {AsFilter, 99, "{'a~.a~': 1}"},
    {AsFilter, 1, "{~, '$text': {'$search': 'a'}~}"},
    {AsFilter, 63, "{'$expr': ~[~1~]~}"},
    {AsFilter, 256, "{'$expr': {'$let': {'vars': {~, 'v#': 1~}, 'in': 1}}}"},
    {AsFilter, 128, "{'$expr': {'$let': {'vars': {'~v~': 1}, 'in': 1}}}"},
    {AsFilter, 100, "{'$expr': [1~, {'$regexMatch': {'input': '', 'regex': ''}}~]}"},
    {AsFilter, 32, "{'$jsonSchema': ~{'items': ~{}~}~}"},
    {AsFilter, 16, R"({'$text': {'$search': '~a# -b# c#* -\'d#\' ~'}})"},
    {AsFilter, 63, "{'$text': {'$search': '~a# ~一二三四五六七八九'}}"},
    {AsPortable, 64, "{'$text': {'$search': '~AZ_#—az_#*×~'}}"},
    {AsPortable, 64,
     "{'$text': {'$search': '~ÀÞĀĶŊŶѠҀҊҾӐԮḀẔẠỾ# "
     "àþāķŋŷѡҁҋҿӑԯḁẕạỿ# "
     "~'}}"},
    {AsPortable, 64, "{'$text': {'$search': '~ĹŇŹŽΑΩАЯЀЏ# ĺňźžαωаяѐџ# ~'}}"},
    {AsPortable, 31, "{'$text': {'$search': '~İª#一ıª#二~'}}"},
    {AsPortable, 0, "{'$text': {'$search': 'a'~, '$language': 'none'~}}"},
    {AsPipeline, 999, "{'p': [{'$skip': 0}~, {'$skip': 0}~]}"},
    {AsPipeline, 8, "{'p': ~[{'$facet': {'a': ~[]~}}]~}"},
    {AsPipeline, 8, "{'p': [{'$sort': {~, 'a#': 1~}}]}"},
    {AsPipeline, 100, "{'p': [{'$set': {~, 'a#': {'$regex': ''}~}}]}"},
    {AsPipeline, 4096, "{'p': [{'$set': {'~a~': 1}}]}"},
    {AsPipeline, 256,
     "{'p': [{'$lookup': {'from': 'c', 'as': 'a', 'pipeline': [], 'let': {~, 'v#': 1~}}}]}"},
    {AsPipeline, 176, "{'p': [{'$set': {'a': {'$literal': ~[~~]~}}}]}"},
    {AsProjection, 100, "~{'a': ~1~}~"},
    {AsStored, 100, "~{'a': ~1~}~"},
    {AsStored, 99, "{'a': ~[~~]~}"},
    {AsStored, 987, "{'a': '~a~'}"},
    {AsBson, 200, "~{'a': ~1~}~"},
    {AsBson, 4094, "{'a': 0.~0~}"},
    {AsFilter, 65519, "{'$jsonSchema': {'title': '~a~'}}"},
    {AsId, 1021, "{'_id': '~a~'}"},
    {AsIndexed, 2045, "{'a': '~a~'}"},
    {AsUpdated, 179, "{'$pipeline': [{'$unset': 'b'}~, {'$set': {'a': ['$a']}}~]}"},
};

}  // namespace

void CheckLimit(Trial& trial) {
  const DocumentedLimit limit = trial.Pick(kDocumentedLimits);
  trial.Note(limit.json);
  for (const int count : {limit.most, limit.most + 1}) {
    std::string json;
    bool repeats = false;
    for (const std::string& part : Split(limit.json, "~")) {
      for (int i = repeats ? count : 1; i > 0; --i)
        json += absl::StrContains(part, '#') ? absl::StrReplaceAll(part, {{"#", std::to_string(i)}})
                                             : part;
      repeats = !repeats;
    }
    const auto input = FromJson(absl::StrReplaceAll(json, {{"'", "\""}, {"{,", "{"}}));
    trial.Same("verdict at a limit", input.ok() && limit.take(*input).ok(), count == limit.most);
  }
}

}  // namespace lockstep::docs::queries
