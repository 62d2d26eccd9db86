// TicketOffice: the service of upgrade_run.cc. Version 2 converts the tickets and gives them an
// index with another key. The migration to a drawn version fails while a slot has an odd row.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_TICKET_OFFICE_H_
#define LOCKSTEP_WORKLOADS_SERVICES_TICKET_OFFICE_H_

#include <cstdint>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services {

struct Ticket final {
  std::string show{};
  uint64_t number = 0;
};

// Of one show.
struct Takings final {
  uint32_t version = 0;  // of its group
  uint64_t sold = 0;
  uint64_t admitted = 0;  // by an inbox, which finds the ticket by its index
  uint64_t reminded = 0;  // by a timer, likewise
};

inline std::string ShowOf(const Ticket& ticket) { return ticket.show; }

// Returns how many tickets the show has sold. Each is then admitted, and gets a reminder.
inline constexpr Command<Ticket, uint64_t> kSell{"sell", ShowOf};
// Adds the odd row if the number is 1, and deletes it otherwise.
inline constexpr Command<Ticket, Empty> kSetOdd{"set-odd", ShowOf};
// How many tickets of the show its index lists, from that number on.
inline constexpr Query<Ticket, uint64_t> kCountTickets{"count", ShowOf};
inline constexpr Query<Ticket, Takings> kTakings{"takings", ShowOf};
inline constexpr Query<Empty, uint32_t> kMainVersion{"main-version"};

class TicketOffice final : public Service {
 public:
  TicketOffice(uint32_t version, Slots slots, uint32_t fussy_version);
  void Migrate(Transaction& tx, uint32_t version) const override;
  // How often Migrate has run, on all members. Faults are timed by it.
  uint64_t migrations() const { return migrations_; }

 private:
  mutable uint64_t migrations_ = 0;
  uint32_t fussy_version_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_TICKET_OFFICE_H_
