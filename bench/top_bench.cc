// What a member pays for `lockstep top`: the CPU time to count a request, and the memory of a
// port's log when every name is new and as long as it can be.
#include <malloc.h>

#include <cstdio>
#include <ctime>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/random.h"
#include "framework/telemetry/load_log.h"

namespace {

namespace telemetry = lockstep::telemetry;

struct Sender final {
  std::string client;
  std::string key;
};

void Send(const std::vector<Sender>& senders, telemetry::NameKind kind, size_t count,
          telemetry::LoadMeter& meter) {
  lockstep::base::SequentialRandom random(1);
  for (size_t i = 0; i < count; ++i) {
    const Sender& sender = senders[i % senders.size()];
    const uint64_t drawn = random.Next();
    meter.Add({.method = "etcdserverpb.KV/Range",
               .client = sender.client,
               .client_kind = kind,
               .key = sender.key,
               .bytes = drawn % 4096,
               .took = lockstep::Microseconds(static_cast<int64_t>(drawn >> 52))});
  }
}

void MeasureTime(const char* name, size_t clients, size_t folders, telemetry::NameKind kind) {
  constexpr size_t kRequests = 4'000'000;
  constexpr size_t kSenders = 8192;
  std::vector<Sender> senders;
  senders.reserve(kSenders);
  for (size_t i = 0; i < kSenders; ++i) {
    senders.push_back({absl::StrCat("10.0.0.", i % clients),
                       absl::StrCat("/registry/pods/team-", i % folders, "/web-", i)});
  }
  telemetry::LoadMeter meter;
  const std::clock_t began = std::clock();
  Send(senders, kind, kRequests, meter);
  const double seconds = static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
  std::printf("%-36s %4.0f ns per request\n", name, 1e9 * seconds / kRequests);
}

void MeasureMemory() {
  constexpr size_t kSenders = 100'000;
  std::vector<Sender> senders;
  senders.reserve(kSenders);
  for (size_t i = 0; i < kSenders; ++i) {
    senders.push_back(
        {absl::StrCat(i, std::string(200, 'u')), absl::StrCat(i, std::string(85, 'k'), "/a/b/c")});
  }
  const size_t before = mallinfo2().uordblks;
  lockstep::MonoTime now;
  telemetry::LoadLog log(now);
  telemetry::LoadMeter meter;
  for (int slice = 0; slice < 400; ++slice) {
    log.BeginSlice(now = now + telemetry::kLoadSlice);
    Send(senders, telemetry::kUserName, slice < 390 ? 1 : senders.size(), meter);
    log.Add(meter.Take());
  }
  const size_t of_log = mallinfo2().uordblks;
  Send(senders, telemetry::kUserName, senders.size(), meter);
  std::printf("a full log: %zu kB; a full meter: %zu kB\n", (of_log - before) / 1000,
              (mallinfo2().uordblks - of_log) / 1000);
}

}  // namespace

int main() {
  MeasureTime("3 addresses, 4 prefixes", 3, 4, telemetry::kAddressName);
  MeasureTime("3 users, 4 prefixes", 3, 4, telemetry::kUserName);
  MeasureTime("3 addresses, 8192 prefixes", 3, 8192, telemetry::kAddressName);
  MeasureTime("8192 users, 8192 prefixes", 8192, 8192, telemetry::kUserName);
  MeasureMemory();
}
