// The answer of Admin.Status, for people and as JSON.
#ifndef LOCKSTEP_CLI_PARTITIONS_STATUS_TEXT_H_
#define LOCKSTEP_CLI_PARTITIONS_STATUS_TEXT_H_

#include <string>

namespace lockstep::admin::v1 {
class StatusResponse;
}

namespace lockstep::cli {

enum class StatusPart { kAll, kKeyspaces, kPartitions };

std::string StatusAsTables(const admin::v1::StatusResponse& status, StatusPart part);
// One line. Keys are base64, ids of members hexadecimal.
std::string StatusAsJson(const admin::v1::StatusResponse& status, StatusPart part);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_STATUS_TEXT_H_
