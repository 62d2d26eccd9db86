// `lockstep import etcd-live` between two clusters, while the source is written and compacted.
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/migration/live_copy.h"
#include "workloads/cluster/conformance/api_script.h"

namespace lockstep::mixed {
namespace {

// The first endpoint refuses connections.
class CopyEndpoints final : public client::Connection {
 public:
  CopyEndpoints(ApiScript& api, size_t node)
      : Connection({.targets = {{"dead", api.Channel(0).address()},
                                {"live", api.Channel(node).address()}}}) {
    api.ExpectOk(Prepare(api.fiber(), client::DevicesOf(api.environment())));
  }

  // Runs before each unary call of the copy, and may answer it with an error.
  std::function<std::optional<edge::GrpcStatus>(std::string_view method)> intercept;

 private:
  struct Intercepted final : client::Endpoint {
    using Endpoint::Endpoint;

    edge::GrpcResult Send(Fiber& fiber, std::string_view method, std::string_view request,
                          const edge::GrpcCallOptions& options) override {
      const bool asks = owner->intercept && method != client::kProbeMethod;
      if (const auto error = asks ? owner->intercept(method) : std::nullopt)
        return {error->code, error->message, edge::GrpcOutcome::kAnswered, ""};
      return Endpoint::Send(fiber, method, request, options);
    }

    CopyEndpoints* owner = nullptr;
  };

  std::shared_ptr<client::Endpoint> MakeEndpoint(fiber::Scheduler& scheduler,
                                                 runtime::Network& network,
                                                 const client::Target& target) override {
    auto made = std::make_shared<Intercepted>(scheduler, network, target, settings());
    made->owner = this;
    return made;
  }
};

constexpr size_t kCopyTarget = 1;
constexpr size_t kCopySource = 2;
constexpr int64_t kRenewedLease = 1;

// Keeps a short lease alive in the source meanwhile.
void WaitAndRenew(ApiScript& api, int64_t seconds) {
  for (; seconds > 0; --seconds) {
    api.Succeed("Lease/LeaseKeepAlive", Numbers(kRenewedLease));
    api.Sleep(Seconds(1));
  }
}

void ChangeSource(ApiScript& api) {
  const std::string key = absl::StrCat("k", api.Below(12));
  const int64_t lease = api.Between(0, 2);
  if (api.Chance(70)) {
    api.Put(key, absl::StrCat(api.Below(3)), lease);
  } else {
    api.Succeed("KV/DeleteRange", RangeOf(key, api.Chance(20) ? key + "5" : ""));
  }
}

void ExpectCopied(ApiScript& api, Script::Where where = Script::Where::current()) {
  const pb::RangeResponse source = api.AllKeys();
  api.node = kCopyTarget;
  const pb::RangeResponse target = api.AllKeys();
  api.node = kCopySource;
  api.Expect(target.count(), source.count(), where);
  for (int i = 0; i < source.kvs_size(); ++i) {
    const auto content = [](const mvccpb::KeyValue& row) {
      return PutOf(row.key(), row.value(), row.lease()).SerializeAsString();
    };
    api.Require(content(target.kvs(i)) == content(source.kvs(i)),
                content(source.kvs(i)) + " in the target, not " + content(target.kvs(i)), where);
    api.Require(target.kvs(i).mod_revision() > source.header().revision(),
                "a revision that the source never had", where);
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
    if (round > 0 && api.Chance(50)) {
      api.network().ResetAll(api.host(0).host(), api.host(kCopySource).host());
      api.AwaitServing(kCopySource);
    }
    for (int i = 0; i < 8; ++i) ChangeSource(api);
    if (api.Chance(50)) api.Succeed("KV/Compact", Numbers(api.Put("compacted")));
    if (round == 1) api.Succeed("Lease/LeaseRevoke", Numbers(3));
    WaitAndRenew(api, 3);
    ExpectCopied(api);
  }
  api.node = kCopyTarget;
  api.Refused("Lease/LeaseRevoke", Numbers(3), kv::kLeaseNotFound);
  // The last comparison repairs what the target has lost.
  if (api.Chance(60)) api.Succeed("Lease/LeaseRevoke", Numbers(2));
  api.Put("a1", api.OneOf({"v", "other"}));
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
  from.intercept = [&, left = 4](std::string_view) mutable {
    if (left-- > 0) api.Succeed("KV/Compact", Numbers(api.Put("compacted")));
    return std::nullopt;
  };
  api.ExpectOk(copy_with("Txn", kv::ToGrpcStatus(kv::kLeaseNotFound), api.OneOf({0, 1})));
  ExpectCopied(api);
}

}  // namespace

std::vector<ApiScenario> MigrationScenarios() {
  return {{"migration", LiveMigration},
          {"migration of an old lease", MigrationOfAnOldLease},
          {"migration with errors", MigrationWithErrors}};
}

}  // namespace lockstep::mixed
