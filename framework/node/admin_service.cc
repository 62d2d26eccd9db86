#include "framework/node/admin_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/base/varint.h"
#include "framework/edge/grpc/grpc_method.h"
#include "framework/edge/grpc/proto_writer.h"
#include "framework/node/backup/history_calls.h"
#include "framework/node/config/urls.h"
#include "framework/node/group_calls.h"
#include "framework/node/group_service.h"
#include "framework/node/holds/entry_resolution.h"
#include "framework/node/holds/held_groups.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/monitoring/top_service.h"
#include "framework/node/safety/giving_way.h"
#include "framework/node/safety/member_safety.h"
#include "framework/node/safety/restart_calls.h"
#include "framework/node/timeouts.h"
#include "framework/runtime/timeline.h"
#include "framework/telemetry/log_level.h"
#include "framework/telemetry/options.h"

namespace lockstep::replica {
namespace {

constexpr Duration kAdminTimeout = Seconds(7);
// Below the default --command-timeout, which a request over HTTP/1.1 does not carry.
constexpr Duration kCheckTimeout = Milliseconds(4500);
constexpr Duration kRehearsalTimeout = Seconds(8);

using AdminMessage = edge::ProtoWriter;

// Each request is empty or has a number in field 1.
absl::StatusOr<uint64_t> AdminArgument(std::string_view request) {
  if (request.empty()) return 0;
  if (base::TakeVarint(request) == uint64_t{1} << 3) {
    const std::optional<uint64_t> number = base::TakeVarint(request);
    if (number && request.empty()) return *number;
  }
  return absl::InvalidArgumentError("the request is malformed");
}

class AdminModule final : public Module {
 public:
  AdminModule(const ModuleHost& host, const NodeOptions& options, ClusterId cluster)
      : options_(options),
        cluster_(cluster),
        client_(host.group.client()),
        environment_(host.environment) {}

  void AddMethods(edge::GrpcRegistry& registry) override {
    if (options_.diagnose) AddDiagnose(registry);
    AddCheckMember(registry);
    AddResolveEntry(registry);
    ServeTop(registry, client_, environment_);
    Add(registry, kStatusMethod, &AdminModule::Status);
    Add(registry, kMemberListMethod, &AdminModule::ListMembers);
    Add(registry, kMoveLeaderMethod, &AdminModule::MoveLeader);
    Add(registry, kAcceptClockMethod, &AdminModule::AcceptClock);
    Add(registry, kReleaseOutboxMethod, &AdminModule::Release);
    if (options_.telemetry == nullptr || !options_.telemetry->log_level) return;
    registry.AddUnary(kLogLevelMethod,
                      telemetry::LogLevelHandler(*options_.telemetry, environment_.trace));
  }
  void GuardMethods(edge::GrpcRegistry& registry) override;
  std::unique_ptr<edge::HttpHandler> ServeHttp(edge::HttpHandler& next,
                                               edge::GrpcServer* grpc) override;

 private:
  using Method = absl::Status (AdminModule::*)(Fiber&, uint64_t argument, MonoTime deadline,
                                               AdminMessage& response) const;

  void Add(edge::GrpcRegistry& registry, const char* name, Method method) const {
    registry.AddUnary(
        name, [this, method](Fiber& fiber, const edge::GrpcRequest& request, std::string* bytes) {
          return edge::GrpcStatus::Of(Run(fiber, method, request, *bytes));
        });
  }

  void AddCheckMember(edge::GrpcRegistry& registry) const {
    registry.AddUnary(
        kCheckMemberMethod,
        [&client = client_](Fiber& fiber, const edge::GrpcRequest& request, std::string* text) {
          MemberSafety* const safety = client.local().safety;
          if (safety == nullptr)
            return edge::GrpcStatus(edge::GrpcCode::kUnavailable, "the node is not up");
          const auto risks = safety->Check(
              fiber, request.message, edge::AnswerDeadline(fiber.now(), request, kCheckTimeout));
          if (risks.ok()) *text = Summarize(*risks);
          return edge::GrpcStatus::Of(risks.status());
        });
  }

  void AddResolveEntry(edge::GrpcRegistry& registry) const {
    registry.AddUnary(kResolveEntryMethod, [this](Fiber& fiber, const edge::GrpcRequest& request,
                                                  std::string* text) {
      const MonoTime deadline = edge::AnswerDeadline(fiber.now(), request, kCheckTimeout);
      return Respond(ResolveEntry(fiber, client_, environment_,
                                  {request.message.data(), request.message.size()}, deadline),
                     text);
    });
  }

  void AddDiagnose(edge::GrpcRegistry& registry) const {
    registry.AddUnary(kDiagnoseMethod, [this](Fiber& fiber, const edge::GrpcRequest& request,
                                              std::string* json) {
      // An examination waits for timeouts by design, and must not report itself as slow.
      const runtime::StageTimer waiting(fiber, runtime::Stage::kWait);
      const auto& examine = GroupModules::OfNode(client_).examine_cluster;
      const bool is_of_cluster = examine && request.message == kExamineCluster;
      if (request.message == kRehearseRestart) {
        // The report has the result.
        AskToRehearse(fiber, client_.node_calls(), environment_.node,
                      edge::AnswerDeadline(fiber.now(), request, kRehearsalTimeout));
      } else if (!request.message.empty() && !is_of_cluster) {
        return edge::GrpcStatus(edge::GrpcCode::kInvalidArgument,
                                "the request must be empty or 'cluster' or 'restart'");
      }
      const auto answer = is_of_cluster ? examine(fiber)
                                        : options_.diagnose(fiber, client_, environment_, options_);
      *json = answer.value_or("");
      return edge::GrpcStatus::Of(answer.status());
    });
  }

  absl::Status Run(Fiber& fiber, Method method, const edge::GrpcRequest& request,
                   std::string& bytes) const {
    ASSIGN_OR_RETURN(const uint64_t argument,
                     AdminArgument({request.message.data(), request.message.size()}));
    const MonoTime deadline = edge::AnswerDeadline(fiber.now(), request, kAdminTimeout);
    AdminMessage response;
    RETURN_IF_ERROR((this->*method)(fiber, argument, deadline, response));
    AdminMessage header;
    header.Number(1, client_.PublicCluster(cluster_).value());
    header.Number(2, environment_.node.value());
    header.Number(4, client_.Term(fiber, deadline).value_or(raft::Term()).value());
    header.Text(100, options_.backup.service.empty() ? kUnnamedService : options_.backup.service);
    response.Nested(1, header.bytes());
    bytes = response.bytes();
    return absl::OkStatus();
  }

  // Between its first election and its founding, a new cluster would report the oldest versions.
  void AwaitFoundingIfLed(Fiber& fiber, MonoTime deadline) const {
    constexpr Duration kWaitMax = Seconds(2);
    if (client_.group() != options_.group || !options_.members.contains(environment_.node)) return;
    const MonoTime until = fiber.now() + std::min(kWaitMax, (deadline - fiber.now()) / 2);
    const auto await = [until](Fiber& own, Replica& replica) {
      const bool may_be_founding = !replica.is_hosted() && replica.leader() != NodeId(0) &&
                                   replica.raft().snapshot().index == raft::Index(0);
      return may_be_founding ? replica.AwaitFounding(own, until) : absl::OkStatus();
    };
    client_.Ask(fiber, until, await).IgnoreError();
  }

  // Needs no leader.
  absl::Status Status(Fiber& fiber, uint64_t, MonoTime deadline, AdminMessage& response) const {
    AwaitFoundingIfLed(fiber, deadline);
    ASSIGN_OR_RETURN(const ReplicaStatus status, client_.Status(fiber, deadline));
    response.Text(2, absl::StrCat(status.highest_machine_version));
    response.Number(3, client_.StoreBytes(fiber, deadline).value_or(0));
    response.Number(4, status.leader.value());
    response.Number(5, status.last_index.value());
    response.Number(6, status.term.value());
    response.Number(7, status.applied.value());
    for (const std::string& error : Errors(fiber, status)) response.Text(8, error);
    response.Number(9, client_.StoreLiveBytes(fiber, deadline).value_or(0));
    response.Number(10, std::ranges::count(status.configuration.learners, environment_.node));
    response.Number(100, status.agreed_version);
    response.Number(101, status.machine_version);
    response.Number(102, status.highest_machine_version);
    if (status.divergence) response.Number(103, status.divergence->index.value());
    if (options_.log.cipher != nullptr) response.Number(104, 1);
    return absl::OkStatus();
  }

  std::vector<std::string> Errors(Fiber& fiber, const ReplicaStatus& status) const {
    StorageCounts storage;
    if (const auto shards = client_.Storage(fiber, fiber.now() + kLocalTimeout); shards.ok()) {
      for (const StorageCounts& shard : *shards) storage.Add(shard);
    }
    std::vector<std::string> errors = DescribeTrouble(storage);
    if (status.divergence) errors.push_back(status.divergence->message);
    for (const HeldEntry& held : HeldEntriesOf(client_))
      errors.emplace_back(HeldError(held.entry).message());
    if (status.awaits_state) errors.emplace_back("this member is fetching the leader's state");
    if (status.abstains) errors.emplace_back("this member lost log entries and cannot vote yet");
    if (status.no_space) errors.emplace_back("this member's disk is full");
    for (const std::string& alarm : GroupModules::OfNode(client_).Alarms(fiber)) {
      errors.push_back("alarm:" + alarm);
    }
    return errors;
  }

  absl::Status ListMembers(Fiber& fiber, uint64_t is_linearizable, MonoTime deadline,
                           AdminMessage& response) const {
    if (is_linearizable != 0) RETURN_IF_ERROR(CatchUpWithOwnSide(fiber, client_, deadline));
    ASSIGN_OR_RETURN(const auto list, client_.Members(fiber, deadline));
    for (const Member& member : list->members) {
      AdminMessage one;
      one.Number(1, member.id.value());
      one.Text(2, member.name);
      for (const runtime::Address& address : member.peers) {
        one.Text(3, UrlOf(options_.peer_tls ? kHttps : kHttp, address));
      }
      for (const std::string& url : member.client_urls) one.Text(4, url);
      one.Number(5, member.is_learner);
      response.Nested(2, one.bytes());
    }
    return absl::OkStatus();
  }

  absl::Status Release(Fiber& fiber, uint64_t, MonoTime deadline, AdminMessage&) const {
    return ReleaseOutbox(fiber, client_, deadline);
  }

  absl::Status MoveLeader(Fiber& fiber, uint64_t target, MonoTime deadline, AdminMessage&) const {
    return client_.TransferLeadership(fiber, NodeId(target), deadline);
  }

  absl::Status AcceptClock(Fiber& fiber, uint64_t, MonoTime deadline, AdminMessage&) const {
    return client_.AcceptClock(fiber, deadline);
  }

  const NodeOptions& options_;
  const ClusterId cluster_;
  GroupClient& client_;
  runtime::Environment& environment_;
};

// Serves the admin methods over HTTP/1.1, and passes every other request to the service.
class AdminHttpHandler final : public edge::HttpHandler, private edge::ResponseRoom {
 public:
  AdminHttpHandler(const BackupOptions& options, edge::GrpcRegistry methods,
                   edge::HttpHandler& service)
      : options_(options), methods_(std::move(methods)), service_(service) {}

  edge::HttpResponse Handle(Fiber& fiber, const edge::HttpRequest& request) override {
    if (request.method != "POST" || !IsUnaryAdminMethod(request.target) ||
        methods_.Find(request.target) == nullptr) {
      return service_.Handle(fiber, request);
    }
    edge::HttpResponse response;
    edge::GrpcStatus status(edge::GrpcCode::kUnauthenticated,
                            "the admin token is missing or wrong: pass --token-file");
    if (auto refusal = options_.authorize_http(fiber, request)) {
      response = *std::move(refusal);
    } else {
      status = Call(fiber, request, response.body);
      response.headers.Add("Content-Type", "application/octet-stream");
    }
    if (!status.ok()) response.body = status.message;
    response.headers.Add("grpc-status", std::string(edge::GrpcCodeDigits(status.code)));
    return response;
  }

  edge::HttpResponse Refuse(const edge::HttpRefusal& refusal) override {
    return service_.Refuse(refusal);
  }

 private:
  edge::GrpcStatus Call(Fiber& fiber, const edge::HttpRequest& request, std::string& response) {
    edge::Metadata metadata;
    for (const auto& [name, value] : request.headers.all()) metadata.Add(name, value);
    const edge::GrpcRequest call{request.target, request.body, metadata,
                                 kNoDeadline,    request.peer, *this};
    return methods_.Find(request.target)->unary(fiber, call, &response);
  }

  // All responses are small.
  bool Reserve(Fiber&, size_t) override { return true; }
  edge::GrpcStatus Busy() const override { return {}; }

  const BackupOptions& options_;
  const edge::GrpcRegistry methods_;
  edge::HttpHandler& service_;
};

// A client that may change the members can already list them and unseat the leader. But a service
// that guards methods one by one may not know these.
void AdminModule::GuardMethods(edge::GrpcRegistry& registry) {
  if (!registry.Find(kChangeMembersMethod)->is_guarded) return;
  for (const char* const method :
       {kStatusMethod, kDiagnoseMethod, kMemberListMethod, kMoveLeaderMethod, kLogLevelMethod,
        kAcceptClockMethod, kReleaseOutboxMethod, kCheckMemberMethod, kTopMethod, kInspectMethod,
        kResolveMessageMethod, kPlaceMethod, kResolveEntryMethod}) {
    if (registry.Find(method) == nullptr || registry.Find(method)->is_guarded) continue;
    registry.AddGuard(method, [method](Fiber&, const edge::GrpcRequest&) {
      return edge::GrpcStatus(
          edge::GrpcCode::kPermissionDenied,
          absl::StrCat(method, " is off until the service adds a guard for it"));
    });
  }
}

std::unique_ptr<edge::HttpHandler> AdminModule::ServeHttp(edge::HttpHandler& next,
                                                          edge::GrpcServer* grpc) {
  if (grpc != nullptr || !options_.backup.authorize_http) return nullptr;
  edge::GrpcRegistry methods;
  AddGroupService(methods, client_, environment_.random);
  AddMethods(methods);
  return std::make_unique<AdminHttpHandler>(options_.backup, std::move(methods), next);
}

}  // namespace

bool IsUnaryAdminMethod(std::string_view method) {
  return std::ranges::any_of(kUnaryAdminMethods, [&](const char* one) { return method == one; });
}

void StartAdminModule(const ModuleHost& host, const NodeOptions& options, ClusterId cluster) {
  host.Start<AdminModule>(options, cluster);
}

}  // namespace lockstep::replica
