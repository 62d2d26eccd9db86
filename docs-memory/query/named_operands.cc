#include "docs-memory/query/named_operands.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"

namespace lockstep::docs {

absl::Status BadOperand(const Element& call, std::string_view reason) {
  return Error(ErrorCode::kQuery, call.name, ToText(call.value), reason);
}

bool IsOperatorCall(ValueRef value) {
  Element first;
  return value.is(Type::kDocument) && ElementReader(value).Next(&first) &&
         first.name.starts_with('$');
}

absl::StatusOr<NamedOperands> ReadNamedOperands(const Element& call, std::string_view names,
                                                size_t required) {
  const std::string usage = "takes a document with these fields, each once: " + std::string(names);
  if (!call.value.is(Type::kDocument)) return BadOperand(call, usage);
  NamedOperands operands;
  size_t found = 0;
  while (!names.empty()) {
    const std::string_view name = names.substr(0, names.find(' '));
    names.remove_prefix(std::min(names.size(), name.size() + 1));
    operands.push_back(FindField(call.value, name));
    if (operands.back()) {
      ++found;
    } else if (operands.size() <= required) {
      return BadOperand(call, "needs '" + std::string(name) + "'; it " + usage);
    }
  }
  if (found != CountElements(call.value)) return BadOperand(call, usage);
  return operands;
}

}  // namespace lockstep::docs
