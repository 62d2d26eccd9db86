// What `lockstep-bench put` does to etcd's API, done to ZooKeeper or Redis: one thread, a closed
// loop, values of 256 bytes for 10,000 keys. Prints the same JSON. bench/vs_peers.py runs
// it.
#include <poll.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "bench/load_report.h"
#include "bench/peer_writers.h"
#include "framework/base/check.h"
#include "framework/base/random.h"

namespace lockstep::bench {
namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr char kPeerUsage[] =
    "usage: peer_bench zookeeper|redis HOST:PORT[,...] CLIENTS CONNECTIONS SECONDS\n"
    "CLIENTS is a multiple of CONNECTIONS. Redis takes the primary's address only.\n";
constexpr int kPollMs = 100;

// As workload.cc makes values: letters, of which only the first few change from put to put.
constexpr size_t kChangingBytes = 12;

void DrawLetters(base::SequentialRandom& random, size_t count, std::string& value) {
  for (size_t i = 0; i < count; ++i) value[i] = static_cast<char>('a' + random.Below(26));
}

LoadReport RunPeerLoad(decltype(&RedisWriter) connect, const LoadOptions& options) {
  LoadReport report;
  base::SequentialRandom random(options.seed);
  std::string value(options.value_bytes, ' ');
  DrawLetters(random, value.size(), value);
  const PeerLoad load{
      [&] {
        DrawLetters(random, kChangingBytes, value);
        return PeerWrite{absl::StrFormat("%0*d", options.key_bytes, random.Below(options.keys)),
                         value, SteadyClock::now()};
      },
      [&](const PeerWrite& write) { report.writes.Record(SteadyClock::now() - write.sent); }};
  const SteadyClock::time_point began = SteadyClock::now();
  std::vector<std::unique_ptr<PeerWriter>> writers(options.connections);
  for (size_t i = 0; i < writers.size(); ++i) {
    writers[i] = connect(options.endpoints[i % options.endpoints.size()],
                         options.clients / options.connections, load);
  }
  std::vector<pollfd> sockets(writers.size());
  while (report.elapsed < options.duration) {
    for (size_t i = 0; i < writers.size(); ++i) sockets[i] = writers[i]->Interest();
    CHECK_GE(poll(sockets.data(), sockets.size(), kPollMs), 0);
    for (size_t i = 0; i < writers.size(); ++i) {
      if (sockets[i].revents != 0) writers[i]->Step(sockets[i].revents);
    }
    report.elapsed = SteadyClock::now() - began;
  }
  // A copy, because ZooKeeper's client may still deliver answers while it closes.
  return LoadReport(report);
}

int PeerBenchMain(const std::vector<std::string>& words) {
  LoadOptions options;
  options.keys = 10'000;
  uint32_t seconds = 0;
  const bool is_valid = words.size() == 5 && (words[0] == "zookeeper" || words[0] == "redis") &&
                        absl::SimpleAtoi(words[2], &options.clients) &&
                        absl::SimpleAtoi(words[3], &options.connections) &&
                        absl::SimpleAtoi(words[4], &seconds) && options.connections > 0 &&
                        options.clients > 0 && options.clients % options.connections == 0;
  if (!is_valid) return std::fputs(kPeerUsage, stderr), 2;
  options.endpoints = absl::StrSplit(words[1], ',');
  options.duration = Seconds(seconds);
  const LoadReport report =
      RunPeerLoad(words[0] == "redis" ? RedisWriter : ZooKeeperWriter, options);
  std::fputs(FormatJson(options, report).c_str(), stdout);
  return 0;
}

}  // namespace
}  // namespace lockstep::bench

int main(int argc, char** argv) { return lockstep::bench::PeerBenchMain({argv + 1, argv + argc}); }
