#include "docs-memory/embedding/bpe_tokenizer.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <queue>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/crypto/primitives.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr char kSpaceMark[] = "\u2581";
constexpr size_t kAddedTokensMax = 1024;

// What Encode implements. Null stands for a setting that is missing, null or false.
constexpr std::string_view kSupportedSettings = R"({
  "normalizer": {"type": "Sequence", "normalizers": [{"type": "Prepend", "prepend": "\u2581"},
    {"type": "Replace", "pattern": {"String": " "}, "content": "\u2581"}]},
  "pre_tokenizer": null,
  "model": {"type": "BPE", "byte_fallback": true, "dropout": null, "ignore_merges": null,
    "continuing_subword_prefix": null, "end_of_word_suffix": null}})";

ValueRef Member(ValueRef container, std::string_view name) {
  return container.is_container() ? FindField(container, name).value_or(ValueRef()) : ValueRef();
}

std::string TextIn(ValueRef value) {
  return std::string(value.is(Type::kString) ? value.string() : "");
}

bool IsOff(ValueRef setting) { return setting.is_null() || ToText(setting) == "false"; }

bool HasSettings(ValueRef actual, ValueRef wanted) {
  if (wanted.is_null()) return IsOff(actual);
  if (actual.type != wanted.type) return false;
  if (!wanted.is_container()) return actual.bytes == wanted.bytes;
  if (wanted.is(Type::kArray) && CountElements(actual) != CountElements(wanted)) return false;
  ElementReader reader(wanted);
  for (Element field; reader.Next(&field);) {
    if (!HasSettings(Member(actual, field.name), field.value)) return false;
  }
  return true;
}

absl::Status UnsupportedTokenizer() {
  return absl::InvalidArgumentError(
      "the tokenizer is not byte-pair encoding with the settings of Llama 2");
}

}  // namespace

absl::StatusOr<BpeTokenizer> BpeTokenizer::Parse(std::string_view json, size_t tokens_max) {
  const auto file = FromJson(json);
  if (!file.ok())
    return absl::InvalidArgumentError(
        absl::StrCat("cannot parse the tokenizer: ", file.status().message()));
  ASSIGN_OR_RETURN(const Document supported, FromJson(kSupportedSettings));
  const ValueRef vocabulary = Member(Member(file->ref(), "model"), "vocab");
  const ValueRef merges = Member(Member(file->ref(), "model"), "merges");
  const ValueRef added = Member(file->ref(), "added_tokens");
  if (!HasSettings(file->ref(), supported.ref()) || !vocabulary.is(Type::kDocument) ||
      !merges.is(Type::kArray) || !added.is(Type::kArray))
    return UnsupportedTokenizer();
  BpeTokenizer tokenizer;
  tokenizer.digest_ = Sha256(file->view());
  RETURN_IF_ERROR(tokenizer.ReadVocabulary(vocabulary, tokens_max));
  RETURN_IF_ERROR(tokenizer.ReadMerges(merges));
  RETURN_IF_ERROR(tokenizer.ReadAddedTokens(added));
  return tokenizer;
}

absl::StatusOr<BpeTokenizer::Token> BpeTokenizer::Require(const std::string& text) const {
  const auto found = vocabulary_.find(text);
  if (found != vocabulary_.end() && !text.empty()) return found->second;
  return absl::InvalidArgumentError("the tokenizer's vocabulary lacks '" + text.substr(0, 64) +
                                    "'");
}

absl::Status BpeTokenizer::ReadVocabulary(ValueRef vocabulary, size_t tokens_max) {
  ElementReader reader(vocabulary);
  for (Element entry; reader.Next(&entry);) {
    if (!entry.value.is(Type::kInt32) || static_cast<Token>(entry.value.int32()) >= tokens_max)
      return absl::InvalidArgumentError(
          "the tokenizer has a token for which the weights have no row");
    vocabulary_[std::string(entry.name)] = static_cast<Token>(entry.value.int32());
  }
  for (size_t byte = 0; byte < bytes_.size(); ++byte) {
    const std::string digits =
        absl::AsciiStrToUpper(absl::StrCat(absl::Hex(byte, absl::kZeroPad2)));
    ASSIGN_OR_RETURN(bytes_[byte], Require("<0x" + digits + ">"));
  }
  return absl::OkStatus();
}

// A merge is "a b", or in newer files ["a", "b"].
absl::Status BpeTokenizer::ReadMerges(ValueRef merges) {
  uint32_t rank = 0;
  ElementReader reader(merges);
  for (Element merge; reader.Next(&merge);) {
    const std::string both = TextIn(merge.value);
    const size_t space = both.find(' ');
    const bool is_text = space != std::string::npos;
    const std::string left = is_text ? both.substr(0, space) : TextIn(Member(merge.value, "0"));
    const std::string right = is_text ? both.substr(space + 1) : TextIn(Member(merge.value, "1"));
    ASSIGN_OR_RETURN(const Token first, Require(left));
    ASSIGN_OR_RETURN(const Token second, Require(right));
    ASSIGN_OR_RETURN(const Token merged, Require(left + right));
    merges_[std::pair(first, second)] = {rank++, merged};
  }
  return absl::OkStatus();
}

absl::Status BpeTokenizer::ReadAddedTokens(ValueRef added) {
  ElementReader reader(added);
  for (Element one; reader.Next(&one);) {
    if (added_.size() == kAddedTokensMax) return UnsupportedTokenizer();
    for (const char* setting : {"single_word", "lstrip", "rstrip", "normalized"}) {
      if (!IsOff(Member(one.value, setting))) return UnsupportedTokenizer();
    }
    const std::string text = TextIn(Member(one.value, "content"));
    ASSIGN_OR_RETURN(const Token token, Require(text));
    added_.emplace_back(text, token);
  }
  std::ranges::sort(added_, std::greater(), [](const auto& one) { return one.first.size(); });
  return absl::OkStatus();
}

std::vector<BpeTokenizer::Token> BpeTokenizer::Encode(std::string_view text) const {
  std::vector<Token> tokens;
  for (size_t at = 0; at < text.size();) {
    const auto added = std::ranges::find_if(
        added_, [&](const auto& one) { return text.substr(at).starts_with(one.first); });
    if (added == added_.end()) {
      ++at;
      continue;
    }
    AppendMerged(SplitCharacters(text.substr(0, at)), tokens);
    tokens.push_back(added->second);
    text.remove_prefix(std::exchange(at, 0) + added->first.size());
  }
  AppendMerged(SplitCharacters(text), tokens);
  return tokens;
}

// A character outside the vocabulary becomes its bytes.
std::vector<BpeTokenizer::Token> BpeTokenizer::SplitCharacters(std::string_view text) const {
  std::vector<Token> symbols;
  if (text.empty()) return symbols;
  const std::string marked =
      absl::StrReplaceAll(absl::StrCat(" ", std::string(text)), {{" ", kSpaceMark}});
  for (size_t at = 0; at < marked.size();) {
    std::string character(1, marked[at++]);
    while (at < marked.size() && (static_cast<uint8_t>(marked[at]) & 0xC0) == 0x80)
      character += marked[at++];
    if (const auto known = vocabulary_.find(character); known != vocabulary_.end()) {
      symbols.push_back(known->second);
    } else {
      for (const char byte : character) symbols.push_back(bytes_[static_cast<uint8_t>(byte)]);
    }
  }
  return symbols;
}

// Merges the leftmost pair of the lowest rank until none is left.
void BpeTokenizer::AppendMerged(std::vector<Token> symbols, std::vector<Token>& tokens) const {
  const size_t end = symbols.size();
  std::vector<size_t> next(end);
  std::vector<size_t> previous(end + 1);
  std::iota(next.begin(), next.end(), size_t{1});
  std::iota(previous.begin() + 1, previous.end(), size_t{0});
  const auto merge_at = [&](size_t left) {
    return next[left] == end ? merges_.end()
                             : merges_.find(std::pair(symbols[left], symbols[next[left]]));
  };
  using RankAndPlace = std::pair<uint32_t, size_t>;
  std::priority_queue<RankAndPlace, std::vector<RankAndPlace>, std::greater<>> queue;
  const auto offer = [&](size_t left) {
    if (const auto merge = merge_at(left); merge != merges_.end())
      queue.emplace(merge->second.rank, left);
  };
  for (size_t left = 0; left < end; ++left) offer(left);
  while (!queue.empty()) {
    const auto [rank, left] = queue.top();
    queue.pop();
    const auto merge = merge_at(left);
    if (merge == merges_.end() || merge->second.rank != rank) continue;  // the pair has changed
    symbols[left] = merge->second.token;
    next[left] = std::exchange(next[next[left]], end);
    previous[next[left]] = left;
    if (left > 0) offer(previous[left]);
    offer(left);
  }
  for (size_t at = 0; at < end; at = next[at]) tokens.push_back(symbols[at]);
}

}  // namespace lockstep::docs
