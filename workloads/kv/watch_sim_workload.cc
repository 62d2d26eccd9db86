#include "workloads/kv/watch_sim_workload.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/kv_node.h"
#include "kv/proto/rpc.pb.h"
#include "workloads/kv/kv_call.h"

namespace lockstep::kv {
namespace {

using checkers::KvOp;
using checkers::KvRequest;

constexpr size_t kSessionsMax = 3;
// Small, so that most transactions are cut where that is wanted.
constexpr size_t kFragmentBytes = 100;
// A little more than the service counts for a watch of such short keys.
constexpr size_t kWatchBytes = 660;
constexpr Duration kPause = Milliseconds(200);

}  // namespace

struct WatchSimWorkload::Client final {
  // A stream, and where it leads.
  struct Place final {
    std::unique_ptr<WatchSession> session;
    size_t endpoint = 0;
  };

  Client(runtime::Environment& e, const sim::ClientPlan& p) : environment(e), plan(p), random(0) {
    channels.resize(plan.endpoints.size());
  }
  edge::GrpcChannel& Channel(size_t endpoint) {
    auto& channel = channels[endpoint];
    if (channel == nullptr) {
      channel = std::make_unique<edge::GrpcChannel>(environment.scheduler, environment.network,
                                                    plan.endpoints[endpoint]);
    }
    return *channel;
  }
  size_t AnyEndpoint() { return random.Below(channels.size()); }

  runtime::Environment& environment;
  const sim::ClientPlan& plan;
  base::SequentialRandom random;  // of this turn
  int64_t revision = 1;           // the newest that it was told
  int64_t deleted = 1;            // where it has deleted something last
  int64_t compacted = 1;          // where it has compacted last
  std::vector<std::unique_ptr<edge::GrpcChannel>> channels;
  std::vector<Place> places;  // gone before the channels
};

std::function<std::unique_ptr<sim::Workload>(sim::World&)> WatchSimWorkload::Factory(
    const Options& options) {
  // Workloads of one universe live until its end.
  struct Newest final {
    const sim::World* world = nullptr;
    std::weak_ptr<AppliedLogs> logs;
  };
  return [options, newest = std::make_shared<Newest>()](sim::World& world) {
    std::shared_ptr<AppliedLogs> logs = newest->logs.lock();
    if (logs == nullptr || newest->world != &world) {
      logs = std::make_shared<AppliedLogs>();
      *newest = {&world, logs};
    }
    const uint64_t drawn = base::KeyedDraw(world.seed(), "watches.limits", 0, 0);
    Options own = options;
    if (drawn % 4 != 0) own.watches_max = 0;
    if (drawn / 4 % 4 != 0) own.streams_max = 0;
    return std::make_unique<WatchSimWorkload>(own, std::move(logs));
  };
}

WatchSimWorkload::WatchSimWorkload(const Options& options, std::shared_ptr<AppliedLogs> logs)
    : options_(options),
      log_([this](std::vector<checkers::WatchEvent> events) {
        judge_.Note(judge_.monitor.OnCommit(std::move(events)));
      }),
      logs_(std::move(logs)),
      letter_(logs_->Add(log_)) {
  // Keeps the whole log: watches begin anywhere in it.
  judge_.monitor.Open(0, {"", "", 1, false, false, false});
  judge_.watches_max = options_.watches_max;
}

std::string WatchSimWorkload::Key(uint64_t number) const {
  return absl::StrCat(std::string(1, letter_), number);
}

void WatchSimWorkload::Configure(replica::NodeOptions& options) {
  KvNodeOptions kv;
  kv.cluster = options.cluster;
  kv.service.watch_notice_interval = Milliseconds(500);
  kv.service.watch_fragment_bytes = kFragmentBytes;
  if (options_.watches_max > 0) {
    kv.service.watch_limits.client_bytes_max = options_.watches_max * kWatchBytes;
  }
  if (options_.streams_max > 0) {
    options.client_port.budget.streams.calls_max = options_.streams_max;
    // Streams of clients that are gone without a word soon end.
    options.client_port.keepalive_interval = options.client_port.keepalive_timeout = Seconds(1);
  }
  kv::Configure(options, std::move(kv));
  options.make_machine = [logs = logs_.get(), make = options.make_machine] {
    return logs->Wrap(make());
  };
}

void WatchSimWorkload::RunClient(Fiber& fiber, runtime::Environment& environment,
                                 const sim::ClientPlan& plan) {
  Client client(environment, plan);
  const auto most = static_cast<uint64_t>(plan.think_time.count()) * 2;
  Duration think(0);
  while (plan.turns->Await(fiber, think)) {
    client.random = plan.turns->Random();
    Act(fiber, client);
    think = Nanoseconds(static_cast<int64_t>(client.random.Below(most + 1)));
  }
  for (Client::Place& place : client.places) {
    Settle(fiber, client, *place.session, place.endpoint);
  }
  if (options_.streams_max > 0) TryRoom(fiber, client);
}

std::unique_ptr<WatchSession> WatchSimWorkload::Open(Fiber& fiber, Client& client, size_t endpoint,
                                                     bool needs_leader) {
  return WatchSession::Open(fiber, client.Channel(endpoint), judge_,
                            counts_[endpoint][client.plan.index], needs_leader);
}

void WatchSimWorkload::Act(Fiber& fiber, Client& client) {
  const uint64_t dice = client.random.Below(100);
  if (dice < 5) {
    ChangeTwice(fiber, client);
  } else if (dice < 60) {
    Write(fiber, client);
  } else {
    Watch(fiber, client);
  }
}

KvRequest WatchSimWorkload::NextWrite(Client& client) const {
  const auto key = [&] { return Key(client.random.Below(options_.keys)); };
  const std::string value = absl::StrCat("c", client.plan.index, "-", client.plan.turns->number());
  const uint64_t dice = client.random.Below(100);
  if (dice < 50) return checkers::PutRequest(key(), value);
  if (dice < 65) return checkers::DeleteRequest(key());
  if (dice < 70) return checkers::DeleteRequest(Key(1), Key(4));
  if (dice < 94) {
    KvRequest several = checkers::PutRequest(Key(0), value);
    for (uint32_t i = 1; i < options_.keys; ++i) {
      if (client.random.Below(2) == 0) continue;
      const std::string one = Key(i);
      several.success.push_back(client.random.Below(3) == 0
                                    ? checkers::DeleteRequest(one).success[0]
                                    : checkers::PutRequest(one, value).success[0]);
    }
    return several;
  }
  // A deletion is the last that may be forgotten, and must not be yet.
  if (dice < 97) return checkers::CompactRequest(client.deleted);
  // Now and then up to the present, which a watch has hardly heard of.
  const auto back = static_cast<int64_t>(client.random.Below(3) * client.random.Below(20));
  return checkers::CompactRequest(std::max<int64_t>(1, client.revision - back));
}

void WatchSimWorkload::Write(Fiber& fiber, Client& client) {
  ++invoked_;
  const size_t endpoint = client.AnyEndpoint();
  const KvRequest request = NextWrite(client);
  const CallResult result =
      CallKv(fiber, client.Channel(endpoint), request, fiber.now() + options_.request_timeout);
  if (result.outcome != CallOutcome::kAnswered) return;
  ++completed_;
  client.revision = std::max(client.revision, result.response.revision);
  if (result.response.error != checkers::KvError::kNone) return;
  if (request.kind == KvRequest::Kind::kCompact) {
    client.compacted = request.compact_revision;
  } else if (request.success[0].kind == KvOp::Kind::kDelete) {
    client.deleted = result.response.revision;
  }
}

void WatchSimWorkload::ChangeTwice(Fiber& fiber, Client& client) {
  const std::string key = Key(client.random.Below(options_.keys));
  // (Only what a transaction within another one has put may be deleted again.)
  etcdserverpb::TxnRequest txn;
  etcdserverpb::PutRequest& put =
      *txn.add_success()->mutable_request_txn()->add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(absl::StrCat("c", client.plan.index, "-", client.plan.turns->number()));
  txn.add_success()->mutable_request_txn()->add_success()->mutable_request_delete_range()->set_key(
      key);
  ++invoked_;
  const edge::GrpcResult result = client.Channel(client.AnyEndpoint())
                                      .Call(fiber, "/etcdserverpb.KV/Txn", txn.SerializeAsString(),
                                            {fiber.now() + options_.request_timeout, nullptr});
  etcdserverpb::TxnResponse response;
  if (!result.ok() || !response.ParseFromString(result.response)) return;
  ++completed_;
  client.revision = client.deleted = std::max(client.revision, response.header().revision());
}

WatchPlan WatchSimWorkload::NextPlan(Client& client) const {
  WatchPlan plan;
  plan.request.key = Key(client.random.Below(options_.keys));
  const uint64_t range = client.random.Below(4);
  if (range == 1) plan.request.range_end = Key(9);
  if (range == 2) plan.request.range_end = std::string(1, '\0');
  if (range == 3) {
    plan.request.key = std::string(1, letter_);
    plan.request.range_end = std::string(1, static_cast<char>(letter_ + 1));
  }
  const uint64_t start = client.random.Below(6);
  if (start == 0) {
    plan.request.start_revision = client.compacted;
  } else if (start < 4) {
    const auto ahead = static_cast<int64_t>(client.random.Below(40)) - 30;
    plan.request.start_revision = std::max<int64_t>(1, client.revision + ahead);
  }
  plan.request.wants_previous = client.random.Below(2) == 0;
  const uint64_t filter = client.random.Below(8);
  plan.request.without_puts = filter == 0;
  plan.request.without_deletes = filter == 1;
  plan.wants_notices = client.random.Below(2) == 0;
  plan.wants_fragments = client.random.Below(2) == 0;
  return plan;
}

void WatchSimWorkload::Watch(Fiber& fiber, Client& client) {
  const uint64_t dice = client.random.Below(100);
  if (client.places.size() < kSessionsMax && (client.places.empty() || dice < 10)) {
    const size_t endpoint = client.AnyEndpoint();
    auto session = Open(fiber, client, endpoint, dice % 2 == 0);
    if (session == nullptr) return;
    session->Create(fiber, NextPlan(client));
    client.places.push_back({std::move(session), endpoint});
    return;
  }
  const size_t place = client.random.Below(client.places.size());
  WatchSession& session = *client.places[place].session;
  if (session.is_over() || dice < 30) {
    MoveOn(fiber, client, place);
  } else if (dice < 60) {
    session.Create(fiber, NextPlan(client));
    // At once, while the store is still to be read for it.
    if (client.random.Below(3) == 0) session.AskForProgress(fiber);
  } else if (dice < 75) {
    session.Cancel(fiber, client.random.Below(100));
  } else {
    session.AskForProgress(fiber);
  }
}

void WatchSimWorkload::MoveOn(Fiber& fiber, Client& client, size_t place) {
  const std::vector<WatchPlan> rest = client.places[place].session->Rest();
  const size_t endpoint = client.AnyEndpoint();
  auto session = Open(fiber, client, endpoint, false);
  if (session == nullptr) return;
  for (const WatchPlan& plan : rest) session->Create(fiber, plan);
  client.places[place] = {std::move(session), endpoint};
}

// Nothing fails any more: a node that answers a linearizable read sends its watches what there is.
void WatchSimWorkload::Settle(Fiber& fiber, Client& client, WatchSession& session,
                              size_t endpoint) {
  const MonoTime deadline = fiber.now() + options_.settle_limit;
  const CallResult read =
      CallKv(fiber, client.Channel(endpoint), checkers::GetRequest(Key(0)), deadline);
  if (read.outcome != CallOutcome::kAnswered || session.is_over()) return;
  const int64_t revision = read.response.revision;
  const MonoTime limit = fiber.now() + options_.settle_limit;
  if (session.AwaitCreated(fiber, limit)) {
    session.CancelFuture(fiber, revision);
    session.AskForProgress(fiber);
    if (session.AwaitProgress(fiber, revision, limit)) return;
  }
  if (session.is_over()) return;
  judge_.Note(checkers::Violation{"watch: live",
                                  absl::StrCat("a node that has answered at revision ", revision,
                                               " does not bring its watches ", "there"),
                                  client.plan.endpoints[endpoint]});
}

void WatchSimWorkload::TryRoom(Fiber& fiber, Client& client) {
  const size_t endpoint = client.plan.index % client.channels.size();
  uint64_t most = 0;
  for (const MonoTime limit = fiber.now() + options_.settle_limit; fiber.now() < limit;) {
    const auto session = Open(fiber, client, endpoint, false);
    uint64_t streams = 0;
    for (const auto& [index, count] : counts_[endpoint]) streams += count.streams;
    most = std::max(most, streams);
    if (session == nullptr) return;
    session->Create(fiber, NextPlan(client));
    session->AwaitCreated(fiber, fiber.now() + kPause);
    if (!session->is_refused()) return;
    fiber.SleepFor(kPause);
  }
  if (most > options_.streams_max) return;
  judge_.Note(
      checkers::Violation{"watch: room",
                          absl::StrCat("a stream was refused as one too many, again and again, of ",
                                       most, " at most where there may be ", options_.streams_max),
                          client.plan.endpoints[endpoint]});
}

}  // namespace lockstep::kv
