// QueryModel: interprets valid expressions, filters, updates and pipelines directly, without
// parsing, keys, streams or budgets. It shares docs-memory/bson with the product.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_MODEL_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_MODEL_H_

#include <cstdint>
#include <span>
#include <string>

#include "workloads/documents/language/term.h"

namespace lockstep::docs::queries {

using Steps = std::span<const std::string>;

// The values that a filter sees at a path. A dead end gives a missing one.
Terms ModelReach(const Term& value, const std::string& path);
// `order` is 1, -1 or {path: 1 or -1, ...}.
int ModelSortOrder(const Term& a, const Term& b, const Term& order);
Terms ModelSort(Terms values, const Term& order);

class QueryModel final {
 public:
  static constexpr int64_t kNowMs = 1'700'000'000'123;

  // `collections` has an array for each name.
  explicit QueryModel(const Term& collections = {}) : collections_(collections) {}

  // The first refusal of the calls so far, or else `result`. Starts anew.
  Term Outcome(const Term& result);
  void set_text_score(const Term& score) { text_score_ = score; }

  // expression_model.cc
  Term Evaluate(const Term& expression, const Term& root);

  // filter_model.cc
  bool Matches(const Term& filter, const Term& root);
  bool MatchesElement(const Term& condition, const Term& element);
  // The index that `array.$` stands for, or missing.
  Term Position(const Term& filter, const Term& root, const std::string& array);

  // reshape_model.cc
  Term Project(const Term& projection, const Term& root, const Term& filter);
  Term Reshape(const std::string& stage, const Term& operand, const Term& root);

  // update_model.cc. `request` has update, filter, arrayFilters and inserting.
  Term Change(const Term& request, const Term& root);

  // pipeline_model.cc
  Terms Aggregate(const Term& stages, Terms rows);

 private:
  // Notes a refusal. The evaluation goes on, but its result no longer counts.
  Term Checked(const Term& result);

  Term EvaluateCall(const std::string& op, const Term& operand, const Term& root);
  Term EvaluateLoop(const std::string& op, const Term& operand, const Term& root);
  Term EvaluateChoice(const std::string& op, const Terms& operands, const Term& root);
  Term EvaluateWith(const Members& variables, const Term& body, const Term& root);
  Members EvaluateMembers(const Term& object, const Term& root);

  bool MatchesClause(const std::string& name, const Term& operand, const Term& root);
  bool Satisfies(const Term& condition, const Terms& values, bool opens_arrays);
  bool Passes(const std::string& op, const Term& condition, const Terms& values, bool opens_arrays);

  Texts Places(const std::string& path, const Term& request, const Term& root);
  Term ChangeByOperators(const Term& request, const Term& root);
  Term ChangeValue(const std::string& op, const Term& operand, const Term& old);

  Terms RunStage(const std::string& name, const Term& operand, const Terms& rows);
  Term Fold(const Term& call, const Terms& rows);
  Term Summarize(const Term& id, const Term& folds, const Terms& rows);
  Terms Keys(const Term& expression, const Terms& rows);
  Terms Group(const Terms& keys, const Term& folds, const Terms& rows);
  Terms Bucket(const Term& operand, const Terms& rows);
  Terms BucketEvenly(const Term& operand, const Terms& rows);
  Terms Windows(const Term& operand, const Terms& rows);
  Term WindowValue(const Term& call, const Term& order, const Terms& rows, int64_t at);
  Term Lookup(const Term& operand, const Term& row);
  Term GraphLookup(const Term& operand, const Term& row);

  const Term collections_;
  Term variables_;
  Term text_score_;
  Term refusal_;
};

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_MODEL_H_
