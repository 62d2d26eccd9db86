// The oracle for the S3 client's retries.
#ifndef LOCKSTEP_SIM_BACKUPS_PATIENCE_ORACLE_H_
#define LOCKSTEP_SIM_BACKUPS_PATIENCE_ORACLE_H_

#include <memory>

#include "framework/backups/target.h"
#include "sim/backups/backup_bucket.h"

namespace lockstep::sim {

// Sets the violation of `bucket`, which it borrows, if an upload fails within 2 s, or without
// one of the causes that the bucket records. S3Server refuses no correct upload permanently.
std::unique_ptr<backups::Target> CheckPatience(std::unique_ptr<backups::Target> target,
                                               BackupBucket& bucket);

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_BACKUPS_PATIENCE_ORACLE_H_
