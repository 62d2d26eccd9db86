// Finds the fields of an imported document that recall will not read as their author meant them.
#ifndef LOCKSTEP_DOCS_MEMORY_MEMORY_UNREAD_FIELDS_H_
#define LOCKSTEP_DOCS_MEMORY_MEMORY_UNREAD_FIELDS_H_

#include <string>
#include <vector>

#include "docs-memory/memory/memory.h"

namespace lockstep::docs::memory {

// One sentence with a remedy for each such field. Empty for a document without a text.
std::vector<std::string> DescribeUnreadFields(const Document& document);

}  // namespace lockstep::docs::memory

#endif  // LOCKSTEP_DOCS_MEMORY_MEMORY_UNREAD_FIELDS_H_
