// CrashingBank: a service of accounts in which every kind of handler can be made to crash.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_
#define LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_

#include <cstdint>
#include <functional>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services {

struct BankPayment final {
  // The handler that books it.
  enum Way : uint32_t { kByCommand, kByTimer, kByInbox };

  std::string account;
  uint64_t amount = 0;  // differs between all payments
  uint32_t way = kByCommand;
};

inline std::string AccountOfPayment(const BankPayment& payment) { return payment.account; }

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
  // Each handler calls `fuse` with its amount, after its writes.
  CrashingBank(uint32_t slots, std::function<void(uint64_t amount)> fuse);

  void Migrate(Transaction& tx, uint32_t version) const override;

 private:
  void FuseUnlessTrial(const Transaction& tx, uint64_t amount) const;

  const std::function<void(uint64_t)> fuse_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_CRASHING_BANK_H_
