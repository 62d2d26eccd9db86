// Tokens, text searches, highlights and BM25.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <span>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "docs-memory/index/text_terms.h"
#include "docs-memory/query/highlight.h"
#include "docs-memory/query/text.h"
#include "workloads/documents/language/term.h"
#include "workloads/documents/language/trial.h"
#include "workloads/documents/queries/checks.h"

namespace lockstep::docs::queries {
namespace {

// Texts and the words that an index holds of them.
constexpr std::pair<const char*, const char*> kTokenized[] = {
    {"API_KEY", "apikey api key"},
    {"HTTPServer", "httpserver http server"},
    {"URLs IPv6", "urls ipv6"},
    {"aB_c_d_e", "abcde a ab abc b bc bcd c cd cde d de e"},
    {"v1_23", "v1_23 v1 23"},
    {"a_1", "a1 a 1"},
    {"Stra\u00ADße", "strasse"},
    {"e\u0301ﬁ²", "éfi2"},
    {"İz", "iz"},
    {"ǅa", "dža"},
    {"שלום", "שלום"},
    {"東京x", "東 東京 京 x"},
    {"\u2F00", "一"},
    {"すしや", "すし しや"},
    {"す", "す"},
    {"서울에", "서 서울 울에"},
    {"\u1112\u1161\u11AB", "한"},
    {"มาก", "มาก"},
    {"काम", "काम"},
    {"a_b_c_d_e_f_g_h_i_j_k_l_m_n_o_p_q", "abcdefghijklmnopq a b c d e f g h i j k l m n o p q"}};

// A language, and two words that are the same with its stems and without accents.
constexpr const char* kRelatedWords =
    "english running runs | german häuser haus | french chevaux cheval | spanish información "
    "informacion | english книги книга | russian running runs | "
    "serbian knjige knjiga | none zürich zurich | none æøłþ aeolth | none ёж еж | none λόγος λογος "
    "| none كتـاب كتاب";

// The words of a <sentence> or a term, each between spaces.
std::string Spaced(const std::string& text) {
  return absl::StrReplaceAll(absl::StrCat(" ", text, " "),
                             {{",", ""}, {"(", ""}, {")", ""}, {"\"", ""}, {"-", ""}, {"* ", ""}});
}

bool IsFound(const Texts& terms, const Terms& texts) {
  bool has_one = false;
  for (const std::string& term : terms) {
    const bool occurs = !Where(texts, [&](const Term& text) {
                           return absl::StrContains(Spaced(text.text()), Spaced(term));
                         }).empty();
    if (occurs ? term[0] == '-' : term[0] == '"') return false;
    has_one |= occurs;
  }
  return has_one;
}

// The passages must show each hit and the eight words on either side of it, and nothing else.
void CheckHighlights(Trial& trial, const Texts& terms, const TextSearch& search,
                     const std::string& text) {
  const Texts words = WordsOf(text);
  std::string expected(words.size(), '-');
  for (size_t at = 0; at < words.size(); ++at) {
    const std::string rest = Spaced(absl::StrJoin(std::span(words).subspan(at), " "));
    for (const std::string& term : terms) {
      if (term[0] != '-' && rest.starts_with(Spaced(term)))
        expected[at] = expected[at + (term[0] == '"' ? 1 : 0)] = 'h';
    }
  }
  for (size_t at = 0; at < expected.size(); ++at) {
    if (expected[at] == '-' && expected.find('h', at - std::min<size_t>(at, 8)) <= at + 8)
      expected[at] = 't';
  }
  const bool is_partial = std::erase(expected, '-') > 0;
  const Terms passages = Term(HighlightsOf(search, Document{{"s", text}}.view(), {{"s"}})).items();
  std::string found;
  for (const Term& passage : passages) {
    std::string joined;
    for (const Term& piece : passage["texts"].items()) {
      joined += piece["value"].text();
      found.append(WordsOf(piece["value"].text()).size(), piece["type"].text()[0]);
    }
    trial.Expect(
        is_partial || passages.size() > 1 ? absl::StrContains(text, joined) : text == joined,
        "a passage is not from its text");
  }
  trial.Same("highlights", found, expected);
  const Term many = Term::Object({{"s", Term::Array(Terms(6, text))}});
  trial.Same("number of passages",
             std::ssize(Term(HighlightsOf(search, many.ref().bytes, {{"s"}})).items()),
             int64_t{found.empty() ? 0 : 5});
}

bool Finds(const std::string& query, const std::string& text, const WordForm& form = {}) {
  return TextSearch::Parse(Document{{"$search", query}}.ref())
      .value()
      .In(form)
      .Matches(Document{{"s", text}}.view(), {{"s"}});
}

}  // namespace

void CheckWords(Trial& trial) {
  const auto [first, first_words] = trial.Pick(kTokenized);
  const auto [second, second_words] = trial.Pick(kTokenized);
  const std::string text =
      absl::StrCat(first, trial.Text(".  | \u200B | \xFF | — | -\u0301"), second);
  trial.Same("words", absl::StrJoin(WordsOf(text), " "),
             absl::StrCat(first_words, " ", second_words));
  trial.Note(first);
  trial.Expect(Finds(first, text) && Finds('"' + text, text) &&
                   !Finds(absl::StrCat(second, " -", first), text),
               "a text does not find itself");
  const size_t length = trial.OneIn(4) ? 600 : 58 + trial.Below(8);
  trial.Same("long word", Term::List(WordsOf(std::string(length, 'a'))),
             Term::Array({std::string(std::min<size_t>(length, 61), 'a')}));

  WordForm form{.is_folded = true};
  const std::string language = trial.Pick(Split(kTextLanguages, "|"));
  trial.Expect(
      form.SetLanguage(language) && !form.SetLanguage("x") && form.language_name() == language,
      "a language is not kept");
  trial.Expect(
      Finds(first, text, form) && form.Of("2runs") == "2runs" && Finds("東京 -京都", "東京", form),
      "a language changes a word");
  const Texts related = Split(trial.Text(kRelatedWords), " ");
  form.SetLanguage(related[0]);
  trial.Expect(Finds(related[1], related[2], form) && Finds('"' + related[2], related[1], form) &&
                   Finds(related[1] + "*", related[1], form) && !Finds(related[1], related[2]),
               "forms of a word differ");
}

void CheckTextSearch(Trial& trial) {
  const Texts terms = Split(trial.Draw("'<sought+>'").text(), ", ");
  const Term options = trial.DrawFallibly(
      "{`, '$language': 'none'``, '$diacriticSensitive': <bool>``, '$caseSensitive': false`} | "
      "!{'$language': 1} | !{'$diacriticSensitive': 1} | !{'$caseSensitive': true} | "
      "!{'$caseSensitive': 0} | !{'$search': 1}");
  const auto search = TextSearch::Parse(
      options.With("$search", options["$search"].Or(absl::StrJoin(terms, " "))).ref());
  if (!trial.Parsed(search.status())) return;
  trial.Same("option", search->keeps_accents, options["$diacriticSensitive"]);
  trial.Same("language", search->language, options["$language"]);
  const Term row = trial.Draw("{'s': <sentence>`, 'a': {'l': [<sentence>, 1]}`}");
  const Term inner = row["a"]["l"]["0"];
  const TextSearch formed = search->In({.is_stemmed = trial.OneIn(2)});
  trial.Same("text match", formed.Matches(row.ref().bytes, {{"s"}, {"a", "l"}}),
             IsFound(terms, {row["s"], inner}));
  trial.Same("match of all texts", formed.Matches(row.ref().bytes, {{"$**"}}),
             IsFound(terms, {row["s"], inner}));
  trial.Same("match of inner texts", formed.Matches(row.ref().bytes, {{"a", "$**"}}),
             IsFound(terms, {inner}));
  CheckHighlights(trial, terms, formed, row["s"].text());
}

void CheckBm25(Trial& trial) {
  const auto up_to = [&](double most) {
    return static_cast<double>(1 + trial.Below(static_cast<size_t>(most)));
  };
  const auto whole = [](double number) { return static_cast<uint64_t>(number); };
  const double documents = up_to(trial.OneIn(2) ? 5 : 1e9);
  const double average = up_to(50);
  const double found = up_to(documents);
  const double words = up_to(50);
  const double count = up_to(words);
  const double expected = std::log2((documents + 1) / (found + 0.5)) * count * 2.2 /
                          (count + 1.2 * (0.25 + 0.75 * words / average));
  const uint64_t score = Bm25({whole(documents), whole(documents * average)}, whole(found),
                              whole(count), whole(words));
  trial.Close("BM25", static_cast<double>(score), expected * 65536, 4);
}

}  // namespace lockstep::docs::queries
