// Arithmetic as MongoDB's expressions do it. The result has the wider of the two types; an int32
// that overflows becomes an int64, and an int64 a double. All operands must be numbers.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_ARITHMETIC_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_ARITHMETIC_H_

#include <cstdint>

#include "docs-memory/bson/value.h"

namespace lockstep::docs {

double AsDouble(ValueRef number);
// A double with the one NaN that the store keeps.
Value DoubleResult(double number);

Value WideningAdd(ValueRef a, ValueRef b);
Value WideningSubtract(ValueRef a, ValueRef b);
Value WideningMultiply(ValueRef a, ValueRef b);
// A decimal if one of the two is, else a double. REQUIRES: `b` is not zero.
Value Quotient(ValueRef a, ValueRef b);

// The steps of work (work_budget.h) of one operation with this value, which may have any type.
uint64_t ArithmeticSteps(ValueRef value);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_ARITHMETIC_H_
