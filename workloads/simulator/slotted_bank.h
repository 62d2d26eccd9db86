// SlottedBank: the service of the workload `slots`. Accounts may be overdrawn, so all balances add
// up to 0. Version 2 converts the entries and indexes them.
#ifndef LOCKSTEP_WORKLOADS_SIMULATOR_SLOTTED_BANK_H_
#define LOCKSTEP_WORKLOADS_SIMULATOR_SLOTTED_BANK_H_

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "lockstep/service.h"

namespace lockstep::slotted {

struct Payment final {
  std::string from{};
  std::string to{};
  uint64_t id = 0;  // unique in a run
  int64_t amount = 0;
};

struct Account final {
  int64_t balance = 0;
  uint64_t entries = 0;
  uint64_t sent = 0;     // payments and payouts
  uint64_t answers = 0;  // of the provider
  uint64_t beats = 0;    // of the recurring timer
  uint64_t overdue = 0;  // fired timers with a date in the past; each payout sets one
};

struct Entry final {
  uint64_t cursor = 0;
  uint64_t id = 0;
  int64_t amount = 0;
  friend bool operator==(const Entry&, const Entry&) = default;
};

struct Place final {
  std::string account{};
  uint64_t cursor = 0;
};

struct Alias final {
  std::string account{};
  uint64_t number = 0;
  uint64_t name = 0;  // unique within the account
};

template <typename Input>
std::string AccountOf(const Input& input) {
  return input.account;
}
inline std::string PayerOf(const Payment& payment) { return payment.from; }
inline std::string Itself(const std::string& account) { return account; }

// Sets who a token stands for. Only the principal "admin" may.
inline constexpr Command<std::tuple<std::string, std::string>, Empty> kGrant{"grant"};
// Returns the caller's principal.
inline constexpr Command<Payment, std::string> kPay{"pay", PayerOf};
// Posts "ACCOUNT NUMBER" to the provider, in order.
inline constexpr Command<Payment, uint64_t> kPayOut{"pay-out", PayerOf};
inline constexpr Command<Alias, Empty> kSetAlias{"set-alias", AccountOf<Alias>};
// Starts a recurring timer that ends after kBeats.
inline constexpr Command<std::string, Empty> kStartBeats{"start-beats", Itself};
inline constexpr Query<std::string, Account> kAccount{"account", Itself};
// In the order of their names.
inline constexpr Query<std::string, std::vector<uint64_t>> kAliasNumbers{"aliases", Itself};
// From version 2 on: the amount of the payer's entry, by an index; 0 if there is none.
inline constexpr Query<Payment, int64_t> kIndexedAmount{"indexed-amount", PayerOf};
// The rpc services::kFollow streams them too, as notes with the text "ID AMOUNT".
inline constexpr ServerStream<Place, Entry> kEntriesAfter{"entries", AccountOf<Place>};

inline constexpr char kAdminToken[] = "admin-token";
inline constexpr uint64_t kBeats = 12;

class SlottedBank : public Service {
 public:
  SlottedBank(uint32_t version, Slots slots);
  absl::Status CheckInvariants(View& view) const override;
};

}  // namespace lockstep::slotted

#endif  // LOCKSTEP_WORKLOADS_SIMULATOR_SLOTTED_BANK_H_
