// LoadMeter: counts the requests of one port on one thread by client, method and key prefix.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_METER_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_METER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/time.h"
#include "framework/telemetry/heavy_hitters.h"

namespace lockstep::telemetry {

// Longer names are cut.
inline constexpr size_t kClientBytesMax = 128;
inline constexpr size_t kMethodBytesMax = 96;
inline constexpr size_t kPrefixBytesMax = 96;
inline constexpr size_t kPrefixDepthMax = 3;
inline constexpr size_t kSlowRequestsMax = 64;

// The first byte of a name in a Tally.
enum NameKind : char {
  kAddressName = 'a',
  kUserName = 'u',
  kCutUserName = 'c',  // several users may share it, so none of them may see it
  kMethodName = 'm',
  kKeyName = 'k',
  kPartitionKeyName = 'p',
};

// The longest prefix under which a key counts: up to its third '/' or ':', not counting a leading
// one. A key without any counts under its leading letters, so "user17" is in "user".
std::string_view PrefixOfKey(std::string_view key);

// Bucket N counts the requests that took less than 16 << N microseconds. The last has no limit.
using Latencies = std::array<uint32_t, 24>;

// What the charts show. It leaves out the calls with which monitors poll.
struct Traffic final {
  uint64_t requests = 0;
  uint64_t bytes = 0;
  uint64_t refused = 0;  // for a cause in the cluster or a limit, and not in the request
  Latencies latencies{};

  void Add(const Traffic& other);
};

struct SlowRequest final {
  MonoTime end;
  uint64_t micros = 0;
  uint64_t bytes = 0;
  std::string method{};
  std::string address{};
  std::string user{};  // with its NameKind, or empty
  std::string key{};   // likewise
  std::string code{};
  std::string stage{};  // that took the longest
};

// The requests of a span of time. A value that can cross threads.
struct Tally final {
  Load total;
  Traffic traffic;
  HeavyHitters clients;
  HeavyHitters methods;
  std::array<HeavyHitters, kPrefixDepthMax> prefixes;
  // Each user's methods and prefixes. A name begins with OwnerTag.
  HeavyHitters by_user;
  std::vector<SlowRequest> slow;

  void Merge(const Tally& other);
  void Shrink();
};

std::string OwnerTag(std::string_view user);
// Appends, and keeps the newest kSlowRequestsMax.
void AddSlowRequests(const std::vector<SlowRequest>& more, std::vector<SlowRequest>& all);

class LoadMeter final {
 public:
  // Borrows its texts.
  struct Request final {
    std::string_view method;
    std::string_view client;
    NameKind client_kind = kAddressName;
    std::optional<std::string_view> key{};
    NameKind key_kind = kKeyName;
    uint64_t bytes = 0;
    std::optional<Duration> took{};  // none for a stream that is meant to stay open
    bool has_failed = false;
    bool is_refused = false;  // see Traffic
    bool is_poll = false;
  };

  void Add(const Request& request);
  // Adds the messages of an open stream under the names of its request, and counts no request.
  void AddBytes(const Request& request, uint64_t bytes);
  void AddSlow(const SlowRequest& request) { AddSlowRequests({request}, tally_.slow); }
  // Returns what was added since the last call.
  Tally Take();

 private:
  // Requests with the same client, method and prefix. Most requests find theirs, and so cost one
  // lookup instead of one in each table.
  struct Flow final {
    std::string names;  // see FlowNames
    Load load;
  };

  Load& LoadOf(const Request& request);
  void Flush(Flow& flow);

  std::array<Flow, 128> flows_;
  Tally tally_;
  std::string scratch_;
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_LOAD_METER_H_
