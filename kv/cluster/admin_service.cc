#include "kv/cluster/admin_service.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "framework/backups/schedule.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_method.h"
#include "kv/cluster/cluster_status.h"
#include "kv/cluster/config.h"
#include "kv/cluster/keyspace_auth.h"
#include "kv/cluster/placement/layout_service.h"
#include "kv/cluster/proto/admin.pb.h"

namespace lockstep::system {
namespace {

constexpr Duration kNewGroupPatience = Seconds(3);
constexpr Duration kNewGroupPause = Milliseconds(20);

absl::Status CheckBounds(const std::vector<std::string>& bounds) {
  if (bounds.size() < 2 || bounds.size() > kPartitionsMax + 1) {
    return absl::InvalidArgumentError(absl::StrCat("a cluster has from 1 to ", kPartitionsMax,
                                                   " partitions: give fewer keys to split at"));
  }
  for (size_t i = 0; i < bounds.size(); ++i) {
    if (bounds[i].size() > kBoundBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat("the bound ", ranges::Shown(bounds[i]),
                                                     " has more than ", kBoundBytesMax,
                                                     " bytes: a beginning of it will do"));
    }
    const bool is_open_end = i + 1 == bounds.size() && bounds[i].empty();
    if (i == 0 || is_open_end || bounds[i - 1] < bounds[i]) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("the bound ", ranges::Shown(bounds[i]), " does not come after ",
                     ranges::Shown(bounds[i - 1]), ": give them in the order of their bytes"));
  }
  return absl::OkStatus();
}

}  // namespace

void AdminService::Register(edge::GrpcRegistry& registry) {
  using admin::v1::Empty;
  const std::string service = "/lockstep.admin.v1.Admin/";
  const auto until = [this](Fiber& fiber, const edge::GrpcRequest& call) {
    return edge::AnswerDeadline(fiber.now(), call, parts_.request_timeout);
  };
  edge::AddMethod<Empty, Empty>(
      registry, service + "Init", [this, until](Fiber& fiber, const auto& call, auto&, auto&) {
        RETURN_IF_ERROR(parts_.follower.Found(fiber, until(fiber, call)));
        return parts_.follower.Refresh(fiber, until(fiber, call)).status();
      });
  edge::AddMethod<admin::v1::CreateKeyspaceRequest, Empty>(
      registry, service + "CreateKeyspace",
      [this, until](Fiber& fiber, const auto& call, auto& request, auto&) {
        return CreateKeyspace(fiber, request, until(fiber, call));
      });
  edge::AddMethod<admin::v1::CreateKeyspaceRequest, Empty>(
      registry, service + "CreateClosedKeyspace",
      [this, until](Fiber& fiber, const auto& call, auto& request, auto&) {
        return CreateClosedKeyspace(fiber, request, until(fiber, call));
      });
  edge::AddMethod<admin::v1::CreatePartitionsRequest, Empty>(
      registry, service + "CreatePartitions",
      [this, until](Fiber& fiber, const auto& call, auto& request, auto&) {
        return CreatePartitions(fiber, {request.bounds().begin(), request.bounds().end()},
                                until(fiber, call));
      });
  edge::AddMethod<admin::v1::SetConfigRequest, Empty>(
      registry, service + "SetConfig",
      [this, until](Fiber& fiber, const auto& call, auto& request, auto&) {
        return SetConfig(fiber, request.name(), request.value(), until(fiber, call));
      });
  edge::AddMethod<admin::v1::ListRequest, admin::v1::ListResponse>(
      registry, service + "List",
      [this, until](Fiber& fiber, const auto& call, auto& request, auto& response) {
        return List(fiber, request.prefix(), until(fiber, call), response);
      });
  edge::AddMethod<Empty, admin::v1::StatusResponse>(
      registry, service + "Status", [this](Fiber& fiber, const auto&, auto&, auto& response) {
        response.set_cluster(parts_.follower.system().PublicCluster(parts_.cluster).value());
        return FillClusterStatus(fiber, parts_.follower, parts_.ports, parts_.partitions, response);
      });
}

void AdminService::AwaitLeaders(Fiber& fiber, MonoTime deadline) {
  const MonoTime until = std::min(deadline, fiber.now() + kNewGroupPatience);
  const std::vector<replica::HostedGroup> groups = parts_.follower.catalog().groups;
  for (const replica::HostedGroup& group : groups) {
    if (!parts_.partitions.router().IsLocal(group.group)) continue;
    replica::GroupClient client = parts_.follower.main().Of(group.group);
    while (!client.AwaitLeader(fiber, until)) {
      if (fiber.now() + kNewGroupPause >= until) return;
      fiber.SleepFor(kNewGroupPause);
    }
  }
}

void AdminService::WarnOfOpenPort(Fiber& fiber, const std::string& keyspace, const char* advice) {
  const auto facts = ReadAuthFacts(fiber, parts_.follower.main());
  if (parts_.trace == nullptr || !facts.ok() || !facts->is_on) return;
  parts_.trace->Emit(runtime::TraceLevel::kWarning, "keyspace.without_auth",
                     {{"keyspace", keyspace}, {"advice", advice}});
}

absl::Status AdminService::CreateKeyspace(Fiber& fiber,
                                          const admin::v1::CreateKeyspaceRequest& request,
                                          MonoTime deadline) {
  RETURN_IF_ERROR(AddToCatalog(fiber, request, /*has_port=*/true, deadline));
  WarnOfOpenPort(fiber, request.name(), "it is open to everyone: run auth enable on its port");
  return absl::OkStatus();
}

absl::Status AdminService::CreateClosedKeyspace(Fiber& fiber,
                                                const admin::v1::CreateKeyspaceRequest& request,
                                                MonoTime deadline) {
  const std::string& name = request.name();
  replica::GroupClient& main = parts_.follower.main();
  ASSIGN_OR_RETURN(const kv::PasswordFacts root, ReadRootPassword(fiber, main));
  if (!root.is_known) {
    return absl::FailedPreconditionError(
        "a closed keyspace copies the user root from main, which has none: run user add root");
  }
  RETURN_IF_ERROR(AddToCatalog(fiber, request, /*has_port=*/false, deadline));
  replica::GroupClient keyspace = main.Of(parts_.follower.catalog().keyspaces.at(name));
  const absl::StatusOr<uint64_t> revision = EnableAuth(fiber, keyspace, root, deadline);
  if (!revision.ok()) {
    return absl::UnavailableError(absl::StrCat("the keyspace ", name, " has no port (",
                                               revision.status().message(), "), and ",
                                               kUnfinishedKeyspace));
  }
  ASSIGN_OR_RETURN(const auto members, main.Members(fiber, deadline));
  const auto plan = [&](const Catalog& catalog, const std::vector<NodeId>&, SystemChange& change) {
    change.puts.emplace_back(kConfigPrefix + ClosedAtSetting(name), absl::StrCat(*revision));
    change.puts.emplace_back(kConfigPrefix + PortOffsetSetting(name),
                             absl::StrCat(request.port_offset()));
    return CheckSetting(catalog, *members, parts_.transaction_lifetime, PortOffsetSetting(name),
                        request.port_offset());
  };
  return parts_.follower.Change(fiber, deadline, plan);
}

absl::Status AdminService::AddToCatalog(Fiber& fiber,
                                        const admin::v1::CreateKeyspaceRequest& request,
                                        bool has_port, MonoTime deadline) {
  const std::string& name = request.name();
  RETURN_IF_ERROR(CheckKeyspaceName(name));
  ASSIGN_OR_RETURN(const auto members, parts_.follower.main().Members(fiber, deadline));
  const auto plan = [&](Catalog catalog, const std::vector<NodeId>& voters, SystemChange& change) {
    const GroupId group = catalog.NextGroup();
    const bool resumes = !has_port && IsUnfinished(catalog, name);
    if (!resumes && !catalog.keyspaces.emplace(name, group).second)
      return absl::AlreadyExistsError("the keyspace " + name + " exists");
    // The system keyspace is one of them.
    if (catalog.keyspaces.size() > kKeyspacesMax + 1) {
      return absl::FailedPreconditionError(
          absl::StrCat("the cluster has ", kKeyspacesMax, " keyspaces, which is the limit"));
    }
    RETURN_IF_ERROR(CheckSetting(catalog, *members, parts_.transaction_lifetime,
                                 PortOffsetSetting(name), request.port_offset()));
    if (!resumes) AddKeyspace(group, voters, name, change);
    change.puts.emplace_back(kConfigPrefix + PortOffsetSetting(name),
                             absl::StrCat(has_port ? request.port_offset() : 0));
    change.puts.emplace_back(kConfigPrefix + QuotaSetting(name),
                             absl::StrCat(request.quota_bytes()));
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(parts_.follower.Change(fiber, deadline, plan));
  AwaitLeaders(fiber, deadline);
  return absl::OkStatus();
}

absl::Status AdminService::CreatePartitions(Fiber& fiber, const std::vector<std::string>& bounds,
                                            MonoTime deadline) {
  RETURN_IF_ERROR(CheckBounds(bounds));
  // Until an upgrade is finished, partitions stay on every member.
  const bool sets_factor =
      parts_.sets_first_factor && AwaitCanPlace(fiber, parts_.follower, deadline).ok();
  const auto plan = [&](const Catalog& catalog, const std::vector<NodeId>& voters,
                        SystemChange& change) {
    // An application may have used the keyspace before its operator came to cut it.
    if (catalog.partitions.size() == 1 && catalog.automatic.size() == 1 &&
        catalog.layout.split_keys.empty() && bounds.front().empty() && bounds.back().empty()) {
      return AddSplitKeys(catalog, {bounds.begin() + 1, bounds.end() - 1}, change);
    }
    if (!catalog.partitions.empty()) {
      return absl::AlreadyExistsError(
          absl::StrCat("the cluster has ", catalog.partitions.size(),
                       " partitions: see lockstep admin partitions list, and change their bounds "
                       "with split and merge"));
    }
    if (sets_factor) SetFirstReplicationFactor(catalog, change);
    for (size_t i = 0; i + 1 < bounds.size(); ++i) {
      AddPartition(catalog.NextGroup() + i, voters,
                   {{bounds[i], bounds[i + 1]}, 1, parts_.transaction_lifetime}, change);
      SetRange({catalog.NextGroup() + i, {bounds[i], bounds[i + 1]}}, /*is_automatic=*/false,
               change);
    }
    return absl::OkStatus();
  };
  RETURN_IF_ERROR(parts_.follower.Change(fiber, deadline, plan));
  AwaitLeaders(fiber, deadline);
  return absl::OkStatus();
}

absl::Status AdminService::SetConfig(Fiber& fiber, const std::string& name,
                                     const std::string& value, MonoTime deadline) {
  if (absl::string_view rest = name; absl::ConsumePrefix(&rest, "backups/")) {
    return SetBackupSchedule(fiber, std::string(rest), value, deadline);
  }
  const std::optional<int64_t> number = ranges::ParseNumber(value);
  if (!number)
    return absl::InvalidArgumentError(ranges::Shown(value) +
                                      " is no whole number, which every setting is");
  if (name == kReplicationFactor.name)
    RETURN_IF_ERROR(AwaitCanPlace(fiber, parts_.follower, deadline));
  ASSIGN_OR_RETURN(const auto members, parts_.follower.main().Members(fiber, deadline));
  const auto plan = [&](const Catalog& catalog, const std::vector<NodeId>&, SystemChange& change) {
    for (const auto& [keyspace, group] : catalog.keyspaces) {
      if (name != PortOffsetSetting(keyspace) || !IsUnfinished(catalog, keyspace)) continue;
      return absl::FailedPreconditionError(absl::StrCat(keyspace, ": ", kUnfinishedKeyspace));
    }
    change.puts.emplace_back(kConfigPrefix + name, absl::StrCat(*number));
    return CheckSetting(catalog, *members, parts_.transaction_lifetime, name, *number);
  };
  RETURN_IF_ERROR(parts_.follower.Change(fiber, deadline, plan));
  if (name == PortOffsetSetting(kSystemKeyspace) && *number != 0) {
    WarnOfOpenPort(fiber, kSystemKeyspace, "everyone can read it: port offset 0 closes it");
  }
  return absl::OkStatus();
}

absl::Status AdminService::SetBackupSchedule(Fiber& fiber, const std::string& name,
                                             const std::string& settings, MonoTime deadline) {
  if (parts_.backups == nullptr)
    return absl::FailedPreconditionError("this program runs no backup schedules");
  const bool removes = settings == "off";
  const auto plan = [&](const Catalog& catalog, const std::vector<NodeId>&, SystemChange& change) {
    const bool exists = catalog.backup_schedules.contains(name);
    if (removes) {
      change.deletes.push_back(kBackupSchedulesPrefix + name);
      if (exists) return absl::OkStatus();
      return absl::NotFoundError(absl::StrCat("the cluster stores no schedule ",
                                              ranges::Shown(name),
                                              ": see lockstep backup schedule list"));
    }
    change.puts.emplace_back(kBackupSchedulesPrefix + name, settings);
    if (exists || catalog.backup_schedules.size() < kBackupSchedulesMax) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat("the cluster has ", kBackupSchedulesMax,
                                                      " backup schedules, which is the limit"));
  };
  // A request that cannot succeed must not start the system group.
  RETURN_IF_ERROR(removes ? parts_.follower.Refresh(fiber, deadline).status()
                          : parts_.backups->Check(name, settings));
  const auto check_upgrade = [deadline](Fiber& serving, replica::Replica& replica) -> absl::Status {
    RETURN_IF_ERROR(replica.CatchUp(serving, deadline));
    return backups::CheckMayArchiveLog(replica.agreed_version());
  };
  if (settings.contains("archive="))
    RETURN_IF_ERROR(parts_.follower.main().Ask(fiber, deadline, check_upgrade));
  return parts_.follower.Change(fiber, deadline, plan);
}

absl::Status AdminService::List(Fiber& fiber, const std::string& prefix, MonoTime deadline,
                                admin::v1::ListResponse& response) {
  const absl::StatusOr<std::vector<SystemRow>> rows = parts_.follower.Refresh(fiber, deadline);
  if (absl::IsNotFound(rows.status())) {
    return absl::FailedPreconditionError(
        "the cluster has no system group yet: start it with lockstep admin init");
  }
  RETURN_IF_ERROR(rows.status());
  for (const SystemRow& row : *rows) {
    if (!row.key.starts_with(prefix)) continue;
    admin::v1::ListResponse::Row& out = *response.add_rows();
    out.set_key(row.key);
    out.set_value(row.value);
  }
  return absl::OkStatus();
}

}  // namespace lockstep::system
