#include "checkers/formats/saved_text.h"

#include <algorithm>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace lockstep::checkers {
namespace {

struct Signature final {
  std::string_view bytes;
  const char* message;
};

// What lies beside a history and is easily taken for it.
constexpr Signature kNoText[] = {
    {"\x1f\x8b", "the file is compressed: unpack it first (gunzip)"},
    {"PK\x03\x04", "the file is a ZIP archive: unpack it first"},
    {"\x28\xb5\x2f\xfd", "the file is compressed: unpack it first (zstd -d)"},
    {"JEPSEN",
     "this is Jepsen's binary store: pass history.edn or history.txt, which lie beside it"},
    {std::string_view("\xff\xfe\0\0", 4), "the file is in UTF-32: save it as UTF-8"},
    {std::string_view("\0\0\xfe\xff", 4), "the file is in UTF-32: save it as UTF-8"},
};

enum class Encoding { kBytes, kUtf16Little, kUtf16Big };

// By its mark, or by the zero bytes that every second character of such a file has at its
// beginning.
Encoding EncodingOf(std::string_view bytes) {
  if (bytes.starts_with("\xff\xfe")) return Encoding::kUtf16Little;
  if (bytes.starts_with("\xfe\xff")) return Encoding::kUtf16Big;
  if (bytes.size() < 4) return Encoding::kBytes;
  const auto zero = [&](size_t at) { return bytes[at] == '\0'; };
  if (!zero(0) && zero(1) && !zero(2) && zero(3)) return Encoding::kUtf16Little;
  if (zero(0) && !zero(1) && zero(2) && !zero(3)) return Encoding::kUtf16Big;
  return Encoding::kBytes;
}

// Halves of a pair that stand alone become the replacement character.
std::string FromUtf16(std::string_view bytes, Encoding encoding) {
  constexpr uint32_t kReplacement = 0xFFFD;
  const size_t high = encoding == Encoding::kUtf16Big ? 0 : 1;
  const auto unit = [&](size_t at) {
    return uint32_t{static_cast<uint8_t>(bytes[at + high])} << 8 |
           static_cast<uint8_t>(bytes[at + 1 - high]);
  };
  std::string text;
  text.reserve(bytes.size() / 2);
  for (size_t at = 0; at + 1 < bytes.size(); at += 2) {
    uint32_t code = unit(at);
    if (code == 0xFEFF && at == 0) continue;
    if (code >= 0xD800 && code < 0xE000) {
      const bool is_pair =
          code < 0xDC00 && at + 3 < bytes.size() && (unit(at + 2) & 0xFC00) == 0xDC00;
      code = is_pair ? 0x10000 + ((code & 0x3FF) << 10) + (unit(at + 2) & 0x3FF) : kReplacement;
      if (is_pair) at += 2;
    }
    AppendUtf8(code, &text);
  }
  return text;
}

// "\r\n" and a lone "\r", as old Macs wrote it, become "\n".
void EndLinesPlainly(std::string* text) {
  size_t to = 0;
  for (size_t from = 0; from < text->size(); ++from) {
    const char c = (*text)[from];
    if (c == '\r' && from + 1 < text->size() && (*text)[from + 1] == '\n') continue;
    (*text)[to++] = c == '\r' ? '\n' : c;
  }
  text->resize(to);
}

// The length of the character at the beginning; 0 if it is none.
size_t Utf8Length(std::string_view text) {
  const auto byte = [&](size_t at) { return static_cast<uint8_t>(text[at]); };
  const uint8_t first = byte(0);
  const size_t length = first < 0x80 ? 1 : first >= 0xF0 ? 4 : first >= 0xE0 ? 3 : 2;
  if (length == 1) return 1;
  if (first < 0xC2 || first > 0xF4 || text.size() < length) return 0;
  for (size_t i = 1; i < length; ++i) {
    if ((byte(i) & 0xC0) != 0x80) return 0;
  }
  const bool is_short = (first == 0xE0 && byte(1) < 0xA0) || (first == 0xF0 && byte(1) < 0x90);
  const bool is_wrong = (first == 0xED && byte(1) >= 0xA0) || (first == 0xF4 && byte(1) >= 0x90);
  return is_short || is_wrong ? 0 : length;
}

}  // namespace

void AppendUtf8(uint32_t code, std::string* out) {
  const auto add = [&](uint32_t byte) { out->push_back(static_cast<char>(byte)); };
  if (code < 0x80) return add(code);
  if (code < 0x800) {
    add(0xC0 | (code >> 6));
  } else {
    if (code < 0x10000) {
      add(0xE0 | (code >> 12));
    } else {
      add(0xF0 | (code >> 18));
      add(0x80 | ((code >> 12) & 0x3F));
    }
    add(0x80 | ((code >> 6) & 0x3F));
  }
  add(0x80 | (code & 0x3F));
}

absl::StatusOr<std::string_view> PlainText(std::string_view bytes, std::string* storage) {
  for (const Signature& signature : kNoText) {
    if (bytes.starts_with(signature.bytes)) return absl::InvalidArgumentError(signature.message);
  }
  const Encoding encoding = EncodingOf(bytes);
  if (encoding == Encoding::kBytes) {
    constexpr std::string_view kMark = "\xef\xbb\xbf";
    if (bytes.starts_with(kMark)) bytes.remove_prefix(kMark.size());
    if (bytes.substr(0, 4096).find('\0') != std::string_view::npos) {
      return absl::InvalidArgumentError("the file is no text: it has zero bytes in it");
    }
    if (bytes.find('\r') == std::string_view::npos) return bytes;
    *storage = std::string(bytes);
  } else {
    *storage = FromUtf16(bytes, encoding);
  }
  EndLinesPlainly(storage);
  return std::string_view(*storage);
}

std::string EscapeInvalidUtf8(std::string_view text) {
  std::string escaped;
  while (!text.empty()) {
    const size_t length = Utf8Length(text);
    if (length == 0) absl::StrAppend(&escaped, "\\x", absl::Hex(static_cast<uint8_t>(text[0])));
    escaped += text.substr(0, length);
    text.remove_prefix(length == 0 ? 1 : length);
  }
  return escaped;
}

}  // namespace lockstep::checkers
