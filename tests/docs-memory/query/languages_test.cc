// What a text search finds in different scripts, languages and identifiers.
#include <gmock/gmock.h>

#include <string>

#include "absl/strings/str_split.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/query/highlight.h"

namespace lockstep::docs {
namespace {

TextSearch SearchIn(std::string_view language, std::string_view words) {
  WordForm form{.is_folded = language != "none"};
  EXPECT_TRUE(form.SetLanguage(language));
  return TextSearch::Parse(Document{{"$search", words}}.ref()).value().In(form);
}

struct LanguageCase final {
  const char* search;
  const char* found;
  const char* missed;
  const char* language = "none";
};

void ExpectMatches(std::initializer_list<LanguageCase> cases) {
  for (const LanguageCase& one : cases) {
    const TextSearch search = SearchIn(one.language, one.search);
    EXPECT_TRUE(search.Matches(Document{{"t", one.found}}.view(), {{"t"}}))
        << one.search << " in " << one.found;
    EXPECT_FALSE(search.Matches(Document{{"t", one.missed}}.view(), {{"t"}}))
        << one.search << " in " << one.missed;
  }
}

TEST(TextLanguages, NormalizeAndFoldCase) {
  ExpectMatches({{"café", "CAFE\u0301", "cafe"},
                 {"STRASSE", "Straße", "Strase"},
                 {"ΟΔΌΣ", "οδός", "οδό"},
                 {"istanbul", "İstanbul", "stanbul"},
                 {"file", "\uFB01le", "le"},
                 {"abc1", "ＡＢＣ１", "abc"},
                 {"database", "data\u00ADbase", "data\u200Bbase"},
                 {"ガス", "ｶﾞｽ", "カス"},
                 {"한", "\u1112\u1161\u11AB", "하"},
                 {"viet", "Việt", "vet", "english"},
                 {"שלום", "שָׁלוֹם", "שלם", "english"},
                 {"कुल", "कुल", "कल", "english"}});
}

TEST(TextLanguages, StemByLanguageAndScript) {
  ExpectMatches({{"Haus", "zwei Häuser", "Hase", "german"},
                 {"cheval", "les chevaux", "cheveu", "french"},
                 {"informaciones", "información", "forma", "spanish"},
                 {"informacion", "información", "forma", "spanish"},
                 {"\"la información\"", "la informacion", "información la", "spanish"},
                 {"talo", "talossa", "tali", "finnish"},
                 {"kitap", "kitapları", "kita", "turkish"},
                 {"Москва", "живёт в Москве", "мост", "english"},
                 {"άνθρωπος", "ΑΝΘΡΩΠΟΙ", "άνθος", "english"},
                 {"servers", "наш server", "сервер", "russian"},
                 {"news", "the news", "new", "english"},
                 {"4abe", "4ABE", "4ab", "english"}});
  for (const std::string& language :
       std::vector<std::string>(absl::StrSplit(kTextLanguages, '|'))) {
    const TextSearch search = SearchIn(language, "word λέξη слово բառ ווארט كلمة शब्द சொல்");
    EXPECT_EQ(search.form.language_name(), language);
    EXPECT_GE(search.words.size(), 8u);
  }
  EXPECT_FALSE(WordForm().SetLanguage("elvish"));
}

TEST(TextLanguages, FindWordsWithoutSpaces) {
  ExpectMatches({{"北京", "我住在北京市", "南京的北面"},
                 {"猫", "我的猫很可爱", "我的狗"},
                 {"コーヒー", "毎朝コーヒーを飲む", "ケーキ"},
                 {"서울", "서울에서 살아요", "울산에서"},
                 {"집", "집에 가요", "편집"},
                 {"กาแฟ", "ฉันชอบกาแฟมาก", "ฉันชอบชา"},
                 {"\"東京都\"", "東京都に住む", "東京と京都"},
                 {"住む -東京都", "京都に住む", "東京都に住む"},
                 {"iphone", "新しいiPhoneを", "phone"}});
}

TEST(TextLanguages, FindPartsOfIdentifiers) {
  ExpectMatches({{"\"api key\"", "set OPENAI_API_KEY", "KEY_API"},
                 {"API_KEY", "OPENAI_API_KEY", "API_URL"},
                 {"get_user_name", "getUserName()", "getUserId()"},
                 {"server", "HTTPServer", "observer"},
                 {"\"like javascript a lot\"", "I like JavaScript a lot", "like Java a lot"},
                 {"JavaScript", "javascript", "a script"},
                 {"OPENAI_*", "OPENAI_API_KEY", "OPEN_FILES"},
                 {"v1_23", "V1_23", "v12_3"},
                 {"user -user_id", "user_name", "user_id"},
                 {"retry", "maxRetries", "maxTries", "english"},
                 {"url", "URLs", "ls", "english"}});
}

TEST(TextLanguages, WildcardCoversEveryString) {
  const Document document =
      *FromJson(R"({"n": 1, "a": {"b": [[{"c": "MY_API_KEY"}]]}, "z": "在東京都内"})");
  EXPECT_TRUE(SearchIn("none", "api").Matches(document.view(), {Path{"a", "$**"}}));
  EXPECT_FALSE(SearchIn("none", "東京").Matches(document.view(), {Path{"a", "$**"}}));
  const std::string shown =
      ToText(HighlightsOf(SearchIn("none", "apiKey 東京都"), document.view(), {{"$**"}}));
  for (const char* part :
       {R"("a.b.c")", R"("API_KEY", "type" : "hit")", R"("東京都", "type" : "hit")"})
    EXPECT_THAT(shown, testing::HasSubstr(part));
}

// Replicas of two versions decide in Apply whether to store a filter.
TEST(TextLanguages, HubsCountWordsAsTheReleasesDid) {
  const auto accepts = [](const Document& operand) {
    return Filter::Parse(Document{{"$text", operand}}.view(), FilterWords::kPortable).ok();
  };
  std::string words;
  for (int i = 0; i < 63; ++i) words += "w" + std::to_string(i) + " ";
  for (const char* one : {"Ä ä", "가나다라마바사아자차카타", "日日", "a_b_c"})
    EXPECT_TRUE(accepts({{"$search", words + one}})) << one;
  for (const char* two : {"ß ss", "a_b ab", "日本", "_ __", "a -a"})
    EXPECT_FALSE(accepts({{"$search", words + two}})) << two;
  EXPECT_FALSE(accepts({{"$search", "a"}, {"$language", "english"}}));
}

}  // namespace
}  // namespace lockstep::docs
