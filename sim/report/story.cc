#include "sim/report/story.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/utf8.h"

namespace lockstep::sim {
namespace {

constexpr size_t kVerdictLineBytes = 110;
constexpr size_t kStoryOperationsMax = 12;
constexpr size_t kStoryWordsMax = 160;

bool IsNumber(std::string_view key) {
  return !key.empty() && key.find_first_not_of("-0123456789") == key.npos;
}

// Whether a key could go on with the first of these bytes.
bool ContinuesKey(char next, char beyond) {
  const auto is_word = [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return absl::ascii_isalnum(byte) || byte >= 0x80 ||
           std::string_view("/\\-_@").find(c) != std::string_view::npos;
  };
  return is_word(next) || ((next == '.' || next == ':') && is_word(beyond));
}

// Where the verdict has the whole key.
size_t FindShown(std::string_view verdict, const std::string& key) {
  const auto byte = [&](size_t at) { return at < verdict.size() ? verdict[at] : ' '; };
  // Others could be a count, or an article.
  const bool may_be_bare =
      !IsNumber(key) && (key.size() > 2 || !std::ranges::all_of(key, absl::ascii_isalpha));
  for (size_t at = verdict.find(key); at != verdict.npos && !key.empty();
       at = verdict.find(key, at + 1)) {
    const size_t end = at + key.size();
    if (byte(at - 1) == '"' || byte(at - 1) == '\'') {
      if (byte(end) == byte(at - 1)) return at;
    } else if ((may_be_bare || verdict.substr(0, at).ends_with("key ")) && byte(end) != '"' &&
               !ContinuesKey(byte(at - 1), byte(at - 2)) &&
               !ContinuesKey(byte(end), byte(end + 1))) {
      return at;
    }
  }
  return verdict.npos;
}

size_t FindKey(std::string_view verdict, const std::string& key) {
  return std::min(FindShown(verdict, key), FindShown(verdict, absl::CHexEscape(key)));
}

// What follows the first "index": "7", "7 of slot 2" or nothing.
std::string NamedEntry(std::string_view verdict) {
  std::string entry;
  verdict.remove_prefix(std::min(verdict.find("index "), verdict.size()));
  for (const std::string_view words : {"index ", " of slot "}) {
    if (!verdict.starts_with(words)) break;
    verdict.remove_prefix(words.size());
    const std::string_view number = verdict.substr(0, verdict.find_first_not_of("0123456789"));
    entry.append(entry.empty() ? "" : words).append(number);
    verdict.remove_prefix(number.size());
  }
  return entry;
}

std::optional<std::string> AffectedKey(const Timeline& timeline, std::string_view verdict) {
  std::optional<std::string> affected;
  size_t first = std::string_view::npos;
  for (const Timeline::Operation& operation : timeline.operations()) {
    for (const std::string& key : operation.keys) {
      const size_t at = FindKey(verdict, key);
      if (at < first || (operation.offends && first == std::string_view::npos)) affected = key;
      first = std::min(first, at);
    }
  }
  if (affected) return affected;
  for (const Timeline::Operation& operation : timeline.operations()) {
    const bool is_named =
        (operation.index != 0 && absl::StrCat(operation.index) == NamedEntry(verdict)) ||
        verdict.find("(" + operation.words + ")") != std::string_view::npos;
    if (is_named && !operation.keys.empty()) return operation.keys.front();
  }
  return std::nullopt;
}

// The writes of the key and of the entry, or all if both are empty. Nodes that wrote the same share
// a line.
std::string WritesOf(const Timeline& timeline, const std::string& key, const std::string& entry) {
  const std::string prefix = std::string(kWriteEvent) + " entry=";
  std::vector<std::pair<const Timeline::Line*, std::set<std::string>>> writes;
  for (const Timeline::Line& line : timeline.lines()) {
    if (!line.text.starts_with(prefix)) continue;
    // The row's key comes before its value, and may be a bare number.
    const size_t begin = line.text.find("): ");
    const std::string row = line.text.substr(begin, line.text.find(" = ", begin) - begin);
    const std::vector<std::string> words = absl::StrSplit(row, absl::ByAnyChar(" [],"));
    const bool has_key = key.empty() ? entry.empty()
                                     : row.find('"' + key + '"') != std::string::npos ||
                                           (IsNumber(key) && std::ranges::count(words, key) > 0);
    if (!has_key && !line.text.starts_with(absl::StrCat(prefix, entry, " ("))) continue;
    auto same = std::ranges::find(writes, line.text, [](auto& one) { return one.first->text; });
    if (same == writes.end()) same = writes.insert(same, {&line, {}});
    same->second.insert(ShowNode(line.node));
  }
  std::string text = writes.empty() ? "" : "last writes:\n";
  for (size_t i = writes.size() - std::min(writes.size(), kStoryOperationsMax); i < writes.size();
       ++i) {
    const auto& [line, nodes] = writes[i];
    absl::StrAppend(&text, "   ", ShowTime(line->at), "  ", absl::StrJoin(nodes, " "), "  entry ",
                    line->text.substr(prefix.size()), "\n");
  }
  return text;
}

std::string ShownKey(const std::string& key) {
  for (std::string_view rest = key; !rest.empty(); rest.remove_prefix(base::Utf8Length(rest))) {
    if (base::Utf8Length(rest) == 0) return absl::CHexEscape(key);
  }
  return absl::Utf8SafeCHexEscape(key);
}

std::string Shortened(const std::string& words) {
  return words.size() <= kStoryWordsMax ? words : words.substr(0, kStoryWordsMax) + "...";
}

// A node that restarts may apply the entry again; this is the first time.
std::string WhoApplied(const Timeline& timeline, uint64_t index) {
  std::map<uint64_t, int64_t> applied;  // by node
  for (const Timeline::State& state : timeline.states()) {
    int64_t& at = applied.try_emplace(state.node, kNotYet).first->second;
    if (at == kNotYet && state.applied >= index) at = state.at;
  }
  std::string text = absl::StrCat("entry ", index, " applied:");
  for (const auto& [node, at] : applied)
    absl::StrAppend(&text, "  ", ShowNode(node), " ", at == kNotYet ? "never" : ShowTime(at));
  return text;
}

}  // namespace

std::string VerdictLines(std::string_view verdict, std::string_view indent) {
  const std::string shown = ShowVerdict(verdict);
  std::string text(indent);
  size_t line = 0;  // its bytes so far
  for (const absl::string_view clause : absl::StrSplit(shown, "; ")) {
    if (line > 0 && line + clause.size() > kVerdictLineBytes) {
      text.append(";\n").append(indent).append("  ");
      line = 0;
    }
    absl::StrAppend(&text, line > 0 ? "; " : "", clause);
    line += clause.size() + 2;
  }
  return text;
}

std::string KeyStory(const Timeline& timeline, std::string_view verdict) {
  const std::optional<std::string> key = AffectedKey(timeline, verdict);
  std::string writes = WritesOf(timeline, key.value_or(""), NamedEntry(verdict));
  if (!key) return writes;
  std::vector<const Timeline::Operation*> story;
  for (const Timeline::Operation& operation : timeline.operations()) {
    if (operation.offends || std::ranges::count(operation.keys, *key) > 0)
      story.push_back(&operation);
  }
  std::ranges::stable_sort(story, {}, &Timeline::Operation::called);
  // What began after the last offending operation had returned cannot be its cause.
  const auto last =
      std::ranges::find(story.rbegin(), story.rend(), true, &Timeline::Operation::offends);
  if (last != story.rend() && (*last)->returned != kNotYet)
    std::erase_if(story, [end = (*last)->returned](const auto* one) { return one->called > end; });

  std::string text = absl::StrCat("story of the key \"", ShownKey(*key), "\":\n");
  const size_t skipped = story.size() - std::min(story.size(), kStoryOperationsMax);
  if (skipped > 0) absl::StrAppend(&text, "   (", skipped, " operations before)\n");
  for (size_t i = skipped; i < story.size(); ++i) {
    const Timeline::Operation& one = *story[i];
    absl::StrAppend(&text, one.offends ? " X " : "   ", ShowTime(one.called), "  c", one.client + 1,
                    one.endpoint.empty() ? "" : " to ", one.endpoint, ": ", Shortened(one.words),
                    "\n");
    if (one.index != 0)
      absl::StrAppend(&text, "             ", WhoApplied(timeline, one.index), "\n");
    if (one.returned == kNotYet) continue;
    absl::StrAppend(&text, "             answer at ", ShowTime(one.returned), ": ",
                    Shortened(one.answer), "\n");
  }
  return text + writes;
}

}  // namespace lockstep::sim
