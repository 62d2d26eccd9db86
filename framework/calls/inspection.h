// The messages with which an administrator looks into a typed service. lockstep::Codec encodes
// them.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_INSPECTION_H_
#define LOCKSTEP_FRAMEWORK_CALLS_INSPECTION_H_

#include <cstdint>
#include <string>
#include <vector>

namespace lockstep::service {

// For replica::kInspectMethod.
struct Inspection final {
  // The numbers travel.
  enum class Subject : uint8_t {
    kTables,
    kRows,
    kSetTimers,
    kMessages,
    kDeadMessages,
    kSlots,
    kMigrations
  };

  Subject subject = Subject::kTables;
  std::string name{};              // of the table, timer or outbox; needed only for kRows
  std::vector<std::string> key{};  // for kRows: the key, or the first elements of a tuple
  std::string token{};             // from the page before
  uint32_t limit = 0;              // as in Table::ReadPage
};

// A page may be short or empty before the last one.
struct InspectionPage final {
  std::vector<std::string> items{};  // JSON objects, each on one line
  std::string next_token{};
};

// For replica::kResolveMessageMethod, whose response is empty.
struct Resolution final {
  std::string id{};               // as an inspection shows it: "17", or "3.17" in slot 3
  bool drops = false;             // otherwise the message is tried again
  bool is_of_migrations = false;  // in place of a message, all stopped migrations are tried again
};

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_INSPECTION_H_
