// watch_bench: what watches cost an etcd v3 node, etcd's or Lockstep's: its processor time for each
// event that it delivers, its memory for each watch, and how late events are.
//
// Events are timed by this process alone: each value begins with the instant at which it was put.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <fstream>
#include <limits>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "bench/histogram.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/edge/grpc/grpc_client.h"
#include "kv/proto/rpc.pb.h"
#include "net/loop.h"
#include "net/system_devices.h"
#include "net/tcp_network.h"
#include "net/thread_offload.h"

namespace lockstep::bench {
namespace {

struct Options final {
  std::string endpoint = "127.0.0.1:2379";
  int pid = 0;
  uint64_t watches = 1000;
  uint64_t streams = 1000;
  uint64_t connections = 10;
  uint64_t keys = 1;
  uint64_t range_keys = 0;
  double rate = 100;
  uint64_t writers = 0;
  double seconds = 5;
  uint64_t value_bytes = 256;
  std::string output = "text";
};

// Of the node, as the system counts it.
struct Usage final {
  double cpu_seconds = 0;
  double resident_bytes = 0;
};

Usage UsageOf(int pid) {
  std::ifstream file(absl::StrCat("/proc/", pid, "/stat"));
  std::stringstream text;
  text << file.rdbuf();
  const std::string line = text.str();
  std::istringstream fields(line.substr(line.rfind(')') + 2));
  std::vector<std::string> words;
  for (std::string word; fields >> word;) words.push_back(word);
  CHECK_GT(words.size(), 21u) << "no process " << pid;
  const double ticks = std::stod(words[11]) + std::stod(words[12]);
  return {ticks / static_cast<double>(sysconf(_SC_CLK_TCK)),
          std::stod(words[21]) * static_cast<double>(sysconf(_SC_PAGESIZE))};
}

class WatchBench final {
 public:
  WatchBench(net::Loop& loop, runtime::Network& network, const Options& options)
      : loop_(loop), options_(options), users_(loop.scheduler()) {
    for (uint64_t i = 0; i < options.connections; ++i) {
      channels_.push_back(
          std::make_unique<edge::GrpcChannel>(loop.scheduler(), network, options.endpoint));
    }
  }

  absl::Status Run(Fiber& fiber) {
    const Usage empty = UsageOf(options_.pid);
    const MonoTime began = clock_.Monotonic();
    RETURN_IF_ERROR(Open(fiber));
    Note("open_seconds", "seconds until all watches were there", SecondsSince(began));
    fiber.SleepFor(Seconds(1));
    const Usage idle = UsageOf(options_.pid);
    Note("bytes_per_watch", "resident bytes per watch",
         (idle.resident_bytes - empty.resident_bytes) / static_cast<double>(options_.watches));
    if (options_.rate <= 0) return absl::OkStatus();
    const MonoTime start = clock_.Monotonic();
    RETURN_IF_ERROR(options_.writers > 0 ? PutInClosedLoop(fiber) : PutInOpenLoop(fiber));
    fiber.SleepFor(Milliseconds(500));
    const Usage end = UsageOf(options_.pid);
    const auto events = static_cast<double>(late_.count());
    if (events == 0) return absl::UnavailableError("no event has come");
    Note("events", "events", events);
    Note("events_per_second", "events per second, until the last one came",
         events * 1e9 / static_cast<double>((last_event_ - start).count()));
    Note("cpu_us_per_event", "processor time per event, puts included, us",
         (end.cpu_seconds - idle.cpu_seconds) * 1e6 / events);
    Note("p50_ms", "from put to event, p50, ms", Late(50));
    Note("p99_ms", "p99", Late(99));
    Note("max_ms", "the latest", Late(100));
    return absl::OkStatus();
  }

  void Print() const {
    std::vector<std::string> lines;
    lines.reserve(figures_.size());
    const bool is_json = options_.output == "json";
    for (const Figure& figure : figures_) {
      lines.push_back(is_json ? absl::StrFormat("\"%s\": %.6g", figure.name, figure.value)
                              : absl::StrFormat("%s: %.4g", figure.text, figure.value));
    }
    const std::string all = absl::StrJoin(lines, is_json ? ", " : "\n");
    std::printf(is_json ? "{%s}\n" : "%s\n", all.c_str());
  }

 private:
  struct Figure final {
    std::string name;
    std::string text;
    double value = 0;
  };

  void Note(std::string name, std::string text, double value) {
    figures_.push_back({std::move(name), std::move(text), value});
  }
  double Late(double percent) const {
    return static_cast<double>(late_.Percentile(percent).count()) / 1e6;
  }
  double SecondsSince(MonoTime then) {
    return static_cast<double>((clock_.Monotonic() - then).count()) / 1e9;
  }
  static std::string Key(uint64_t number) { return absl::StrFormat("watched/%09d", number); }

  std::string CreateRequest(uint64_t watch) const {
    etcdserverpb::WatchRequest request;
    auto& create = *request.mutable_create_request();
    const uint64_t key = watch % options_.keys;
    create.set_key(Key(key));
    // (Numbers of keys and of watches may have a common divisor.)
    const bool is_range = options_.range_keys > 0 && (watch / options_.keys + watch) % 2 == 0;
    if (is_range) create.set_range_end(Key(key + options_.range_keys));
    return request.SerializeAsString();
  }

  // Streams are read by a fiber each, unless nothing is to come.
  absl::Status Open(Fiber& fiber) {
    for (uint64_t i = 0; i < options_.streams; ++i) {
      auto opened = channels_[i % channels_.size()]->OpenStream(fiber, "/etcdserverpb.Watch/Watch");
      if (!opened.ok()) return opened.status();
      streams_.push_back(*std::move(opened));
      if (options_.rate > 0) {
        users_.Spawn("watch",
                     [this, i](Fiber& reader) { Listen(reader, *streams_[i], kEventsFollow); });
      }
    }
    for (uint64_t i = 0; i < options_.watches; ++i) {
      if (!streams_[i % streams_.size()]->Write(fiber, CreateRequest(i))) return Ended();
    }
    for (uint64_t i = 0; options_.rate <= 0 && i < streams_.size(); ++i) {
      const uint64_t more = i < options_.watches % streams_.size() ? 1 : 0;
      Listen(fiber, *streams_[i], options_.watches / streams_.size() + more);
    }
    while (created_ < options_.watches) {
      if (!refusal_.ok()) return refusal_;
      fiber.SleepFor(Milliseconds(10));
    }
    return refusal_;
  }

  absl::Status Ended() const {
    return refusal_.ok() ? absl::UnavailableError("a stream has ended") : refusal_;
  }

  // Until so many watches were created.
  void Listen(Fiber& fiber, edge::GrpcClientStream& stream, uint64_t creations) {
    etcdserverpb::WatchResponse response;
    for (std::string message; creations > 0;) {
      if (!stream.Read(fiber, &message)) {
        const edge::GrpcStatus& status = stream.status();
        refusal_ = absl::UnavailableError(absl::StrCat("a stream has ended: ", status.message));
        return;
      }
      CHECK(response.ParseFromString(message));
      if (response.canceled()) refusal_ = absl::UnavailableError(response.cancel_reason());
      if (response.created()) {
        ++created_;
        --creations;
      }
      const MonoTime now = clock_.Monotonic();
      for (const mvccpb::Event& event : response.events()) {
        const auto sent = base::ReadBigEndian(std::string_view(event.kv().value()).substr(0, 8));
        late_.Record(now - MonoTime{static_cast<int64_t>(sent)});
        last_event_ = now;
      }
    }
  }

  void Put(Fiber& fiber, uint64_t number) {
    etcdserverpb::PutRequest put;
    // (A prime, so that keys which are watched by several follow each other seldom.)
    put.set_key(Key(number * 7919 % options_.keys));
    std::string value = base::BigEndian64(static_cast<uint64_t>(clock_.Monotonic().ns));
    value.resize(options_.value_bytes, 'x');
    put.set_value(value);
    const edge::GrpcResult result = channels_[number % channels_.size()]->Call(
        fiber, "/etcdserverpb.KV/Put", put.SerializeAsString());
    if (!result.ok()) refusal_ = absl::UnavailableError(result.message);
  }

  // Each writer sends its next put when the last one is answered.
  absl::Status PutInClosedLoop(Fiber& fiber) {
    uint64_t sent = 0;
    fiber::Scope writers(loop_.scheduler());
    const MonoTime start = clock_.Monotonic();
    for (uint64_t i = 0; i < options_.writers; ++i) {
      writers.Spawn("writer", [&](Fiber& writer) {
        while (refusal_.ok() && SecondsSince(start) < options_.seconds) Put(writer, sent++);
      });
    }
    while (writers.size() > 0) fiber.SleepFor(Milliseconds(10));
    return refusal_;
  }

  // Each put is sent when it is due, whether or not others are answered.
  absl::Status PutInOpenLoop(Fiber& fiber) {
    fiber::Scope puts(loop_.scheduler());
    const MonoTime start = clock_.Monotonic();
    const auto count = static_cast<uint64_t>(options_.rate * options_.seconds);
    for (uint64_t i = 0; i < count; ++i) {
      const MonoTime due =
          start + Nanoseconds(static_cast<int64_t>(static_cast<double>(i) * 1e9 / options_.rate));
      fiber.SleepUntil(due);
      puts.Spawn("put", [this, i](Fiber& writer) { Put(writer, i); });
    }
    while (puts.size() > 0) fiber.SleepFor(Milliseconds(10));
    return refusal_;
  }

  static constexpr uint64_t kEventsFollow = std::numeric_limits<uint64_t>::max();

  net::Loop& loop_;
  const Options options_;
  net::SystemClock clock_;
  std::vector<std::unique_ptr<edge::GrpcChannel>> channels_;
  std::vector<std::unique_ptr<edge::GrpcClientStream>> streams_;
  uint64_t created_ = 0;
  absl::Status refusal_;  // the last
  std::vector<Figure> figures_;
  Histogram late_;
  MonoTime last_event_;
  fiber::Scope users_;
};

int Main(int argc, char** argv) {
  Options options;
  CLI::App app("Measures what watches cost a node.", "watch_bench");
  app.add_option("--endpoint", options.endpoint, "Of the node")->capture_default_str();
  app.add_option("--pid", options.pid, "Of its process, on this machine")->required();
  app.add_option("--watches", options.watches)->capture_default_str();
  app.add_option("--streams", options.streams, "That have them")->capture_default_str();
  app.add_option("--connections", options.connections)->capture_default_str();
  app.add_option("--keys", options.keys, "That are watched and put in turn")->capture_default_str();
  app.add_option("--range-keys", options.range_keys, "That every second watch has; 0: one")
      ->capture_default_str();
  app.add_option("--rate", options.rate, "Puts per second; 0: watch only")->capture_default_str();
  app.add_option("--writers", options.writers,
                 "So many put as fast as they can, instead of --rate");
  app.add_option("--seconds", options.seconds)->capture_default_str();
  app.add_option("--value-size", options.value_bytes)->check(CLI::Range(8, 1'000'000));
  app.add_option("-w,--write-out", options.output, "Format: text or json")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
  CLI11_PARSE(app, argc, argv);
  net::Loop loop;
  net::ThreadOffload offload(loop, {});
  net::TcpNetwork network(loop, offload);
  absl::Status status;
  {
    WatchBench bench(loop, network, options);
    fiber::Scope scope(loop.scheduler());
    scope.Spawn("bench", [&](Fiber& fiber) {
      status = bench.Run(fiber);
      if (status.ok()) bench.Print();
      loop.Stop();
    });
    loop.Run();
  }
  if (!status.ok()) std::fprintf(stderr, "watch_bench: %s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}

}  // namespace
}  // namespace lockstep::bench

int main(int argc, char** argv) { return lockstep::bench::Main(argc, argv); }
