// A service with slots for slot_upgrades.py. TEST_VERSION selects the build. Version 2 converts the
// tickets, and its Migrate fails if a slot begins with the code "odd", crashes for "fatal",
// and takes 6 s for "slow".
#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <thread>
#include <tuple>

#include "lockstep/serve.h"
#include "lockstep/service.h"
#include "tickets.pb.h"

namespace tickets {
namespace {

using lockstep::SecondaryIndex, lockstep::Table, lockstep::Transaction, lockstep::View;
using Seat = std::tuple<std::string, uint32_t>;
using Command = lockstep::Command<Ticket, Ticket>;
using Query = lockstep::Query<Ticket, Ticket>;

constexpr Table<Seat, std::string> kCodes{"codes"};
constexpr Table<Seat, Ticket> kTickets{"tickets"};
constexpr Table<std::string, uint32_t> kAdmitted{"admitted"};
constexpr SecondaryIndex kOldByCode{
    kCodes, "old-by-code", [](const Seat&, const std::string& code) { return std::tuple(code); }};
constexpr SecondaryIndex kByCode{kTickets, "by-code",
                                 [](const Seat& seat, const Ticket& ticket) {
                                   return std::tuple(ticket.code(), std::get<0>(seat));
                                 },
                                 lockstep::Uniqueness::kUnique};
constexpr lockstep::Inbox<Ticket> kGate{"gate"};

std::string ShowOf(const Ticket& ticket) { return ticket.show(); }

Ticket WithCode(const std::string& code) {
  Ticket ticket;
  ticket.set_code(code);
  return ticket;
}

Ticket Set(Transaction& tx, const Ticket& ticket) {
  const Seat seat(ticket.show(), ticket.first());
  if (tx.version() < 2) {
    ticket.code().empty() ? kCodes.Delete(tx, seat) : kCodes.Put(tx, seat, ticket.code());
  } else {
    ticket.code().empty() ? kTickets.Delete(tx, seat) : kTickets.Put(tx, seat, ticket);
  }
  return ticket;
}

Ticket Print(Transaction& tx, const Ticket& order) {
  for (uint32_t number = order.first(); number < order.first() + order.count(); ++number)
    kCodes.Put(tx, {order.show(), number}, std::to_string(number));
  return order;
}

Ticket Check(View& view, Ticket ticket) {
  const bool is_known = view.version() < 2
                            ? kOldByCode.Find(view, {ticket.code()}).has_value()
                            : kByCode.Find(view, {ticket.code(), ticket.show()}).has_value();
  ticket.set_count(is_known ? 1 : 0);
  return ticket;
}

Ticket Stats(View& view, Ticket ticket) {
  ticket.set_count(kAdmitted.Get(view, ticket.show()).value_or(0));
  ticket.set_version(view.version());
  return ticket;
}

class Office final : public lockstep::Service {
 public:
  explicit Office(uint32_t version) : Service("tickets", version) {
    if (std::getenv("TEST_WITHOUT_SLOTS") == nullptr) Declare(lockstep::Slots{.count = 4});
    Declare(kOldByCode);
    Handle(Command{"tickets.Tickets/Print", ShowOf}, Print);
    Handle(Command{"tickets.Tickets/Set", ShowOf}, Set);
    Handle(Query{"tickets.Tickets/Check", ShowOf}, Check);
    Handle(Query{"tickets.Tickets/Stats", ShowOf}, Stats);
    Handle(Command{"tickets.Tickets/Admit", ShowOf}, [](Transaction& tx, const Ticket& ticket) {
      kGate.Send(tx, ticket.show(), ticket);
      return ticket;
    });
    Handle(kGate, [](Transaction& tx, const Ticket& ticket) {
      kAdmitted.Put(tx, ticket.show(), Stats(tx, ticket).count() + Check(tx, ticket).count());
    });
    if (version < 2) return;
    Declare(kByCode, Since{2});
    Handle(lockstep::Conversion{kCodes, kTickets}, WithCode, Since{2});
  }

  void Migrate(Transaction& tx, uint32_t version) const override {
    if (version != 2) return;
    // The new table shows the old rows already.
    for (const auto& [seat, ticket] : kTickets.Walk(tx, {.limit = 1})) {
      if (ticket.code() == "odd") throw std::runtime_error("an odd code");
      CHECK(ticket.code() != "fatal");
      // lint: allow(sleep) as a migration that computes for long
      if (ticket.code() == "slow") std::this_thread::sleep_for(std::chrono::seconds(6));
    }
  }
};

}  // namespace
}  // namespace tickets

int main(int argc, char** argv) {
  const char* const version = std::getenv("TEST_VERSION");
  const auto number = static_cast<uint32_t>(std::stoul(version != nullptr ? version : "1"));
  return lockstep::Serve(argc, argv, tickets::Office(number));
}
