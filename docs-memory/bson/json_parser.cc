#include "docs-memory/bson/json_parser.h"

#include <algorithm>
#include <charconv>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "docs-memory/bson/double_text.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json_types.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/bson/utf8.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// In JSON a value may be two documents deeper than it is in BSON: code with its scope.
constexpr size_t kJsonDepthMax = 2 * kParsedDepthMax;
// A value may be longer as text than it is in BSON: binary, until its document ends.
constexpr size_t kTextBytesMax = 2 * kDocumentBytesHardMax;
constexpr size_t kNumberBytesMax = 4096;

bool IsDigit(int c) { return c >= '0' && c <= '9'; }
bool IsLetter(int c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }

// [RFC 8259, 6]
bool IsJsonNumber(std::string_view text) {
  size_t at = 0;
  const auto next = [&] { return at < text.size() ? text[at] : '\0'; };
  const auto digits = [&] {
    const size_t start = at;
    while (IsDigit(next())) ++at;
    return at > start;
  };
  if (next() == '-') ++at;
  if (next() == '0') {
    ++at;
  } else if (!digits()) {
    return false;
  }
  if (next() == '.') {
    ++at;
    if (!digits()) return false;
  }
  if (next() == 'e' || next() == 'E') {
    ++at;
    if (next() == '+' || next() == '-') ++at;
    if (!digits()) return false;
  }
  return at == text.size();
}

// What people and programs write where JSON has something else.
struct Habit final {
  std::string_view start;
  std::string_view advice;
};
constexpr std::string_view kShell =
    "; this is how MongoDB's shell shows values: EJSON.stringify() writes JSON";
constexpr std::string_view kPython = "; this is how Python shows values: json.dumps() writes JSON";
constexpr std::string_view kComment = "; JSON has no comments";
constexpr std::string_view kQuote = "; JSON has no quotes but \"";
constexpr Habit kHabits[] = {
    {"'", kQuote},
    {"\xE2\x80\x9C", kQuote},
    {"\xE2\x80\x9D", kQuote},
    {"\xE2\x80\x9E", kQuote},
    {"\xC2\xAB", kQuote},
    {"\xC2\xA0", "; this is a no-break space"},
    {"//", kComment},
    {"/*", kComment},
    {"#", kComment},
    {"```", "; this is how Markdown marks JSON, which is what stands between such lines"},
    {"True", kPython},
    {"False", kPython},
    {"None", kPython},
    {"ObjectId(", kShell},
    {"ISODate(", kShell},
    {"NumberInt(", kShell},
    {"NumberLong(", kShell},
    {"NumberDecimal(", kShell},
    {"BinData(", kShell},
    {"Timestamp(", kShell},
    {"UUID(", kShell},
    {"Int32(", kShell},
    {"Long(", kShell},
    {"Decimal128(", kShell},
    {"new Date(", kShell},
    {std::string_view("\0", 1), "; is it text in UTF-16, or no text at all?"},
};

std::string_view AdviceOn(std::string_view rest) {
  for (const Habit& habit : kHabits) {
    if (rest.substr(0, habit.start.size()) == habit.start) return habit.advice;
  }
  return {};
}

// The word or sign that a text begins with, to be shown.
std::string FirstWord(std::string_view rest) {
  constexpr size_t kShown = 20;
  const auto first = static_cast<uint8_t>(rest[0]);
  if (first < 0x20 || first == 0x7F) return absl::StrFormat("the byte 0x%02X", first);
  size_t size = 0;
  while (size < std::min(rest.size(), kShown) &&
         (IsLetter(rest[size]) || IsDigit(rest[size]) || rest[size] == '_'))
    ++size;
  if (size == 0) {
    // One character, with all of its bytes.
    for (size = 1; size < rest.size() && (static_cast<uint8_t>(rest[size]) & 0xC0) == 0x80;) ++size;
  }
  const std::string word(rest.substr(0, size));
  return IsUtf8(word) ? absl::StrCat("'", word, "'") : absl::StrFormat("the byte 0x%02X", first);
}

}  // namespace

std::string JsonParser::Where() const {
  const std::string byte = absl::StrCat("byte ", cursor_.byte_in_line());
  return cursor_.line() == 1 ? byte : absl::StrCat("line ", cursor_.line(), ", ", byte);
}

absl::Status JsonParser::Wrong(std::string_view why, JsonFault fault) {
  fault_ = fault;
  return Error(ErrorCode::kBson, "", "", absl::StrCat(Where(), ": ", std::string(why)));
}

absl::Status JsonParser::Unexpected(std::string_view wanted, std::string_view advice) {
  const std::string_view rest = cursor_.Rest();
  const std::string place = absl::StrCat(" where ", std::string(wanted), " should be");
  if (rest.empty()) {
    if (!cursor_.status().ok()) return cursor_.status();
    return Wrong(absl::StrCat("the text ends", place));
  }
  if (rest[0] == '\n' || rest[0] == '\r') return Wrong(absl::StrCat("the line ends", place));
  const std::string_view habit = AdviceOn(rest);
  return Wrong(
      absl::StrCat(FirstWord(rest), " stands", place, std::string(habit.empty() ? advice : habit)));
}

// The text is JSON, but what it says is no BSON: the first such thing is told when it was all read.
void JsonParser::Refuse(std::string_view why) {
  // The names of a document that is too large are gone.
  if (!refusal_.ok() || is_too_large_) return;
  std::string_view field;
  const size_t type_at = frames_.empty() ? 0 : frames_.back().type_at;
  if (type_at != 0) field = out_.c_str() + type_at + 1;
  refusal_ = Error(ErrorCode::kBson, field, "", absl::StrCat(Where(), ": ", std::string(why)));
}

void JsonParser::Put(size_t type_at, ValueRef value) {
  if (is_too_large_) return;
  out_[type_at] = static_cast<char>(value.type);
  out_.append(value.bytes);
  if (out_.size() <= kTextBytesMax) return;
  is_too_large_ = true;
  out_.clear();
  out_.shrink_to_fit();
}

void JsonParser::Begin() {
  out_.assign(4, '\0');
  frames_.assign(1, Frame());
  depth_ = 1;
  inexact_ = 0;
  fault_ = JsonFault::kNone;
  refusal_ = absl::OkStatus();
  is_too_large_ = false;
}

absl::StatusOr<std::string> JsonParser::Finish() {
  if (!is_too_large_ && refusal_.ok()) {
    CHECK_EQ(frames_.size(), 1u);
    Close();
    is_too_large_ = out_.size() > kDocumentBytesHardMax;
  }
  if (is_too_large_ && refusal_.ok()) {
    refusal_ = Error(ErrorCode::kDocTooLarge, "", "",
                     absl::StrCat("a document has at most ", kDocumentBytesHardMax, " bytes"));
  }
  if (refusal_.ok() && depth_ > kParsedDepthMax) refusal_ = ParseDocument(out_).status();
  if (refusal_.ok()) return std::exchange(out_, {});
  fault_ = JsonFault::kMeaning;
  return refusal_;
}

absl::StatusOr<Document> JsonParser::ReadDocument() {
  Begin();
  if (cursor_.Peek() != '{') return Unexpected("the { of a document");
  cursor_.Take();
  RETURN_IF_ERROR(ReadUntil(0));
  ASSIGN_OR_RETURN(std::string bytes, Finish());
  return Document::FromBytes(std::move(bytes));
}

absl::StatusOr<Value> JsonParser::ReadValue() {
  Begin();
  out_.append(2, '\0');
  RETURN_IF_ERROR(ReadAny(4));
  RETURN_IF_ERROR(ReadUntil(1));
  ASSIGN_OR_RETURN(const std::string bytes, Finish());
  return Value(*FindField(bytes, ""));
}

// Up to the end of the container at this depth, from 0.
absl::Status JsonParser::ReadUntil(size_t depth) {
  while (frames_.size() > depth) {
    Frame& frame = frames_.back();
    cursor_.SkipSpace();
    const char* const next = frame.is_array ? "a comma or ]" : "a comma or }";
    const int c = cursor_.Peek();
    if (c == (frame.is_array ? ']' : '}')) {
      cursor_.Take();
      if (frames_.size() == 1) return absl::OkStatus();
      Close();
      continue;
    }
    if (frame.count > 0) {
      if (c != ',') return Unexpected(next);
      cursor_.Take();
      cursor_.SkipSpace();
      const int after = cursor_.Peek();
      if (after == '}' || after == ']')
        return Wrong(absl::StrCat("there is a comma too many before ",
                                  std::string(1, static_cast<char>(after))));
    }
    RETURN_IF_ERROR(ReadElement(frame));
  }
  return absl::OkStatus();
}

absl::Status JsonParser::ReadElement(Frame& frame) {
  // Empty containers never pass through Put.
  if (out_.size() > kTextBytesMax) is_too_large_ = true;
  const size_t type_at = out_.size();
  if (!frame.is_array) {
    RETURN_IF_ERROR(ReadName(frame));
    cursor_.SkipSpace();
    if (cursor_.Peek() != ':') return Unexpected("a colon");
    cursor_.Take();
    cursor_.SkipSpace();
  } else if (!is_too_large_) {
    out_.push_back('\0');
    out_.append(std::to_string(frame.count)).push_back('\0');
  }
  ++frame.count;
  return ReadAny(type_at);  // (`frame` may have moved.)
}

absl::Status JsonParser::ReadName(Frame& frame) {
  if (cursor_.Peek() != '"') return Unexpected("the name of a field in double quotes");
  cursor_.Take();
  RETURN_IF_ERROR(ReadString());
  if (text_.find('\0') != std::string::npos) {
    Refuse("the name of a field cannot hold a zero character");
    text_.clear();
  }
  frame.has_dollar = frame.has_dollar || text_.starts_with('$');
  if (is_too_large_) return absl::OkStatus();
  out_.push_back('\0');
  out_.append(text_).push_back('\0');
  return absl::OkStatus();
}

absl::Status JsonParser::ReadAny(size_t type_at) {
  const int c = cursor_.Peek();
  if (c == '{' || c == '[') {
    cursor_.Take();
    return Open(type_at, c == '[');
  }
  if (c == '"') {
    cursor_.Take();
    RETURN_IF_ERROR(ReadString());
    Put(type_at, Value(text_));
    return absl::OkStatus();
  }
  if (c == '-' || IsDigit(c)) return ReadNumber(type_at);
  if (IsLetter(c)) return ReadWord(type_at, "");
  return Unexpected("a value");
}

absl::Status JsonParser::Open(size_t type_at, bool is_array) {
  if (frames_.size() == kJsonDepthMax) {
    fault_ = JsonFault::kText;
    return Error(ErrorCode::kDocTooDeep, "", "",
                 absl::StrCat("nested deeper than ", kParsedDepthMax));
  }
  if (!is_too_large_) out_[type_at] = static_cast<char>(is_array ? Type::kArray : Type::kDocument);
  frames_.push_back({type_at, out_.size(), 0, is_array, false});
  depth_ = std::max(depth_, frames_.size());
  if (!is_too_large_) out_.append(4, '\0');
  return absl::OkStatus();
}

// What a document stands for is known at its end: names have no order.
void JsonParser::Close() {
  const Frame frame = frames_.back();
  if (!is_too_large_) {
    out_.push_back('\0');
    const auto length = static_cast<int32_t>(out_.size() - frame.start);
    std::memcpy(out_.data() + frame.start, &length, sizeof(length));
    if (frame.has_dollar && frames_.size() > 1) {
      const auto typed = TypedValueOf(std::string_view(out_).substr(frame.start));
      if (!typed.ok()) {
        Refuse({typed.status().message().data(), typed.status().message().size()});
      } else if (typed->value) {
        inexact_ += typed->is_cut ? 1 : 0;
        out_.resize(frame.start);
        Put(frame.type_at, *typed->value);
      }
    }
  }
  frames_.pop_back();
}

// Behind the first quote, up to behind the last one.
absl::Status JsonParser::ReadString() {
  text_.clear();
  for (;;) {
    const std::string_view rest = cursor_.Rest();
    if (rest.empty()) return Unexpected("the closing quote of a string");
    size_t plain = 0;
    while (plain < rest.size() && rest[plain] != '"' && rest[plain] != '\\' &&
           static_cast<uint8_t>(rest[plain]) >= 0x20)
      ++plain;
    if (text_.size() + plain <= kTextBytesMax) {
      text_.append(rest.substr(0, plain));
    } else {
      is_too_large_ = true;
      text_.clear();  // escapes would go on filling it
    }
    cursor_.Take(plain);
    if (plain == rest.size()) continue;
    if (rest[plain] == '"') break;
    if (rest[plain] == '\\') {
      RETURN_IF_ERROR(ReadEscape());
    } else if (rest[plain] == '\n' || rest[plain] == '\r') {
      return Wrong("the line ends inside of a string; JSON writes a line end as \\n");
    } else {
      return Wrong(
          absl::StrFormat("a string holds the byte 0x%02X as it is; JSON writes it as \\u%04x",
                          rest[plain], rest[plain]));
    }
  }
  const size_t good = Utf8PrefixBytes(text_);
  if (good < text_.size() && !is_too_large_) {
    return Wrong(
        absl::StrFormat("the string that ends here has the byte 0x%02X where UTF-8 has none",
                        static_cast<uint8_t>(text_[good])),
        JsonFault::kEncoding);
  }
  cursor_.Take();
  return absl::OkStatus();
}

absl::Status JsonParser::ReadEscape() {
  cursor_.Take();
  const int c = cursor_.Peek();
  constexpr std::string_view kNames = "\"\\/bfnrt";
  constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
  const size_t known = c > 0 ? kNames.find(static_cast<char>(c)) : std::string_view::npos;
  if (known != std::string_view::npos) {
    cursor_.Take();
    text_.push_back(kMeanings[known]);
    return absl::OkStatus();
  }
  if (c != 'u') return Unexpected("one of \"\\/bfnrtu, behind a backslash,");
  ASSIGN_OR_RETURN(uint32_t code, ReadHex());
  const bool is_high = code >= 0xD800 && code < 0xDC00;
  if (is_high && cursor_.Peek() == '\\') {
    cursor_.Take();
    if (cursor_.Peek() != 'u') return Unexpected("the second half of a surrogate pair");
    ASSIGN_OR_RETURN(const uint32_t low, ReadHex());
    if (low < 0xDC00 || low > 0xDFFF)
      return Wrong("half of a surrogate pair (\\ud800 to \\udfff) is no character");
    code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
  } else if (code >= 0xD800 && code < 0xE000) {
    return Wrong("half of a surrogate pair (\\ud800 to \\udfff) is no character");
  }
  const auto tail = [&](int shift) { return static_cast<char>(0x80 | ((code >> shift) & 0x3F)); };
  if (code < 0x80) {
    text_.push_back(static_cast<char>(code));
  } else if (code < 0x800) {
    text_.append({static_cast<char>(0xC0 | (code >> 6)), tail(0)});
  } else if (code < 0x10000) {
    text_.append({static_cast<char>(0xE0 | (code >> 12)), tail(6), tail(0)});
  } else {
    text_.append({static_cast<char>(0xF0 | (code >> 18)), tail(12), tail(6), tail(0)});
  }
  return absl::OkStatus();
}

// "u00e9"
absl::StatusOr<uint32_t> JsonParser::ReadHex() {
  cursor_.Take();
  uint32_t code = 0;
  for (int i = 0; i < 4; ++i) {
    const int c = cursor_.Peek();
    const int lower = c | 0x20;
    const bool is_letter = IsLetter(c) && lower <= 'f';
    if (!IsDigit(c) && !is_letter) return Unexpected("four hexadecimal digits, behind \\u,");
    code = code * 16 + static_cast<uint32_t>(is_letter ? lower - 'a' + 10 : c - '0');
    cursor_.Take();
  }
  return code;
}

absl::Status JsonParser::ReadNumber(size_t type_at) {
  text_.clear();
  for (int c = cursor_.Peek(); IsDigit(c) || c == '-' || c == '+' || c == '.' || (c | 0x20) == 'e';
       c = cursor_.Peek()) {
    if (text_.size() == kNumberBytesMax) return Wrong("a number has thousands of digits");
    text_.push_back(static_cast<char>(c));
    cursor_.Take();
  }
  if (text_ == "-" && cursor_.Peek() == 'I') return ReadWord(type_at, "-");
  if (!IsJsonNumber(text_)) {
    return Wrong(absl::StrCat("'", text_.substr(0, 40),
                              "' is no number of JSON; one is like 5, -0.5 or 1e5"));
  }
  if (text_.find_first_of(".eE") == std::string::npos) {
    int64_t whole = 0;
    const auto read = std::from_chars(text_.data(), text_.data() + text_.size(), whole);
    if (read.ec == std::errc()) {
      const bool is_short = whole >= std::numeric_limits<int32_t>::min() &&
                            whole <= std::numeric_limits<int32_t>::max();
      Put(type_at, is_short ? Value(static_cast<int32_t>(whole)) : Value(whole));
      return absl::OkStatus();
    }
  }
  const std::optional<Value> number = ParseDouble(text_);
  if (!number) {
    Refuse(absl::StrCat("no double is near to ", text_.substr(0, 40),
                        "; write {\"$numberDecimal\": \"", text_.substr(0, 40), "\"}"));
    return absl::OkStatus();
  }
  if (text_.find_first_of(".eE") == std::string::npos && !IsWholeNumber(*number, text_)) ++inexact_;
  Put(type_at, *number);
  return absl::OkStatus();
}

// true, false, null, and the numbers that JSON lacks.
absl::Status JsonParser::ReadWord(size_t type_at, std::string_view sign) {
  constexpr std::string_view kWords[] = {"true", "false", "null", "NaN", "Infinity"};
  const int first = cursor_.Peek();
  const auto* const word = std::find_if(std::begin(kWords), std::end(kWords),
                                        [&](std::string_view one) { return one[0] == first; });
  if (word == std::end(kWords)) return Unexpected("a value");
  // (All that is there of it is compared first, so that an error can show it whole.)
  const std::string_view rest = cursor_.Rest().substr(0, word->size());
  if (rest != word->substr(0, rest.size())) return Unexpected("a value");
  for (const char c : *word) {
    if (cursor_.Peek() != c) return Unexpected(absl::StrCat("the rest of ", std::string(*word)));
    cursor_.Take();
  }
  if (first == 't' || first == 'f') {
    Put(type_at, Value(first == 't'));
  } else if (first == 'n') {
    Put(type_at, Value());
  } else {
    Put(type_at, *ParseDouble(absl::StrCat(std::string(sign), first == 'N' ? "nan" : "inf")));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
