#include "docs-memory/memory/unread_fields.h"

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/memory/dates.h"

namespace lockstep::docs::memory {
namespace {

// As Unix times, numbers such as 2021 and 202103 fall into 1970.
constexpr int64_t kEndOf1970Ms = 365 * kDayMs;

}  // namespace

std::vector<std::string> DescribeUnreadFields(const Document& document) {
  std::vector<std::string> found;
  if (StringField(document, "text").empty()) return found;
  Memory memory;
  memory.stored.document = document;
  for (const char* const field : {"at", "validUntil"}) {
    const auto value = document.Find(field);
    if (!value || value->is_null()) continue;
    const auto ms = DateField(memory, field);
    if (!ms || (IsNumber(value->type) && *ms > 0 && *ms < kEndOf1970Ms))
      found.push_back(absl::StrCat(field, " must be a date such as \"2021-03-14\""));
  }
  for (const char* const field : {"user", "agent", "key"}) {
    if (const auto value = document.Find(field); value && IsNumber(value->type))
      found.push_back(absl::StrCat(field, " must be a string"));
  }
  for (const auto& [given, meant] : {std::pair("valid_until", "validUntil"),
                                     {"user_id", "user"},
                                     {"agent_id", "agent"},
                                     {"expiresAt", "_lockstep_expires_at"}}) {
    if (document.Find(given) && !document.Find(meant))
      found.push_back(absl::StrCat(given, " has no effect; name it ", meant));
  }
  return found;
}

}  // namespace lockstep::docs::memory
