#include "docs-memory/bson/json_documents.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"

namespace lockstep::docs {
namespace {

// A text in pieces of so many bytes.
class Pieces final : public JsonSource {
 public:
  Pieces(std::string text, size_t bytes) : text_(std::move(text)), bytes_(bytes) {}
  absl::StatusOr<std::string_view> Next() override {
    const std::string_view piece = std::string_view(text_).substr(at_, bytes_);
    at_ += piece.size();
    return piece;
  }

 private:
  const std::string text_;
  const size_t bytes_;
  size_t at_ = 0;
};

// "1:1 2:7 3!E_BSON": line and `n` of each document, or the error. "stop": nobody can go on.
std::string ReadIn(const std::string& text, size_t bytes, bool goes_on) {
  Pieces pieces(text, bytes);
  JsonDocuments documents(pieces, goes_on);
  std::string read;
  for (;;) {
    const auto next = documents.Next();
    if (next.ok() && !*next) return read;
    read += (read.empty() ? "" : " ") + std::to_string(documents.line());
    if (next.ok()) {
      read += ":" + ToText(*(*next)->Find("n"));
      continue;
    }
    read += "!" + std::string(CodeOf(next.status()));
    if (!goes_on) return read;
    if (!documents.GoOn()) return read + " stop";
  }
}

// The same in pieces of any size.
std::string ReadDocuments(const std::string& text, bool goes_on = false) {
  std::string whole = ReadIn(text, text.size() + 1, goes_on);
  for (size_t bytes = 1; bytes < 9; ++bytes)
    EXPECT_EQ(ReadIn(text, bytes, goes_on), whole) << bytes;
  return whole;
}

TEST(JsonDocuments, AreReadHoweverTheyAreLaidOut) {
  EXPECT_EQ(ReadDocuments(""), "");
  EXPECT_EQ(ReadDocuments("{\"n\":1}\n{\"n\":2}\n\n"), "1:1 2:2");
  EXPECT_EQ(ReadDocuments("{\"n\":1}\r\n{\"n\":2}"), "1:1 2:2");
  EXPECT_EQ(ReadDocuments("{\"n\":1}\r{\"n\":2}\r"), "1:1 2:2");
  EXPECT_EQ(ReadDocuments("{\"n\":1}{\"n\":2} {\"n\":3}\n{\"n\":4}"), "1:1 1:2 1:3 2:4");
  EXPECT_EQ(ReadDocuments("{\n  \"n\": 1\n}\n{\n  \"n\": 2\n}\n"), "1:1 4:2");
  EXPECT_EQ(ReadDocuments("[{\"n\":1},{\"n\":2}]"), "1:1 1:2");
  EXPECT_EQ(ReadDocuments("[\n  {\n    \"n\": 1\n  },\n  {\"n\": 2}\n]\n[]\n{\"n\": 3}"),
            "2:1 5:2 8:3");
  EXPECT_EQ(ReadDocuments("\xEF\xBB\xBF{\"n\":1}\n\xEF\xBB\xBF{\"n\":2}\n\x1E{\"n\":3}\n"),
            "1:1 2:2 3:3");
}

TEST(JsonDocuments, AreAllOrAnError) {
  EXPECT_EQ(ReadDocuments("name,price\n{\"n\":1}"), "1!E_BSON");
  EXPECT_EQ(ReadDocuments("{\"n\":1},\n{\"n\":2}"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1},"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1}"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1},]"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1}{\"n\":2}]"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1},2]"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("[[{\"n\":1}]]"), "1!E_BSON");
  EXPECT_EQ(ReadDocuments("{\"n\":1}]"), "1:1 1!E_BSON");
  EXPECT_EQ(ReadDocuments("\"{}\""), "1!E_BSON");
  EXPECT_EQ(ReadDocuments("\xEF\xBB{\"n\":1}"), "1!E_BSON");
}

TEST(JsonDocuments, GoOnBehindALineThatIsNoJson) {
  EXPECT_EQ(ReadDocuments("title\n{\"n\":1}\n{\"n\":2,\"a\":{\n{\"n\":3}\nx\n{\"n\":4", true),
            "1!E_BSON 2:1 3!E_BSON 4:3 5!E_BSON 6!E_BSON");
  EXPECT_EQ(ReadDocuments("[{\"n\":1},\n{\"n\":2x},\n{\"n\":3}]", true), "1:1 2!E_BSON 3:3");
  // A first line that was cut off.
  EXPECT_EQ(ReadDocuments("{\"n\":1\n{\"n\":2}\n{\"n\":3}", true), "1!E_BSON 2:2 3:3");
}

TEST(JsonDocuments, GoOnBehindADocumentThatIsJson) {
  constexpr char kBad[] = "{\n \"n\": {\"$date\": \"yesterday\"}\n}";
  EXPECT_EQ(ReadDocuments(std::string("{\n \"n\": 1\n}\n") + kBad + "\n{\n \"n\": 3\n}", true),
            "1:1 4!E_BSON 7:3");
  EXPECT_EQ(ReadDocuments(std::string("[\n{\"n\":\n1}, ") + kBad + ", {\"n\":3}]", true),
            "2:1 3!E_BSON 5:3");
  EXPECT_EQ(ReadDocuments("[{\"n\":1}, {\"n\":{\"$oid\":5}}, {\"n\":3}]", true),
            "1:1 1!E_BSON 1:3");
}

// What is inside of a document that is laid out over lines must not become a document itself.
TEST(JsonDocuments, StopWhereNobodyKnowsTheNextOne) {
  EXPECT_EQ(
      ReadDocuments("{\n \"n\": 1\n}\n{\n \"n\": 2x,\n \"a\":\n {\n  \"n\": 5\n }\n}\n", true),
      "1:1 4!E_BSON stop");
  EXPECT_EQ(ReadDocuments("{\"rows\": [\n{\"n\":1},\n{\"n\":2x},\n{\"n\":3}\n]}", true),
            "1!E_BSON stop");
}

TEST(JsonDocuments, TellTheKindOfFault) {
  const auto fault = [](const std::string& text) {
    Pieces pieces(text, 100);
    JsonDocuments documents(pieces);
    (void)documents.Next();
    return documents.fault();
  };
  EXPECT_EQ(fault("{\"n\": 1}"), JsonFault::kNone);
  EXPECT_EQ(fault("{\"n\": }"), JsonFault::kText);
  EXPECT_EQ(fault("{\"n\": \"caf\xE9\"}"), JsonFault::kEncoding);
  EXPECT_EQ(fault("{\"n\": {\"$oid\": 5}}"), JsonFault::kMeaning);
}

TEST(JsonDocuments, CountWhatIsNotAsExactAsInTheText) {
  Pieces pieces(
      "{\"n\": 18446744073709551616}\n{\"n\": [18446744073709551617, "
      "{\"$date\": \"2024-05-06T07:08:09.123456Z\"}, {\"$date\": "
      "\"2024-05-06T07:08:09.123000Z\"}]}",
      100);
  JsonDocuments documents(pieces);
  (void)documents.Next();
  EXPECT_EQ(documents.inexact(), 0u);
  (void)documents.Next();
  EXPECT_EQ(documents.inexact(), 2u);
}

}  // namespace
}  // namespace lockstep::docs
