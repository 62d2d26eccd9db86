#include "docs-memory/query/word_form.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "docs-memory/query/stem.h"
#include "docs-memory/query/unicode.h"

namespace lockstep::docs {
namespace {

// kTextLanguages without "none".
constexpr auto kStemmedLanguages = [] {
  std::array<std::string_view, std::ranges::count(kTextLanguages, '|')> names;
  std::string_view rest = kTextLanguages;
  for (std::string_view& name : names) {
    rest.remove_prefix(rest.find('|') + 1);
    name = rest.substr(0, rest.find('|'));
  }
  return names;
}();

struct StemmedScript final {
  int32_t first;
  int32_t last;
  std::string_view main;        // empty: Snowball lacks it
  std::string_view other = {};  // used if the index names it
};

constexpr StemmedScript kStemmedScripts[] = {
    {0x370, 0x3FF, "greek"},    {0x400, 0x52F, "russian", "serbian"},
    {0x530, 0x58F, "armenian"}, {0x590, 0x5FF, "", "yiddish"},
    {0x600, 0x6FF, "arabic"},   {0x900, 0x97F, "hindi", "nepali"},
    {0xB80, 0xBFF, "tamil"}};

// Empty if the word is not stemmed. Words with digits are names, such as hashes.
std::string_view AlgorithmFor(std::string_view word, std::string_view language) {
  if (word.empty() || std::ranges::any_of(word, absl::ascii_isdigit)) return {};
  size_t at = 0;
  const int32_t first = NextCodePoint(word, at);
  if (IsUnspaced(ClassOfChar(first))) return {};
  bool is_latin = true;
  for (const StemmedScript& script : kStemmedScripts) {
    if (first >= script.first && first <= script.last)
      return language == script.other ? script.other : script.main;
    if (language == script.main || language == script.other) is_latin = false;
  }
  // Serbian is written in both alphabets.
  return is_latin || language == "serbian" ? language : "english";
}

}  // namespace

bool WordForm::SetLanguage(std::string_view name) {
  const auto* const found = std::ranges::find(kStemmedLanguages, name);
  if (found == kStemmedLanguages.end() && name != "none") return false;
  is_stemmed = name != "none";
  language = is_stemmed ? static_cast<uint8_t>(found - kStemmedLanguages.begin()) : 0;
  return true;
}

std::string_view WordForm::language_name() const {
  return is_stemmed ? kStemmedLanguages.at(language) : "none";
}

std::string WordForm::Of(std::string_view word) const {
  Stemmer stemmer;
  return std::move(BothOf(word, stemmer)[0]);
}

std::array<std::string, 2> WordForm::BothOf(std::string_view word, Stemmer& stemmer) const {
  const auto fold = [this](std::string_view text) {
    return is_folded ? FoldAccents(text) : std::string(text);
  };
  std::string bare = fold(word);
  const std::string_view algorithm = is_stemmed ? AlgorithmFor(bare, language_name()) : "";
  if (algorithm.empty()) return {std::move(bare), ""};
  std::string bare_stem = fold(stemmer.Stem(algorithm, bare));
  if (bare == word || algorithm == "english") return {std::move(bare_stem), ""};
  // The other algorithms recognize some endings by their accents.
  std::string stem = fold(stemmer.Stem(algorithm, word));
  if (stem == bare_stem) bare_stem.clear();
  return {std::move(stem), std::move(bare_stem)};
}

}  // namespace lockstep::docs
