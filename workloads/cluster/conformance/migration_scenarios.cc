// `lockstep import etcd-live` between two clusters, while the source is written and compacted.
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/migration/access_check.h"
#include "kv/migration/live_copy.h"
#include "kv/migration/source_history.h"
#include "workloads/cluster/conformance/migration_clusters.h"

namespace lockstep::mixed {
namespace {

constexpr int64_t kRenewedLease = 1;

// Keeps a short lease alive in the source meanwhile.
void WaitAndRenew(ApiScript& api, int64_t seconds) {
  for (; seconds > 0; --seconds) {
    api.Succeed("Lease/LeaseKeepAlive", Numbers(kRenewedLease));
    api.Sleep(Seconds(1));
  }
}

void LiveMigration(ApiScript& api) {
  api.Start();
  const int64_t old_keys = api.Between(1, 90);
  api.Succeed("KV/Txn", PutsOf(old_keys));
  if (api.Chance(50)) api.Succeed("Lease/LeaseGrant", LeaseOf(2, 600));
  api.Start();
  api.Succeed("KV/Txn", PutsOf(api.Between(1, 128)));
  api.Succeed("Lease/LeaseGrant", LeaseOf(kRenewedLease, 5));
  for (const int64_t id : {2, 3}) api.Succeed("Lease/LeaseGrant", LeaseOf(id, 600));
  for (const int64_t id : {1, 2, 3}) api.Put(absl::StrCat("a", id), "v", id);
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  const auto quiet = [](const std::string&) {};
  api.Require(absl::IsFailedPrecondition(
                  kv::LiveCopy(source, source, quiet).CountTarget(api.fiber()).status()),
              "a copy onto itself is refused");
  kv::LiveCopy copy(source, target, quiet);
  api.Expect(api.ValueOf(copy.CountTarget(api.fiber())), old_keys);
  fiber::Event stopped;
  fiber::Scope scope(api.environment().scheduler);
  scope.Spawn("conformance.copy", [&](Fiber& fiber) { api.ExpectOk(copy.Run(fiber, stopped)); });
  for (int round = 0; round < 4; ++round) {
    const bool disconnects = round > 0 && api.Chance(50);
    if (disconnects) {
      api.network().ResetAll(api.host(0).host(), api.host(kCopySource).host());
      api.AwaitServing(kCopySource);
    }
    for (int i = 0; i < 8; ++i) ChangeSource(api);
    if (api.Chance(50) && !disconnects) api.Succeed("KV/Compact", Numbers(api.Put("compacted")));
    if (round == 1) api.Succeed("Lease/LeaseRevoke", Numbers(3));
    WaitAndRenew(api, 3);
    ExpectCopied(api);
  }
  api.node = kCopyTarget;
  api.Refused("Lease/LeaseRevoke", Numbers(3), kv::kLeaseNotFound);
  const int64_t dropped = api.AllKeys().header().revision();
  api.node = kCopySource;
  api.Put("checkpoint");
  WaitAndRenew(api, 3);
  api.Succeed("KV/Compact", Numbers(api.Put("compacted")));
  WaitAndRenew(api, 3);
  api.node = kCopyTarget;
  api.Refused("KV/Range", AllKeysAt(dropped), kv::kCompacted);
  api.node = kCopySource;
  ChangeSource(api);
  stopped.Set();
  while (scope.size() > 0) WaitAndRenew(api, 1);
  ExpectCopied(api);
}

// A lease in its last second has a TTL of 0. Without it, its keys would never expire in the target.
void MigrationOfAnOldLease(ApiScript& api) {
  api.Start();
  api.Start();
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  api.Expect(api.ValueOf(copy.CountTarget(api.fiber())), 0);
  api.Succeed("Lease/LeaseGrant", LeaseOf(kRenewedLease, 3));
  api.Put("lock", "owner", kRenewedLease);
  while (api.Succeed<pb::LeaseTimeToLiveResponse>("Lease/LeaseTimeToLive", Numbers(kRenewedLease))
             .ttl() > 0)
    api.Sleep(Milliseconds(200));
  fiber::Event stopped;
  stopped.Set();
  api.ExpectOk(copy.Run(api.fiber(), stopped));
  ExpectCopied(api);
}

// The source is compacted between two pages. The target lacks a method, is busy, or refuses.
void MigrationWithErrors(ApiScript& api) {
  using enum edge::GrpcCode;
  api.Start();
  api.Start();
  api.Succeed("Lease/LeaseGrant", LeaseOf(1, 600));
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  fiber::Event stopped;
  stopped.Set();
  const auto copy_with = [&](std::string_view failing, const edge::GrpcStatus& error, int times) {
    api.Put("a", absl::StrCat(api.Below(SIZE_MAX)), 1);
    to.intercept = [&](std::string_view method) {
      return method.ends_with(failing) && times-- > 0 ? std::optional(error) : std::nullopt;
    };
    return kv::LiveCopy(source, target, [](const std::string&) {}).Run(api.fiber(), stopped);
  };
  for (const char* method : {"Advance", "LeaseGrant"}) {
    api.ExpectOk(copy_with(method, {kUnimplemented, ""}, INT32_MAX));
    api.Require(!copy_with(method, {kPermissionDenied, ""}, 1).ok(), "a refusal ends the copy");
  }
  api.Require(!copy_with("Txn", kv::ToGrpcStatus(kv::kNoSpace), 1).ok(),
              "a full target ends the copy");
  api.Require(!copy_with("Txn", {kUnavailable, ""}, INT32_MAX).ok(), "retries come to an end");
  for (const auto code : {kUnavailable, kResourceExhausted, kDeadlineExceeded})
    api.ExpectOk(copy_with("Txn", {code, ""}, 2));
  api.Succeed("KV/Txn", PutsOf(70));
  from.intercept = [&, left = 9](std::string_view) mutable {
    if (left-- > 0) api.Succeed("KV/Compact", Numbers(api.Put("compacted")));
    return std::nullopt;
  };
  api.ExpectOk(copy_with("Txn", kv::ToGrpcStatus(kv::kLeaseNotFound), api.OneOf({0, 1})));
  ExpectCopied(api);
}

std::map<std::string, std::string> ValuesAt(ApiScript& api, size_t node) {
  api.node = node;
  const pb::RangeResponse all = api.AllKeys();
  std::map<std::string, std::string> values;
  for (const mvccpb::KeyValue& row : all.kvs()) values[row.key()] = row.value();
  return values;
}

// A client moves early, and some answers to the copy's own writes are lost.
void MigrationBesideAClient(ApiScript& api) {
  api.Start();
  api.Start();
  for (const int64_t id : {1, 2, 3, 4}) api.Succeed("Lease/LeaseGrant", LeaseOf(id, 600));
  api.Put("released", "v", 4);
  api.Put("leased", "v", 3);
  api.Put("deleted", "v", api.Between(0, 1));
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  to.answers_to_lose = api.Between(0, 3);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  absl::Status ended;
  fiber::Scope scope(api.environment().scheduler);
  scope.Spawn("conformance.copy", [&](Fiber& fiber) { ended = copy.Run(fiber, stopped); });
  api.Sleep(Seconds(5));
  ExpectCopied(api);
  api.node = kCopyTarget;
  api.Succeed("KV/DeleteRange", RangeOf("deleted"));
  api.Succeed("Lease/LeaseRevoke", Numbers(4));
  api.Put("attached", "early", 3);
  std::map<std::string, std::string> expected = {{"attached", "early"}};
  for (int round = 0; round < 5; ++round) {
    const std::string key = absl::StrCat("k", api.Below(12));
    api.node = kCopyTarget;
    api.Put(key, expected[key] = "early");
    api.node = kCopySource;
    for (int i = 0; i < 6; ++i) ChangeSource(api);
  }
  api.Succeed("Lease/LeaseRevoke", Numbers(3));
  api.Sleep(Seconds(3));
  stopped.Set();
  while (scope.size() > 0) api.Sleep(Seconds(1));
  api.Require(
      absl::StrContains(ended.message(), absl::StrCat("changed ", expected.size() + 2, " key")),
      "an error that counts the client's keys, not " + ended.ToString());
  expected.merge(ValuesAt(api, kCopySource));
  expected.erase("deleted");
  expected.erase("released");
  api.Require(ValuesAt(api, kCopyTarget) == expected,
              "the client's changes, over the source's keys");
}

// The holder of one lease moves early, and that of another dies. Both expire in the source, where
// others may take the locks. An election in the target extends both leases.
void MigrationOfAMovedHolder(ApiScript& api) {
  api.Start();
  api.Start();
  const int64_t ttl = api.Between(4, 24);
  for (const int64_t id : {1, 2}) {
    api.Succeed("Lease/LeaseGrant", LeaseOf(id, ttl));
    api.Put(absl::StrCat("lock", id), "v", id);
  }
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  absl::Status ended;
  fiber::Scope scope(api.environment().scheduler);
  scope.Spawn("conformance.copy", [&](Fiber& fiber) { ended = copy.Run(fiber, stopped); });
  WaitAndRenew(api, api.Between(2, 9));
  api.node = kCopyTarget;
  WaitAndRenew(api, ttl + 2);
  if (api.Chance(50)) api.Restart(kCopyTarget);
  std::map<std::string, std::string> expected = {{"lock1", "v"}};
  const bool is_contested = api.Chance(50);
  api.node = kCopySource;
  if (is_contested) api.Put("lock1", "successor");
  if (api.Chance(50)) api.Put("lock2", expected["lock2"] = "successor");
  api.node = kCopyTarget;
  stopped.Set();
  while (scope.size() > 0) WaitAndRenew(api, 1);
  api.Require(is_contested ? absl::StrContains(ended.message(), "('lock1')") : ended.ok(),
              "an error only for a lock with two holders, not " + ended.ToString());
  WaitAndRenew(api, ttl + 10);
  api.Require(ValuesAt(api, kCopyTarget) == expected, "only the locks that are still held");
}

// Another cluster answers in the source's place, perhaps with its id and a higher revision.
void MigrationFromAReplacedSource(ApiScript& api) {
  api.Start();
  api.Start();
  api.Succeed("KV/Txn", PutsOf(api.Between(1, 20)));
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  stopped.Set();
  api.ExpectOk(copy.Run(api.fiber(), stopped));
  const uint64_t old_id = api.AllKeys().header().cluster_id();
  const bool keeps_id = api.Chance(75);
  api.Start();
  for (int64_t left = api.Between(0, 2); left > 0; --left) {
    api.Put("other");
    const int64_t revision = api.Succeed("KV/DeleteRange", RangeOf("other")).header().revision();
    if (api.Chance(50)) api.Succeed("KV/Compact", Numbers(revision));
  }
  from.answer_range = [&](std::string_view request) {
    auto answer = api.Call("KV/Range", std::string(request));
    if (answer.code != 0 || !keeps_id) return answer;
    auto response = Parse<pb::RangeResponse>(answer.body);
    response.mutable_header()->set_cluster_id(old_id);
    return Ok(response);
  };
  api.Require(absl::StrContains(copy.Run(api.fiber(), stopped).message(), "replaced or restored"),
              "a replaced source ends the copy");
  api.node = kCopySource;
  ExpectCopied(api);
}

// Each sign of a replaced source must be enough alone.
void SignsOfAReplacedSource(ApiScript& api) {
  api.Start();
  CopyEndpoints from(api, api.node);
  kv::SteadyClient source(from, "source");
  const auto expect = [&](const std::string& sign,
                          absl::FunctionRef<void(kv::SourceHistory&)> replace) {
    api.Put("k");
    const pb::RangeResponse copied = api.AllKeys();
    kv::SourceHistory history(source);
    history.NoteVersion(copied.kvs(0), copied.header().revision());
    api.ExpectOk(history.Verify(api.fiber(), /*has_copied_keys=*/true));
    replace(history);
    const absl::Status status = history.Verify(api.fiber(), /*has_copied_keys=*/true);
    api.Require(absl::StrContains(status.message(), sign), sign + ", not " + status.ToString());
  };
  expect("lacks the deletion", [&](kv::SourceHistory& history) {
    api.Put("k");
    history.NoteEvent(api.AllKeys().kvs(0), /*is_deletion=*/true);
  });
  expect("none of the copied keys", [&](kv::SourceHistory&) {
    api.Succeed("KV/DeleteRange", AllKeysAt());
    api.Succeed("KV/Compact", Numbers(api.Put("k")));
  });
  expect("log is too short", [&](kv::SourceHistory&) {
    api.Succeed("/lockstep.kv.Revisions/Advance", Numbers(1000));
    api.Succeed("KV/Compact", Numbers(api.Put("k")));
  });
  expect("cluster id changed", [&](kv::SourceHistory&) {
    pb::RangeResponse other = api.AllKeys();
    other.mutable_header()->set_cluster_id(other.header().cluster_id() + 1);
    from.answer_range = [other](std::string_view) { return Ok(other); };
  });
}

// Only the newest put or an unbroken connection shows that the source was not rolled back.
void MigrationBehindACompaction(ApiScript& api) {
  api.Start();
  api.Start();
  api.Put("old");
  api.Put("newest");
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  stopped.Set();
  api.ExpectOk(copy.Run(api.fiber(), stopped));
  const auto copied = ValuesAt(api, kCopySource);
  const bool restarts = api.Chance(60);
  const bool hides_put = api.Chance(60);
  if (restarts) api.Restart(kCopySource);
  api.Succeed("KV/Compact", Numbers(api.Put(hides_put ? "newest" : "old", "changed")));
  const absl::Status ended = copy.Run(api.fiber(), stopped);
  if (restarts && hides_put) {
    api.Require(absl::StrContains(ended.message(), "rolled back"),
                "a possible rollback ends the copy");
    api.Require(ValuesAt(api, kCopyTarget) == copied, "the target keeps its copy");
  } else {
    api.ExpectOk(ended);
    ExpectCopied(api);
  }
}

// The first pass has the newest put that it copied as a witness. A later pass may not have.
void MigrationInterruptedBetweenPages(ApiScript& api) {
  api.Start();
  api.Start();
  api.Succeed("KV/Txn", PutsOf(70));
  api.Put("~newest");
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  bool interrupts = true;
  // Each pass advances the target after its first page.
  to.intercept = [&](std::string_view method) {
    if (method.ends_with("Advance") && std::exchange(interrupts, false))
      api.network().ResetAll(api.host(0).host(), api.host(kCopySource).host());
    return std::nullopt;
  };
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  stopped.Set();
  api.ExpectOk(copy.Run(api.fiber(), stopped));
  api.Put("~newest");
  interrupts = true;
  api.Require(absl::StrContains(copy.Run(api.fiber(), stopped).message(), "rolled back"),
              "a possible rollback between two pages ends the copy");
  api.AwaitServing(kCopySource);
  ExpectCopied(api);
}

// A load balancer sends the second page to a restored cluster, and keeps the streams where they
// are.
void MigrationThroughALoadBalancer(ApiScript& api) {
  api.Start();
  api.Start();
  api.Succeed("KV/Txn", PutsOf(70));
  api.Put("~newest");
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  kv::LiveCopy copy(source, target, [](const std::string&) {});
  fiber::Event stopped;
  stopped.Set();
  api.ExpectOk(copy.Run(api.fiber(), stopped));
  api.Put("~newest");
  bool has_switched = false;
  from.answer_range = [&](std::string_view request) {
    auto answer = api.Call("KV/Range", std::string(request));
    if (answer.code != 0) return answer;
    auto response = Parse<pb::RangeResponse>(answer.body);
    const bool is_last_page = response.kvs_size() > 1 && !response.more();
    if (is_last_page) response.mutable_kvs()->RemoveLast();
    has_switched = has_switched || is_last_page;
    if (has_switched) response.mutable_header()->set_revision(response.header().revision() + 1);
    return Ok(response);
  };
  api.Require(absl::StrContains(copy.Run(api.fiber(), stopped).message(), "rolled back"),
              "reads from another cluster than the streams end the copy");
  ExpectCopied(api);
}

void MigrationOfProtectedKeys(ApiScript& api) {
  const bool is_target_protected = api.Chance(50);
  const bool is_source_protected = api.Chance(70);
  for (const bool is_protected : {is_target_protected, is_source_protected}) {
    api.token.clear();
    api.Start();
    if (is_protected) api.EnableAuth();
  }
  CopyEndpoints from(api, kCopySource), to(api, kCopyTarget);
  kv::SteadyClient source(from, "source"), target(to, "target");
  api.Expect(kv::CheckTargetHasUsers(api.fiber(), source, target).ok(),
             is_target_protected || !is_source_protected);
  api.Expect(kv::CheckTargetIsProtected(api.fiber(), source, target, false).ok(),
             is_target_protected || !is_source_protected);
  api.host(kCopyTarget).Kill();
  api.Sleep(Seconds(1));
  api.Expect(kv::CheckTargetIsProtected(api.fiber(), source, target, true).ok(),
             !is_source_protected);
}

}  // namespace

std::vector<ApiScenario> MigrationScenarios() {
  return {{"migration", LiveMigration},
          {"migration of an old lease", MigrationOfAnOldLease},
          {"migration with errors", MigrationWithErrors},
          {"migration beside a client", MigrationBesideAClient},
          {"migration of a moved holder", MigrationOfAMovedHolder},
          {"migration from a replaced source", MigrationFromAReplacedSource},
          {"signs of a replaced source", SignsOfAReplacedSource},
          {"migration behind a compaction", MigrationBehindACompaction},
          {"migration interrupted between pages", MigrationInterruptedBetweenPages},
          {"migration through a load balancer", MigrationThroughALoadBalancer},
          {"migration of protected keys", MigrationOfProtectedKeys}};
}

}  // namespace lockstep::mixed
