// A Target in an S3 bucket.
#ifndef LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_TARGET_H_
#define LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_TARGET_H_

#include <memory>
#include <string>

#include "framework/backups/s3/s3_client.h"
#include "framework/backups/target.h"

namespace lockstep::backups {

// `prefix` is empty or ends with '/'. An upload holds one part in memory, and a source 4 MiB.
std::unique_ptr<Target> MakeS3Target(std::unique_ptr<edge::OutsideRoute> route,
                                     runtime::Clock& clock, const S3Config& config,
                                     S3Credentials credentials, const std::string& prefix);

}  // namespace lockstep::backups

#endif  // LOCKSTEP_FRAMEWORK_BACKUPS_S3_S3_TARGET_H_
