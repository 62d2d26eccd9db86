// The ledger's methods, for its server and its clients.
#pragma once
#include <lockstep/lockstep.h>

#include "ledger.pb.h"

namespace ledger {

// An account's id chooses its slot. These functions must never change.
constexpr auto kById = [](const Account& request) { return request.id(); };
constexpr auto kByAccount = [](const auto& request) { return request.account(); };

constexpr lockstep::Command<Tenant, Tenant> kAddTenant{"ledger.Ledger/AddTenant"};
constexpr lockstep::Command<Account, Account> kOpen{"ledger.Ledger/Open", kById};
constexpr lockstep::Query<Account, Account> kGet{"ledger.Ledger/Get", kById};
constexpr lockstep::Command<Move, Move> kTransfer{"ledger.Ledger/Transfer", kByAccount};
constexpr lockstep::Command<Move, Move> kHold{"ledger.Ledger/Hold", kByAccount};
constexpr lockstep::Command<Move, Move> kCapture{"ledger.Ledger/Capture", kByAccount};
constexpr lockstep::Command<Move, Move> kPayout{"ledger.Ledger/Payout", kByAccount};
constexpr lockstep::Query<Page, Page> kStatement{"ledger.Ledger/Statement", kByAccount};
constexpr lockstep::ServerStream<Page, Entry> kFeed{"ledger.Ledger/Feed", kByAccount};

}  // namespace ledger
