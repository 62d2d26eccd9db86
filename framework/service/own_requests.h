// Checks the commands and queries that the framework itself sends. Only a faulty peer sends a
// malformed one, but decoding it would abort the member.
#ifndef LOCKSTEP_FRAMEWORK_SERVICE_OWN_REQUESTS_H_
#define LOCKSTEP_FRAMEWORK_SERVICE_OWN_REQUESTS_H_

#include "framework/calls/call_format.h"

namespace lockstep::service {

bool IsWellFormedOwnCommand(const CallParts& call);
bool IsWellFormedOwnQuery(const CallParts& call);

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_SERVICE_OWN_REQUESTS_H_
