// A configuration file as etcd's: YAML, one mapping of flag names to values.
#ifndef LOCKSTEP_SERVER_CONFIG_CONFIG_FILE_H_
#define LOCKSTEP_SERVER_CONFIG_CONFIG_FILE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/config/host_inputs.h"

namespace lockstep::server {

// One line of a configuration file, or one variable.
struct FlagValue final {
  std::string name;
  std::string value;
  std::string source;  // "line 3 of node.yml", for messages
};

// Lists become comma separated; what is in etcd's sections (client-transport-security ...) becomes
// the flags of the same meaning. Keys without a value are left out. The values are as they stand:
// whether a name is known is the caller's business. UTF-8, -16 and -32, any line ends. Errors name
// the line.
absl::StatusOr<std::vector<FlagValue>> ParseConfig(const std::string& yaml,
                                                   const std::string& file_name);

// Reads the file. NOT_FOUND, PERMISSION_DENIED, and what ParseConfig says.
absl::StatusOr<std::vector<FlagValue>> ReadConfig(const std::string& path,
                                                  const HostInputs& host = {});

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_CONFIG_FILE_H_
