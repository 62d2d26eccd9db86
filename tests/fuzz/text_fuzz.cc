// Any bytes as a text and as a search: tokens stay inside the text, and a text finds itself.
#include <algorithm>
#include <string>

#include "docs-memory/bson/utf8.h"
#include "docs-memory/query/highlight.h"
#include "docs-memory/query/tokenizer.h"
#include "framework/base/check.h"

namespace lockstep::docs {
namespace {

void CheckText(std::string text, const WordForm& form) {
  for (const TextToken& token : TokensOf(text, form)) {
    CHECK(token.begin < token.end && token.end <= text.size());
    CHECK(!token.word.empty() && IsUtf8(token.word) && token.word.find('\0') == std::string::npos);
  }
  const Document document{{"t", text}};
  if (const auto search = TextSearch::Parse(Document{{"$search", text}}.ref()); search.ok())
    HighlightsOf(search->In(form), document.view(), {{"t"}});
  std::ranges::replace(text, '"', ' ');
  const auto phrase = TextSearch::Parse(Document{{"$search", '"' + text}}.ref());
  if (phrase.ok() && !phrase->words.empty()) CHECK(phrase->Matches(document.view(), {{"t"}}));
}

}  // namespace
}  // namespace lockstep::docs

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const size_t languages = std::ranges::count(lockstep::docs::kTextLanguages, '|');
  lockstep::docs::CheckText({data, data + size},
                            {true, true, static_cast<uint8_t>(size % languages)});
  return 0;
}
