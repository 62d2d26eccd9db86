// How a migration fails without stopping its replica.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_MIGRATION_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_MIGRATION_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"

namespace lockstep::machine {

inline constexpr char kRefusedMigrationPayload[] = "lockstep/refused-migration";

// For MigrateToMachineVersion to return: the group stays at the version before. All replicas must
// return it, and must not have changed their state or caches.
inline absl::Status RefuseMigration() {
  absl::Status status = absl::FailedPreconditionError("the migration failed");
  status.SetPayload(kRefusedMigrationPayload, absl::Cord());
  return status;
}

inline bool IsRefusedMigration(const absl::Status& status) {
  return status.GetPayload(kRefusedMigrationPayload).has_value();
}

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_MIGRATION_H_
