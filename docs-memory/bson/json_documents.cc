#include "docs-memory/bson/json_documents.h"

#include <string>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

constexpr int kRecordSeparator = 0x1E;
constexpr int kMarkStart = 0xEF;
constexpr std::string_view kUtf8ByteOrderMark = "\xEF\xBB\xBF";

}  // namespace

absl::Status JsonDocuments::SkipBetween() {
  for (;;) {
    cursor_.SkipSpace();
    if (cursor_.Peek() == kRecordSeparator) {
      cursor_.TakeAsSpace();
    } else if (cursor_.Peek() == kMarkStart) {
      for (const char c : kUtf8ByteOrderMark) {
        if (cursor_.Peek() != static_cast<uint8_t>(c))
          return parser_.Unexpected("a byte-order mark");
        cursor_.TakeAsSpace();
      }
    } else {
      return absl::OkStatus();
    }
  }
}

// Stops where a document should begin, or the text ends outside of arrays.
absl::Status JsonDocuments::EnterOrLeaveArray() {
  for (;;) {
    RETURN_IF_ERROR(SkipBetween());
    const int c = cursor_.Peek();
    if (array_line_ == 0) {
      if (c != '[') return absl::OkStatus();
      array_line_ = cursor_.line();
      needs_comma_ = false;
      cursor_.Take();
    } else if (c == ']') {
      array_line_ = 0;
      cursor_.Take();
    } else if (c == JsonCursor::kEnd && is_broken_ && cursor_.status().ok()) {
      array_line_ = 0;
    } else if (needs_comma_ || (is_broken_ && c == ',')) {
      if (c != ',' && !is_broken_) return parser_.Unexpected(Array());
      if (c == ',') cursor_.Take();
      needs_comma_ = false;
      RETURN_IF_ERROR(SkipBetween());
      if (cursor_.Peek() == ']' && !is_broken_)
        return parser_.Wrong("there is a comma too many before ]");
    } else {
      return absl::OkStatus();
    }
  }
}

std::string JsonDocuments::Array() const {
  return absl::StrCat("a comma or the ] of the array that begins in line ", array_line_);
}

absl::Status JsonDocuments::NoDocument() {
  const int c = cursor_.Peek();
  if (c == JsonCursor::kEnd) return parser_.Unexpected(Array());
  if (c == ',') return parser_.Wrong("a comma follows a document, but no [ began an array of them");
  return parser_.Unexpected(
      "the { of a document",
      any_ ? "" : "; is it a title, or the names of columns? Then the line has to go");
}

absl::StatusOr<std::optional<Document>> JsonDocuments::Next() {
  line_ = cursor_.line();
  RETURN_IF_ERROR(EnterOrLeaveArray());
  line_ = cursor_.line();
  byte_ = cursor_.byte_in_line();
  if (cursor_.Peek() == JsonCursor::kEnd && array_line_ == 0) {
    if (!cursor_.status().ok()) return cursor_.status();
    return std::optional<Document>();
  }
  if (cursor_.Peek() != '{') return NoDocument();
  cursor_.Confine(goes_on_ && any_ && !spans_lines_);
  absl::StatusOr<Document> document = parser_.ReadDocument();
  cursor_.Confine(false);
  needs_comma_ = array_line_ != 0;
  if (document.ok() || parser_.fault() == JsonFault::kMeaning) {
    any_ = true;
    spans_lines_ = spans_lines_ || cursor_.line() > line_;
  }
  RETURN_IF_ERROR(document.status());
  return std::optional<Document>(*std::move(document));
}

bool JsonDocuments::GoOn() {
  if (!cursor_.status().ok()) return false;
  if (parser_.fault() == JsonFault::kMeaning) return true;
  if (spans_lines_) return false;
  is_broken_ = true;
  needs_comma_ = false;
  if (cursor_.line() == line_) {
    cursor_.SkipLine();
    return true;
  }
  // A line was cut off, and the next one begins as it did.
  return cursor_.Peek() == JsonCursor::kEnd ||
         (cursor_.Peek() == '{' && cursor_.at_line_start() && cursor_.byte_in_line() == byte_);
}

}  // namespace lockstep::docs
