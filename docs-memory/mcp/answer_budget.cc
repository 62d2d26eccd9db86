#include "docs-memory/mcp/answer_budget.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "docs-memory/bson/document_builder.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/number.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/mcp/json_rpc.h"

namespace lockstep::docs::mcp {
namespace {

bool StartsCharacter(char byte) { return (static_cast<uint8_t>(byte) & 0xC0) != 0x80; }

int64_t JsonLength(const Document& answer) {
  const std::string json = ToJson(answer);
  const auto needs_two_units = [](char byte) { return static_cast<uint8_t>(byte) >= 0xF0; };
  return std::ranges::count_if(json, StartsCharacter) +
         std::ranges::count_if(json, needs_two_units);
}

std::string_view FirstBytes(std::string_view text, size_t bytes) {
  return text.substr(0, Utf8PrefixBytes(text.substr(0, bytes)));
}

// What a model needs in order to use the item and to ask for the rest.
Document BriefItem(const Document& item, size_t text_bytes) {
  DocumentBuilder brief;
  brief.Copy(item, item.Find("id") ? "id" : "rev");
  if (const auto text = StringIn(item, "text")) {
    brief.Add("text", FirstBytes(*text, text_bytes));
    if (text->size() > text_bytes || item.Find("truncated")) brief.Add("truncated", true);
  }
  for (const char* name : {"op", "supersededBy", "validity"}) brief.Copy(item, name);
  if (item.Find("conflicts")) brief.Add("hasConflicts", true);
  return brief.Build();
}

// The largest number up to `max` that fits, or 0.
size_t LargestFitting(size_t max, absl::FunctionRef<bool(size_t)> fits) {
  size_t low = 0;
  while (low < max) {
    const size_t middle = max - (max - low) / 2;
    if (fits(middle)) {
      low = middle;
    } else {
      max = middle - 1;
    }
  }
  return low;
}

class AnswerFitter final {
 public:
  AnswerFitter(const Document& answer, std::string_view list, int64_t chars_max)
      : answer_(answer), list_(list), chars_max_(chars_max) {
    ElementReader reader(*answer.Find(list));
    for (Element item; reader.Next(&item);)
      items_.push_back(Document::FromBytes(std::string(item.value.bytes)));
  }

  Document Fit() const {
    const size_t count = LargestFitting(items_.size(), [&](size_t n) { return Fits(Build(n, 0)); });
    if (count > 0 || items_.empty())
      return Build(count, LargestFitting(count, [&](size_t n) { return Fits(Build(count, n)); }));
    const size_t bytes =
        LargestFitting(items_[0].bytes().size(), [&](size_t n) { return Fits(Build(1, 0, n)); });
    return Build(bytes > 0 ? 1 : 0, 0, bytes);
  }

 private:
  bool Fits(const Document& answer) const { return JsonLength(answer) <= chars_max_; }

  Document Build(size_t count, size_t detailed, size_t text_bytes = SIZE_MAX) const {
    std::vector<Document> shown;
    int64_t chars = 0;
    for (size_t i = 0; i < count; ++i) {
      shown.push_back(i < detailed ? items_[i] : BriefItem(items_[i], text_bytes));
      chars += std::ranges::count_if(StringIn(shown.back(), "text").value_or(""), StartsCharacter);
    }
    const auto dropped = static_cast<int64_t>(items_.size() - count);
    DocumentBuilder fitted;
    fitted.Add(list_, BuildArray(shown));
    if (answer_.Find("chars")) fitted.Add("chars", chars);
    if (const auto omitted = answer_.Find("omitted"))
      fitted.Add("omitted", ToInteger(*omitted).value_or(0) + dropped);
    if (const auto more = answer_.Find("more")) fitted.Add("more", more->boolean() || dropped > 0);
    if (const auto warning = StringIn(answer_, "warning"))
      fitted.Add("warning", FirstBytes(*warning, static_cast<size_t>(chars_max_) / 6));
    return fitted.Build();
  }

  const Document& answer_;
  const std::string_view list_;
  const int64_t chars_max_;
  std::vector<Document> items_;
};

}  // namespace

Document FitAnswer(const Document& answer, std::string_view list, int64_t chars_max) {
  if (!answer.Find(list) || JsonLength(answer) <= chars_max) return answer;
  return AnswerFitter(answer, list, chars_max).Fit();
}

}  // namespace lockstep::docs::mcp
