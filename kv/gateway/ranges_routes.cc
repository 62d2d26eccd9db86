#include "kv/gateway/ranges_routes.h"

#include <boost/json.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kv/gateway/descriptors.h"
#include "kv/gateway/routes.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::kv {
namespace {

constexpr Route kRangesRoutes[] = {
    {"/ranges/begin", ranges::kBeginMethod},
    {"/ranges/read", ranges::kReadMethod},
    {"/ranges/scan", ranges::kScanMethod},
    {"/ranges/commit", ranges::kCommitMethod},
    {"/ranges/outcome", ranges::kOutcomeMethod},
    {"/ranges/changes", ranges::kChangesMethod},
    {"/ranges/hold", ranges::kHoldMethod},
    {"/ranges/noterestore", ranges::kNoteRestoreMethod},
};

// A write is four JSON values, and a range read is six.
constexpr size_t kRangesValuesMax = 6 * ranges::kTransactionKeysMax + 16;

std::optional<std::string_view> RangesMethodAt(std::string_view path) {
  constexpr std::string_view kVersion = "/v3";
  if (!path.starts_with(kVersion)) return std::nullopt;
  for (const Route& route : kRangesRoutes) {
    if (route.path == path.substr(kVersion.size())) return route.method;
  }
  return std::nullopt;
}

bool RulesOutCommit(absl::StatusCode code, std::string_view message) {
  using enum absl::StatusCode;
  switch (code) {
    case kInvalidArgument:
    case kAlreadyExists:
    case kPermissionDenied:
    case kFailedPrecondition:
    case kAborted:
    case kOutOfRange:
    case kUnimplemented:
    case kUnauthenticated:
      return true;
    default:
      return message.ends_with(ranges::kNothingHappened);
  }
}

// Bodies other than the error of a unary call stay as they are.
void AddErrorDetails(std::string_view method, std::string& body) {
  boost::system::error_code malformed;
  boost::json::value parsed = boost::json::parse(body, malformed);
  boost::json::object* const error = parsed.if_object();
  if (error == nullptr || !error->contains("code")) return;
  const auto code = static_cast<absl::StatusCode>(error->at("code").as_int64());
  error->emplace("status", absl::StatusCodeToString(code));
  if (method == ranges::kCommitMethod) {
    error->emplace("nothing_happened", RulesOutCommit(code, error->at("message").as_string()));
  }
  body = boost::json::serialize(parsed);
}

}  // namespace

RangesRoutes::RangesRoutes(edge::GrpcServer& server, edge::HttpHandler& others, size_t calls_max,
                           const gateway::Authorizer& authorize)
    : gateway_({{.descriptors = std::string(Descriptors())}, RangesMethodAt, authorize}, server,
               others, calls_max, kRangesValuesMax) {}

edge::HttpResponse RangesRoutes::Handle(Fiber& fiber, const edge::HttpRequest& request) {
  edge::HttpResponse response = gateway_.Handle(fiber, request);
  if (response.status == 200) return response;
  if (const auto method = RangesMethodAt(request.path())) AddErrorDetails(*method, response.body);
  return response;
}

}  // namespace lockstep::kv
