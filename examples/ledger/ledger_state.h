// All that the ledger stores. A change here needs a new version; --check-deploy tells which.
#pragma once
#include <lockstep/lockstep.h>

#include <cstdint>
#include <string>
#include <tuple>

#include "ledger.pb.h"

namespace ledger {

struct AccountKey {
  static constexpr bool kIsKey = true;
  std::string tenant;
  std::string account;
};

// An entry, a hold or a payout of an account.
struct ItemKey {
  static constexpr bool kIsKey = true;
  AccountKey owner() const { return {tenant, account}; }

  std::string tenant;
  std::string account;
  uint64_t number = 0;
};

// An entry as version 1 stores it.
struct Line {
  int64_t amount = 0;
  std::string memo;
};

// A move on its way to another slot or to the provider, where no caller tells the tenant.
struct Order {
  std::string tenant;
  Move move;
};

// From the hash of a token to its tenant. It is in the main group, where authentication runs.
constexpr lockstep::Table<std::string, std::string> kTenants{"tenants"};
constexpr lockstep::Table<AccountKey, Account> kAccounts{"accounts"};
constexpr lockstep::Table<ItemKey, Line> kLines{"lines"};       // until version 2
constexpr lockstep::Table<ItemKey, Entry> kEntries{"entries"};  // from version 2 on
constexpr lockstep::Table<ItemKey, Move> kHolds{"holds"};
constexpr lockstep::Table<ItemKey, Move> kPayouts{"payouts"};

// A row is in the slot of its account. A handler that looks for it in another slot fails.
constexpr auto kSlotOfAccount = [](const std::string& /*tenant*/, const std::string& account) {
  return account;
};

constexpr auto kMemoOf = [](const ItemKey& key, const Move& payout) {
  return std::tuple(key.tenant, key.account, payout.memo());
};
constexpr lockstep::SecondaryIndex kPayoutsByMemo{kPayouts, "payouts-by-memo", kMemoOf,
                                                  lockstep::Uniqueness::kUnique};

constexpr lockstep::Timer<ItemKey> kHoldExpiry{"expiry"};
constexpr lockstep::Inbox<Order> kCredit{"credit"};
constexpr lockstep::Outbox<Order> kProvider{"provider", /*attempts_max=*/8};

}  // namespace ledger
