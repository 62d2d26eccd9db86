// Any text at the border to JSON: what is taken is one document, reads back equal from either form,
// and is JSON in the eyes of another parser as well; what that parser takes is not refused as text.
#include <boost/json.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json_documents.h"
#include "docs-memory/bson/parse.h"
#include "framework/base/check.h"

using lockstep::docs::CodeOf;
using lockstep::docs::Document;
using lockstep::docs::ErrorCode;
using lockstep::docs::FromJson;
using lockstep::docs::JsonCursor;
using lockstep::docs::JsonDocuments;
using lockstep::docs::JsonFault;
using lockstep::docs::JsonParser;
using lockstep::docs::JsonSource;
using lockstep::docs::ParseDocument;
using lockstep::docs::ToCanonicalJson;
using lockstep::docs::ToJson;
using lockstep::docs::ValueFromJson;

namespace {

class Pieces final : public JsonSource {
 public:
  Pieces(std::string_view text, size_t bytes) : text_(text), bytes_(bytes) {}
  absl::StatusOr<std::string_view> Next() override {
    const std::string_view piece = text_.substr(0, bytes_);
    text_.remove_prefix(piece.size());
    return piece;
  }

 private:
  std::string_view text_;
  const size_t bytes_;
};

// Boost.JSON knows neither NaN nor Infinity.
bool HasMoreNumbers(std::string_view text) {
  return text.find("NaN") != std::string_view::npos ||
         text.find("Infinity") != std::string_view::npos;
}

// Nothing: they cannot tell, as they give up at exponents that no int holds.
std::optional<bool> IsTheirs(std::string_view text) {
  boost::json::parse_options options;
  options.max_depth = 1000;
  boost::system::error_code error;
  const boost::json::value value =
      boost::json::parse({text.data(), text.size()}, error, {}, options);
  if (error == boost::json::error::exponent_overflow) return std::nullopt;
  return !error && value.is_object();
}

void CheckDocument(const Document& document) {
  CHECK(ParseDocument(document.bytes()).ok());
  const auto canonical = FromJson(ToCanonicalJson(document));
  const auto relaxed = FromJson(ToJson(document));
  if (!FieldThatJsonChanges(document).empty()) return;
  CHECK(canonical.ok() && relaxed.ok());
  // (A NaN may have other bits.)
  CHECK_EQ(ToCanonicalJson(*canonical), ToCanonicalJson(document));
  CHECK_EQ(ToJson(*relaxed), ToJson(document));
}

// Every document, in pieces of that size.
std::string ReadAll(std::string_view text, size_t piece, bool goes_on) {
  Pieces pieces(text, piece);
  JsonDocuments documents(pieces, goes_on);
  std::string all;
  for (size_t steps = 0;; ++steps) {
    CHECK_LE(steps, text.size() + 1);
    const auto next = documents.Next();
    if (next.ok() && !*next) return all;
    all += next.ok() ? ToCanonicalJson(**next) : std::string(CodeOf(next.status()));
    all += "\n";
    if (!next.ok() && !documents.GoOn()) return all;
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto document = FromJson(text);
  if (document.ok()) CheckDocument(*document);
  if (!HasMoreNumbers(text) && !text.starts_with("\xEF\xBB\xBF")) {
    JsonCursor cursor(text);
    JsonParser parser(cursor);
    cursor.SkipSpace();
    const auto read = parser.ReadDocument();
    cursor.SkipSpace();
    const bool is_json =
        (read.ok() || parser.fault() == JsonFault::kMeaning) && cursor.Peek() == JsonCursor::kEnd;
    const bool is_ours = is_json || Is(read.status(), ErrorCode::kDocTooDeep);
    CHECK_EQ(is_ours, IsTheirs(text).value_or(is_ours));
  }
  (void)ValueFromJson(text);
  for (const bool goes_on : {false, true})
    CHECK_EQ(ReadAll(text, 1, goes_on), ReadAll(text, size + 1, goes_on));
  return 0;
}
