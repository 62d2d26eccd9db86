#include "net/connection_capacity.h"

#include <sys/resource.h>

#include <algorithm>
#include <fstream>

#include "framework/base/check.h"

namespace lockstep::net {
namespace {

// RocksDB's table cache, the log and the peers; and monitors and overflow slots.
constexpr size_t kFilesPerShard = 768;
constexpr size_t kFilesPerNode = 256;
// A busy connection has four fibers. Each maps a stack and a guard page.
constexpr size_t kMappingsPerConnection = 8;
constexpr size_t kStackBytesPerConnection = size_t{1} << 20;
constexpr size_t kMappingsPerNode = 16'384;
constexpr size_t kLinuxMappingsDefault = 65'530;

// A small limit is shared evenly.
size_t LeftForClients(size_t limit, size_t reserve) { return limit - std::min(reserve, limit / 2); }

}  // namespace

size_t RaiseConnectionCapacity(uint32_t shards) {
  rlimit files{};
  CHECK_EQ(getrlimit(RLIMIT_NOFILE, &files), 0);
  const rlimit raised{files.rlim_max, files.rlim_max};
  if (setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;
  size_t mappings = 0;
  if (!(std::ifstream("/proc/sys/vm/max_map_count") >> mappings)) mappings = kLinuxMappingsDefault;
  const size_t by_files = LeftForClients(files.rlim_cur, kFilesPerNode + shards * kFilesPerShard);
  const size_t by_mappings = LeftForClients(mappings, kMappingsPerNode) / kMappingsPerConnection;
  rlimit addresses{};
  CHECK_EQ(getrlimit(RLIMIT_AS, &addresses), 0);
  const size_t by_addresses = addresses.rlim_cur / 2 / kStackBytesPerConnection;
  return std::max<size_t>(1, std::min({by_files, by_mappings, by_addresses}));
}

}  // namespace lockstep::net
