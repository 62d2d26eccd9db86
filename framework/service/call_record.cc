#include "framework/service/call_record.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "framework/base/bytes.h"
#include "framework/base/checksum.h"
#include "framework/edge/group_protocol.h"

namespace lockstep::service {
namespace {

using NamesInRequest = std::set<std::string_view>;

constexpr char kJsonBlanks[] = " \t\r\n";
// These end a field in JSON, forms, XML and lines of text. A time has none of them.
constexpr char kFieldSeparators[] = ",&{}[]<\n";
constexpr size_t kFieldChecksumBytes = 4;

// One with a digit may be an id or a time.
void AddPlainName(std::string_view name, NamesInRequest& names) {
  const auto is_plain = [](unsigned char one) {
    return absl::ascii_isalpha(one) || one == '_' || one == '-' || one == '.';
  };
  if (!name.empty() && std::ranges::all_of(name, is_plain)) names.insert(name);
}

void AddNamesOfJson(std::string_view json, NamesInRequest& names) {
  for (size_t quote = json.find('"'); quote != std::string_view::npos;) {
    size_t end = quote + 1;
    while (end < json.size() && json[end] != '"') end += json[end] == '\\' ? size_t{2} : size_t{1};
    const size_t next = json.find_first_not_of(kJsonBlanks, end + 1);
    if (next == std::string_view::npos) return;
    if (json[next] == ':') AddPlainName(json.substr(quote + 1, end - quote - 1), names);
    quote = json.find('"', next);
  }
}

void AddNamesOfForm(std::string_view form, NamesInRequest& names) {
  while (!form.empty()) {
    const std::string_view field = form.substr(0, form.find('&'));
    const size_t equals = field.find('=');
    if (equals != std::string_view::npos) AddPlainName(field.substr(0, equals), names);
    form.remove_prefix(std::min(form.size(), field.size() + 1));
  }
}

// No value counts, because any may be a timestamp or a nonce.
uint32_t ShapeOfCall(std::string_view query, std::string_view body) {
  NamesInRequest names;
  AddNamesOfForm(query, names);
  const size_t first = body.find_first_not_of(kJsonBlanks);
  if (first != std::string_view::npos && (body[first] == '{' || body[first] == '[')) {
    AddNamesOfJson(body, names);
  } else if (edge::IsPrintableAscii(body)) {
    AddNamesOfForm(body, names);
  }
  uint64_t shape = 0;
  for (const std::string_view name : names) shape = base::Checksum64(name, shape);
  return static_cast<uint32_t>(shape);
}

// Short parts of encrypted bodies would agree by chance.
bool IsText(std::string_view body) {
  return std::ranges::none_of(body, [](unsigned char one) {
    return absl::ascii_iscntrl(one) && !absl::ascii_isspace(one);
  });
}

void AddFieldChecksums(std::string_view text, std::string& checksums) {
  while (!text.empty() && checksums.size() < CallRecord::kFieldsMax * kFieldChecksumBytes) {
    const std::string_view field = text.substr(0, text.find_first_of(kFieldSeparators));
    text.remove_prefix(std::min(text.size(), field.size() + 1));
    if (field.find_first_not_of(kJsonBlanks) == std::string_view::npos) continue;
    checksums += base::BigEndian64(base::Checksum64(field)).substr(0, kFieldChecksumBytes);
  }
}

bool HasField(const CallRecord& record, std::string_view checksum) {
  for (size_t at = 0; at < record.fields.size(); at += kFieldChecksumBytes) {
    if (record.fields.compare(at, kFieldChecksumBytes, checksum) == 0) return true;
  }
  return false;
}

}  // namespace

CallRecord RecordOfCall(std::string_view method, const edge::HttpUrl& url, std::string_view body) {
  const std::string path = url.target.substr(0, url.target.find('?'));
  const std::string query = url.target.substr(std::min(url.target.size(), path.size() + 1));
  const uint32_t shape = ShapeOfCall(query, body);
  std::string fields;
  AddFieldChecksums(query, fields);
  if (IsText(body)) AddFieldChecksums(body, fields);
  // The route is without the host, which may change while a message waits.
  return {.route = static_cast<uint32_t>(base::Checksum64(std::string(method) + " " + path)),
          .request = base::Checksum64(body, base::Checksum64(url.address() + url.target)),
          .host = static_cast<uint32_t>(base::Checksum64(url.address())),
          .shape = shape,
          .later_shape = shape,
          .fields = std::move(fields)};
}

void NoteLaterShape(CallRecord& record, const CallRecord& later) {
  record.later_shape = later.shape;
  // Otherwise the renamed call would resemble its unsent repeat more than its own record.
  record.fields =
      record.fields.substr(0, CallRecord::kFieldsMax * kFieldChecksumBytes) + later.fields;
}

bool IsCloserTo(const CallRecord& target, const CallRecord& one, const CallRecord& other) {
  bool has_more = false;
  for (size_t at = 0; at < target.fields.size(); at += kFieldChecksumBytes) {
    const std::string_view field = std::string_view(target.fields).substr(at, kFieldChecksumBytes);
    const bool is_in_one = HasField(one, field);
    if (is_in_one == HasField(other, field)) continue;
    if (!is_in_one) return false;
    has_more = true;
  }
  return has_more;
}

size_t BytesOfCalls(const std::vector<CallRecord>& calls) {
  size_t bytes = 0;
  for (const CallRecord& call : calls) bytes += sizeof(call) + call.fields.size();
  return bytes;
}

}  // namespace lockstep::service
