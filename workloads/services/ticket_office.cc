#include "workloads/services/ticket_office.h"

#include <stdexcept>
#include <tuple>

namespace lockstep::services {
namespace {

using SeatKey = std::tuple<std::string, uint64_t>;

constexpr Table<std::string, Takings> kShows{"shows"};
constexpr Table<Empty, Empty> kOddRow{"odd"};
constexpr Table<SeatKey, uint64_t> kOldSeats{"old-seats"};
constexpr Table<SeatKey, Ticket> kSeats{"seats"};
constexpr SecondaryIndex kOldSeatsByNumber{
    kOldSeats, "old-by-number",
    [](const SeatKey& key, uint64_t number) { return std::tuple(std::get<0>(key), number); }};
// In the opposite order.
constexpr SecondaryIndex kSeatsByCode{kSeats, "by-code",
                                      [](const SeatKey& key, const Ticket& ticket) {
                                        return std::tuple(std::get<0>(key), ~ticket.number);
                                      },
                                      Uniqueness::kUnique};
constexpr Inbox<Ticket> kGate{"gate"};
constexpr Timer<SeatKey> kReminder{"reminder"};

uint64_t AddTo(Transaction& tx, const std::string& show, uint64_t Takings::*counter) {
  Takings takings = kShows.Get(tx, show).value_or(Takings());
  ++(takings.*counter);
  kShows.Put(tx, show, takings);
  return takings.*counter;
}

uint64_t Sell(Transaction& tx, Ticket ticket) {
  ticket.number = AddTo(tx, ticket.show, &Takings::sold);
  const SeatKey key(ticket.show, ticket.number);
  tx.version() < 2 ? kOldSeats.Put(tx, key, ticket.number) : kSeats.Put(tx, key, ticket);
  kGate.Send(tx, ticket.show, ticket);
  kReminder.Set(tx, key, Milliseconds(20));
  return ticket.number;
}

// The first ticket of the second half is among the last that a migration reaches.
void CountIfSold(Transaction& tx, const Ticket& ticket, uint64_t Takings::*counter) {
  for (const uint64_t number : {ticket.number, ticket.number / 2 + 1}) {
    if (tx.version() < 2 ? !kOldSeatsByNumber.Find(tx, {ticket.show, number})
                         : !kSeatsByCode.Find(tx, {ticket.show, ~number}))
      return;
  }
  AddTo(tx, ticket.show, counter);
}

uint64_t CountTickets(View& view, const Ticket& first) {
  uint64_t count = 0;
  if (view.version() < 2) {
    for (const auto& row : kOldSeatsByNumber.Walk(view, kOldSeatsByNumber.Prefix(first.show)))
      count += row.value >= first.number ? 1 : 0;
    return count;
  }
  auto range = kSeatsByCode.Prefix(first.show);
  range.to = SeatKey(first.show, ~first.number + 1);
  for (const auto& row : kSeatsByCode.Walk(view, range)) count += row.value.number > 0 ? 1 : 0;
  return count;
}

}  // namespace

TicketOffice::TicketOffice(uint32_t version, Slots slots, uint32_t fussy_version)
    : Service("ticket-office", version), fussy_version_(fussy_version) {
  if (slots.count > 0) Declare(slots);
  Declare(kOldSeatsByNumber);
  Handle(kSell, Sell);
  Handle(kSetOdd, [](Transaction& tx, const Ticket& ticket) {
    ticket.number == 1 ? kOddRow.Put(tx, {}) : kOddRow.Delete(tx, {});
    return Empty();
  });
  Handle(kGate, [](Transaction& tx, const Ticket& ticket) {
    CountIfSold(tx, ticket, &Takings::admitted);
  });
  Handle(kReminder, [](Transaction& tx, const SeatKey& key) {
    CountIfSold(tx, {std::get<0>(key), std::get<1>(key)}, &Takings::reminded);
  });
  Handle(kCountTickets, CountTickets);
  Handle(kTakings, [](View& view, const Ticket& ticket) {
    Takings takings = kShows.Get(view, ticket.show).value_or(Takings());
    takings.version = view.version();
    return takings;
  });
  Handle(kMainVersion, [](View& view, Empty) { return view.version(); });
  if (version < 2) return;
  Declare(kSeatsByCode, Since{2});
  Handle(
      Conversion{kOldSeats, kSeats},
      [](uint64_t number) {
        return Ticket{"", number};
      },
      Since{2});
}

void TicketOffice::Migrate(Transaction& tx, uint32_t version) const {
  ++migrations_;
  if (version == fussy_version_ && kOddRow.Get(tx, {}))
    throw std::runtime_error("an odd row");  // lint: allow(throw) as a faulty migration does
}

}  // namespace lockstep::services
