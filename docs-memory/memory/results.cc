#include "docs-memory/memory/results.h"

#include <utility>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/memory/dates.h"
#include "docs-memory/memory/tiers.h"
#include "docs-memory/memory/wording.h"

namespace lockstep::docs::memory {
namespace {

constexpr int64_t kResultsMax = 1000;
constexpr size_t kResultBytesMax = size_t{15} << 20;
constexpr size_t kLinksShownMax = 20;

Value DescribeLinks(const Memory& memory) {
  std::vector<Document> links;
  for (const Link& link : memory.links) {
    if (links.size() == kLinksShownMax) break;
    DocumentBuilder one;
    one.AddAll({{"type", link.type}, {link.is_outgoing ? "to" : "from", link.other}});
    if (!link.reason.empty()) one.Add("reason", link.reason);
    links.push_back(one.Build());
  }
  return BuildArray(links);
}

}  // namespace

absl::Status Budget::Check() const {
  if (items < 1 || items > kResultsMax)
    return Error(ErrorCode::kCommand, "limit", std::to_string(items), "must be from 1 to 1000");
  if (chars < 1)
    return Error(ErrorCode::kCommand, "maxChars", std::to_string(chars), "must be at least 1");
  return absl::OkStatus();
}

bool ResultList::HasRoomFor(const Memory& memory) const {
  return results_.empty() || (!is_full() && CountChars(memory.text()) <= budget_.chars - chars_);
}

bool ResultList::Add(const Memory& memory, const Document& extra) {
  if (!HasRoomFor(memory)) return false;
  const std::string_view text = FirstChars(memory.text(), budget_.chars);
  DocumentBuilder result;
  result.AddAll({{"id", memory.id()}, {"text", text}});
  if (text.size() < memory.text().size()) result.Add("truncated", true);
  result.AddAll(extra);
  result.AddAll(DescribeContent(memory));
  result.AddAll({{"tier", TierName(TierOf(memory, now_ms_))},
                 {"uses", memory.uses},
                 {"links", DescribeLinks(memory)},
                 {"rev", memory.stored.meta.rev.ToText()}});
  if (memory.superseded_by) result.Add("supersededBy", *memory.superseded_by);
  if (!memory.conflicts.empty()) result.Add("conflicts", BuildArray(memory.conflicts));
  Document built = result.Build();
  if (bytes_ + built.bytes().size() > kResultBytesMax) return false;
  bytes_ += built.bytes().size();
  chars_ += CountChars(text);
  results_.push_back(std::move(built));
  return true;
}

Value ResultList::ToArray() const { return BuildArray(results_); }

Document DescribeContent(const Memory& memory) {
  DocumentBuilder fields;
  fields.AddAll({{"at", Value::Date(memory.at_ms())},
                 {"importance", FractionValue(memory.importance())},
                 {"trust", FractionValue(memory.trust())}});
  for (const char* name :
       {"user", "agent", "key", "tags", "source", "thread", "author", "vectorModel", "metadata"})
    fields.Copy(memory.stored.document, name);
  if (const auto until_ms = InstantField(memory, kValidUntil))
    fields.Add(kValidUntil, Value::Date(*until_ms));
  if (memory.stored.meta.expires_ms != 0)
    fields.Add("expiresAt", Value::Date(memory.stored.meta.expires_ms));
  return fields.Build();
}

}  // namespace lockstep::docs::memory
