// Tills: the service of troubles_run.cc. Each group has one till, and every version migrates it.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_TILLS_H_
#define LOCKSTEP_WORKLOADS_SERVICES_TILLS_H_

#include <functional>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services {

struct Till final {
  uint64_t coins = 0;
  uint64_t receipts = 0;  // with an inbox, which gets one for each coin
  uint32_t version = 1;   // Migrate counts it up
  bool is_odd = false;    // Migrate then fails
};

struct TillNews final {
  int32_t cursor = 0;  // the coins of the main group
};

// The requests for the till of that group. AddCoin returns its coins.
Request<uint64_t> AddCoin(uint32_t slot, uint32_t slots);
Request<Empty> SetOdd(uint32_t slot, uint32_t slots, bool is_odd);
Request<Till> ReadTill(uint32_t slot, uint32_t slots);
// While it is set, the backfill of version 2 stops in its second batch.
inline constexpr Command<bool, Empty> kSetStuck{"set-stuck"};
// It waits for 100 ms at a time.
inline constexpr ServerStream<TillNews, TillNews> kTillNews{"news"};

// From version 2 on, it authenticates its callers.
class Tills final : public Service {
 public:
  struct Options final {
    Slots slots{.count = 0};
    bool has_inbox = false;
    // Whether Migrate fails for a cause outside the state. May be null.
    std::function<bool(uint32_t slot)> stumbles{};
  };

  Tills(uint32_t version, const Options& options);

  void Migrate(Transaction& tx, uint32_t version) const override;
  bool IsExemptFromQuota(std::string_view command) const override;

 private:
  const Options options_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_TILLS_H_
