// CrashingBank: a service of accounts in which every kind of handler can be made to crash.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_
#define LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_

#include <cstdint>
#include <functional>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services {

struct BankPayment final {
  // The handler that books it. The last is a command whose key function calls the key fuse.
  enum Way : uint32_t { kByCommand, kByTimer, kByInbox, kByFusedKey };

  std::string account;
  uint64_t amount = 0;  // differs between all payments
  uint32_t way = kByCommand;
};

// A key function has no state, so all banks of the thread share this fuse. Borrows it; may be null.
void SetBankKeyFuse(const std::function<void(uint64_t amount)>* fuse);

// Accounts with this name are in the main group, and have methods without a slot key.
inline constexpr char kMainAccount[] = "main";
Request<uint64_t> PayRequest(const BankPayment& payment);
// The amount only goes to the fuse.
Request<uint64_t> BalanceRequest(const BankPayment& payment);

// What the migrations to version 2 pass to the fuse.
inline constexpr uint64_t kMigrateAmount = 1;
inline constexpr uint64_t kBackfillAmount = 2;

class CrashingBank final : public Service {
 public:
  // Each handler calls `fuse` with its amount, after its writes. A payment of `doubled_amount` is
  // booked twice, as by a changed handler. Borrows that number.
  CrashingBank(uint32_t slots, std::function<void(uint64_t amount)> fuse,
               const uint64_t& doubled_amount);

  void Migrate(Transaction& tx, uint32_t version) const override;

 private:
  void FuseUnlessTrial(const Transaction& tx, uint64_t amount) const;

  const std::function<void(uint64_t)> fuse_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_
