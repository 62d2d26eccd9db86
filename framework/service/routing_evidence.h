// What the log and the rows reveal about the key functions of a program that has stored no samples
// of them, as release 0.5.0 has not. It counts until machine::kManifestVersion is agreed.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_ROUTING_EVIDENCE_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_ROUTING_EVIDENCE_H_

#include <cstdint>
#include <optional>
#include <string_view>

#include "framework/service/manifest.h"
#include "framework/service/rows.h"

namespace lockstep::service {

// The command is in the log of `slot`, so the earlier key function has sent it there.
std::optional<Incompatibility> CheckRouteOfLogged(Handlers handlers, uint32_t slot,
                                                  std::string_view command);

// If a part of each row's key hashes to the row's slot, more often than chance allows, that part
// was the slot key. A program is refused if its functions visibly cannot return those keys, because
// they add a fixed text or fold the case. Any other function passes. Throws StoreFailed. Suspends.
std::optional<Incompatibility> CheckRoutesOfRows(Fiber& fiber, const machine::StoreView& view,
                                                 Handlers handlers, uint32_t slot);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_ROUTING_EVIDENCE_H_
