#include "framework/node/monitoring/top_service.h"

#include <memory>
#include <numeric>
#include <optional>
#include <utility>

#include "absl/strings/numbers.h"
#include "framework/edge/grpc/proto_writer.h"
#include "framework/node/modules/group_modules.h"
#include "framework/node/threads/client_threads.h"
#include "framework/node/timeouts.h"
#include "framework/telemetry/request_monitor.h"

namespace lockstep::replica {
namespace {

// Moves what all threads have counted into the logs. A thread that answers late still delivers.
void GatherTallies(Fiber& fiber, const GroupClient& client, runtime::Mailbox& mailbox) {
  if (ClientThreads* const threads = client.local().client_threads) {
    const auto answers = std::make_shared<fiber::Semaphore>(0);
    const auto take = [&directory = threads->directory(), answers](ClientThreads::Local& local) {
      auto deliver = [&directory, answers, tallies = local.monitor->TakeTallies()]() mutable {
        if (auto* const monitor = directory.slot(ShardId(0)).monitor)
          monitor->Log(std::move(tallies));
        answers->Release();
      };
      local.environment.mailbox.Post(ShardId(0), std::move(deliver));
    };
    for (uint32_t i = 0; i < threads->count(); ++i) threads->Post(mailbox, i, take);
    const MonoTime deadline = fiber.now() + kLocalTimeout;
    for (uint32_t i = 0; i < threads->count(); ++i) answers->Acquire(fiber, deadline);
  }
  telemetry::RequestMonitor& monitor = *client.local().monitor;
  monitor.Log(monitor.TakeTallies());
}

std::optional<telemetry::MemberCounters> ReadFsyncs(Fiber& fiber, GroupClient& client) {
  const auto counts = client.Counts(fiber, fiber.now() + kLocalTimeout);
  if (!counts.ok()) return std::nullopt;
  const base::Histogram& times = counts->sync_times;
  return telemetry::MemberCounters{
      .fsyncs = std::reduce(times.counts().begin(), times.counts().end()),
      .fsync_micros = static_cast<uint64_t>(times.sum())};
}

// All groups of a shard share one log, and so its fsyncs.
void NoteCounters(Fiber& fiber, GroupClient client, std::optional<telemetry::MemberCounters> fsyncs,
                  MonoTime deadline, telemetry::LoadLog& log) {
  if (!fsyncs) return;
  const auto status = client.Status(fiber, deadline);
  if (status.ok() && status->leader != NodeId(0)) fsyncs->commits = status->commit.value();
  log.Note(*fsyncs);
}

std::optional<Duration> ParseTopWindow(absl::string_view request) {
  if (request.empty()) return telemetry::kLoadWindowMax;
  int64_t seconds = 0;
  const bool is_valid = absl::SimpleAtoi(request, &seconds) && seconds >= 1 &&
                        seconds <= telemetry::kLoadWindowMax / Seconds(1);
  return is_valid ? std::optional<Duration>(Seconds(seconds)) : std::nullopt;
}

struct TopHandler final {
  edge::GrpcStatus operator()(Fiber& fiber, const edge::GrpcRequest& request,
                              std::string* response) const {
    telemetry::LoadViewer viewer;
    if (options.find_viewer) {
      edge::GrpcStatus found = options.find_viewer(fiber, request, viewer);
      if (!found.ok()) return found;
    }
    const std::optional<Duration> window = ParseTopWindow(request.message);
    if (!window && request.message != kTopHistory) {
      return {edge::GrpcCode::kInvalidArgument,
              "the request is neither a window of 1 to 60 seconds nor \"history\""};
    }
    GatherTallies(fiber, client, environment.mailbox);
    if (!window) {
      NoteCounters(fiber, client, ReadFsyncs(fiber, client), fiber.now() + kLocalTimeout, log());
    }
    if (!request.room.Reserve(fiber, kResponseBytes)) return request.room.Busy();
    edge::ProtoWriter header;
    header.Number(1, environment.node.value());
    *response = header.bytes() + (window ? Report(*window, viewer) : ReportHistory(log(), now()));
    return {};
  }

  std::string Report(Duration window, const telemetry::LoadViewer& viewer) const {
    std::string report = ReportLoad(log(), window, now(), viewer);
    if (!viewer.user && GroupModules::OfNode(client).options().group == client.group())
      report += ReportKeyspaces(client.local().monitor->load_logs(), window, now());
    return report;
  }

  telemetry::LoadLog& log() const { return client.local().monitor->LoadLogOf(client.group()); }
  MonoTime now() const { return environment.clock.Monotonic(); }

  static constexpr size_t kResponseBytes = size_t{128} * 1024;

  GroupClient& client;
  runtime::Environment& environment;
  TopOptions options;
};

}  // namespace

void ServeTop(edge::GrpcRegistry& registry, GroupClient& client, runtime::Environment& environment,
              TopOptions options) {
  if (client.local().monitor == nullptr) return;
  const TopHandler handler{client, environment, std::move(options)};
  handler.log().set_name(handler.options.keyspace);
  if (registry.Find(kTopMethod) == nullptr) return registry.AddUnary(kTopMethod, handler);
  const auto replace = [handler](Fiber& fiber, const edge::GrpcRequest& request,
                                 std::string* response, const edge::UnaryHandler&) {
    return handler(fiber, request, response);
  };
  registry.Intercept(kTopMethod, replace, nullptr);
}

void KeepLoadLogs(Fiber& fiber, GroupClient& client, runtime::Environment& environment) {
  auto& logs = client.local().monitor->load_logs();
  for (bool is_first = true;; is_first = false) {
    const MonoTime began = fiber.now();
    const auto fsyncs = ReadFsyncs(fiber, client);
    const MonoTime deadline = fiber.now() + kLocalTimeout;
    for (auto& [group, log] : logs) NoteCounters(fiber, client.Of(group), fsyncs, deadline, log);
    if (!is_first) {
      GatherTallies(fiber, client, environment.mailbox);
      for (auto& [group, log] : logs) log.BeginSlice(fiber.now());
    }
    fiber.SleepFor(std::max(began + telemetry::kLoadSlice - fiber.now(), Duration(Seconds(1))));
  }
}

}  // namespace lockstep::replica
