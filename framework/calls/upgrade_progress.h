// What a typed service and `lockstep upgrade finish` tell each other.
#ifndef LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_
#define LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_

namespace lockstep::service {

// Begins the message of UNAVAILABLE. What the upgrade is doing follows.
inline constexpr char kUpgradeIsRunning[] = "the upgrade is still running: ";
// Ends a refusal that is not final, because another member's attempt may be running.
inline constexpr char kUpgradeMayGoOn[] =
    "but another member may still be upgrading it, so keep this program, and run the command again";
// Metadata of the request. With any value, the upgrade may stop at versions in between.
inline constexpr char kUpgradeInStepsHeader[] = "upgrade-in-steps";

}  // namespace lockstep::service

#endif  // LOCKSTEP_FRAMEWORK_CALLS_UPGRADE_PROGRESS_H_
