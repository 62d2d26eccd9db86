// The slot in which a table's rows belong by its lockstep::SlotKey.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_SLOT_KEYS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_SLOT_KEYS_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "framework/service/handlers.h"

namespace lockstep::service {

// Null if the table has none at `version`, or it was dropped.
const Handlers::Handler* SlotKeyAt(Handlers handlers, std::string_view table, uint32_t version);
// Nothing if the table has no slot key at `version`. Exceptions of the service's function pass.
std::optional<uint32_t> SlotOfRow(Handlers handlers, uint32_t version, std::string_view table,
                                  std::string_view key);
// Also nothing if the range may have rows of several slots.
std::optional<uint32_t> SlotOfRange(Handlers handlers, uint32_t version, std::string_view table,
                                    const internal::RowRange& range);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_SLOT_KEYS_H_
