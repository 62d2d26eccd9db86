// Devices with different tokens in a simulated universe: two with full access, one with a filtered
// token and one that cannot push. Each document has one author, and every device does bookkeeping
// on all that it sees. First syncs are mistyped, clocks step and the power fails.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_DEVICES_UNIVERSE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_DEVICES_UNIVERSE_H_

#include <cstdint>
#include <string>

namespace lockstep::docs {

struct DevicesOptions final {
  uint64_t seed = 1;
  // Turning either off must make the oracle fail.
  bool marks_bookkeeping = true;
  bool filters_token = true;
};

struct DevicesReport final {
  std::string failure;  // empty: no violation
  uint64_t writes = 0;
  std::string documents;  // of every device, in the end
};

// No sync with the right scope is refused. In the end every device has the authors' last writes and
// no conflict, and only writes outside a token's filter are dead letters.
DevicesReport RunDevicesUniverse(const DevicesOptions& options);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_DEVICES_UNIVERSE_H_
