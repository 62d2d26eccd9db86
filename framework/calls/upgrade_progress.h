// How a typed service tells `lockstep upgrade finish` to ask again.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_
#define LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_

namespace lockstep::service {

// Begins the message of UNAVAILABLE. What the upgrade is doing follows.
inline constexpr char kUpgradeIsRunning[] = "the upgrade is still running: ";

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_
