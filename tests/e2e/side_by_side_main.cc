// lockstep-side-by-side: asks an etcd and a Lockstep the same random things, one by one: keys,
// transactions, compactions, hashes, leases. Watches at both have to tell the same.
//
// Both must be fresh and will be written to. Exit status: 0 all is equal, 1 something differs, 2
// the command line makes no sense, 3 a server cannot be reached.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "framework/arguments/arguments.h"
#include "framework/base/random.h"
#include "net/loop.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"
#include "tests/e2e/watch_pair.h"
#include "tests/kv/etcd_answers.h"
#include "workloads/kv/kv_workload.h"

namespace lockstep::e2e {
namespace {

using kv::CommandKind;
using kv::WorkloadRequest;

// So few that etcd's sort, which is stable for short lists only, is stable.
constexpr int kKeys = 12;
constexpr uint64_t kLeases = 6;
constexpr size_t kWatches = 8;
constexpr int kShownMax = 10;
// etcd looks so often for new watches that are behind (every 100 ms).
constexpr Duration kCatchUpPause = Milliseconds(250);

struct CommandLine final {
  std::string etcd;
  std::string lockstep;
  uint64_t seed = 1;
  int requests = 20'000;
};

class Comparison final {
 public:
  Comparison(edge::GrpcChannel& etcd, edge::GrpcChannel& lockstep, const CommandLine& line)
      : etcd_(etcd),
        lockstep_(lockstep),
        requests_(line.requests),
        random_(line.seed),
        workload_(line.seed, {.keys = kKeys, .with_etcd_differences = false}) {}

  // The exit status.
  int Run(Fiber& fiber) {
    for (int i = 0; i < requests_; ++i) {
      if (random_.Below(100) == 0 && !ChangeWatches(fiber)) return 3;
      const WorkloadRequest request = Next();
      if (request.kind == CommandKind::kCompact) {
        // A watch that etcd has not looked at yet would find its events gone.
        fiber.SleepUntil(last_opened_ + kCatchUpPause);
        CompareWatches(fiber);
      }
      Ask(fiber, request);
    }
    CompareWatches(fiber);
    Ask(fiber, {CommandKind::kHashKv, true, etcdserverpb::HashKVRequest().SerializeAsString()});
    std::cout << requests_ << " requests up to revision " << revision_ << ", " << watched_
              << " events at " << watches_opened_ << " watches: " << differences_
              << " differences\n";
    return differences_ == 0 ? 0 : 1;
  }

 private:
  int64_t LeaseId() { return 1 + static_cast<int64_t>(random_.Below(kLeases)); }

  WorkloadRequest Next() {
    if (random_.Below(100) < 5) return NextOfLeases();
    WorkloadRequest request = workload_.Next(revision_);
    if (request.kind != CommandKind::kPut || random_.Below(100) >= 30) return request;
    etcdserverpb::PutRequest put;
    CHECK(put.ParseFromString(request.body));
    put.set_lease(LeaseId());
    request.body = put.SerializeAsString();
    return request;
  }

  WorkloadRequest NextOfLeases() {
    const uint64_t pick = random_.Below(10);
    if (pick < 4) {
      etcdserverpb::LeaseGrantRequest request;
      request.set_id(LeaseId());
      request.set_ttl(100'000 + static_cast<int64_t>(random_.Below(1000)));
      return {CommandKind::kLeaseGrant, false, request.SerializeAsString()};
    }
    if (pick < 6) {
      etcdserverpb::LeaseRevokeRequest request;
      request.set_id(LeaseId());
      return {CommandKind::kLeaseRevoke, false, request.SerializeAsString()};
    }
    if (pick < 9) {
      etcdserverpb::LeaseTimeToLiveRequest request;
      request.set_id(LeaseId());
      request.set_keys(random_.Below(2) == 0);
      return {CommandKind::kLeaseTimeToLive, true, request.SerializeAsString()};
    }
    return {CommandKind::kLeases, true, etcdserverpb::LeaseLeasesRequest().SerializeAsString()};
  }

  void Ask(Fiber& fiber, const WorkloadRequest& request) {
    const kv::ModelAnswer theirs = AskServer(fiber, etcd_, request.kind, request.body);
    const kv::ModelAnswer ours = AskServer(fiber, lockstep_, request.kind, request.body);
    // (Every response has its header in the same place.)
    etcdserverpb::PutResponse any;
    if (theirs.code == 0 && any.ParseFromString(theirs.body) && any.header().revision() > 0) {
      revision_ = any.header().revision();
    }
    if (theirs == ours) return;
    Tell(absl::StrCat(NameOf(request.kind), " ", absl::CEscape(request.body),
                      "\n  etcd: ", theirs.code, " ", absl::CEscape(theirs.body),
                      "\n  here: ", ours.code, " ", absl::CEscape(ours.body)));
  }

  // A new watch, of now or of a revision in the past; the oldest one ends. False: no answer.
  bool ChangeWatches(Fiber& fiber) {
    const etcdserverpb::RangeRequest range = workload_.Range(revision_);
    etcdserverpb::WatchCreateRequest request;
    request.set_key(range.key());
    request.set_range_end(range.range_end());
    // (Those below 0 are refused here, as since 3.6.6.)
    if (random_.Below(2) == 0) request.set_start_revision(std::max<int64_t>(range.revision(), 0));
    request.set_prev_kv(random_.Below(2) == 0);
    if (random_.Below(5) == 0) request.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
    if (random_.Below(5) == 0) request.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
    if (watches_.size() == kWatches) {
      CompareWatches(fiber);
      watches_.erase(watches_.begin());
    }
    auto opened = WatchPair::Open(fiber, etcd_, lockstep_, request);
    if (!opened.ok()) {
      std::cerr << opened.status().message() << "\n";
      return false;
    }
    watches_.push_back({absl::CEscape(request.SerializeAsString()), *std::move(opened)});
    ++watches_opened_;
    last_opened_ = fiber.now();
    // From here on both tell the same.
    CompareWatches(fiber);
    return true;
  }

  void CompareWatches(Fiber& fiber) {
    for (auto& [request, watch] : watches_) {
      const size_t before = watch->events();
      const std::string difference = watch->Compare(fiber);
      watched_ += watch->events() - before;
      if (!difference.empty()) Tell(absl::StrCat("watch ", request, "\n  ", difference));
    }
  }

  void Tell(const std::string& difference) {
    if (++differences_ <= kShownMax) std::cout << difference << "\n";
  }

  edge::GrpcChannel& etcd_;
  edge::GrpcChannel& lockstep_;
  const int requests_;
  base::SequentialRandom random_;
  kv::KvWorkload workload_;
  std::vector<std::pair<std::string, std::unique_ptr<WatchPair>>> watches_;
  int64_t revision_ = 1;
  int watches_opened_ = 0;
  MonoTime last_opened_;
  size_t watched_ = 0;
  int differences_ = 0;
};

int Run(const CommandLine& line) {
  net::Loop loop;
  net::ThreadOffload offload(loop, {});
  net::TcpNetwork network(loop, offload);
  edge::GrpcChannel etcd(loop.scheduler(), network, line.etcd);
  edge::GrpcChannel lockstep(loop.scheduler(), network, line.lockstep);
  int exit_status = 0;
  fiber::Scope scope(loop.scheduler());
  scope.Spawn("comparison", [&](Fiber& fiber) {
    exit_status = Comparison(etcd, lockstep, line).Run(fiber);
    loop.Stop();
  });
  loop.Run();
  return exit_status;
}

}  // namespace
}  // namespace lockstep::e2e

int main(int argc, char** argv) {
  lockstep::e2e::CommandLine line;
  CLI::App app("Asks an etcd and a Lockstep the same, and compares what they say.");
  app.add_option("--etcd", line.etcd, "host:port of a fresh etcd")->required();
  app.add_option("--lockstep", line.lockstep, "host:port of a fresh Lockstep")->required();
  app.add_option("--seed", line.seed, "Of the requests")->capture_default_str();
  app.add_option("--requests", line.requests, "How many")->capture_default_str();
  if (const auto done = lockstep::cli::ParseArguments(app, {argv + 1, argv + argc})) return *done;
  return lockstep::e2e::Run(line);
}
