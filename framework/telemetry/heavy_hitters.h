// HeavyHitters: the names with the most requests, bytes or time, in bounded memory.
//
// It is the Misra-Gries summary with three weights. A full table keeps the kRanked heaviest names
// of each weight and drops the others, so a few expensive requests survive many cheap ones.
#ifndef LOCKSTEP_FRAMEWORK_TELEMETRY_HEAVY_HITTERS_H_
#define LOCKSTEP_FRAMEWORK_TELEMETRY_HEAVY_HITTERS_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace lockstep::telemetry {

// Requests, bytes and microseconds.
using Weights = std::array<uint64_t, 3>;

struct Load final {
  uint64_t requests = 0;
  uint64_t bytes = 0;   // of requests and responses
  uint64_t micros = 0;  // without the time that the client asked to wait
  uint64_t failures = 0;
  uint64_t slowest_micros = 0;

  void Add(const Load& other) {
    requests += other.requests;
    bytes += other.bytes;
    micros += other.micros;
    failures += other.failures;
    slowest_micros = std::max(slowest_micros, other.slowest_micros);
  }
  // An open stream has bytes without requests.
  bool is_empty() const { return requests == 0 && bytes == 0; }
  Weights weights() const { return {requests, bytes, micros}; }
};

// The same in every process, so that simulated runs repeat. Colliding names only lengthen a search
// through one small table.
uint64_t HashOfName(std::string_view name);

// A value. The caller bounds the length of the names.
class HeavyHitters final {
 public:
  static constexpr size_t kRanked = 64;
  static constexpr size_t kEntriesMax = 6 * kRanked;

  struct Entry final {
    std::string name;
    Load load;  // since the name last entered the table, so never too high
    uint64_t hash;
    Weights missed;  // the most that it can have had before
  };

  void Add(std::string_view name, const Load& load);
  void Merge(const HeavyHitters& other);
  // Frees at least half of a full table's memory, for a table that gets no more names.
  void Shrink();

  const std::vector<Entry>& entries() const { return entries_; }
  // The most that any name's weights lack, also those of a name without an entry. It is at most
  // 1 / kRanked of all that was added, plus the errors of the merged tables.
  Weights error() const;

 private:
  void DropLightest();
  void BuildIndex(size_t slots);
  size_t FindSlot(std::string_view name, uint64_t hash) const;

  std::vector<Entry> entries_;
  std::vector<uint16_t> index_;  // open addressing; 0 is empty, and N is entries_[N - 1]
  Weights dropped_{};            // the most that a dropped name can have had
  Weights merged_error_{};
};

}  // namespace lockstep::telemetry

#endif  // LOCKSTEP_FRAMEWORK_TELEMETRY_HEAVY_HITTERS_H_
