#include "framework/calls/call_format.h"

#include "framework/base/bytes.h"
#include "lockstep/method.h"

namespace lockstep {
namespace {

constexpr size_t kWaitBytes = service::kWaitingPrefix.size() + 2 + 8 + 8;
// No client can name a method that begins with a zero.
constexpr std::string_view kPrincipalPrefix{"\0as ", 4};

std::optional<std::string_view> TakePrincipal(std::string_view& request) {
  if (!request.starts_with(kPrincipalPrefix)) return std::nullopt;
  std::string_view rest = request.substr(kPrincipalPrefix.size());
  const std::optional<std::string_view> principal = internal::TakeSized(rest);
  if (principal) request = rest;
  return principal;
}

}  // namespace

namespace service {

CallParts SplitRequest(std::string_view request) {
  const std::optional<std::string_view> principal = TakePrincipal(request);
  const size_t end = request.find(' ');
  if (end == std::string_view::npos) return {};
  return {request.substr(0, end), request.substr(end + 1), principal};
}

std::string WithPrincipal(std::string_view principal, std::string_view request) {
  std::string out(kPrincipalPrefix);
  internal::AppendSized(principal, out);
  return out.append(request);
}

std::string EncodeResult(const absl::StatusOr<std::string>& response) {
  const auto code = static_cast<char>(response.status().code());
  return response.ok() ? code + *response : code + std::string(response.status().message());
}

std::string EncodeWait(const Wait& wait) {
  std::string out(kWaitingPrefix);
  base::AppendBigEndian(wait.bucket, 2, out);
  base::AppendBigEndian(wait.notified_at, 8, out);
  base::AppendBigEndian(static_cast<uint64_t>(wait.timeout.count()), 8, out);
  return out;
}

std::optional<Wait> WaitOf(std::string_view result) {
  if (!IsWaitingResult(result)) return std::nullopt;
  result.remove_prefix(kWaitingPrefix.size());
  return Wait{static_cast<uint16_t>(base::ReadBigEndian(result.substr(0, 2))),
              base::ReadBigEndian(result.substr(2, 8)),
              Duration(base::ReadBigEndian(result.substr(10, 8)))};
}

}  // namespace service

bool IsWaitingResult(std::string_view result) {
  return result.size() > kWaitBytes && result.starts_with(service::kWaitingPrefix);
}

std::string_view internal::WithoutPrincipal(std::string_view command) {
  TakePrincipal(command);
  return command;
}

std::string internal::EncodeRequest(std::string_view method, std::string_view message) {
  std::string out;
  out.reserve(method.size() + 1 + message.size());
  out.append(method).append(" ").append(message);
  return out;
}

absl::StatusOr<std::string_view> internal::DecodeResult(std::string_view result) {
  if (IsWaitingResult(result)) result.remove_prefix(kWaitBytes);
  constexpr auto kHighestCode = static_cast<uint8_t>(absl::StatusCode::kUnauthenticated);
  if (result.empty() || static_cast<uint8_t>(result.front()) > kHighestCode) {
    return absl::InternalError("the result is not from a typed handler; check the endpoints");
  }
  const auto code = static_cast<absl::StatusCode>(result.front());
  result.remove_prefix(1);
  if (code == absl::StatusCode::kOk) return result;
  return absl::Status(code, {result.data(), result.size()});
}

}  // namespace lockstep
