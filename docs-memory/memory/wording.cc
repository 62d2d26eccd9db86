#include "docs-memory/memory/wording.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/ascii.h"
#include "docs-memory/memory/memory.h"
#include "docs-memory/query/text.h"

namespace lockstep::docs::memory {
namespace {

using WordList = std::vector<std::string>;

constexpr std::string_view kStopWords =
    "|a|about|am|an|and|any|are|as|at|be|been|being|but|by|could|d|did|do|does|for|from|had|has"
    "|have|he|her|him|his|how|i|if|in|into|is|it|its|ll|m|me|my|of|on|or|our|re|s|she|should|so"
    "|t|than|that|the|their|them|then|there|these|they|this|those|to|ve|was|we|were|what|when"
    "|where|which|who|whom|whose|why|with|would|you|your|";

bool StartsCodePoint(char byte) { return (static_cast<uint8_t>(byte) & 0xC0) != 0x80; }

// Flags, paths, identifiers, codes and units: "-D" is not "-d", and "mW" is not "MW".
bool IsCaseSensitive(std::string_view token) {
  const auto is_hump = [](char a, char b) { return a >= 'a' && a <= 'z' && b >= 'A' && b <= 'Z'; };
  return token.starts_with('-') || token.find_first_of("0123456789/\\_=$%`") != token.npos ||
         std::ranges::adjacent_find(token, is_hump) != token.end();
}

}  // namespace

bool IsListed(std::string_view list, std::string_view word) {
  if (word.empty()) return false;
  for (size_t at = list.find(word, 1); at != std::string_view::npos; at = list.find(word, at + 1)) {
    if (list[at - 1] == '|' && list.substr(at + word.size()).starts_with('|')) return true;
  }
  return false;
}

bool IsStopWord(std::string_view word) { return IsListed(kStopWords, word); }

bool HasQuestionMark(std::string_view text) {
  return text.find('?') != std::string_view::npos || text.find("\uFF1F") != std::string_view::npos;
}

std::vector<std::string> Keywords(std::string_view text, size_t max) {
  WordList words;
  std::set<std::string> seen;
  ForEachWord(text, [&](std::string_view word) {
    if (seen.emplace(word).second) words.emplace_back(word);
  });
  if (!std::all_of(words.begin(), words.end(), IsStopWord)) std::erase_if(words, IsStopWord);
  if (words.size() <= max) return words;
  std::stable_sort(words.begin(), words.end(),
                   [](const std::string& a, const std::string& b) { return a.size() > b.size(); });
  words.resize(max);
  return words;
}

std::vector<std::string> SymbolWords(std::string_view text) {
  const auto is_alphanumeric = [&](size_t at) {
    return at < text.size() && absl::ascii_isalnum(static_cast<uint8_t>(text[at]));
  };
  WordList words;
  for (size_t at = 0; at + 1 < text.size(); ++at) {
    const bool is_sharp = text[at + 1] == '#' && !is_alphanumeric(at + 2);
    if ((is_sharp || text.substr(at + 1).starts_with("++")) &&
        absl::ascii_isalpha(static_cast<uint8_t>(text[at])) &&
        (at == 0 || !is_alphanumeric(at - 1)))
      words.push_back(absl::AsciiStrToLower(std::string(text.substr(at, is_sharp ? 2 : 3))));
  }
  return words;
}

std::string RepeatSignature(std::string_view text) {
  const auto is_space = [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; };
  const auto is_closing = [](char c) {
    return c == '.' || c == ',' || c == ';' || c == ':' || c == '!';
  };
  std::string signature;
  signature.reserve(text.size() + 1);
  for (auto at = text.begin(); (at = std::find_if_not(at, text.end(), is_space)) != text.end();) {
    std::string_view token(at, std::find_if(at, text.end(), is_space));
    at += std::ssize(token);
    const auto last = std::find_if_not(token.rbegin(), token.rend(), is_closing);
    if (last != token.rend()) token = {token.begin(), last.base()};
    const std::string word =
        IsCaseSensitive(token) ? std::string(token) : absl::AsciiStrToLower(std::string(token));
    if (word != "the") signature.append(word).push_back(' ');
  }
  return signature;
}

int64_t CountChars(std::string_view text) {
  return std::count_if(text.begin(), text.end(), StartsCodePoint);
}

std::string_view FirstChars(std::string_view text, int64_t count) {
  for (size_t i = 0; i < text.size(); ++i) {
    if (StartsCodePoint(text[i]) && count-- == 0) return text.substr(0, i);
  }
  return text;
}

}  // namespace lockstep::docs::memory
