// The names of the tables of a service that declares none.
//
// A constexpr Table runs no code, so only a handler can reveal its name. Each method runs on two
// synthetic requests, up to its first use of a table. Only the deploy check and the manifest file
// do this; a member never does.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_UNDECLARED_TABLES_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_UNDECLARED_TABLES_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "framework/service/manifest.h"

namespace lockstep::service {

using TableTypes = std::map<std::string, internal::RowType, std::less<>>;

bool HasUndeclaredTables(Handlers handlers);
// Those that the methods begin with, and Migrate for the versions after `version`. Empty if the
// service declares its tables.
TableTypes FindUndeclaredTables(Handlers handlers, uint32_t version);

// Judges the record of one of the `recorded` tables by the `found` ones. Throws StoreFailed.
std::optional<Incompatibility> CheckFoundTables(Handlers handlers, const TableTypes& found,
                                                const std::set<std::string>& recorded,
                                                const std::string& table, std::string_view record);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_UNDECLARED_TABLES_H_
