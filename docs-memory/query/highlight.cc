#include "docs-memory/query/highlight.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "docs-memory/query/computed_value.h"

namespace lockstep::docs {
namespace {

constexpr size_t kPassagesMax = 5;
constexpr size_t kContextWords = 8;  // on each side of a hit
constexpr size_t kPassageWordsMax = 64;

// Splits one string into passages.
class Highlighter final {
 public:
  Highlighter(const TextSearch& search, std::string_view text) : text_(text) {
    std::vector<std::string> formed;
    ForEachWordAt(text, [&](std::string_view word, size_t begin, size_t end) {
      std::string form = search.form.Of(word);
      if (form.empty()) return;
      words_.push_back({begin, end, search.IsHitOutsidePhrases(form)});
      formed.push_back(std::move(form));
    });
    for (const std::vector<std::string>& phrase : search.phrases) MarkPhrase(formed, phrase);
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

  void MarkPhrase(const std::vector<std::string>& formed, const std::vector<std::string>& phrase) {
    for (size_t at = 0; at + phrase.size() <= formed.size(); ++at) {
      if (!std::equal(phrase.begin(), phrase.end(), &formed[at])) continue;
      words_[at].is_hit = true;
      for (size_t i = at + 1; i < at + phrase.size(); ++i)
        words_[i].is_hit = words_[i].continues_phrase = true;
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
  for (const Path& path : paths) {
    VisitPathAndElements(document, path, [&](const ValueRef* value) {
      if (value == nullptr || !value->is(Type::kString)) return false;
      Highlighter highlighter(search, value->string());
      for (; count < kPassagesMax; ++count) {
        const MaybeValue texts = highlighter.NextPassage();
        if (!texts) return false;
        passages.Add(Document{{"path", absl::StrJoin(path, ".")}, {"texts", *texts}}.ref());
      }
      return true;
    });
  }
  return passages.Finish();
}

}  // namespace lockstep::docs
