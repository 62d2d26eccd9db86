// SendOddRequests, DamageTills and RestoreTills of till_cluster.h.
#include "absl/strings/match.h"
#include "framework/calls/routes.h"
#include "framework/calls/slot_group.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/peers/node_methods.h"
#include "framework/recovery/combined_backup.h"
#include "framework/recovery/offline_backup.h"
#include "framework/recovery/restored_groups.h"
#include "framework/service/channels.h"
#include "framework/service/function_samples.h"
#include "framework/service/method_guard.h"
#include "framework/service/method_records.h"
#include "framework/service/service_format.h"
#include "framework/store/memory_store.h"
#include "lockstep/client.h"
#include "sim/cluster/recovery_drill.h"
#include "workloads/replication/failing_store.h"
#include "workloads/replication/restore_attempt.h"
#include "workloads/services/till_cluster.h"

namespace lockstep::services {
namespace {

template <typename T>
absl::Status HasCodeOf(Judge& judge, const char* what, const absl::StatusOr<T>& answer,
                       absl::StatusCode code) {
  return judge.HasCode(absl::StrCat("answer to ", what), answer.status(), code);
}

// A struct is stored like a list of its fields, and the first of this one is the slot.
std::string EmptyCallFor(uint32_t slot) { return service::Encoded(std::vector<uint32_t>{slot}); }

absl::Status KnockAtHttpPort(Fiber& fiber, TillCluster& cluster) {
  edge::HttpClient http(cluster.environment().network, cluster.members.front().address());
  const MonoTime deadline = fiber.now() + kApiTimeout;
  for (const bool is_own : {true, false}) {
    edge::HttpRequest listen{"GET", "/nothing", {}, ""};
    listen.headers.Add("Host", is_own ? "own.example" : "rebound.example");
    listen.headers.Add("Accept", "text/event-stream");
    ASSIGN_OR_RETURN(const edge::HttpResponse response, http.Send(fiber, listen, deadline));
    const int refusal = cluster.lists_hosts ? 421 : 403;
    RETURN_IF_ERROR(cluster.Same("answer to a listener", response.status, is_own ? 404 : refusal));
  }
  ASSIGN_OR_RETURN(const edge::HttpResponse response,
                   http.Send(fiber, {"POST", "/metrics/all.txt", {}, ""}, deadline));
  return cluster.Same("answer to a POST of a page", response.status, 405);
}

// Several polls end without a message.
absl::Status AwaitNews(Fiber& fiber, TillCluster& cluster) {
  const TillNews seen{static_cast<int32_t>(cluster.coins[0])};
  absl::Status added;
  fiber::Event done;
  fiber::Scope writer(fiber.scheduler());
  writer.Spawn("client", [&](Fiber& own) {
    own.SleepFor(Milliseconds(350));
    added = cluster.AddCoinTo(own, 0);
    done.Set();
  });
  Client client(cluster.environment(),
                {.endpoints = {cluster.members.front().address()}, .discovers_members = false});
  TillNews next;
  RETURN_IF_ERROR(client.Subscribe(fiber, kTillNews, seen, [&](const TillNews& news) {
    next = news;
    return false;
  }));
  done.Wait(fiber);
  RETURN_IF_ERROR(added);
  return cluster.Same("message after a silence", next.cursor, seen.cursor + 1);
}

absl::Status CallAsOddMember(Fiber& fiber, TillCluster& cluster, service::ServiceGroups& groups) {
  using enum absl::StatusCode;
  using Verb = service::GroupCall::Verb;
  const MonoTime deadline = fiber.now() + kApiTimeout;
  RETURN_IF_ERROR(HasCodeOf(cluster, "a later release's call",
                            groups.main().Run(fiber, {static_cast<Verb>(99)}, deadline),
                            kUnimplemented));
  const service::GroupCall add{.verb = Verb::kPropose,
                               .bytes = AddCoin(0, groups.slots()).bytes,
                               .key = replica::CallKey{"inside"}};
  ++cluster.coins[0];
  for (int left = 2; left > 0; --left) {
    ASSIGN_OR_RETURN(const std::string result, groups.main().Run(fiber, add, deadline));
    RETURN_IF_ERROR(cluster.Same("coins after a member's command with a key",
                                 Request<uint64_t>::Decode(result).value_or(0), cluster.coins[0]));
  }
  if (groups.slots() == 0) return absl::OkStatus();

  runtime::Environment& environment = groups.environment();
  for (const std::string& request :
       {std::string("\xff"), EmptyCallFor(0), EmptyCallFor(groups.slots() + 1)}) {
    const auto answer = groups.main().client().node_calls().Call(
        fiber, environment.node, replica::kSlotCallMethod, request, deadline);
    RETURN_IF_ERROR(HasCodeOf(cluster, "a malformed call for a slot", answer, kInternal));
  }
  const service::SlotMap larger{1, 1, std::vector<service::SlotPlace>(groups.slots() + 1)};
  for (const replica::HostedGroup& group :
       {larger.HostedGroupOf(groups.slots() + 1), replica::HostedGroup{GroupId(7), {}, "other"}}) {
    RETURN_IF_ERROR(HasCodeOf(cluster, "a group of another program",
                              cluster.members.front().options.describe_hosted(group, environment),
                              kFailedPrecondition));
  }
  return absl::OkStatus();
}

// A member that meets them later refuses the method, and adds none of its own records.
absl::Status PlantOtherRecords(Fiber& fiber, TillCluster& cluster, service::ServiceGroups& groups) {
  const MonoTime deadline = fiber.now() + kApiTimeout;
  const std::vector<service::MethodRecord> changes = {
      {"add", service::Encoded(service::FunctionRecord{99})}, {"read", ""}};
  RETURN_IF_ERROR(groups.main()
                      .Propose(fiber, service::kStartCommand, service::Encoded(changes), deadline)
                      .status());
  service::MethodGuard guard(groups);
  fiber::Scope work(fiber.scheduler());
  guard.Spawn(work);
  RETURN_IF_ERROR(cluster.HasCode("verdict on a method with another key function",
                                  guard.Check(fiber, "add", deadline),
                                  absl::StatusCode::kFailedPrecondition));
  ASSIGN_OR_RETURN(const std::string bytes,
                   groups.main().Query(fiber, service::kRoutingQuery, "", deadline));
  const auto records = service::Decoded<service::MethodRecords>(bytes).records;
  return Require(std::ranges::count(records, "read", &service::MethodRecord::method) == 0,
                 "a program that differs adds to the records");
}

absl::Status ChangeRows(Fiber& fiber, machine::GroupStore& store,
                        absl::FunctionRef<void(machine::StoreTransaction&)> change) {
  auto transaction = store.Begin();
  change(*transaction);
  return store.Commit(fiber, std::move(transaction));
}

// Takes the place of the service's hook in one restore, and calls that many times.
class RestoreProbe final {
 public:
  RestoreProbe(TillCluster& cluster, const replica::NodeOptions& options)
      : cluster_(cluster), finish_(options.backup.finish_restore) {}

  absl::Status Run(Fiber& fiber, replica::RestoredGroups& groups) {
    RETURN_IF_ERROR(MendWithFailures(fiber, groups));
    // A slot from an online backup names no member. One that has moved away names the wrong one.
    for (const std::string& copies : {std::string(), base::BigEndian64(9)}) {
      RETURN_IF_ERROR(ChangeRows(fiber, groups.Rows(first_slot_), [&](auto& rows) {
        rows.Put(machine::Column::kSystem, replica::kCopiesKey, copies);
      }));
      RETURN_IF_ERROR(Expect(finish_(fiber, groups), copies.empty() ? "OK" : "are missing: 1."));
    }
    return Expect(FinishWithoutMap(fiber, groups), "the map of the slots is missing");
  }

  absl::Status FinishWithoutMap(Fiber& fiber, replica::RestoredGroups& groups) const {
    RETURN_IF_ERROR(ChangeRows(fiber, groups.Rows(GroupId(1)), [](auto& rows) {
      rows.Delete(machine::Column::kIndex, service::kSlotMapKey);
    }));
    return finish_(fiber, groups);
  }

  static absl::Status Expect(const absl::Status& verdict, const char* words) {
    return Require(absl::StrContains(verdict.ToString(), words),
                   absl::StrCat("a restore does not say '", words, "': ", verdict.ToString()));
  }

  replication::Countdown calls;
  std::string told;

 private:
  absl::Status MendWithFailures(Fiber& fiber, replica::RestoredGroups& groups) {
    const bool has_arrived = cluster_.dice.OneIn(2);
    RETURN_IF_ERROR(ChangeRows(fiber, groups.Rows(first_slot_), [](auto& rows) {
      rows.Put(machine::Column::kSystem, machine::kMachineVersionKey, "4");
    }));
    for (int64_t good = 0;; ++good) {
      // One end of the channel from the main group to slot 1 is ahead.
      const auto count = static_cast<uint64_t>(1000 + good);
      const auto skip = [&](machine::StoreTransaction& store) {
        service::Rows rows(fiber, store);
        has_arrived ? service::SkipReceivedTo(rows, 0, count) : service::SkipSentTo(rows, 1, count);
        rows.WriteTo(store);
      };
      RETURN_IF_ERROR(ChangeRows(fiber, groups.Rows(has_arrived ? first_slot_ : GroupId(1)), skip));
      told.clear();
      calls.good_calls = good;
      const absl::Status finished = finish_(fiber, groups);
      if (!std::exchange(calls, {}).has_failed()) {
        RETURN_IF_ERROR(finished);
        break;
      }
      RETURN_IF_ERROR(Expect(finished, "injected"));
    }
    return Require(absl::StrContains(told, has_arrived ? "have arrived" : "arrival is missing") &&
                       absl::StrContains(told, "slot 1 is at version 4"),
                   "wrong report of a restore: " + told);
  }

  TillCluster& cluster_;
  const GroupId first_slot_ = service::GroupOfSlot(1);
  const std::function<absl::Status(Fiber&, replica::RestoredGroups&)> finish_;
};

absl::Status RestoreWithProbe(Fiber& fiber, TillCluster& cluster, runtime::Environment& environment,
                              const std::string& bytes) {
  replica::NodeOptions options = cluster.members.front().options;
  RestoreProbe probe(cluster, options);
  absl::Status verdict = absl::InternalError("a restore does not call the service");
  // The probe leaves nothing that could start.
  const auto end_with = [&](absl::Status status) {
    verdict = std::move(status);
    return absl::CancelledError("probed");
  };
  if (cluster.slots() == 1 && cluster.dice.OneIn(2)) {
    // As if the slots had not been created yet.
    options.backup.finish_restore = [&](Fiber& own, replica::RestoredGroups& groups) {
      return end_with(probe.FinishWithoutMap(own, groups));
    };
    const replication::RestoreAttempt attempt{environment, options, bytes};
    RETURN_IF_ERROR(
        RestoreProbe::Expect(attempt.Run(fiber, service::GroupOfSlot(1)).status(), "probed"));
    return verdict;
  }

  options.backup.finish_restore = [&](Fiber& own, replica::RestoredGroups& groups) {
    return end_with(probe.Run(own, groups));
  };
  replica::ShardStores stores;
  stores.stores.push_back(
      replication::WithFailure(std::make_unique<store::MemoryStore>(), probe.calls));
  const replica::RecoveryReport report = [&](const std::string& text) { probe.told += text; };
  ASSIGN_OR_RETURN(replica::BackupReader backup, sim::OpenBackupBytes(fiber, bytes));
  const auto restored = replica::RestoredGroups::Restore(
      fiber,
      {environment, options, stores, backup, ClusterId(9), backup.manifest().members, report});
  RETURN_IF_ERROR(RestoreProbe::Expect(restored.status(), "probed"));
  return verdict;
}

}  // namespace

absl::Status SendOddRequests(Fiber& fiber, TillCluster& cluster) {
  TillCluster::Member& member = cluster.members.front();
  RETURN_IF_ERROR(KnockAtHttpPort(fiber, cluster));
  RETURN_IF_ERROR(AwaitNews(fiber, cluster));
  edge::Metadata misdirected;
  misdirected.Add(service::kMemberHeader, "9");
  RETURN_IF_ERROR(
      cluster.HasCode("answer to a call for another member",
                      cluster.Send(fiber, member, service::kRoutesMethod, "", misdirected).status(),
                      absl::StatusCode::kUnavailable));
  RETURN_IF_ERROR(cluster.HasCode(
      "answer to a large request for a module's method",
      cluster.Send(fiber, member, "/tills.Extra/Ping", std::string(10'001, 'x')).status(),
      absl::StatusCode::kInvalidArgument));
  return cluster.Inside(fiber, member, [&](Fiber& own, service::ServiceGroups& groups) {
    return CallAsOddMember(own, cluster, groups);
  });
}

absl::Status DamageTills(Fiber& fiber, TillCluster& cluster) {
  TillCluster::Member& member = cluster.members.front();
  if (cluster.slots() > 0) {
    RETURN_IF_ERROR(cluster.Inside(fiber, member, [&](Fiber& own, service::ServiceGroups& groups) {
      return PlantOtherRecords(own, cluster, groups);
    }));
    RETURN_IF_ERROR(cluster.AwaitFinding(fiber, member, "type_mismatch"));
  }
  const auto damage = [&](Fiber& own, service::ServiceGroups& groups) -> absl::Status {
    RETURN_IF_ERROR(ChangeRows(own, *cluster.first_store->Group(GroupId(1)), [](auto& rows) {
      rows.Put(machine::Column::kIndex, service::kSlotMapKey, "\xff");
    }));
    // A replica's queries may see the state of its last entry.
    const MonoTime deadline = own.now() + kApiTimeout;
    RETURN_IF_ERROR(groups.main().Propose(own, service::kStartCommand, "", deadline).status());
    RETURN_IF_ERROR(cluster.HasCode("read of a malformed map",
                                    groups.ReadMap(own, /*is_linearizable=*/true, deadline),
                                    absl::StatusCode::kDataLoss));
    if (groups.slots() == 0) return absl::OkStatus();
    const auto hosted =
        member.options.describe_hosted(groups.map().HostedGroupOf(1), groups.environment());
    return HasCodeOf(cluster, "a malformed place",
                     hosted.value().newest_placement(own, groups.main().client(), deadline),
                     absl::StatusCode::kDataLoss);
  };
  RETURN_IF_ERROR(cluster.Inside(fiber, member, damage));
  return cluster.AwaitFinding(fiber, member, "row_malformed");
}

absl::Status RestoreTills(Fiber& fiber, TillCluster& cluster) {
  TillCluster::Member& member = cluster.members.front();
  ApiCluster::Stop(fiber, member);
  return cluster.RunAt(fiber, member, [&](Fiber& own, runtime::Environment& there) -> absl::Status {
    std::string bytes;
    ASSIGN_OR_RETURN(const auto stopped, replica::StoppedMember::Open(own, there, member.options));
    RETURN_IF_ERROR(stopped->WriteBackup(own, [&](Fiber&, std::string_view piece) {
      bytes += piece;
      return absl::OkStatus();
    }));
    return RestoreWithProbe(own, cluster, there, bytes);
  });
}

}  // namespace lockstep::services
