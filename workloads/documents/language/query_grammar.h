// The grammar of values, expressions, filters, updates and pipelines.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_GRAMMAR_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_GRAMMAR_H_

#include <vector>

#include "docs-memory/query/expression_node.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {

// Takes the operators and stages from the product. Aborts if one of them has no rule.
Grammar QueryGrammar();

std::vector<const ExpressionOperator*> ProductOperators();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_LANGUAGE_QUERY_GRAMMAR_H_
