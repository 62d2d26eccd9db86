// The ledger's handlers. A command that returns an error changes nothing.
#pragma once
#include <lockstep/lockstep.h>

#include <vector>

#include "ledger_state.h"

namespace ledger {

Tenant AddTenant(lockstep::Transaction& tx, const Tenant& tenant);
absl::StatusOr<Account> Open(lockstep::Transaction& tx, const Account& request);
absl::StatusOr<Account> Get(lockstep::View& view, const Account& request);

// Debits the sender at once. The receiver may be in another slot, so Credit follows as a message.
absl::StatusOr<Move> Transfer(lockstep::Transaction& tx, Move move);
void Credit(lockstep::Transaction& tx, Order order);

// Reserves an amount until Capture transfers it, or until its timer releases it.
absl::StatusOr<Move> Hold(lockstep::Transaction& tx, Move hold);
absl::StatusOr<Move> Capture(lockstep::Transaction& tx, const Move& request);
void Release(lockstep::Transaction& tx, const ItemKey& hold);

// Debits the account and asks the provider to pay. Settle gets the provider's answer.
absl::StatusOr<Move> Payout(lockstep::Transaction& tx, Move payout);
void Settle(lockstep::Transaction& tx, const Order& order, const absl::StatusOr<bool>& is_paid);

absl::StatusOr<Page> Statement(lockstep::View& view, Page request);
absl::StatusOr<std::vector<Entry>> Feed(lockstep::View& view, Page request);

// The conversion of version 2.
Entry ToEntry(const Line& line);

}  // namespace ledger
