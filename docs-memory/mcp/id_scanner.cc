#include "docs-memory/mcp/id_scanner.h"

#include "absl/strings/ascii.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/bson/parse.h"

namespace lockstep::docs::mcp {
namespace {

constexpr size_t kIdMemberBytesMax = 1024;

}  // namespace

void IdScanner::Add(char byte) {
  if (is_in_string_) {
    is_in_string_ = is_escaped_ || byte != '"';
    is_escaped_ = !is_escaped_ && byte == '\\';
  } else {
    if (absl::ascii_isspace(byte)) return;
    const bool is_separator = depth_ <= 0 || (depth_ == 1 && (byte == ',' || byte == '}'));
    if (byte == '{' || byte == '[') ++depth_;
    if (byte == '}' || byte == ']') --depth_;
    is_in_string_ = byte == '"';
    if (is_separator) return EndMember();
  }
  if (member_.size() < kIdMemberBytesMax) member_.push_back(byte);
}

void IdScanner::EndMember() {
  if (member_.starts_with("\"id\":") && member_.size() < kIdMemberBytesMax) {
    if (const auto object = ValueFromJson("{" + member_ + "}"); object.ok())
      request_.id = Request::From(*object).id;
  }
  member_.clear();
}

}  // namespace lockstep::docs::mcp
