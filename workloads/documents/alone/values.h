// Reads and changes documents and rows of any shape.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_VALUES_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_VALUES_H_

#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/value.h"
#include "framework/machine/ordered_store.h"
#include "workloads/documents/alone/turns.h"

namespace lockstep::docs::alone {

// With ' for ". REQUIRES: it is well-formed.
Document Json(const std::string& text);
// These return -1, "" or an empty value if the field is missing.
int64_t NumberAt(const Document& document, std::string_view name);
std::string TextAt(const Document& document, std::string_view name);
Document Inner(const Document& document, std::string_view name);
std::vector<Document> ListAt(const Document& document, std::string_view name);
std::vector<std::string> NamesIn(const Document& document);
// Sets the field, or removes it.
Document With(const Document& document, std::string_view name, const std::optional<Value>& value);
// One field at any depth, but outside users' documents, gets that value.
Document WithJunk(Turns& turns, const Document& envelope, const std::optional<Value>& junk);

using AllRows = std::vector<std::pair<machine::Column, machine::Row>>;
AllRows ReadAllRows(Fiber& fiber, const machine::StoreView& view);
void ReplaceAllRows(Fiber& fiber, machine::GroupStore& store, const AllRows& rows);
// The key of a row whose key or value has the text, or "".
std::string RowWith(const AllRows& rows, std::string_view text);

}  // namespace lockstep::docs::alone

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_ALONE_VALUES_H_
