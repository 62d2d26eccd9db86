// The content of a BSON binary.
#ifndef LOCKSTEP_DOCS_MEMORY_BSON_BINARY_H_
#define LOCKSTEP_DOCS_MEMORY_BSON_BINARY_H_

#include <string_view>

#include "docs-memory/bson/value.h"

namespace lockstep::docs {

// A view of what follows the length and the subtype. REQUIRES: `binary` is a kBinary.
inline std::string_view BinaryContent(ValueRef binary) {
  constexpr size_t kHeaderBytes = 5;
  return binary.bytes.substr(kHeaderBytes);
}

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BSON_BINARY_H_
