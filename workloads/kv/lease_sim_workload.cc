#include "workloads/kv/lease_sim_workload.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/random.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/wire/frames.h"
#include "kv/kv_node.h"
#include "kv/proto/rpc.pb.h"
#include "workloads/kv/lease_book.h"
#include "workloads/kv/prediction_checker.h"

namespace lockstep::kv {
namespace {

namespace pb = etcdserverpb;

constexpr char kRange[] = "/etcdserverpb.KV/Range";
constexpr char kTimeToLive[] = "/etcdserverpb.Lease/LeaseTimeToLive";
constexpr int64_t kSecondNs = 1'000'000'000;
// Until the tick that a lease counts from, what that one may take, and until the tick that ends it:
// on disks and networks that are as slow as they may be without losing time.
constexpr int64_t kLateNs = 3 * kSecondNs / 2;

checkers::LeaseBounds BoundsOf(const sim::ClockBudget& clocks) {
  return {.drift_percent = (clocks.drift_ppm + 9'999) / 10'000, .slack = kLateNs};
}

// What a client knows after a call.
enum class Fate {
  kAnswered,
  kRefused,  // for what the state is
  kNothing,  // it had and will have no effect
  kUnknown,
};

Fate FateOf(edge::GrpcCode code, edge::GrpcOutcome outcome, const std::string& message) {
  switch (code) {
    case edge::GrpcCode::kOk:
      return Fate::kAnswered;
    case edge::GrpcCode::kFailedPrecondition:
      if (message.find("not capable") != std::string::npos) return Fate::kNothing;
      [[fallthrough]];
    case edge::GrpcCode::kNotFound:
    case edge::GrpcCode::kInvalidArgument:
      return Fate::kRefused;
    case edge::GrpcCode::kResourceExhausted:
      return Fate::kNothing;
    default:
      return outcome == edge::GrpcOutcome::kNeverSent ? Fate::kNothing : Fate::kUnknown;
  }
}

}  // namespace

class LeaseSimWorkload::Client final {
 public:
  Client(LeaseSimWorkload& workload, runtime::Environment& environment, const sim::ClientPlan& plan)
      : workload_(workload),
        environment_(environment),
        plan_(plan),
        random_(plan.seed),
        book_(BoundsOf(plan.clocks)),
        channels_(plan.endpoints.size()) {
    const bool is_patient = plan.index % 2 == 0 || plan.nothing_fails;
    timeout_ = is_patient ? workload.options_.request_timeout : workload.options_.short_timeout;
  }

  void Run(Fiber& fiber) {
    CHECK(plan_.turns != nullptr);
    while (plan_.turns->Await(fiber, ThinkTime())) {
      random_ = plan_.turns->Random();
      names_ = 0;
      TakeTurn(fiber);
      if (!workload_.violation_) workload_.violation_ = book_.violation();
    }
  }

 private:
  Duration ThinkTime() {
    const auto most = static_cast<uint64_t>(plan_.think_time.count()) * 2;
    return Nanoseconds(static_cast<int64_t>(random_.Below(most + 1)));
  }
  int64_t Now() const { return plan_.universe_ns(); }
  template <typename T>
  const T& Pick(const std::vector<T>& from) {
    return from[random_.Below(from.size())];
  }
  std::string Prefix() const { return absl::StrCat("c", plan_.index + 1); }
  std::string NewKey() { return absl::StrCat(Prefix(), "/", plan_.turns->number(), "-", ++names_); }

  void TakeTurn(Fiber& fiber);
  void Grant(Fiber& fiber);
  void Revoke(Fiber& fiber, int64_t lease);
  // Those that are kept alive still.
  void RenewKept(Fiber& fiber);
  void Renew(Fiber& fiber, const std::vector<int64_t>& leases);
  void AskTimeLeft(Fiber& fiber, int64_t lease);
  void Put(Fiber& fiber, const std::string& key, int64_t lease);
  void PutSeveral(Fiber& fiber, int64_t lease);
  void Delete(Fiber& fiber, const std::string& key);
  // Reads all keys and compares them with the book.
  void Look(Fiber& fiber);
  // Finds the first revision at which the lease lacks a key; `seen`, at `revision`, lacks one.
  // False if nobody answered.
  bool FindEnd(Fiber& fiber, int64_t lease, SeenKeys seen, int64_t revision, int64_t seen_ns);
  std::optional<SeenKeys> ReadKeys(Fiber& fiber, int64_t at, int64_t* revision);

  edge::GrpcChannel& ChooseChannel();
  void LeaveChannel();
  template <typename Response>
  Fate Call(Fiber& fiber, const std::string& method, const google::protobuf::MessageLite& request,
            const std::string& words, Response& response);
  uint64_t Begin(const std::string& words);
  // `term`: of an answer to a write; else 0.
  void End(uint64_t id, int64_t called, uint64_t term, Fate fate, const std::string& answer);

  LeaseSimWorkload& workload_;
  runtime::Environment& environment_;
  const sim::ClientPlan& plan_;
  base::SequentialRandom random_;  // of this turn
  uint64_t names_ = 0;             // of this turn
  LeaseBook book_;
  std::map<int64_t, uint64_t> renewals_left_;  // by lease
  int64_t revision_ = 1;                       // of the last write that was answered
  Duration timeout_{0};
  std::vector<std::unique_ptr<edge::GrpcChannel>> channels_;  // by endpoint; null: not yet
  size_t endpoint_ = 0;
};

void LeaseSimWorkload::Configure(replica::NodeOptions& options) {
  KvNodeOptions kv;
  kv.cluster = options.cluster;
  kv::Configure(options, std::move(kv));
  options.make_machine = [this, make = options.make_machine] {
    return WithPredictionChecker(make(), violation_);
  };
  // Programs that do not know leases cannot be members of a cluster that has some.
  options.protocol_version_max = wire::kProtocolVersion;
  options.is_new_cluster = true;
}

void LeaseSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                 const sim::ClientPlan& plan) {
  Client(*this, environment, plan).Run(fiber);
}

// ---- Turns

void LeaseSimWorkload::Client::TakeTurn(Fiber& fiber) {
  const std::vector<int64_t> living = book_.living();
  const std::vector<std::string> keys = book_.keys();
  const uint64_t dice = random_.Below(100);
  if (living.empty() || (dice < 12 && living.size() < workload_.options_.leases_max)) {
    return Grant(fiber);
  }
  const int64_t lease = Pick(living);
  if (dice < 30) return Put(fiber, NewKey(), lease);
  if (dice < 36) return PutSeveral(fiber, lease);
  if (dice < 56) return RenewKept(fiber);
  if (dice < 58) return Revoke(fiber, lease);
  if (dice < 64) return AskTimeLeft(fiber, lease);
  if (dice < 76 && !keys.empty()) {
    const std::string& key = Pick(keys);
    if (dice < 70) return Put(fiber, key, lease);
    if (dice < 73) return Put(fiber, key, 0);
    return Delete(fiber, key);
  }
  if (dice < 80 && !book_.dead().empty()) {
    const int64_t dead = Pick(book_.dead());
    return dice < 78 ? Renew(fiber, {dead}) : Put(fiber, NewKey(), dead);
  }
  Look(fiber);
}

void LeaseSimWorkload::Client::Grant(Fiber& fiber) {
  const Options& options = workload_.options_;
  const auto turn = static_cast<int64_t>(plan_.turns->number());
  const int64_t own = (int64_t{plan_.index} + 1) * 1'000'000 + turn;
  pb::LeaseGrantRequest request;
  request.set_id(turn % 4 == 0 ? 0 : turn % 4 == 1 ? -own : own);
  int64_t ttl = options.ttl_min + static_cast<int64_t>(random_.Below(static_cast<uint64_t>(
                                      options.ttl_max - options.ttl_min + 1)));
  if (random_.Below(10) == 0) ttl *= 10;
  request.set_ttl(ttl);
  pb::LeaseGrantResponse response;
  const int64_t called = Now();
  const Fate fate =
      Call(fiber, "/etcdserverpb.Lease/LeaseGrant", request,
           absl::StrCat("grant of lease ", request.id(), " for ", ttl, " s"), response);
  if (fate != Fate::kAnswered) return;
  book_.Granted(response.id(), response.ttl() * kSecondNs, called, Now());
  renewals_left_[response.id()] = random_.Below(12);
}

void LeaseSimWorkload::Client::Revoke(Fiber& fiber, int64_t lease) {
  pb::LeaseRevokeRequest request;
  request.set_id(lease);
  pb::LeaseRevokeResponse response;
  book_.RevokeSent(lease);
  const Fate fate = Call(fiber, "/etcdserverpb.Lease/LeaseRevoke", request,
                         absl::StrCat("revoke of lease ", lease), response);
  if (fate == Fate::kUnknown) book_.ForgetLease(lease);
  if (fate == Fate::kAnswered || fate == Fate::kRefused) book_.ToldGone(lease, Now());
}

void LeaseSimWorkload::Client::RenewKept(Fiber& fiber) {
  std::vector<int64_t> kept;
  for (const int64_t lease : book_.living()) {
    uint64_t& left = renewals_left_[lease];
    if (left == 0) continue;
    --left;
    kept.push_back(lease);
  }
  if (!kept.empty()) Renew(fiber, kept);
}

void LeaseSimWorkload::Client::Renew(Fiber& fiber, const std::vector<int64_t>& leases) {
  std::string words = "renewal of";
  for (const int64_t lease : leases) absl::StrAppend(&words, " ", lease);
  const uint64_t id = Begin(words);
  const int64_t called = Now();
  edge::GrpcCallOptions options;
  options.deadline = fiber.now() + timeout_;
  auto stream = ChooseChannel().OpenStream(fiber, "/etcdserverpb.Lease/LeaseKeepAlive", options);
  if (!stream.ok()) {
    End(id, called, 0, Fate::kNothing, "");
    return LeaveChannel();
  }
  for (const int64_t lease : leases) {
    book_.RenewalSent(lease, called);
    pb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    if (!(*stream)->Write(fiber, request.SerializeAsString())) break;
  }
  if (!(*stream)->is_done()) (*stream)->EndWrites();
  std::string message;
  size_t answered = 0;
  uint64_t term = 0;
  while (answered < leases.size() && (*stream)->Read(fiber, &message, options.deadline)) {
    pb::LeaseKeepAliveResponse response;
    CHECK(response.ParseFromString(message));
    const int64_t lease = leases[answered++];
    CHECK_EQ(response.id(), lease) << "an answer out of turn";
    term = response.header().raft_term();
    if (response.ttl() > 0) {
      book_.Renewed(lease, called, Now());
    } else {
      book_.ToldGone(lease, Now());
    }
  }
  const bool is_whole = answered == leases.size();
  End(id, called, term, is_whole ? Fate::kAnswered : Fate::kUnknown, "renewed");
  for (; answered < leases.size(); ++answered) book_.RenewalLost(leases[answered]);
  stream->reset();  // A stream must not outlive its channel.
  if (!is_whole) LeaveChannel();
}

void LeaseSimWorkload::Client::AskTimeLeft(Fiber& fiber, int64_t lease) {
  pb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  pb::LeaseTimeToLiveResponse response;
  const Fate fate =
      Call(fiber, kTimeToLive, request, absl::StrCat("time left of lease ", lease), response);
  // (A read of the past would prove nothing.)
  if (fate != Fate::kAnswered || response.header().revision() < revision_) return;
  if (response.ttl() < 0) {
    if (plan_.clocks.leases_hold) book_.ToldGone(lease, Now());
  } else {
    book_.ToldTimeLeft(lease, (response.ttl() + 1) * kSecondNs, Now());
  }
}

void LeaseSimWorkload::Client::Put(Fiber& fiber, const std::string& key, int64_t lease) {
  pb::PutRequest request;
  request.set_key(key);
  request.set_value(absl::StrCat(plan_.turns->number()));
  // The same lease again may also be kept.
  const bool keeps = lease != 0 && book_.LeaseOf(key) == lease && random_.Below(2) == 0;
  if (keeps) {
    request.set_ignore_lease(true);
  } else {
    request.set_lease(lease);
  }
  pb::PutResponse response;
  const int64_t called = Now();
  const Fate fate = Call(fiber, "/etcdserverpb.KV/Put", request,
                         absl::StrCat("put of ", key, " with lease ", lease), response);
  if (fate == Fate::kAnswered) {
    revision_ = response.header().revision();
    book_.Put(key, lease, revision_, called);
  } else if (fate == Fate::kUnknown) {
    book_.ForgetKey(key);
  } else if (fate == Fate::kRefused && !keeps) {
    book_.ToldGone(lease, Now());
  }
}

void LeaseSimWorkload::Client::PutSeveral(Fiber& fiber, int64_t lease) {
  std::vector<std::string> keys;
  pb::TxnRequest request;
  for (uint64_t i = 2 + random_.Below(3); i > 0; --i) {
    keys.push_back(NewKey());
    pb::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(keys.back());
    put.set_value(keys.back());
    put.set_lease(lease);
  }
  pb::TxnResponse response;
  const int64_t called = Now();
  const Fate fate =
      Call(fiber, "/etcdserverpb.KV/Txn", request,
           absl::StrCat("put of ", keys.size(), " keys with lease ", lease), response);
  if (fate == Fate::kRefused) return book_.ToldGone(lease, Now());
  if (fate != Fate::kAnswered) return;
  revision_ = response.header().revision();
  for (const std::string& key : keys) book_.Put(key, lease, revision_, called);
}

void LeaseSimWorkload::Client::Delete(Fiber& fiber, const std::string& key) {
  pb::DeleteRangeRequest request;
  request.set_key(key);
  pb::DeleteRangeResponse response;
  const Fate fate = Call(fiber, "/etcdserverpb.KV/DeleteRange", request,
                         absl::StrCat("delete of ", key), response);
  if (fate == Fate::kAnswered) revision_ = response.header().revision();
  if (fate != Fate::kNothing) book_.ForgetKey(key);
}

// ---- Reads

std::optional<SeenKeys> LeaseSimWorkload::Client::ReadKeys(Fiber& fiber, int64_t at,
                                                           int64_t* revision) {
  pb::RangeRequest request;
  request.set_key(Prefix() + "/");
  request.set_range_end(Prefix() + "0");
  request.set_keys_only(true);
  request.set_revision(at);
  pb::RangeResponse response;
  const Fate fate =
      Call(fiber, kRange, request, absl::StrCat("read of all keys at ", at), response);
  if (fate != Fate::kAnswered) return std::nullopt;
  *revision = response.header().revision();
  SeenKeys seen;
  for (const auto& kv : response.kvs()) seen[kv.key()] = kv.lease();
  return seen;
}

void LeaseSimWorkload::Client::Look(Fiber& fiber) {
  const int64_t called = Now();
  int64_t revision = 0;
  const std::optional<SeenKeys> seen = ReadKeys(fiber, 0, &revision);
  // (Of the past, where clocks are worse than the product was told.)
  if (!seen || revision < revision_) return;
  const int64_t seen_ns = Now();
  for (const int64_t lease : book_.Ended(*seen)) {
    if (!FindEnd(fiber, lease, *seen, revision, seen_ns)) return;
  }
  LeaseBook::LostBetween lost_ns;
  // By clocks that stand still leases live for ever, and so they do while nothing can be written.
  if (!plan_.clocks.freezes && plan_.clocks.leases_hold && !plan_.disks_fill) {
    lost_ns = [this](int64_t from, int64_t until) { return workload_.lost_.Between(from, until); };
  }
  book_.Saw(*seen, revision, called, lost_ns);
}

bool LeaseSimWorkload::Client::FindEnd(Fiber& fiber, int64_t lease, SeenKeys seen, int64_t revision,
                                       int64_t seen_ns) {
  int64_t whole = book_.WholeAt(lease);
  while (revision - whole > 1) {
    const int64_t middle = whole + (revision - whole) / 2;
    int64_t newest = 0;
    std::optional<SeenKeys> then = ReadKeys(fiber, middle, &newest);
    if (!then) return false;
    if (book_.IsWhole(lease, *then)) {
      whole = middle;
    } else {
      revision = middle;
      seen = *std::move(then);
    }
  }
  book_.SawEnd(lease, seen, seen_ns);
  return true;
}

// ---- Calls

edge::GrpcChannel& LeaseSimWorkload::Client::ChooseChannel() {
  if (random_.Below(4) == 0) endpoint_ = random_.Below(channels_.size());
  std::unique_ptr<edge::GrpcChannel>& channel = channels_[endpoint_];
  if (channel == nullptr) {
    channel = std::make_unique<edge::GrpcChannel>(environment_.scheduler, environment_.network,
                                                  plan_.endpoints[endpoint_]);
  }
  return *channel;
}

void LeaseSimWorkload::Client::LeaveChannel() {
  channels_[endpoint_].reset();
  endpoint_ = (endpoint_ + 1) % channels_.size();
}

template <typename Response>
Fate LeaseSimWorkload::Client::Call(Fiber& fiber, const std::string& method,
                                    const google::protobuf::MessageLite& request,
                                    const std::string& words, Response& response) {
  edge::GrpcChannel& channel = ChooseChannel();
  const uint64_t id = Begin(words);
  const int64_t called = Now();
  const edge::GrpcResult result =
      channel.Call(fiber, method, request.SerializeAsString(), {fiber.now() + timeout_, nullptr});
  const Fate fate = FateOf(result.code, result.outcome, result.message);
  if (fate == Fate::kAnswered) CHECK(response.ParseFromString(result.response));
  const bool writes = method != kRange && method != kTimeToLive;
  End(id, called, writes && fate == Fate::kAnswered ? response.header().raft_term() : 0, fate,
      fate == Fate::kAnswered ? absl::StrCat("revision ", response.header().revision())
                              : result.message);
  if (fate == Fate::kNothing || fate == Fate::kUnknown) LeaveChannel();
  return fate;
}

uint64_t LeaseSimWorkload::Client::Begin(const std::string& words) {
  const uint64_t id = ++workload_.invoked_;
  if (plan_.recorder == nullptr) return id;
  sim::OperationFacts facts;
  facts.id = id;
  facts.client = plan_.index;
  facts.endpoint = plan_.endpoints[endpoint_];
  facts.words = words;
  plan_.recorder->OnInvoked({Now()}, facts);
  return id;
}

void LeaseSimWorkload::Client::End(uint64_t id, int64_t called, uint64_t term, Fate fate,
                                   const std::string& answer) {
  if (term > 0) workload_.lost_.OnWritten(called, Now(), term);
  if (fate == Fate::kAnswered || fate == Fate::kRefused) ++workload_.completed_;
  if (plan_.recorder == nullptr) return;
  plan_.recorder->OnReturned({Now()}, id, fate == Fate::kUnknown ? "" : answer);
}

}  // namespace lockstep::kv
