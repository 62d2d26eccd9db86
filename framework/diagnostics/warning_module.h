// Warns of slow service, of limits that are near and of a forgotten learner, on every kind of node.
#ifndef LOCKSTEP_FRAMEWORK_DIAGNOSTICS_WARNING_MODULE_H_
#define LOCKSTEP_FRAMEWORK_DIAGNOSTICS_WARNING_MODULE_H_

#include "lockstep/module.h"

namespace lockstep::diagnostics {

// The module also runs all modules' checks regularly, for framework/base/early_warning.h.
// REQUIRES: host.is_first_group.
void StartWarningModule(const ModuleHost& host);

}  // namespace lockstep::diagnostics

#endif  // LOCKSTEP_FRAMEWORK_DIAGNOSTICS_WARNING_MODULE_H_
