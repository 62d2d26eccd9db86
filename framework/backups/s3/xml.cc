#include "framework/backups/s3/xml.h"

#include <cstdint>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace lockstep::backups {
namespace {

constexpr size_t kReferenceBytesMax = 10;
constexpr size_t kAwsMessageBytesMax = 300;

std::optional<char> DecodeReference(const std::string& name) {
  if (name == "amp") return '&';
  if (name == "lt") return '<';
  if (name == "gt") return '>';
  if (name == "quot") return '"';
  if (name == "apos") return '\'';
  uint32_t code = 0;
  const bool is_number = name.starts_with("#x")
                             ? absl::SimpleHexAtoi(name.substr(2), &code)
                             : name.starts_with('#') && absl::SimpleAtoi(name.substr(1), &code);
  if (!is_number || code > 127) return std::nullopt;
  return static_cast<char>(code);
}

}  // namespace

std::vector<std::string_view> XmlElements(std::string_view xml, const std::string& name) {
  const std::string open = "<" + name + ">";
  const std::string close = "</" + name + ">";
  std::vector<std::string_view> contents;
  for (size_t at = xml.find(open); at != std::string_view::npos;) {
    at += open.size();
    const size_t end = xml.find(close, at);
    if (end == std::string_view::npos) break;
    contents.push_back(xml.substr(at, end - at));
    at = xml.find(open, end);
  }
  return contents;
}

std::string XmlText(std::string_view xml, const std::string& name) {
  const std::vector<std::string_view> contents = XmlElements(xml, name);
  std::string text;
  for (std::string_view rest = contents.empty() ? "" : contents.front(); !rest.empty();) {
    const size_t end =
        rest.front() == '&' ? rest.substr(0, kReferenceBytesMax).find(';') : std::string_view::npos;
    const std::optional<char> decoded = end == std::string_view::npos
                                            ? std::nullopt
                                            : DecodeReference(std::string(rest.substr(1, end - 1)));
    text += decoded.value_or(rest.front());
    rest.remove_prefix(decoded ? end + 1 : 1);
  }
  return text;
}

std::string DescribeAwsError(int status, std::string_view xml, const std::string& token) {
  std::string cause = XmlText(xml, "Code") + " " + XmlText(xml, "Message");
  if (!token.empty()) absl::StrReplaceAll({{token, "***"}}, &cause);
  std::string text =
      absl::StrCat("HTTP ", status, " ", absl::CHexEscape(cause.substr(0, kAwsMessageBytesMax)));
  absl::StripTrailingAsciiWhitespace(&text);
  return text;
}

}  // namespace lockstep::backups
