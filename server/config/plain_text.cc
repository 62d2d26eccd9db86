#include "server/config/plain_text.h"

#include <iconv.h>

#include <algorithm>
#include <string_view>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_types.h"

namespace lockstep::server {
namespace {

constexpr char kMark[] = "\xef\xbb\xbf";

// By the mark, or by the zeros around the first letter. nullptr: it is not a wide encoding.
const char* WideEncodingOf(std::string_view bytes) {
  using std::string_view_literals::operator""sv;
  const std::string_view start = bytes.substr(0, 4);
  if (start == "\xff\xfe\0\0"sv || (start.size() == 4 && start.substr(1) == "\0\0\0"sv)) {
    return "UTF-32LE";
  }
  if (start == "\0\0\xfe\xff"sv || start.substr(0, 3) == "\0\0\0"sv) return "UTF-32BE";
  if (start.substr(0, 2) == "\xff\xfe"sv || (start.size() > 1 && start[1] == '\0')) {
    return "UTF-16LE";
  }
  if (start.substr(0, 2) == "\xfe\xff"sv || (!start.empty() && start[0] == '\0')) return "UTF-16BE";
  return nullptr;
}

absl::StatusOr<std::string> Narrowed(const std::string& bytes, const char* encoding,
                                     const std::string& name) {
  const iconv_t converter = iconv_open("UTF-8", encoding);
  // NOLINTNEXTLINE(performance-no-int-to-ptr): as iconv_open tells a failure
  CHECK(converter != reinterpret_cast<iconv_t>(-1)) << encoding;
  const absl::Cleanup close = [converter] { iconv_close(converter); };
  // One unit of UTF-16 is at most 3 bytes, and no other is longer.
  std::string text(2 * bytes.size(), '\0');
  std::string input = bytes;
  char* from = input.data();
  char* to = text.data();
  size_t from_left = input.size();
  size_t to_left = text.size();
  const bool is_whole =
      iconv(converter, &from, &from_left, &to, &to_left) != static_cast<size_t>(-1);
  text.resize(text.size() - to_left);
  if (is_whole) return text;
  return absl::InvalidArgumentError(
      absl::StrCat("line ", 1 + std::count(text.begin(), text.end(), '\n'), " of ", name,
                   " is neither ", encoding, " nor UTF-8: save the file as UTF-8"));
}

}  // namespace

absl::StatusOr<std::string> NarrowText(const std::string& bytes, const std::string& name) {
  std::string text = bytes;
  if (const char* const encoding = WideEncodingOf(bytes); encoding != nullptr) {
    ASSIGN_OR_RETURN(text, Narrowed(bytes, encoding, name));
  }
  if (absl::StartsWith(text, kMark)) text.erase(0, 3);
  return text;
}

absl::StatusOr<std::string> PlainText(const std::string& bytes, const std::string& name) {
  ASSIGN_OR_RETURN(std::string text, NarrowText(bytes, name));
  text = absl::StrReplaceAll(text, {{"\r\n", "\n"}, {"\r", "\n"}});
  int number = 0;
  for (const auto line : absl::StrSplit(text, '\n')) {
    ++number;
    const bool has_zero = line.find('\0') != absl::string_view::npos;
    if (!has_zero && edge::IsValidUtf8(line)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("line ", number, " of ", name,
                     has_zero ? " has a zero byte: this is no text file"
                              : " is not UTF-8: save the file as UTF-8, not in a code page"));
  }
  return text;
}

absl::StatusOr<std::string> PlainLine(const std::string& line, const std::string& name) {
  ASSIGN_OR_RETURN(std::string text, PlainText(line, name));
  // (Of "\r\n" the first half is there.)
  text.resize(std::min(text.find('\n'), text.size()));
  return text;
}

}  // namespace lockstep::server
