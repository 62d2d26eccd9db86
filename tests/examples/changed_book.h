// Later versions of examples/ledger, with and without mistakes, for e2e_ledger_deploys.
#ifndef LOCKSTEP_TESTS_EXAMPLES_CHANGED_BOOK_H_
#define LOCKSTEP_TESTS_EXAMPLES_CHANGED_BOOK_H_

#include <cstdint>
#include <memory>
#include <string>

#include "lockstep/service.h"

namespace ledger {

// Version 3 adds an index, and version 4 corrects Transfer. `change` is empty or one of:
//   tidy:    the code of the versions before 4 is deleted
//   key:     Transfer runs in another slot
//   swap:    the fields of an account's key change places
//   fee:     Transfer takes a fee, without a new version
//   migrate: Migrate throws on one account
//   convert: a Backfill throws on the last entry of one account
std::unique_ptr<lockstep::Service> MakeChangedBook(uint32_t version, const std::string& change);

}  // namespace ledger

#endif  // LOCKSTEP_TESTS_EXAMPLES_CHANGED_BOOK_H_
