#include "tests/docs-memory/sync/dialogue/notation.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/store/revision.h"

namespace lockstep::docs::dialogue {
namespace {

size_t EndOfWord(const std::string& text, size_t at) {
  constexpr std::string_view kOthers = "_$@#.-";
  while (at < text.size() && (absl::ascii_isalnum(static_cast<unsigned char>(text[at])) ||
                              kOthers.find(text[at]) != std::string::npos))
    ++at;
  return at;
}

bool IsLiteral(const std::string& word) {
  return word.find_first_of("-0123456789") == 0 || word == "true" || word == "false" ||
         word == "null";
}

std::string LongWord(const std::string& word) {
  if (word[0] == '#')
    return std::string(17 - std::min(word.find('.'), word.size()), '0') + word.substr(1);
  if (word[0] != '@') return word;
  const std::vector<std::string> parts = absl::StrSplit(word.substr(1), '.');
  const auto counter = static_cast<uint16_t>(parts.size() == 3 ? std::stoi(parts[1]) : 0);
  return Revision{std::stoull(parts[0]), counter, std::stoull(parts.back(), nullptr, 16)}.ToText();
}

std::string ShortWord(const std::string& word) {
  if (const auto rev = Revision::FromText(word)) {
    return absl::StrCat("@", rev->ms, ".", rev->counter == 0 ? "" : absl::StrCat(rev->counter, "."),
                        absl::Hex(rev->node));
  }
  if (!word.starts_with("0000") || std::min(word.find('.'), word.size()) != 16) return word;
  return "#" + word.substr(std::min<size_t>(word.find_first_not_of('0'), 15));
}

std::string WithField(ValueRef container, std::string_view name, std::optional<ValueRef> value) {
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(container);
  for (Element field; reader.Next(&field);) {
    if (field.name != name) writer.Append(field);
    if (field.name == name && value) writer.Append(name, *value);
  }
  writer.Finish();
  return bytes;
}

}  // namespace

std::string TakeWord(std::string& text) {
  std::string word = text.substr(0, text.find(' '));
  text.erase(0, word.size() + 1);
  return word;
}

int64_t TakeNumber(std::string& text, int64_t otherwise) {
  return text.empty() ? otherwise : std::stoll(TakeWord(text));
}

std::string ExpandRepeats(std::string text) {
  for (size_t open = text.rfind('<'); open != std::string::npos; open = text.rfind('<', open)) {
    const std::string inner = text.substr(open + 1, text.find('>', open) - open - 1);
    const size_t mark = inner.find_first_of("*:");
    const std::string item = inner.substr(mark + 1);
    const size_t first = std::stoul(inner);
    std::string all;
    if (inner[mark] == '*') {
      for (all = item; all.size() < first * item.size();) all += all;
      all.resize(first * item.size());
    } else {
      for (size_t i = first, last = std::stoul(inner.substr(inner.find("..") + 2)); i <= last; ++i)
        absl::StrAppend(&all, i == first ? "" : ",",
                        absl::StrReplaceAll(item, {{"~", absl::StrCat(i)}}));
    }
    text.replace(open, inner.size() + 2, all);
  }
  return text;
}

std::string JsonOf(const std::string& text) {
  std::string json;
  for (size_t at = 0; at < text.size();) {
    size_t end = EndOfWord(text, at);
    if (end > at) {
      const std::string word = text.substr(at, end - at);
      json += IsLiteral(word) ? word : '"' + LongWord(word) + '"';
    } else {
      end = (text[at] == '"' ? text.find('"', at + 1) : at) + 1;
      json.append(text, at, end - at);
    }
    at = end;
  }
  return json;
}

std::string Abbreviate(const std::string& text) {
  std::string brief;
  for (size_t at = 0; at < text.size();) {
    const size_t end = EndOfWord(text, at);
    if (end == at) {
      brief += text[at++];
      continue;
    }
    const std::string word = ShortWord(text.substr(at, end - at));
    const bool drops_quotes = brief.ends_with('"') && text[end] == '"' && !IsLiteral(word);
    if (drops_quotes) brief.pop_back();
    brief += word;
    at = drops_quotes ? end + 1 : end;
  }
  return brief;
}

std::string PickFields(ValueRef container, const std::string& names) {
  const std::string list = "," + names + ",";
  std::string text;
  ElementReader reader(container);
  for (Element field; reader.Next(&field);) {
    const std::string name(field.name);
    if (list.find("," + name + ",") != std::string::npos) {
      absl::StrAppend(&text, " ", name, "=", ToText(field.value));
    } else if (field.value.is_container()) {
      text += PickFields(field.value, names);
    }
  }
  return text;
}

std::vector<Variant> VariantsOf(ValueRef container) {
  std::vector<Variant> variants;
  ElementReader reader(container);
  for (Element field; reader.Next(&field);) {
    const std::string name(field.name);
    variants.push_back({name + " missing", WithField(container, name, std::nullopt)});
    variants.push_back({name + " -1", WithField(container, name, Value(-1).ref())});
    if (!field.value.is_container()) continue;
    for (const Variant& inner : VariantsOf(field.value))
      variants.push_back({name + "." + inner.change,
                          WithField(container, name, ValueRef{field.value.type, inner.bytes})});
  }
  return variants;
}

}  // namespace lockstep::docs::dialogue
