#include "framework/gateway/json_values.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace lockstep::gateway {
namespace {

bool IsSpace(char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; }
bool IsDigit(char c) { return c >= '0' && c <= '9'; }
bool IsHexDigit(char c) { return IsDigit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F'); }

// As Go shows a byte that it did not expect: it takes it for the character of that number.
std::string Shown(char c) {
  constexpr std::string_view kEscaped = "\a\b\f\n\r\t\v\\'";
  constexpr std::string_view kAs = "abfnrtv\\'";
  const size_t known = kEscaped.find(c);
  if (known != std::string_view::npos) return {'\'', '\\', kAs[known], '\''};
  const auto byte = static_cast<unsigned char>(c);
  if (byte < 0x20 || byte == 0x7F) return absl::StrFormat("'\\x%02x'", byte);
  if (byte < 0x7F) return {'\'', c, '\''};
  if (byte <= 0xA0 || byte == 0xAD) return absl::StrFormat("'\\u%04x'", byte);
  return {'\'', static_cast<char>(0xC0 | byte >> 6), static_cast<char>(0x80 | (byte & 0x3F)), '\''};
}

// Reads one value. Every function reads one thing, and is false if something else stands there:
// then failure() says what. Calls itself no deeper than kJsonDepthMax.
class Scan final {
 public:
  Scan(std::string_view text, size_t parts_max) : text_(text), parts_max_(parts_max) {}

  bool Value() {
    if (++parts_ > parts_max_) {
      failure_ = absl::StrCat("etcdserver: request is too large: it has more than ", parts_max_,
                              " JSON values; split it, or raise --max-txn-ops");
      return false;
    }
    SkipSpaces();
    if (Is('{')) return Object();
    if (Is('[')) return Array();
    if (Is('"')) return String();
    if (Is('t')) return Literal("true");
    if (Is('f')) return Literal("false");
    if (Is('n')) return Literal("null");
    if (Is('-') || (!IsAtEnd() && IsDigit(text_[at_]))) return Number();
    return Fail("looking for beginning of value");
  }

  size_t parts() const { return parts_; }
  size_t position() const { return at_; }
  const std::string& failure() const { return failure_; }

 private:
  bool Fail(std::string_view where) {
    failure_ = IsAtEnd() ? "unexpected EOF"
                         : absl::StrCat("invalid character ", Shown(text_[at_]), " ",
                                        absl::string_view(where.data(), where.size()));
    return false;
  }
  bool IsAtEnd() const { return at_ == text_.size(); }
  bool Is(char c) const { return !IsAtEnd() && text_[at_] == c; }
  bool Take(char c) {
    if (!Is(c)) return false;
    ++at_;
    return true;
  }
  void SkipSpaces() {
    while (!IsAtEnd() && IsSpace(text_[at_])) ++at_;
  }

  bool Open() {
    ++at_;
    if (++depth_ > kJsonDepthMax) failure_ = "exceeded max depth";
    SkipSpaces();
    return depth_ <= kJsonDepthMax;
  }
  bool Close() {
    --depth_;
    return true;
  }

  bool Object() {
    if (!Open()) return false;
    if (Take('}')) return Close();
    do {
      SkipSpaces();
      if (!Is('"')) return Fail("looking for beginning of object key string");
      if (!String()) return false;
      SkipSpaces();
      if (!Take(':')) return Fail("after object key");
      if (!Value()) return false;
      SkipSpaces();
    } while (Take(','));
    return Take('}') ? Close() : Fail("after object key:value pair");
  }

  bool Array() {
    if (!Open()) return false;
    if (Take(']')) return Close();
    do {
      if (!Value()) return false;
      SkipSpaces();
    } while (Take(','));
    return Take(']') ? Close() : Fail("after array element");
  }

  bool String() {
    ++at_;
    while (!Take('"')) {
      if (IsAtEnd() || static_cast<unsigned char>(text_[at_]) < 0x20)
        return Fail("in string literal");
      if (text_[at_++] == '\\' && !Escape()) return false;
    }
    return true;
  }
  bool Escape() {
    if (IsAtEnd() || std::string_view("bfnrt\\/\"u").find(text_[at_]) == std::string_view::npos)
      return Fail("in string escape code");
    if (text_[at_++] != 'u') return true;
    for (int i = 0; i < 4; ++i, ++at_) {
      if (IsAtEnd() || !IsHexDigit(text_[at_])) return Fail("in \\u hexadecimal character escape");
    }
    return true;
  }

  bool Literal(const char* word) {
    for (const char* c = word; *c != 0; ++c) {
      if (!Take(*c)) return Fail(absl::StrCat("in literal ", word, " (expecting ", Shown(*c), ")"));
    }
    return true;
  }

  bool Number() {
    Take('-');
    // (A zero is a number of its own.)
    if (!Take('0') && !Digits("in numeric literal")) return false;
    if (Take('.') && !Digits("after decimal point in numeric literal")) return false;
    if (!Take('e') && !Take('E')) return true;
    if (!Take('+')) Take('-');
    return Digits("in exponent of numeric literal");
  }
  bool Digits(std::string_view where) {
    if (IsAtEnd() || !IsDigit(text_[at_])) return Fail(where);
    while (!IsAtEnd() && IsDigit(text_[at_])) ++at_;
    return true;
  }

  const std::string_view text_;
  const size_t parts_max_;
  size_t parts_ = 0;
  size_t at_ = 0;
  size_t depth_ = 0;
  std::string failure_;
};

}  // namespace

absl::StatusOr<std::string_view> JsonValues::Next() {
  while (!left_.empty() && IsSpace(left_.front())) left_.remove_prefix(1);
  if (left_.empty()) return std::string_view();
  Scan scan(left_, parts_max_);
  const std::string_view text = std::exchange(left_, {});
  if (!scan.Value()) {
    if (scan.parts() > parts_max_) return absl::ResourceExhaustedError(scan.failure());
    return absl::InvalidArgumentError(scan.failure());
  }
  parts_ = scan.parts();
  left_ = text.substr(scan.position());
  return text.substr(0, scan.position());
}

}  // namespace lockstep::gateway
