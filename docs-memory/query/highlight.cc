#include "docs-memory/query/highlight.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "docs-memory/query/computed_value.h"
#include "docs-memory/query/tokenizer.h"

namespace lockstep::docs {
namespace {

constexpr size_t kPassagesMax = 5;
constexpr size_t kContextWords = 8;  // on each side of a hit
constexpr size_t kPassageWordsMax = 64;

// Splits one string into passages.
class Highlighter final {
 public:
  Highlighter(const TextSearch& search, std::string_view text) : text_(text) {
    // A form can drop a unit, so the positions come from the plain tokens.
    ForEachToken(text, {}, [&](const TextToken& token) {
      if (token.units == 1) words_.resize(token.first_unit + 1, {token.begin, token.end});
    });
    const std::vector<TextToken> tokens = TokensOf(text, search.form);
    for (std::span rest(tokens); !rest.empty(); rest = rest.subspan(1)) {
      const TextToken& token = rest[0];
      if (token.is_indexed && search.IsHitOutsidePhrases(token.word))
        Mark(token.first_unit, token.units);
      for (const auto& phrase : search.phrases) Mark(token.first_unit, UnitsOfPhrase(rest, phrase));
    }
  }

  // The `texts` of the next passage; nullopt after the last one.
  MaybeValue NextPassage() {
    size_t hit = next_;
    while (hit < words_.size() && !words_[hit].is_hit) ++hit;
    if (hit == words_.size()) return std::nullopt;
    const size_t first = hit - std::min(kContextWords, hit - next_);
    const size_t limit = std::min(words_.size(), first + kPassageWordsMax);
    for (next_ = hit; next_ < limit && next_ <= hit + kContextWords; ++next_) {
      if (words_[next_].is_hit) hit = next_;
    }
    return Pieces(first, next_);
  }

 private:
  struct Word final {
    size_t begin = 0;
    size_t end = 0;
    bool is_hit = false;
    bool continues_phrase = false;
  };

  void Mark(size_t first, size_t count) {
    for (size_t i = first; i < std::min(first + count, words_.size()); ++i) {
      words_[i].is_hit = true;
      if (i > first) words_[i].continues_phrase = true;
    }
  }

  Value Pieces(size_t first, size_t end) const {
    ArrayBuilder pieces;
    size_t from = first == 0 ? 0 : words_[first].begin;
    const auto add_until = [&](size_t to, const char* type) {
      if (to > from)
        pieces.Add(Document{{"value", text_.substr(from, to - from)}, {"type", type}}.ref());
      from = to;
    };
    for (size_t i = first; i < end; ++i) {
      if (!words_[i].is_hit) continue;
      add_until(words_[i].begin, "text");
      while (i + 1 < end && words_[i + 1].continues_phrase) ++i;
      add_until(words_[i].end, "hit");
    }
    add_until(end == words_.size() ? text_.size() : words_[end - 1].end, "text");
    return pieces.Finish();
  }

  std::string_view text_;
  std::vector<Word> words_;
  size_t next_ = 0;  // the first word after the last passage
};

}  // namespace

Value HighlightsOf(const TextSearch& search, std::string_view document,
                   const std::vector<Path>& paths) {
  ArrayBuilder passages;
  size_t count = 0;
  ForEachText(document, paths, [&](const Path& path, std::string_view text) {
    if (count == kPassagesMax) return;
    Highlighter highlighter(search, text);
    for (; count < kPassagesMax; ++count) {
      const MaybeValue texts = highlighter.NextPassage();
      if (!texts) return;
      passages.Add(Document{{"path", absl::StrJoin(path, ".")}, {"texts", *texts}}.ref());
    }
  });
  return passages.Finish();
}

}  // namespace lockstep::docs
