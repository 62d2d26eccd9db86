#include "docs-memory/query/text.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/stem.h"
#include "docs-memory/query/tokenizer.h"
#include "docs-memory/query/unicode.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// A word of a script without spaces is several terms, so this many count as one word.
constexpr size_t kUnspacedTermsPerWord = 8;

bool Holds(const std::vector<std::string>& sorted, std::string_view word) {
  return std::binary_search(sorted.begin(), sorted.end(), word);
}

void SortUnique(std::vector<std::string>& words) {
  std::sort(words.begin(), words.end());
  words.erase(std::unique(words.begin(), words.end()), words.end());
}

// Takes the text up to the closing quotation mark, or to the end.
void TakePhraseInto(std::string_view* rest, TextSearch& search) {
  const bool excludes = rest->starts_with('-');
  rest->remove_prefix(excludes ? 2 : 1);
  const size_t end = std::min(rest->find('"'), rest->size());
  std::vector<std::string> phrase;
  ForEachToken(rest->substr(0, end), {}, [&](const TextToken& token) {
    if (token.is_phrase_step()) phrase.push_back(token.word);
    if (token.is_searched && !excludes) search.words.push_back(token.word);
  });
  rest->remove_prefix(std::min(end + 1, rest->size()));
  if (!phrase.empty())
    (excludes ? search.excluded_phrases : search.phrases).push_back(std::move(phrase));
}

// Takes the text up to the next space or quotation mark. One `*` at its end makes a prefix.
void TakeTermInto(std::string_view* rest, TextSearch& search) {
  const std::string_view term = rest->substr(0, rest->find_first_of(" \t\r\n\""));
  const bool excludes = term.starts_with('-');
  const size_t prefix_end =
      term.ends_with('*') ? term.substr(0, term.size() - 1).find_last_not_of('_') + 1 : 0;
  size_t run_end = std::string_view::npos;
  ForEachToken(term, {}, [&](const TextToken& token) {
    if (excludes && token.is_unspaced) {
      // Excluding each pair of characters would exclude other words too.
      if (!token.is_phrase_step()) return;
      if (std::exchange(run_end, token.end) != token.begin) search.excluded_phrases.emplace_back();
      search.excluded_phrases.back().push_back(token.word);
    } else if (token.is_searched && token.end == prefix_end) {
      (excludes ? search.excluded_prefixes : search.prefixes).push_back(token.word);
    } else if (token.is_searched) {
      (excludes ? search.excluded : search.loose_words).push_back(token.word);
    }
  });
  rest->remove_prefix(term.size());
  rest->remove_prefix(std::min(rest->find_first_not_of(" \t\r\n"), rest->size()));
}

// Adds the loose words to `words`, and sorts the lists.
void Normalize(TextSearch& search) {
  search.words.insert(search.words.end(), search.loose_words.begin(), search.loose_words.end());
  for (auto* list : {&search.words, &search.loose_words, &search.excluded, &search.prefixes,
                     &search.excluded_prefixes})
    SortUnique(*list);
}

bool HasTooManyWords(const TextSearch& search) {
  size_t weight = 0;
  const auto add = [&](const std::vector<std::string>& words) {
    for (const std::string& word : words) {
      size_t at = 0;
      weight += IsUnspaced(ClassOfChar(NextCodePoint(word, at))) ? 1 : kUnspacedTermsPerWord;
    }
  };
  for (const auto* list :
       {&search.words, &search.excluded, &search.prefixes, &search.excluded_prefixes})
    add(*list);
  for (const auto& phrase : search.excluded_phrases) add(phrase);
  return weight > kSearchWordsMax * kUnspacedTermsPerWord;
}

absl::Status ReadSearchOptions(ValueRef operand, TextSearch& search) {
  bool has_search = false;
  ElementReader reader(operand);
  for (Element option; reader.Next(&option);) {
    const auto [name, value] = option;
    if (name == "$search" && !std::exchange(has_search, true)) continue;
    if (name == "$language" && value.is(Type::kString)) {
      search.language = value.string();
    } else if (name == "$diacriticSensitive" && value.is(Type::kBool)) {
      search.keeps_accents = value.boolean();
    } else if (name != "$caseSensitive" || !value.is(Type::kBool) || value.boolean()) {
      return Error(ErrorCode::kQuery, name, ToText(value),
                   "$text takes $search, $language, $diacriticSensitive and $caseSensitive: false");
    }
  }
  return absl::OkStatus();
}

void AppendInForm(const std::vector<std::string>& words, const WordForm& form,
                  std::vector<std::string>& out) {
  Stemmer stemmer;
  for (const std::string& word : words) {
    for (std::string& formed : form.BothOf(word, stemmer)) {
      if (!formed.empty()) out.push_back(std::move(formed));
    }
  }
}

void AppendInForm(const std::vector<std::vector<std::string>>& phrases, const WordForm& form,
                  std::vector<std::vector<std::string>>& out) {
  for (std::vector<std::string> phrase : phrases) {
    // A text has the stem without accents however it spells the word.
    for (std::string& word : phrase) word = form.Of(form.is_folded ? FoldAccents(word) : word);
    std::erase(phrase, "");
    if (!phrase.empty()) out.push_back(std::move(phrase));
  }
}

bool HasPhrase(std::span<const TextToken> tokens, const std::vector<std::string>& phrase) {
  for (; !tokens.empty(); tokens = tokens.subspan(1)) {
    if (UnitsOfPhrase(tokens, phrase) > 0) return true;
  }
  return false;
}

void VisitStringsBelow(ValueRef value, Path& path, TextVisitor visit) {
  if (value.is(Type::kString)) visit(path, value.string());
  if (!value.is_container()) return;
  const bool has_names = value.is(Type::kDocument);
  ElementReader reader(value);
  for (Element element; reader.Next(&element);) {
    if (has_names) path.emplace_back(element.name);
    VisitStringsBelow(element.value, path, visit);
    if (has_names) path.pop_back();
  }
}

}  // namespace

bool StartsWithAny(std::string_view word, const std::vector<std::string>& prefixes) {
  return std::any_of(prefixes.begin(), prefixes.end(),
                     [&](const std::string& prefix) { return word.starts_with(prefix); });
}

void ForEachWordAt(std::string_view text,
                   absl::FunctionRef<void(std::string_view, size_t, size_t)> visit) {
  ForEachToken(text, {}, [&](const TextToken& token) {
    if (token.is_indexed) visit(token.word, token.begin, token.end);
  });
}

void ForEachWord(std::string_view text, absl::FunctionRef<void(std::string_view)> visit) {
  ForEachWordAt(text, [&](std::string_view word, size_t, size_t) { visit(word); });
}

std::vector<std::string> WordsOf(std::string_view text, const WordForm& form) {
  std::vector<std::string> words;
  ForEachToken(text, form, [&](const TextToken& token) {
    if (token.is_indexed) words.push_back(token.word);
  });
  return words;
}

void ForEachText(std::string_view document, const std::vector<Path>& paths, TextVisitor visit) {
  const auto is_everything = [](const Path& path) { return path.size() == 1 && path[0] == "$**"; };
  if (std::ranges::any_of(paths, is_everything)) {
    Path root;
    return VisitStringsBelow({Type::kDocument, document}, root, visit);
  }
  for (const Path& path : paths) {
    if (path.back() == "$**") {
      const Path parent(path.begin(), path.end() - 1);
      VisitPath(document, parent, [&](const ValueRef* value) {
        if (Path below = parent; value != nullptr) VisitStringsBelow(*value, below, visit);
        return false;
      });
      continue;
    }
    VisitPathAndElements(document, path, [&](const ValueRef* value) {
      if (value != nullptr && value->is(Type::kString)) visit(path, value->string());
      return false;
    });
  }
}

absl::StatusOr<TextSearch> TextSearch::Parse(ValueRef operand) {
  const auto search =
      operand.is(Type::kDocument) ? FindField(operand, "$search") : std::optional<ValueRef>();
  if (!search || !search->is(Type::kString)) {
    return Error(ErrorCode::kQuery, "$text", ToText(operand), "needs {$search: a string}");
  }
  TextSearch parsed;
  RETURN_IF_ERROR(ReadSearchOptions(operand, parsed));
  for (std::string_view rest = search->string(); !rest.empty();) {
    if (rest.starts_with('"') || rest.starts_with("-\"")) {
      TakePhraseInto(&rest, parsed);
    } else {
      TakeTermInto(&rest, parsed);
    }
  }
  Normalize(parsed);
  if (HasTooManyWords(parsed)) {
    return Error(ErrorCode::kQuery, "$text", "$search", "more than 64 words");
  }
  return parsed;
}

TextSearch TextSearch::In(const WordForm& wanted) const {
  TextSearch formed;
  formed.form = wanted;
  AppendInForm(words, wanted, formed.words);
  AppendInForm(loose_words, wanted, formed.loose_words);
  AppendInForm(excluded, wanted, formed.excluded);
  AppendInForm(phrases, wanted, formed.phrases);
  AppendInForm(excluded_phrases, wanted, formed.excluded_phrases);
  const WordForm unstemmed{false, wanted.is_folded};
  AppendInForm(prefixes, unstemmed, formed.prefixes);
  AppendInForm(excluded_prefixes, unstemmed, formed.excluded_prefixes);
  // A prefix also counts as a word: `running*` must find "running", which is indexed as "run".
  AppendInForm(prefixes, wanted, formed.loose_words);
  AppendInForm(excluded_prefixes, wanted, formed.excluded);
  Normalize(formed);
  return formed;
}

bool TextSearch::IsHitOutsidePhrases(std::string_view word) const {
  return Holds(loose_words, word) || StartsWithAny(word, prefixes);
}

bool TextSearch::Matches(std::string_view document, const std::vector<Path>& paths) const {
  bool any = false;
  bool none_excluded = true;
  std::vector<bool> met(phrases.size());
  ForEachText(document, paths, [&](const Path&, std::string_view text) {
    const std::vector<TextToken> found = TokensOf(text, form);
    for (const TextToken& token : found) {
      if (!token.is_indexed) continue;
      const std::string& word = token.word;
      any = any || Holds(words, word) || StartsWithAny(word, prefixes);
      if (Holds(excluded, word) || StartsWithAny(word, excluded_prefixes)) none_excluded = false;
    }
    for (size_t i = 0; i < phrases.size(); ++i) met[i] = met[i] || HasPhrase(found, phrases[i]);
    for (const auto& phrase : excluded_phrases) {
      if (HasPhrase(found, phrase)) none_excluded = false;
    }
  });
  return any && none_excluded && std::all_of(met.begin(), met.end(), [](bool m) { return m; });
}

}  // namespace lockstep::docs
