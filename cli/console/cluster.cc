#include "cli/console/cluster.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/edge/host_names.h"
#include "framework/fiber/sync.h"
#include "framework/members/lineage.h"
#include "framework/node/config/urls.h"
#include "server/admin/admin.pb.h"

namespace lockstep::console {
namespace {

// A member that hangs delays the overview by this much.
constexpr Duration kProbeTimeout = Seconds(3);

template <typename Message>
Message ParsedOrEmpty(const std::string& bytes) {
  Message message;
  return message.ParseFromString(bytes) ? message : Message();
}

std::string BareAddress(const std::string& endpoint) {
  return replica::ParseUrl(endpoint).value_or(endpoint);
}

// The message without the address, which a failed dial repeats.
std::string CauseOf(const Cluster::Node& node, const edge::GrpcResult& result) {
  const std::string address = BareAddress(node.endpoint()) + ": ";
  const size_t last = result.message.rfind(address);
  return last == std::string::npos ? result.message : result.message.substr(last + address.size());
}

absl::StatusOr<std::string> ResponseOf(Cluster::Node& node, edge::GrpcResult result) {
  if (result.ok()) return std::move(result.response);
  // etcd reports a missing login and a wrong password as INVALID_ARGUMENT.
  if (result.message == "etcdserver: user name is empty" ||
      result.message.starts_with("etcdserver: authentication failed")) {
    node.client->endpoint(0).ForgetLogin();
    return absl::UnauthenticatedError(result.message);
  }
  // Other services want an admin token, which no login supplies.
  if (result.code == edge::GrpcCode::kUnauthenticated &&
      !result.message.starts_with("etcdserver")) {
    return absl::PermissionDeniedError(result.message);
  }
  // This is how a hub refuses a method that it lacks.
  if (result.message.starts_with("the answer is HTTP status 40"))
    return absl::UnimplementedError(result.message);
  return absl::Status(static_cast<absl::StatusCode>(result.code), CauseOf(node, result));
}

// Metrics need no login, so they tell a member without a quorum from one that is down.
void ExplainTimeout(Fiber& fiber, Cluster::Node& node) {
  if (!absl::IsDeadlineExceeded(node.status.status())) return;
  const std::string metrics = node.client->GetPage(fiber, 0, "/metrics").value_or("");
  if (metrics.find("\netcd_server_has_leader 0") == std::string::npos) return;
  node.status = absl::UnavailableError("it is up but has no leader, and a login needs a quorum");
}

bool IsLocalEndpoint(const std::string& endpoint) {
  const std::string address = BareAddress(endpoint);
  return address.starts_with("unix:") || address.starts_with("0.0.0.0:") ||
         address.starts_with("[::]:") || edge::IsLoopback(address);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::Open(Fiber& fiber, server::CommandLoop& loop,
                                                       const server::ClientOptions& options) {
  if (options.endpoints.empty()) {
    return absl::FailedPreconditionError("no endpoint has a port for this keyspace");
  }
  std::unique_ptr<Cluster> cluster(new Cluster(loop, options));
  for (const std::string& endpoint : options.endpoints) {
    RETURN_IF_ERROR(cluster->AddNode(fiber, endpoint, /*is_configured=*/true));
  }
  return cluster;
}

absl::StatusOr<std::unique_ptr<Cluster>> Cluster::OpenKeyspace(Fiber& fiber,
                                                               int port_offset) const {
  std::vector<std::string> endpoints;
  for (const NodeRef& node : Candidates()) endpoints.push_back(node->endpoint());
  server::ClientOptions options = options_;
  options.endpoints = replica::ShiftPorts(endpoints, port_offset);
  return Open(fiber, loop_, options);
}

absl::Status Cluster::AddNode(Fiber& fiber, const std::string& endpoint, bool is_configured) {
  server::ClientOptions options = options_;
  options.endpoints = {endpoint};
  auto node = std::make_shared<Node>();
  node->is_configured = is_configured;
  ASSIGN_OR_RETURN(node->client, server::Client::Open(fiber, loop_, options));
  nodes_.push_back(std::move(node));
  return absl::OkStatus();
}

std::vector<Cluster::NodeRef> Cluster::Candidates() const {
  std::vector<NodeRef> candidates;
  for (const int health : {2, 1, 0}) {
    for (const NodeRef& node : nodes_) {
      if (int{node->has_leader} + int{node->status.ok()} != health) continue;
      if (node->is_configured || node->status.ok()) candidates.push_back(node);
    }
  }
  return candidates;
}

absl::StatusOr<std::string> Cluster::Try(
    Fiber& fiber, Retry retry,
    absl::FunctionRef<edge::GrpcResult(Fiber&, const NodeRef&, MonoTime)> attempt) {
  const MonoTime deadline = fiber.now() + nodes_.front()->client->command_timeout();
  const std::vector<NodeRef> candidates = Candidates();
  client::Connection all{client::Settings()};
  for (const NodeRef& node : candidates) all.Borrow(*node->client);
  auto answer = all.Try(fiber, retry, deadline, [&](Fiber& own, size_t at) {
    edge::GrpcResult result = attempt(own, candidates[at], deadline);
    result.message = CauseOf(*candidates[at], result);
    return result;
  });
  if (answer.last.code != edge::GrpcCode::kUnavailable &&
      answer.last.code != edge::GrpcCode::kDeadlineExceeded) {
    return ResponseOf(*candidates[answer.endpoint], std::move(answer.last));
  }
  const bool is_in_doubt =
      retry == Retry::kIfUnseen && answer.last.outcome != edge::GrpcOutcome::kNeverSent;
  return absl::UnavailableError(absl::StrCat(
      is_in_doubt ? "the change may or may not have been applied: " : "", answer.failures));
}

absl::StatusOr<std::string> Cluster::Call(Fiber& fiber, std::string_view method,
                                          const std::string& request, Retry retry) {
  return Try(fiber, retry, [&](Fiber& own, const NodeRef& node, MonoTime deadline) {
    return node->client->endpoint(0).Call(own, method, request, deadline);
  });
}

void Cluster::ForEachNode(Fiber& fiber, absl::FunctionRef<void(Fiber&, Node&)> work) const {
  const std::vector<NodeRef> nodes = nodes_;  // another survey may remove some
  size_t running = nodes.size();
  fiber::Event done;
  fiber::Scope scope(fiber.scheduler());
  for (const NodeRef& node : nodes) {
    scope.Spawn("console.node", [&, &one = *node](Fiber& own) {
      work(own, one);
      if (--running == 0) done.Set();
    });
  }
  done.Wait(fiber);
}

absl::StatusOr<std::string> Cluster::Node::Ask(Fiber& fiber, std::string_view method,
                                               const std::string& request) {
  return ResponseOf(*this,
                    client->endpoint(0).Call(fiber, method, request, fiber.now() + kProbeTimeout));
}

void Cluster::Probe(Fiber& fiber, Node& node) const {
  node.status = node.Ask(fiber, "/etcdserverpb.Maintenance/Status");
  const auto status = ParsedOrEmpty<adminpb::StatusResponse>(node.status.value_or(""));
  const ClusterId ours(ParsedOrEmpty<adminpb::MemberListResponse>(members_).header().cluster_id());
  const ClusterId theirs(status.header().cluster_id());
  // A joining member shows the configured id until it has the cluster's state.
  const bool is_ours = replica::IsPublicIdOf(ours, theirs) || replica::IsPublicIdOf(theirs, ours);
  if (!node.is_configured && status.has_header() && !is_ours) {
    node.status = absl::FailedPreconditionError("this address belongs to another cluster");
  }
  node.has_leader = node.status.ok() && status.leader() != 0;
}

// Credentials go to this URL. So it must not drop TLS, and a remote member's "localhost" is not
// this machine.
bool Cluster::MayDial(const std::string& url) const {
  const bool needs_tls =
      options_.has_tls() || std::ranges::any_of(options_.endpoints, replica::IsHttps);
  if (needs_tls && !replica::IsHttps(url)) return false;
  return !IsLocalEndpoint(url) || std::ranges::all_of(options_.endpoints, IsLocalEndpoint);
}

std::vector<std::string> Cluster::UrlsOfOtherMembers() const {
  std::set<uint64_t> reached;
  for (const NodeRef& node : nodes_) {
    if (!node->is_configured || !node->status.ok()) continue;
    reached.insert(ParsedOrEmpty<adminpb::StatusResponse>(*node->status).header().member_id());
  }
  std::vector<std::string> urls;
  const auto list = ParsedOrEmpty<adminpb::MemberListResponse>(members_);
  for (const adminpb::Member& member : list.members()) {
    const auto url = std::find_if(member.clienturls().begin(), member.clienturls().end(),
                                  [this](const std::string& one) { return MayDial(one); });
    if (url != member.clienturls().end() && !reached.contains(member.id())) urls.push_back(*url);
  }
  return urls;
}

bool Cluster::FollowMembers(Fiber& fiber) {
  std::vector<std::string> urls = UrlsOfOtherMembers();
  std::erase_if(nodes_, [&](const NodeRef& node) {
    return !node->is_configured && std::ranges::count(urls, node->endpoint()) == 0;
  });
  for (const NodeRef& node : nodes_) {
    std::erase_if(urls, [&](const std::string& url) {
      return BareAddress(url) == BareAddress(node->endpoint());
    });
  }
  bool has_new = false;
  for (const std::string& url : urls) has_new |= AddNode(fiber, url, /*is_configured=*/false).ok();
  return has_new;
}

void Cluster::Survey(Fiber& fiber) {
  const auto probe = [this](Fiber& own, Node& node) { Probe(own, node); };
  ForEachNode(fiber, probe);
  if (!Candidates().front()->status.ok()) return ForEachNode(fiber, &ExplainTimeout);
  auto members = Call(fiber, "/etcdserverpb.Cluster/MemberList", "", Retry::kUntilAnswer);
  if (members.ok()) members_ = *std::move(members);
  if (FollowMembers(fiber)) ForEachNode(fiber, probe);
}

}  // namespace lockstep::console
