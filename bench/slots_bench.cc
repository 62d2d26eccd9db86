// The service and the load of slots.py.
//
//   slots_bench serve SLOTS FLAG...
//   slots_bench put|send|authenticated ENDPOINTS CLIENTS KEYS WARM_UP_SECONDS SECONDS
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <random>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lockstep/lockstep.h"

namespace lockstep::bench {
namespace {

constexpr size_t kSlotValueBytes = 256;

struct Write final {
  std::string key;
  std::string value;
  std::string copy_to;  // another key, or empty
};

constexpr Command<Write, Empty> kWrite{"write", [](const Write& write) { return write.key; }};
constexpr Table<std::string, std::string> kValues{"values"};
constexpr Table<std::string, std::string> kOwners{"owners"};
constexpr Inbox<Write> kCopy{"copy"};

Service MakeStore(uint32_t slots) {
  Service service("slots-bench");
  service.Declare(Slots{slots});
  service.Handle(kFirstStart,
                 [](Transaction& tx) { kOwners.Put(tx, HashToken("token"), "owner"); });
  service.Handle(kAuthentication, [](View& view, const Caller& caller) {
    return caller.token.empty() ? "" : kOwners.Get(view, HashToken(caller.token)).value();
  });
  service.Handle(kWrite, [](Transaction& tx, const Write& write) {
    kValues.Put(tx, write.key, write.value);
    if (!write.copy_to.empty()) kCopy.Send(tx, write.copy_to, {write.copy_to, write.value, ""});
    return Empty();
  });
  service.Handle(
      kCopy, [](Transaction& tx, const Write& write) { kValues.Put(tx, write.key, write.value); });
  return service;
}

uint32_t NumberOf(const char* text) {
  uint32_t number = 0;
  CHECK(absl::SimpleAtoi(text, &number)) << text << " is not a number";
  return number;
}

void RunLoad(std::string_view workload, char** words) {
  Client client({.endpoints = {words[0]},
                 .timeout = Seconds(30),
                 .failover_after = Seconds(10),
                 .token = workload == "authenticated" ? "token" : ""});
  const uint32_t keys = NumberOf(words[2]);
  std::atomic<bool> has_ended = false;
  std::atomic<uint64_t> done = 0;
  std::atomic<uint64_t> failed = 0;
  const auto work = [&](uint32_t seed) {
    std::mt19937_64 random(seed);
    Write write{"", std::string(kSlotValueBytes, '\0'), ""};
    while (!has_ended) {
      for (char& byte : write.value) byte = static_cast<char>(random());
      write.key = absl::StrCat("key-", random() % keys);
      if (workload == "send") write.copy_to = absl::StrCat("key-", random() % keys);
      ++(client.Call(kWrite(write)).ok() ? done : failed);
    }
  };
  std::vector<std::jthread> threads(NumberOf(words[1]));
  for (uint32_t i = 0; i < threads.size(); ++i) threads[i] = std::jthread(work, i);
  std::this_thread::sleep_for(std::chrono::seconds(NumberOf(words[3])));
  const uint64_t before = done;
  std::this_thread::sleep_for(std::chrono::seconds(NumberOf(words[4])));
  std::puts(absl::StrCat((done - before) / NumberOf(words[4]), " ", failed.load()).c_str());
  has_ended = true;
}

}  // namespace
}  // namespace lockstep::bench

int main(int argc, char** argv) {
  namespace bench = lockstep::bench;
  if (argc > 2 && std::string_view(argv[1]) == "serve")
    return lockstep::Serve(argc - 2, argv + 2, bench::MakeStore(bench::NumberOf(argv[2])));
  CHECK_EQ(argc, 7) << "slots.py runs this program";
  bench::RunLoad(argv[1], argv + 2);
}
