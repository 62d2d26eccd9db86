// Index definitions, and the plans of queries against a scan.
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/index/keys.h"
#include "docs-memory/index/planner.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/shape.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

absl::StatusOr<IndexDefinition> DefineIndex(const Term& spec) {
  IndexOptions options{spec["name"].text(), spec["unique"].is_true(), spec["sparse"].is_true()};
  if (spec["ttl"].exists()) options.expire_after_seconds = spec["ttl"].whole();
  options.words.SetLanguage(spec["language"].text());
  options.words.is_folded = spec["folds"].is_true();
  options.only = spec["only"].document();
  return IndexDefinition::Make(spec["key"].document(), options);
}

// A collection whose indexes are maps.
class IndexedRows final {
 public:
  explicit IndexedRows(Trial& trial) : trial_(trial) {
    const char* const fields =
        trial.OneIn(2) ? "<fields>" : "`, 'a': <scalar>``, 'b': <scalar>`, 's': <string>";
    for (int id = 0; id < 10; ++id) {
      rows_.push_back(trial.Draw(absl::StrCat("{'_id': ", id, fields, "}")));
      entries_[""][KeyOf(Value(id))] = rows_.back();
    }
    for (const char* name : {"i", "j"}) AddIndex(trial.Draw("<index>").With("name", name));
  }

  void CheckQuery() {
    const Term query = trial_.Draw(
        "{'filter': <planned>`, 'sort': <index-key>``, 'hint': 'i'`} | {'filter': <planned>`, "
        "'sort': {'_id': <sign>}`}");
    const auto plan = PlanOf(query);
    const IndexDefinition& hinted = indexes_[0];
    if (!plan.ok()) {
      trial_.Expect(query["hint"].exists() &&
                        (hinted.options.sparse || hinted.only != nullptr || hinted.misfits > 0),
                    "a query has no plan");
      return;
    }
    const auto matches = [&](const Term& row) {
      return QueryModel().Matches(query["filter"], row);
    };
    const Terms walked = Where(Walk(*plan), matches);
    const Terms found = plan->may_repeat ? Distinct(walked) : walked;
    trial_.Same("rows of a plan", Term::Array(Sorted(found)), Term::Array(Where(rows_, matches)));
    if (plan->sorted)
      trial_.Same("order of a plan", Term::Array(found),
                  Term::Array(ModelSort(found, query["sort"])));
  }

  // A plan can be right and still read too much, or sort in memory.
  void CheckEconomy() {
    const IndexDefinition& index = indexes_[0];
    if (index.misfits > 0 || index.multikey) return;
    const Term range = trial_.Draw(
        "<digit> | {'$in': [<digit+>]} | {'$gt`e`': <digit>`, '$lte': <digit>`} | {'$gte': 0, "
        "'$lt': <digit>} | {'$lte': "
        "<string>}");
    const Term clauses =
        Term::Array({Term::Object({{index.fields[0].field, range}}), index.options.only});
    const Term filter = Term::Object({{"$and", clauses}});
    const auto plan =
        PlanOf(Term::Object({{"filter", filter}, {"sort", index.Key()}, {"hint", "i"}}));
    // The planner need not see what a bound such as NaN or MinKey implies.
    const std::string only = ToJson(index.options.only);
    const bool has_odd_bound = absl::StrContains(only, "NaN") || absl::StrContains(only, "Key");
    if (sim::Exempts(!plan.ok() && has_odd_bound, {"exemption.partial_index_unproven"})) return;
    if (!trial_.Expect(plan.ok() && (plan->sorted || range["$in"].exists()),
                       "an index is not used"))
      return;
    trial_.Same("explanation", Term(Explain(*plan, true, true))["scans"]["0"]["index"], "i");
    if (index.only != nullptr) return;
    for (const Term& row : Walk(*plan))
      trial_.Expect(QueryModel().Matches(filter, row), "a plan reads beyond its bounds");
  }

 private:
  void AddIndex(const Term& spec) {
    IndexDefinition& index = indexes_.emplace_back(DefineIndex(spec).value());
    index.state = IndexState::kReady;
    for (const Term& row : rows_) {
      const auto keys = KeysOf(index, row.ref().bytes);
      trial_.Same("refusal of two arrays", !keys.ok(),
                  index.fields.size() == 2 && row["a"].is_array() && row["b"].is_array() &&
                      QueryModel().Matches(spec["only"], row));
      index.misfits += keys.ok() ? 0 : 1;
      if (!keys.ok()) continue;
      index.multikey |= keys->multikey;
      for (const std::string& key : keys->keys)
        entries_[index.options.name][EntryOf(index, key, KeyOf(row["_id"].ref()))] = row;
    }
    index = IndexDefinition::FromDocument(index.Describe().view());
  }

  absl::StatusOr<Plan> PlanOf(const Term& query) const {
    return MakePlan({Filter::Parse(query["filter"].ref().bytes).value(),
                     SortSpec::Parse(query["sort"].document().view()).value(), indexes_,
                     query["hint"].text()});
  }

  Terms Walk(const Plan& plan) {
    Terms walked;
    for (const IndexScan& scan : plan.scans) {
      for (const KeyRange& range : scan.ranges) {
        for (const auto& [key, row] :
             entries_[scan.index == nullptr ? "" : scan.index->options.name]) {
          if (key >= range.begin && (range.end.empty() || key < range.end))
            walked.insert(scan.reverse ? walked.begin() : walked.end(), row);
        }
      }
    }
    return walked;
  }

  Trial& trial_;
  Terms rows_;
  std::vector<IndexDefinition> indexes_;
  std::map<std::string, std::map<std::string, Term>> entries_;  // by the name of the index
};

}  // namespace

void CheckIndexDefinition(Trial& trial) {
  const Term spec = trial.DrawFallibly(
      "<index> | {'key': {'a': 1}, 'ttl': <digit>`, 'only': <partial>``, 'unique': true`} | "
      "{'key': {'a': 'vector`:euclidean`'}} | "
      "{'key': {'a': 'text'`, 'b': 'text'`}`, 'language': 'german'``, 'folds': true`} | !{'key': "
      "{`'a': 'x'`}} | !{'key': {'a': 1, 'a': 1}} | "
      "!{'key': {'a': 'text'}, 'unique': true} | !{'key': {'a': 'vector:cosine'}, 'ttl': 1} | "
      "!{'key': {'a': 1}, 'sparse': true, 'only': {'a': 1}} | "
      "!{'key': {'a': 1}, 'folds': true} | !{'key': {'a': 1}, 'ttl': -1} | !{'key': {'a': 1, 'b': "
      "1}, 'ttl': 1} | !{'key': {'a': 1}, 'only': {'a': {'$n`e`': 1}}}");
  const auto made = DefineIndex(spec);
  if (!trial.Parsed(made.status())) return;
  const IndexDefinition index = IndexDefinition::FromDocument(made->Describe().view());
  trial.Same("key of an index", index.Key(), spec["key"]);
  trial.Expect(
      index.options.words == made->options.words && index.options.unique == made->options.unique,
      "an index loses an option");
  trial.Same("name of an index", index.options.name,
             absl::StrReplaceAll(spec["key"].Show(),
                                 {{"{ ", ""}, {" }", ""}, {"\"", ""}, {" : ", "_"}, {", ", "_"}}));
  const Term row = trial.Draw("{'a': [<date+>, 1], 'b': <digit>}");
  const bool expires = spec["ttl"].exists() && QueryModel().Matches(spec["only"], row);
  trial.Same("expiry", ExpiryOf(index, row.ref().bytes),
             expires ? Sorted(row["a"].items())[1].whole() + spec["ttl"].whole() * 1000 : Term());
}

void CheckPlans(Trial& trial) {
  IndexedRows rows(trial);
  rows.CheckEconomy();
  for (int i = 0; i < 8; ++i) rows.CheckQuery();
}

}  // namespace lockstep::docs::queries
