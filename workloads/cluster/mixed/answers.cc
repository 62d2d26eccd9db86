#include "workloads/cluster/mixed/answers.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace lockstep::mixed {

// Every response has its header in field 1. This type keeps the other fields as bytes.
using AnyResponse = pb::CompactionResponse;

pb::ResponseHeader HeaderOf(const Answer& answer) {
  return Parse<AnyResponse>(answer.body).header();
}

Answer HeaderOnly(const Answer& answer) {
  if (answer.code != 0) return answer;
  AnyResponse response;
  response.mutable_header()->set_revision(RevisionOf(answer));
  return Ok(response);
}

bool Matches(const Answer& expected, const Answer& actual) {
  if (expected == actual) return true;
  if (expected.code != 0 || actual.code != 0) return false;
  auto left = Parse<AnyResponse>(expected.body);
  auto right = Parse<AnyResponse>(actual.body);
  if (left.has_header() && left.header().revision() != right.header().revision()) return false;
  left.clear_header();
  right.clear_header();
  return Ok(left) == Ok(right);
}

bool IsAuthRefusal(const Answer& answer) {
  return answer == Refuse(kv::kUserEmpty) || answer == Refuse(kv::kInvalidAuthToken) ||
         answer == Refuse(kv::kPermissionDenied);
}

std::string ShowBytes(std::string_view bytes) {
  constexpr size_t kShownBytes = 200;
  return absl::StrCat("'", absl::CHexEscape(std::string(bytes.substr(0, kShownBytes))),
                      bytes.size() > kShownBytes ? "'..." : "'");
}

std::string Show(const Answer& answer) {
  if (answer.code == 0) return "OK " + ShowBytes(answer.body);
  return absl::StrCat("error ", answer.code, " '", answer.body, "'");
}

bool InRange(const std::string& key, const std::string& begin, const std::string& end) {
  return end.empty() ? key == begin : key >= begin && (end == kZeroKey || key < end);
}

pb::RangeRequest RangeOf(const std::string& key, const std::string& end) {
  pb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return request;
}

pb::RangeRequest PrefixRange(const std::string& prefix) {
  std::string end = prefix;
  ++end.back();
  return RangeOf(prefix, end);
}

std::string AuthCommand(AuthOp op, const Message& request) {
  return kv::EncodeCommand(op < AuthOp::kUserGet ? CommandKind::kAuth : CommandKind::kAuthFacts,
                           kv::EncodeAuthRequest(op, request.SerializeAsString()));
}

}  // namespace lockstep::mixed
