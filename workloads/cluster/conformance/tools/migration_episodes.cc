// Live migrations in which any one call fails or stalls, while the source changes.
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/migration/access_check.h"
#include "kv/migration/live_copy.h"
#include "workloads/cluster/conformance/migration_clusters.h"
#include "workloads/cluster/conformance/tools/episodes.h"

namespace lockstep::mixed {
namespace {

constexpr int64_t kShortLeaseSeconds = 4;

// Makes one unary call of an import fail or stall. It is chosen from those of the import before.
class CallFault final {
 public:
  explicit CallFault(ApiScript& api) : api_(api) {}

  void Plan() {
    const std::map<std::string, int64_t> calls = std::exchange(calls_, {});
    has_failed_ = false;
    may_stall_ = true;
    if (calls.empty()) return;
    // A method with many calls has more places that make them.
    auto chosen = std::next(calls.begin(), api_.Between(0, std::ssize(calls) - 1));
    const auto other = std::next(calls.begin(), api_.Between(0, std::ssize(calls) - 1));
    if (other->second > chosen->second) chosen = other;
    call_ = chosen->first;
    number_ = api_.Between(1, chosen->second);
    stalls_ = api_.Chance(25);
    code_ = api_.Chance(85) ? edge::GrpcCode::kDataLoss : edge::GrpcCode::kOk;
  }
  std::optional<edge::GrpcStatus> OnCall(const char* side, std::string_view method) {
    const std::string call = std::string(side).append(method);
    if (++calls_[call] != number_ || call != call_) return std::nullopt;
    if (stalls_ && may_stall_) api_.Sleep(Seconds(kShortLeaseSeconds + 3));
    has_failed_ = !stalls_;
    return stalls_ ? std::nullopt : std::optional(edge::GrpcStatus{code_, "injected"});
  }
  // Leases do expire during a stall after the last renewal.
  void EndStalls() { may_stall_ = false; }
  void End() { call_.clear(); }

  bool has_failed() const { return has_failed_; }
  // The import can do without some of these answers.
  bool is_optional() const {
    return call_.starts_with("source") &&
           (call_.ends_with("Status") || call_.ends_with("TimeToLive"));
  }
  std::string ToString() const {
    return absl::StrCat(stalls_ ? "a stall" : "a failure", " of call ", number_, " of ", call_);
  }

 private:
  ApiScript& api_;
  std::map<std::string, int64_t> calls_;  // how many, by side and method
  std::string call_;
  int64_t number_ = 0;
  edge::GrpcCode code_ = edge::GrpcCode::kOk;
  bool stalls_ = false;
  bool may_stall_ = true;
  bool has_failed_ = false;
};

class TroubledImports final {
 public:
  explicit TroubledImports(ApiScript& api) : api_(api) {}

  void RefuseEmptySource() {
    api_.node = kCopyTarget;
    api_.Put("stale");
    api_.node = kCopySource;
    api_.Require(absl::StrContains(Import([] {}).message(), "new, empty cluster"),
                 "an empty source erases nothing");
  }

  // It either reports the failed call, or makes the clusters equal.
  void ImportWithAFault(int64_t lease) {
    from_.intercept = std::bind_front(&CallFault::OnCall, &fault_, "source");
    to_.intercept = std::bind_front(&CallFault::OnCall, &fault_, "target");
    fault_.Plan();
    to_.answers_to_lose = api_.OneOf({0, 0, 1, 3});
    for (int i = 0; i < 4; ++i) ChangeSource(api_);
    const absl::Status ended = Import([&] { UseSource(lease); });
    api_.Require(fault_.has_failed() ? !ended.ok() || fault_.is_optional() : ended.ok(),
                 absl::StrCat("an error just for a failed call, not ", ended.ToString(), " with ",
                              fault_.ToString()));
    marks::Sometimes(fault_.has_failed() && ended.ok(), {"exemption.optional_import_call"});
    fault_.End();
    if (!ended.ok()) api_.ExpectOk(Import([] {}));
    ExpectCopied(api_);
  }

  // A lease of an earlier import ends between a put and its retry, and takes the key with it.
  void LoseLeaseAndAnswer(int64_t id) {
    for (const size_t node : {kCopyTarget, kCopySource}) {
      api_.node = node;
      api_.Succeed("Lease/LeaseGrant", LeaseOf(id, 600));
      api_.Put("attached", "v", node == kCopySource ? id : 0);
    }
    to_.answers_to_lose = 1;
    to_.intercept = [this, id, attempts = 0](std::string_view method) mutable {
      api_.node = kCopyTarget;
      if (method.ends_with("/Txn") && ++attempts == 2)
        api_.Succeed("Lease/LeaseRevoke", Numbers(id));
      api_.node = kCopySource;
      return std::nullopt;
    };
    api_.ExpectOk(Import([] {}));
    to_.intercept = nullptr;
    ExpectCopied(api_);
  }

  void RefuseLongerLease(int64_t id) {
    for (const size_t node : {kCopyTarget, kCopySource}) {
      api_.node = node;
      api_.Succeed("Lease/LeaseGrant", LeaseOf(id, node == kCopyTarget ? 600 : 601));
    }
    api_.Require(absl::StrContains(Import([] {}).message(), "longer TTL"),
                 "a lease that would expire early is reported");
  }

  // The source answers as other releases of etcd do. The target has no users.
  void CheckUsers() {
    using enum edge::GrpcCode;
    const edge::GrpcCode status =
        api_.OneOf({kPermissionDenied, kUnimplemented, kUnimplemented, kDataLoss});
    const edge::GrpcCode login =
        api_.OneOf({kUnimplemented, kFailedPrecondition, kInvalidArgument, kDataLoss});
    from_.intercept = [=](std::string_view method) {
      if (method.ends_with("AuthStatus")) return edge::GrpcStatus{status, ""};
      return edge::GrpcStatus{login,
                              login == kFailedPrecondition ? "authentication is not enabled" : ""};
    };
    const edge::GrpcCode decisive = status == kUnimplemented ? login : status;
    const absl::Status checked = kv::CheckTargetHasUsers(api_.fiber(), source_, target_);
    api_.Expect(absl::IsDataLoss(checked), decisive == kDataLoss);
    api_.Expect(absl::IsFailedPrecondition(checked),
                decisive == kPermissionDenied || decisive == kInvalidArgument);
    api_.Expect(checked.ok(), decisive == kUnimplemented || decisive == kFailedPrecondition);
  }

  void CheckAnonymousReads() {
    using enum edge::GrpcCode;
    from_.intercept = [](std::string_view) { return edge::GrpcStatus{kPermissionDenied, ""}; };
    const edge::GrpcCode code = api_.OneOf({kOk, kPermissionDenied, kDataLoss});
    to_.intercept = [=](std::string_view) { return edge::GrpcStatus{code, ""}; };
    const absl::Status checked =
        kv::CheckTargetIsProtected(api_.fiber(), source_, target_, api_.Chance(50));
    api_.Expect(checked.ok(), code == kPermissionDenied);
    api_.Expect(absl::IsDataLoss(checked), code == kDataLoss);
    to_.intercept = nullptr;
  }

 private:
  absl::Status Import(absl::FunctionRef<void()> meanwhile) {
    kv::LiveCopy copy(source_, target_, [](const std::string&) {});
    if (api_.Chance(50)) {
      copy.ShowProgress([this](uint64_t done, uint64_t total) {
        api_.Require(done <= total, "progress within its total");
      });
    }
    fiber::Event stopped;
    absl::Status ended;
    fiber::Scope scope(api_.environment().scheduler);
    scope.Spawn("tools.import", [&](Fiber& fiber) { ended = copy.Run(fiber, stopped); });
    meanwhile();
    fault_.EndStalls();
    stopped.Set();
    while (scope.size() > 0) api_.Sleep(Milliseconds(100));
    return ended;
  }

  // The holder of a lock releases it or dies, and another takes it.
  void UseSource(int64_t lease) {
    const bool dies = api_.Chance(35);
    api_.Succeed("Lease/LeaseGrant", LeaseOf(lease, dies ? 3 : 600));
    for (const char* key : {"lock", "lock2"}) api_.Put(key, "holder", lease);
    for (int round = dies ? 5 : api_.OneOf({1, 2}); round > 0; --round) {
      for (int i = 0; i < 3; ++i) ChangeSource(api_);
      if (api_.Chance(25)) api_.Succeed("KV/Compact", Numbers(api_.Put("compacted")));
      api_.Sleep(Milliseconds(800));
    }
    if (!dies) api_.Succeed("Lease/LeaseRevoke", Numbers(lease));
    if (!dies && api_.Chance(50)) api_.Sleep(Milliseconds(1500));
    for (const char* key : {"lock", "lock2"}) api_.Put(key, "successor");
    if (api_.Chance(40)) api_.Succeed("KV/Compact", Numbers(api_.Put("compacted")));
  }

  ApiScript& api_;
  CallFault fault_{api_};
  CopyEndpoints from_{api_, kCopySource};
  CopyEndpoints to_{api_, kCopyTarget};
  kv::SteadyClient source_{from_, "source"};
  kv::SteadyClient target_{to_, "target"};
};

}  // namespace

void MigrationEpisodes(ApiScript& api) {
  api.Start();
  api.Start();
  TroubledImports imports(api);
  imports.RefuseEmptySource();
  api.Put("lasting");
  if (api.TakesStep(100, 3) && api.Chance(30)) imports.LoseLeaseAndAnswer(4);
  for (const int64_t id : {1, 2}) api.Succeed("Lease/LeaseGrant", LeaseOf(id, kShortLeaseSeconds));
  fiber::Scope holder(api.environment().scheduler);
  holder.Spawn("tools.holder", [&](Fiber& fiber) {
    for (int64_t turn = 0;; fiber.SleepFor(Milliseconds(500))) {
      const auto renewed =
          api.Channel(kCopySource)
              .Call(fiber, "/etcdserverpb.Lease/LeaseKeepAlive",
                    Numbers(1 + turn++ % 2).SerializeAsString(), {fiber.now() + api.timeout});
      api.Require(renewed.ok(), "a renewal in the source");
    }
  });
  if (api.Chance(25)) api.Succeed("KV/Txn", PutsOf(api.Between(60, 110)));
  // Together they exceed the limit of a request.
  const bool has_large_values = api.Chance(8);
  for (int i = 0; has_large_values && i < 2; ++i)
    api.Put(absl::StrCat("big", i), std::string(i == 0 ? 500'000 : 1'200'000, 'v'));
  const uint64_t count = has_large_values ? 1 : 8;
  for (uint64_t step = 0; step < count; ++step) {
    if (api.TakesStep(step, 0)) imports.ImportWithAFault(10 + static_cast<int64_t>(step));
  }
  if (!has_large_values && api.TakesStep(count, 1)) imports.RefuseLongerLease(3);
  for (uint64_t step = count + 1; step < count + 9; ++step) {
    if (api.TakesStep(step, 2))
      api.Chance(70) ? imports.CheckUsers() : imports.CheckAnonymousReads();
  }
}

}  // namespace lockstep::mixed
