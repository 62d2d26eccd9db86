// Reads the named operands of an operator or a stage, as in {$lookup: {from: ..., as: ...}}.
#ifndef LOCKSTEP_DOCS_MEMORY_QUERY_NAMED_OPERANDS_H_
#define LOCKSTEP_DOCS_MEMORY_QUERY_NAMED_OPERANDS_H_

#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/bson/value.h"

namespace lockstep::docs {

using NamedOperands = std::vector<std::optional<ValueRef>>;

// Returns one entry for each of `names`, which are separated by spaces. The first `required` of
// them must be present. E_QUERY: the value is no document, or a name is unknown, repeated or
// missing.
absl::StatusOr<NamedOperands> ReadNamedOperands(const Element& call, std::string_view names,
                                                size_t required);

// E_QUERY that names the operator or stage and shows its operand.
absl::Status BadOperand(const Element& call, std::string_view reason);

// Whether the value is a document whose first name starts with `$`.
bool IsOperatorCall(ValueRef value);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_QUERY_NAMED_OPERANDS_H_
