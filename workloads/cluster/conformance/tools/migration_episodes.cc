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
#include "workloads/cluster/conformance/tools/relay.h"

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
    late_side_ = api_.OneOf({"", "", "", "source", "target"});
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
    if (!stalls_) {
      has_failed_ = true;
      return edge::GrpcStatus{code_, "injected"};
    }
    if (may_stall_) api_.Sleep(Seconds(kShortLeaseSeconds + 3));
    PlanLateFailure();
    return std::nullopt;
  }
  // Leases do expire during a stall after the last renewal.
  void EndStalls() {
    may_stall_ = false;
    if (!has_failed_) PlanLateFailure();
  }
  void End() {
    call_.clear();
    late_side_.clear();
  }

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
  // An import asks most of its questions about leases after a stall, or when it stops.
  void PlanLateFailure() {
    if (late_side_.empty()) return;
    call_ = std::exchange(late_side_, "") + "/etcdserverpb.Lease/LeaseTimeToLive";
    number_ = calls_[call_] + api_.Between(1, 4);
    stalls_ = false;
  }

  ApiScript& api_;
  std::string late_side_;                 // empty: no late failure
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

  // A stream breaks or gets wrong responses, once or from then on. The import must cope, or say
  // what is wrong.
  void ImportOverBrokenStream(int64_t lease) {
    enum Trouble { kEnds, kGarbled, kCancelled, kOfProxy };
    const bool is_watch = api_.Chance(60);
    const auto trouble = static_cast<Trouble>(api_.Between(kEnds, is_watch ? kOfProxy : kGarbled));
    int64_t good = api_.Between(0, is_watch ? 9 : 1);
    const bool lasts = api_.Chance(40);
    Relay relay(api_, is_watch ? kCopySource : kCopyTarget);
    relay.intercept = [&](std::string_view method, std::string* response) -> edge::GrpcStatus {
      if (response == nullptr || !(method.ends_with("/Watch") || method.ends_with("KeepAlive")))
        return {};
      --good;
      if (good >= 0 || (good < -1 && !lasts)) return {};
      if (trouble == kEnds) return {edge::GrpcCode::kUnavailable, "injected"};
      if (trouble == kGarbled) {
        *response = kGarbage;
        return {};
      }
      auto changed = Parse<pb::WatchResponse>(*response);
      trouble == kCancelled ? changed.set_canceled(true) : changed.clear_header();
      *response = changed.SerializeAsString();
      return {};
    };
    kv::SteadyClient relayed(relay.connection(), "relayed");
    const absl::Status ended = Import(is_watch ? relayed : source_, is_watch ? target_ : relayed,
                                      [&] { UseSource(lease); });
    const auto says = [&](const char* words) { return absl::StrContains(ended.message(), words); };
    const bool is_explained =
        !is_watch               ? says("cannot keep the leases alive")
        : trouble == kOfProxy   ? says("is a proxy")
        : trouble == kCancelled ? says("was cancelled")
                                : says("rolled back") || (trouble == kGarbled && says("malformed"));
    api_.Require(ended.ok() || (good < 0 && is_explained),
                 "an error only for the broken stream, not " + ended.ToString());
    if (!ended.ok()) api_.ExpectOk(Import([] {}));
    ExpectCopied(api_);
  }

  // However far the copy lags, an honest source passes for itself, unless a call fails.
  void VerifyHonestSource() {
    kv::SourceHistory history(source_);
    from_.intercept = nullptr;
    api_.ExpectOk(history.Verify(api_.fiber(), /*has_copied_keys=*/false));
    bool is_following = false;
    for (int left = 25; left > 0; --left) {
      ChangeOrCopy(history, is_following);
      int64_t good_calls = api_.Between(0, 7);
      bool is_of_status = false;
      from_.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
        if (good_calls-- != 0) return std::nullopt;
        is_of_status = method.ends_with("/Status");
        return edge::GrpcStatus{edge::GrpcCode::kDataLoss, "injected"};
      };
      const absl::Status verified = history.Verify(api_.fiber(), /*has_copied_keys=*/true);
      from_.intercept = nullptr;
      api_.Require(good_calls >= 0 ? verified.ok()
                   : is_of_status ? verified.ok() || absl::StrContains(verified.message(), "status")
                                  : absl::IsDataLoss(verified),
                   "an error just for a failed call, not " + verified.ToString());
    }
    pb::ResponseHeader header = api_.AllKeys().header();
    api_.ExpectOk(history.CheckHeader(header));
    header.set_revision(header.revision() - 1);
    api_.Require(absl::IsFailedPrecondition(history.CheckHeader(header)), "no revision goes back");
  }

  // A lease of an earlier import ends between a put and its retry, and takes the key with it.
  void LoseLeaseAndAnswer(int64_t id) {
    for (const size_t node : {kCopyTarget, kCopySource}) {
      api_.node = node;
      api_.Succeed("Lease/LeaseGrant", LeaseOf(id, 600));
      api_.Put("attached", "v", node == kCopySource ? id : 0);
    }
    to_.answers_to_lose = 1;
    // A question about the lease may fail as well.
    int64_t good_calls = api_.OneOf<int64_t>({0, 1, INT64_MAX});
    int attempts = 0;
    from_.intercept = [&](std::string_view method) -> std::optional<edge::GrpcStatus> {
      if (attempts < 2 || !method.ends_with("TimeToLive") || good_calls-- != 0) return std::nullopt;
      return edge::GrpcStatus{edge::GrpcCode::kDataLoss, "injected"};
    };
    to_.intercept = [&](std::string_view method) {
      api_.node = kCopyTarget;
      if (method.ends_with("/Txn") && ++attempts == 2)
        api_.Succeed("Lease/LeaseRevoke", Numbers(id));
      api_.node = kCopySource;
      return from_.intercept(method);
    };
    const absl::Status ended = Import([] {});
    from_.intercept = to_.intercept = nullptr;
    api_.ExpectOk(good_calls < 0 && absl::IsDataLoss(ended) ? Import([] {}) : ended);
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

  // The target's revisions must stay above the source's.
  void RefuseHighRevision() {
    from_.intercept = to_.intercept = nullptr;
    api_.Succeed("/lockstep.kv.Revisions/Advance", Numbers(int64_t{1} << 62));
    api_.Require(absl::StrContains(Import([] {}).message(), "too high"),
                 "a revision that cannot be continued is reported");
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
    // A target with the same answers is no worse.
    api_.Expect(kv::CheckTargetHasUsers(api_.fiber(), source_, source_).ok(),
                decisive != kDataLoss);
    const absl::Status checked = kv::CheckTargetHasUsers(api_.fiber(), source_, target_);
    api_.Expect(absl::IsDataLoss(checked), decisive == kDataLoss);
    api_.Expect(absl::IsFailedPrecondition(checked),
                decisive == kPermissionDenied || decisive == kInvalidArgument);
    api_.Expect(checked.ok(), decisive == kUnimplemented || decisive == kFailedPrecondition);
  }

  void CheckAnonymousReads() {
    using enum edge::GrpcCode;
    from_.intercept = [](std::string_view) { return edge::GrpcStatus{kPermissionDenied, ""}; };
    const edge::GrpcCode code = api_.OneOf({kOk, kPermissionDenied, kUnauthenticated, kDataLoss});
    to_.intercept = [=](std::string_view) { return edge::GrpcStatus{code, ""}; };
    const absl::Status checked =
        kv::CheckTargetIsProtected(api_.fiber(), source_, target_, api_.Chance(50));
    api_.Expect(checked.ok(), code == kPermissionDenied || code == kUnauthenticated);
    api_.Expect(absl::IsDataLoss(checked), code == kDataLoss);
    to_.intercept = nullptr;
  }

 private:
  // Tells `history` what an import would: all keys or the first few, and then changes for a while.
  void ChangeOrCopy(kv::SourceHistory& history, bool& is_following) {
    if (api_.Chance(25)) {
      const pb::RangeResponse all = api_.AllKeys();
      is_following = api_.Chance(60);
      for (int i = 0; i < (is_following ? all.kvs_size() : 1); ++i)
        history.NoteVersion(all.kvs(i), all.header().revision());
      return;
    }
    is_following = is_following && api_.Chance(80);
    const std::string key = api_.OneOf({"a1", "z1", "z2"});
    api_.Put(key);
    mvccpb::KeyValue version = api_.Succeed<pb::RangeResponse>("KV/Range", RangeOf(key)).kvs(0);
    if (is_following) history.NoteEvent(version, /*is_deletion=*/false);
    if (api_.Chance(30)) {
      version.set_mod_revision(api_.Succeed("KV/DeleteRange", RangeOf(key)).header().revision());
      if (is_following) history.NoteEvent(version, /*is_deletion=*/true);
    }
    if (api_.Chance(40)) api_.Succeed("KV/Compact", Numbers(version.mod_revision()));
  }

  absl::Status Import(absl::FunctionRef<void()> meanwhile) {
    return Import(source_, target_, meanwhile);
  }

  absl::Status Import(kv::SteadyClient& source, kv::SteadyClient& target,
                      absl::FunctionRef<void()> meanwhile) {
    kv::LiveCopy copy(source, target, [](const std::string&) {});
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
  if (!has_large_values && api.TakesStep(101, 4)) imports.ImportOverBrokenStream(20);
  if (api.TakesStep(102, 5)) imports.VerifyHonestSource();
  if (!has_large_values && api.TakesStep(count, 1)) imports.RefuseLongerLease(3);
  for (uint64_t step = count + 1; step < count + 9; ++step) {
    if (api.TakesStep(step, 2))
      api.Chance(70) ? imports.CheckUsers() : imports.CheckAnonymousReads();
  }
  if (api.TakesStep(103, 6)) imports.RefuseHighRevision();
}

}  // namespace lockstep::mixed
