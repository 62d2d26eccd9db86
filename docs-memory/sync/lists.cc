#include "docs-memory/sync/lists.h"

#include <functional>

#include "docs-memory/bson/json.h"
#include "docs-memory/sync/protocol.h"

namespace lockstep::docs {

Value EnvelopeArray(const std::vector<Document>& documents) {
  return EnvelopeArray(documents, std::identity());
}

Value EnvelopeArray(const std::vector<Revision>& revisions) {
  return EnvelopeArray(revisions, [](const Revision& rev) { return rev.ToText(); });
}

std::vector<Revision> RevisionsIn(Fields& fields, std::string_view name) {
  std::vector<Revision> revisions;
  fields.ForEach(name, [&](ValueRef value) {
    const auto rev = value.is(Type::kString) ? Revision::FromText(value.string()) : std::nullopt;
    if (!rev) return ParseError(name, ToText(value), "is not a revision");
    revisions.push_back(*rev);
    return absl::OkStatus();
  });
  return revisions;
}

}  // namespace lockstep::docs
