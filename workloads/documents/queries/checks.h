// Each check draws one input, calls the product and leaves its verdict in the trial.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_CHECKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_CHECKS_H_

#include "docs-memory/embedding/static_model.h"
#include "docs-memory/index/text_terms.h"
#include "docs-memory/query/text.h"
#include "framework/fiber/scheduler.h"
#include "workloads/documents/language/trial.h"

namespace lockstep::docs::queries {

// value_checks.cc
void CheckOrder(Trial& trial);
void CheckBson(Trial& trial);
void CheckCanonicalForm(Trial& trial);
void CheckUtf8(Trial& trial);

// json_checks.cc
void CheckJsonRoundTrip(Trial& trial);
void CheckJsonSpelling(Trial& trial);
void CheckJsonStream(Trial& trial);
void CheckDateText(Trial& trial);

// number_checks.cc
void CheckNumbers(Trial& trial);
void CheckDecimalArithmetic(Trial& trial);
void CheckStatistics(Trial& trial);

// language_checks.cc
void CheckExpression(Trial& trial);
void CheckFilter(Trial& trial);
void CheckSyntax(Trial& trial);
void CheckProjection(Trial& trial);
void CheckUpdate(Trial& trial);
void CheckUpsert(Trial& trial);
void CheckDiff(Trial& trial);

// limit_checks.cc
void CheckLimit(Trial& trial);

// pipeline_checks.cc
void CheckPipeline(Fiber& fiber, Trial& trial);

// index_checks.cc
void CheckIndexDefinition(Trial& trial);
void CheckPlans(Trial& trial);

// text_checks.cc
void CheckWords(Trial& trial);
void CheckTextSearch(Trial& trial);
void CheckBm25(Trial& trial);

// embedding_checks.cc
void CheckNearness(Trial& trial);
void CheckStaticModel(Trial& trial);

// The rules that only these checks use.
Grammar CheckGrammar();

}  // namespace lockstep::docs::queries

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_QUERIES_CHECKS_H_
