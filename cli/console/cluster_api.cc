#include "cli/console/cluster_api.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/console/assets.h"
#include "cli/console/cluster_health.h"
#include "cli/console/key_tree.h"
#include "cli/console/load_survey.h"
#include "cli/console/service_api.h"
#include "framework/base/json_text.h"
#include "framework/base/status_macros.h"
#include "framework/edge/http/http_streams.h"
#include "framework/gateway/answers.h"
#include "framework/gateway/json_values.h"
#include "kv/gateway/descriptors.h"

namespace lockstep::console {
namespace {

constexpr std::string_view kReadMethods[] = {
    "/etcdserverpb.KV/Range",          "/lockstep.kv.Revisions/Times",
    "/etcdserverpb.Lease/LeaseLeases", "/etcdserverpb.Lease/LeaseTimeToLive",
    "/etcdserverpb.Auth/AuthStatus",   "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Auth/UserGet",      "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/RoleGet",      "/lockstep.admin.v1.Admin/Status",
    "/lockstep.admin.v1.Admin/List",
};
constexpr std::string_view kWriteMethods[] = {
    "/etcdserverpb.KV/Txn",
    "/etcdserverpb.Lease/LeaseRevoke",
    "/etcdserverpb.Auth/UserAdd",
    "/etcdserverpb.Auth/UserDelete",
    "/etcdserverpb.Auth/UserGrantRole",
    "/etcdserverpb.Auth/UserRevokeRole",
    "/etcdserverpb.Auth/RoleAdd",
    "/etcdserverpb.Auth/RoleDelete",
    "/etcdserverpb.Auth/RoleGrantPermission",
    "/etcdserverpb.Auth/RoleRevokePermission",
};

// Destroyed in reverse: the stream must not outlive its node.
struct OpenWatch final {
  std::shared_ptr<Session> session;
  Cluster::NodeRef node;
  std::unique_ptr<edge::GrpcClientStream> stream;

  // One line of JSON, or a space as a heartbeat; nothing once the watch or the session has ended.
  std::optional<std::string> Next(Fiber& fiber, const gateway::MessageJson& json) const {
    for (const MonoTime until = fiber.now() + edge::kStreamHeartbeat; fiber.now() < until;) {
      std::string message;
      const bool has_message = stream->Read(fiber, &message, fiber.now() + Seconds(1));
      if (session->expires <= fiber.now() || (!has_message && stream->is_done()))
        return std::nullopt;
      if (!has_message) continue;
      const auto line = json.ToJson(fiber, "etcdserverpb.WatchResponse", message);
      return line.ok() ? std::optional(*line + "\n") : std::nullopt;
    }
    return " ";
  }
};

// Prometheus text by endpoint, without the comments and buckets that make up most of it.
std::string ScrapeMetrics(Fiber& fiber, Cluster& cluster) {
  std::vector<std::string> pages;
  cluster.ForEachNode(fiber, [&](Fiber& own, Cluster::Node& node) {
    if (!node.status.ok()) return;
    const auto page = node.client->GetPage(own, 0, "/metrics");
    if (!page.ok()) return;
    std::string samples;
    for (const absl::string_view line : absl::StrSplit(*page, '\n')) {
      if (absl::StartsWith(line, "#") || absl::StrContains(line, "_bucket{")) continue;
      absl::StrAppend(&samples, line, "\n");
    }
    pages.push_back(absl::StrCat(JsonString(node.endpoint()), ":", JsonString(samples)));
  });
  return absl::StrCat("{", absl::StrJoin(pages, ","), "}");
}

// The members' reports, each as a string of JSON. Only the leader's has current backup results.
absl::StatusOr<std::string> CollectReports(Fiber& fiber, Cluster& cluster) {
  std::vector<std::string> reports;
  absl::Status failure;
  cluster.ForEachNode(fiber, [&](Fiber& own, Cluster::Node& node) {
    if (!node.is_configured && !node.status.ok()) return;
    const auto report = node.Ask(own, "/lockstep.Group/Diagnose");
    if (report.ok()) reports.push_back(JsonString(*report));
    if (failure.ok() || absl::IsUnavailable(failure)) failure = report.status();
  });
  if (reports.empty() && !absl::IsUnimplemented(failure)) RETURN_IF_ERROR(failure);
  return absl::StrCat("[", absl::StrJoin(reports, ","), "]");
}

absl::StatusOr<std::string> Top(Fiber& fiber, Cluster& cluster, const edge::HttpRequest& request) {
  ASSIGN_OR_RETURN(const auto digits, request.Parameter("window"));
  int seconds = 0;
  if (!absl::SimpleAtoi(digits.value_or("60"), &seconds))
    return absl::InvalidArgumentError("window is not a number");
  ASSIGN_OR_RETURN(const LoadSurvey survey, SurveyLoad(fiber, cluster, seconds));
  return LoadAsJson(survey);
}

}  // namespace

std::string JsonString(absl::string_view text) {
  std::string json;
  base::AppendJsonString(json, {text.data(), text.size()});
  return json;
}

// Concatenated descriptor sets parse as one.
ClusterApi::ClusterApi(const Options& options)
    : options_(options),
      json_(gateway::JsonSchema{std::string(kv::Descriptors()).append(AdminDescriptors())}) {}

absl::StatusOr<std::string> ClusterApi::Parse(const std::string& type,
                                              std::string_view body) const {
  gateway::JsonValues values(body, gateway::kJsonValuesMax);
  ASSIGN_OR_RETURN(const std::string_view json, values.Next());
  if (!json.starts_with('{')) return absl::InvalidArgumentError("the body is not a JSON object");
  return json_.ToBytes(type, json);
}

absl::StatusOr<edge::HttpResponse> ClusterApi::Call(Fiber& fiber,
                                                    const std::shared_ptr<Session>& session,
                                                    Cluster& cluster, std::string_view name,
                                                    const edge::HttpRequest& request) const {
  if (name == "/watch") return Watch(fiber, session, cluster, request.body);
  ASSIGN_OR_RETURN(std::string json, CallUnary(fiber, cluster, name, request));
  return gateway::JsonAnswer(200, std::move(json));
}

absl::StatusOr<std::string> ClusterApi::CallUnary(Fiber& fiber, Cluster& cluster,
                                                  std::string_view name,
                                                  const edge::HttpRequest& request) const {
  if (name == "/overview") return Overview(fiber, cluster);
  if (name == "/health") return AssessCluster(fiber, cluster);
  if (name == "/reports") return CollectReports(fiber, cluster);
  if (name == "/metrics") return ScrapeMetrics(fiber, cluster);
  if (name == "/history") return SurveyHistory(fiber, cluster);
  if (name == "/top") return Top(fiber, cluster, request);
  if (name == "/inspect") return InspectService(fiber, cluster, request.body);
  if (name == "/resolve-message") {
    RETURN_IF_ERROR(options_.CheckWritable());
    return ResolveMessage(fiber, cluster, request.body);
  }
  if (name != "/keys" && name != "/usage") return Forward(fiber, cluster, name, request.body);
  ASSIGN_OR_RETURN(const std::string range, Parse("etcdserverpb.RangeRequest", request.body));
  ASSIGN_OR_RETURN(const auto digits, request.Parameter("depth"));
  size_t depth = 0;
  if (digits && !absl::SimpleAtoi(*digits, &depth)) {
    return absl::InvalidArgumentError("depth is not a number");
  }
  return (name == "/keys" ? ListKeys : MeasureKeys)(fiber, cluster, range, depth);
}

absl::StatusOr<std::string> ClusterApi::Forward(Fiber& fiber, Cluster& cluster,
                                                std::string_view method,
                                                std::string_view body) const {
  const bool is_write = std::ranges::count(kWriteMethods, method) != 0;
  if (!is_write && std::ranges::count(kReadMethods, method) == 0) {
    return absl::NotFoundError("the console has no such call");
  }
  if (is_write) RETURN_IF_ERROR(options_.CheckWritable());
  const gateway::MethodTypes types = json_.TypesOf(method);
  const auto retry = is_write ? Cluster::Retry::kIfUnseen : Cluster::Retry::kUntilAnswer;
  ASSIGN_OR_RETURN(const std::string request, Parse(types.request, body));
  ASSIGN_OR_RETURN(const std::string response, cluster.Call(fiber, method, request, retry));
  return json_.ToJson(fiber, types.response, response);
}

absl::StatusOr<std::string> ClusterApi::Overview(Fiber& fiber, Cluster& cluster) const {
  cluster.Survey(fiber);
  std::vector<std::string> nodes;
  absl::Status refusal;
  bool has_status = false;
  // These are copies, because ToJson may suspend.
  for (const Cluster::NodeRef& node : std::vector(cluster.nodes())) {
    absl::StatusOr<std::string> status = node->status;
    if (status.ok()) status = json_.ToJson(fiber, "lockstep.adminpb.StatusResponse", *status);
    has_status |= status.ok();
    if (absl::IsUnauthenticated(status.status()) || absl::IsPermissionDenied(status.status())) {
      refusal = status.status();
    }
    nodes.push_back(absl::StrCat(R"({"endpoint":)", JsonString(node->endpoint()),
                                 status.ok() ? R"(,"status":)" : R"(,"error":)",
                                 status.value_or(JsonString(status.status().message())), "}"));
  }
  if (!has_status) RETURN_IF_ERROR(refusal);
  ASSIGN_OR_RETURN(
      const std::string list,
      json_.ToJson(fiber, "lockstep.adminpb.MemberListResponse", std::string(cluster.members())));
  return absl::StrCat(R"({"list":)", list, R"(,"nodes":[)", absl::StrJoin(nodes, ","), "]}");
}

absl::StatusOr<edge::HttpResponse> ClusterApi::Watch(Fiber& fiber,
                                                     const std::shared_ptr<Session>& session,
                                                     Cluster& cluster,
                                                     std::string_view body) const {
  ASSIGN_OR_RETURN(const std::string request, Parse("etcdserverpb.WatchRequest", body));
  // A member that is cut off ends the watch instead of falling silent.
  edge::Metadata metadata;
  metadata.Add("hasleader", "true");
  const auto watch = std::make_shared<OpenWatch>();
  watch->session = session;
  const auto open = [&](Fiber& own, const Cluster::NodeRef& node, MonoTime deadline) {
    watch->node = node;
    return node->client->endpoint(0).OpenStream(own, "/etcdserverpb.Watch/Watch", deadline,
                                                watch->stream, metadata);
  };
  RETURN_IF_ERROR(cluster.Try(fiber, Cluster::Retry::kIfUnseen, open).status());
  watch->stream->Write(fiber, request);
  edge::HttpResponse response;
  response.headers.Add("Content-Type", "application/x-ndjson");
  response.more = [this, watch](Fiber& own) { return watch->Next(own, json_); };
  return response;
}

}  // namespace lockstep::console
