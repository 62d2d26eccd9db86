#include "workloads/cluster/conformance/methods/served_cluster.h"

#include "absl/strings/match.h"
#include "framework/diagnostics/health_module.h"
#include "framework/node/backup/backup_scheduler.h"
#include "lockstep/module.h"
#include "sim/cluster/exemptions.h"
#include "workloads/kv/forwarding_machine.h"

namespace lockstep::mixed {
namespace {

class FailingQueries final : public kv::ForwardingMachine {
 public:
  FailingQueries(std::unique_ptr<machine::StateMachine> machine, int64_t& good)
      : ForwardingMachine(std::move(machine)), good_(good) {}

  absl::StatusOr<std::string> Query(Fiber& fiber, std::string_view request,
                                    const machine::StoreView& view) override {
    if (good_-- == 0) return absl::UnavailableError("injected");
    return ForwardingMachine::Query(fiber, request, view);
  }

 private:
  int64_t& good_;
};

// As on a node whose clients have taken all memory for responses.
class FailingRoom final : public edge::ResponseRoom {
 public:
  FailingRoom(edge::ResponseRoom& real, int64_t& good) : real_(real), good_(good) {}

  bool Reserve(Fiber& fiber, size_t bytes) override {
    return good_-- != 0 && real_.Reserve(fiber, bytes);
  }
  size_t ReserveAvailable(Fiber& fiber) override {
    return good_-- == 0 ? 0 : std::min(real_.ReserveAvailable(fiber), edge::kSmallResponseBytes);
  }
  size_t ReserveForWrite(Fiber& fiber, size_t bytes) override {
    return good_-- == 0 ? 0 : real_.ReserveForWrite(fiber, bytes);
  }
  edge::GrpcStatus Busy() const override { return real_.Busy(); }
  bool sends_parts() const override { return real_.sends_parts(); }

 private:
  bool WritePart(Fiber& fiber, absl::string_view part, size_t bytes_left) override {
    return good_-- != 0 && real_.SendPart(fiber, part, bytes_left);
  }

  edge::ResponseRoom& real_;
  int64_t& good_;
};

class FailingRooms final : public Module {
 public:
  FailingRooms(const ModuleHost& /*host*/, int64_t* good) : good_(good) {}

  void GuardMethods(edge::GrpcRegistry& methods) override {
    const auto serve = [good = good_](Fiber& fiber, const edge::GrpcRequest& request, auto&& out,
                                      const auto& next) {
      FailingRoom room(request.room, *good);
      return next(fiber,
                  {request.method, request.message, request.metadata, request.deadline,
                   request.peer, room, request.client_name},
                  out);
    };
    for (const auto& [name, method] : methods.methods()) {
      if (name.starts_with("/etcdserverpb.KV/") || name.starts_with("/lockstep.ranges."))
        methods.Intercept(name, serve, serve);
    }
  }

 private:
  int64_t* good_;
};

class MethodLister final : public Module {
 public:
  MethodLister(const ModuleHost& /*host*/, std::set<std::string>* names) : names_(names) {}

  void GuardMethods(edge::GrpcRegistry& methods) override {
    for (const auto& [name, method] : methods.methods()) names_->emplace(name);
  }

 private:
  std::set<std::string>* names_;
};

// Lets the catalog store schedules, and takes no backups.
class IdleScheduler final : public replica::BackupScheduler {
 public:
  void Run(Fiber& fiber, runtime::Environment& /*environment*/,
           replica::ShardDirectory& /*directory*/,
           const replica::NodeOptions& /*options*/) override {
    fiber::Event().Wait(fiber);
  }
  absl::Status Check(const std::string& /*name*/, const std::string& settings) const override {
    return settings.starts_with("every=") ? absl::OkStatus()
                                          : absl::InvalidArgumentError("not a schedule");
  }
  void WriteMetrics(edge::MetricText& /*text*/) const override {}
};

}  // namespace

ServedCluster::ServedCluster(ApiScript& its_api) : api(its_api) {
  api.configure = std::bind_front(&ServedCluster::Configure, this);
}

void ServedCluster::Configure(replica::NodeOptions& options, kv::KvNodeOptions kv) {
  const runtime::Address& address = options.client_listen.front();
  options.name = address.substr(0, address.find(':'));
  options.client_urls = {"http://" + address};
  // A replica that moves away drops its log.
  const replica::NodeOptions usual;
  options.log_bytes_retained = usual.log_bytes_retained;
  options.compaction_interval = usual.compaction_interval;
  options.backup.scheduler = make_scheduler ? make_scheduler() : std::make_shared<IdleScheduler>();
  diagnostics::AddHealthModel(options, {});
  AddModule<MethodLister>(options, &registered);
  system::Configure(options, std::move(kv), system_options);
  if (!has_failing_queries) return;
  AddModule<FailingRooms>(options, &good_queries_);
  options.make_machine = [this, make = options.make_machine] {
    return std::make_unique<FailingQueries>(make(), good_queries_);
  };
  options.describe_hosted = [this, describe = options.describe_hosted](const auto& group,
                                                                       auto& environment) {
    auto service = describe(group, environment);
    service.value().machine =
        std::make_unique<FailingQueries>(std::move(service->machine), good_queries_);
    return service;
  };
}

bool ServedCluster::FailsQuery(int64_t good_queries, absl::FunctionRef<void()> work) {
  int64_t& good = has_failing_calls ? api.good_group_calls : good_queries_;
  good = good_queries;
  work();
  return sim::Exempts(std::exchange(good, INT64_MAX) < 0, {"exemption.query_failed"});
}

void ServedCluster::FailOften(absl::FunctionRef<void()> work) {
  int64_t& good = has_failing_calls ? api.good_group_calls : good_queries_;
  const auto gap = api.OneOf<uint64_t>({6, 20, 60});
  base::SequentialRandom random(api.Below(SIZE_MAX));
  good = -1;
  {
    fiber::Scope scope(api.environment().scheduler);
    scope.Spawn("methods.failures", [&](Fiber& fiber) {
      for (;; fiber.SleepFor(Milliseconds(5))) {
        if (good < 0) good = static_cast<int64_t>(random.Below(gap));
      }
    });
    work();
  }
  good = INT64_MAX;
}

Answer ServedCluster::Call(const std::string& method, const Message& request) {
  const std::string path = method.starts_with('/') ? method : "/lockstep.admin.v1.Admin/" + method;
  const std::string bytes = request.SerializeAsString();
  api.NoteRequest(path, bytes);
  const edge::Metadata metadata = api.AllHeaders();
  const edge::GrpcResult result = api.Channel(api.node).Call(
      api.fiber(), path, bytes, {api.fiber().now() + api.timeout, &metadata});
  return {static_cast<int>(result.code), result.ok() ? result.response : result.message};
}

std::string ServedCluster::Expect(const std::string& method, const Message& request, Code code,
                                  const std::string& words, Where where) {
  Answer answer = Call(method, request);
  if (answer.code != static_cast<int>(code) ||
      (answer.code != 0 && !absl::StrContains(answer.body, words)))
    api.Require(false,
                absl::StrCat("code ", static_cast<int>(code), " ", words, ", not ", Show(answer)),
                where);
  return std::move(answer.body);
}

ranges::Stamp ServedCluster::Now() {
  return Ask<ranges::v1::BeginResponse>(ranges::kBeginMethod).read_stamp();
}

ServedCluster::Rows ServedCluster::List(const std::string& prefix) {
  Rows rows;
  const auto response = Ask<admin::v1::ListResponse>("List", Strings(prefix));
  for (const auto& row : response.rows()) rows[row.key().substr(prefix.size())] = row.value();
  return rows;
}

ServedCluster::Rows ServedCluster::Scan() {
  Rows rows;
  ranges::v1::ReadRequest read;
  for (ranges::v1::KeyRange& rest = *read.add_ranges()->mutable_range();;) {
    const auto page = Ask<ranges::v1::ReadResponse>(ranges::kReadMethod, read).ranges(0);
    for (const auto& row : page.rows()) rows[row.key()] = row.value();
    if (!page.has_rest()) return rows;
    rest = page.rest();
  }
}

Answer ServedCluster::Put(const std::string& key, const std::string& value) {
  ranges::v1::CommitRequest commit;
  commit.add_writes()->set_key(key);
  commit.mutable_writes(0)->set_value(value);
  return Call(ranges::kCommitMethod, commit);
}

admin::v1::ExplainResponse ServedCluster::AwaitRest() {
  for (const MonoTime end = api.fiber().now() + Seconds(60);; api.Sleep(Milliseconds(250))) {
    auto view = Ask<admin::v1::ExplainResponse>("Explain");
    if (view.is_at_rest()) return view;
    api.Require(api.fiber().now() < end, "the planner comes to rest");
  }
}

void ServedCluster::ExpectFinding(const std::string& words, bool is_expected, Where where) {
  const Answer report = api.Call("/lockstep.Group/Diagnose", std::string("cluster"));
  api.Require(report.code == 0 && absl::StrContains(report.body, words) == is_expected,
              absl::StrCat("the doctor ", is_expected ? "says" : "does not say", " '", words, "'"),
              where);
}

}  // namespace lockstep::mixed
