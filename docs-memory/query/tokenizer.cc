#include "docs-memory/query/tokenizer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "docs-memory/bson/utf8.h"
#include "docs-memory/query/stem.h"
#include "docs-memory/query/text.h"
#include "docs-memory/query/unicode.h"
#include "framework/base/checksum.h"
#include "framework/base/computed_once.h"

namespace lockstep::docs {
namespace {

// Raise it whenever some text gets other tokens or forms.
constexpr uint64_t kAnalyzerRules = 2;
// Besides the whole identifier, runs of up to this many parts are tokens.
constexpr size_t kJoinedPartsMax = 3;
// A run of letters with more parts is data, such as base64. Its parts are not joined.
constexpr size_t kIdentifierPartsMax = 16;
// Normalization takes quadratic time in a run of marks.
constexpr size_t kUnitBytesMax = 8 * kWordBytesMax;

// Keeps the characters that start early enough for the longest one to fit.
void CutToWordLimit(std::string& word) {
  if (word.size() + 4 <= kWordBytesMax) return;
  size_t at = 0;
  while (at + 4 <= kWordBytesMax) NextCodePoint(word, at);
  word.resize(at);
}

class Tokenizer final {
 public:
  Tokenizer(std::string_view text, absl::FunctionRef<void(TextToken&)> visit)
      : text_(text), visit_(visit) {}

  void Run() {
    for (Character next = CharacterAt(0); next.begin < text_.size();) {
      const Character one = std::exchange(next, CharacterAt(next.end));
      if (one.kind == CharClass::kSeparator || IsUnspaced(one.kind) != IsUnspaced(last_)) EmitRun();
      if (one.kind != CharClass::kSeparator && one.kind != CharClass::kUnderscore) {
        if (run_.empty() || StartsUnit(one, next)) run_.push_back(one);
        run_.back().end = one.end;
      }
      last_ = one.kind;
    }
    EmitRun();
  }

 private:
  // With its marks. In `run_` it is extended to the end of its unit.
  struct Character final {
    size_t begin = 0;
    size_t end = 0;
    CharClass kind = CharClass::kSeparator;
  };

  static bool Attaches(CharClass kind) {
    return kind == CharClass::kMark || kind == CharClass::kInvisible;
  }

  Character CharacterAt(size_t at) const {
    Character one{at, at};
    if (at == text_.size()) return one;
    const CharClass kind = ClassOfChar(NextCodePoint(text_, one.end));
    if (!Attaches(kind)) one.kind = kind;
    for (at = one.end; at < text_.size() && static_cast<uint8_t>(text_[at]) >= 0x80; one.end = at) {
      if (!Attaches(ClassOfChar(NextCodePoint(text_, at)))) break;
    }
    return one;
  }

  bool StartsUnit(const Character& one, const Character& next) const {
    if (IsUnspaced(one.kind) || last_ == CharClass::kUnderscore) return true;
    if (one.kind != CharClass::kUpper) return false;
    if (last_ == CharClass::kLower) return true;
    // Two small letters must follow: HTTPServer has two parts, URLs and IPv6 have one.
    return next.kind == CharClass::kLower && CharacterAt(next.end).kind == CharClass::kLower;
  }

  void EmitRun() {
    words_.clear();
    for (const Character& unit : run_) {
      std::string_view bytes = text_.substr(unit.begin, unit.end - unit.begin);
      if (bytes.size() > kUnitBytesMax)
        bytes = bytes.substr(0, Utf8PrefixBytes(bytes.substr(0, kUnitBytesMax)));
      words_.push_back(FoldCase(bytes));
    }
    for (size_t i = 0; i < run_.size(); ++i) {
      IsUnspaced(run_[i].kind) ? EmitCharactersAt(i) : EmitPartsAt(i);
    }
    units_before_ += run_.size();
    run_.clear();
  }

  void EmitPartsAt(size_t first) {
    if (first == 0) Emit(0, {.units = run_.size()});
    const size_t joined = run_.size() > kIdentifierPartsMax ? 1 : kJoinedPartsMax;
    const size_t longest = std::min({joined, run_.size() - first, run_.size() - 1});
    for (size_t units = 1; units <= longest; ++units)
      Emit(first, {.units = units, .is_searched = false});
  }

  // An ideograph can be a word, and so can the first syllable of a Korean word before its particle.
  // Other single characters are sounds, which would match nearly every text.
  void EmitCharactersAt(size_t first) {
    const CharClass kind = run_[first].kind;
    const bool is_alone = run_.size() == 1;
    const bool may_be_word = kind == CharClass::kHan || (kind == CharClass::kHangul && first == 0);
    Emit(first,
         {.is_unspaced = true, .is_indexed = is_alone || may_be_word, .is_searched = is_alone});
    if (first + 1 < run_.size()) Emit(first, {.units = 2, .is_unspaced = true});
  }

  void Emit(size_t first, TextToken token) {
    for (size_t i = first; i < first + token.units && token.word.size() < kWordBytesMax; ++i) {
      // v1_23 is not v12_3.
      if (run_[i].kind == CharClass::kDigit && !token.word.empty() &&
          absl::ascii_isdigit(static_cast<uint8_t>(token.word.back())))
        token.word += '_';
      token.word += words_[i];
    }
    CutToWordLimit(token.word);
    token.begin = run_[first].begin;
    token.end = run_[first + token.units - 1].end;
    token.first_unit = units_before_ + first;
    if (!token.word.empty()) visit_(token);
  }

  const std::string_view text_;
  const absl::FunctionRef<void(TextToken&)> visit_;
  std::vector<Character> run_;      // the units since the last separator
  std::vector<std::string> words_;  // of `run_`
  CharClass last_ = CharClass::kSeparator;
  size_t units_before_ = 0;
};

}  // namespace

void ForEachToken(std::string_view text, const WordForm& form,
                  absl::FunctionRef<void(const TextToken&)> visit) {
  Stemmer stemmer;
  const auto visit_forms = [&](TextToken& token) {
    if (form.is_plain() || token.is_unspaced) return visit(token);
    for (std::string& formed : form.BothOf(token.word, stemmer)) {
      token.word = std::move(formed);
      if (!token.word.empty()) visit(token);
    }
  };
  Tokenizer(text, visit_forms).Run();
}

std::vector<TextToken> TokensOf(std::string_view text, const WordForm& form) {
  std::vector<TextToken> tokens;
  ForEachToken(text, form, [&](const TextToken& token) { tokens.push_back(token); });
  return tokens;
}

size_t UnitsOfPhrase(std::span<const TextToken> tokens, std::span<const std::string> phrase) {
  if (tokens.empty() || phrase.empty() || tokens[0].word != phrase[0]) return 0;
  size_t next_unit = tokens[0].first_unit;
  for (const TextToken& token : tokens) {
    if (token.first_unit > next_unit) break;
    if (token.first_unit < next_unit || token.word != phrase[0]) continue;
    next_unit += token.units;
    phrase = phrase.subspan(1);
    if (phrase.empty()) return next_unit - tokens[0].first_unit;
  }
  return 0;
}

uint32_t AnalyzerVersion() {
  const uint64_t hash = base::ComputedOnce([] {
    return base::Checksum64(StemmerAlgorithms().append(UnicodeVersion()), kAnalyzerRules);
  });
  return static_cast<uint32_t>(hash) | 1;
}

}  // namespace lockstep::docs
