// HostInputs: the files and variables that a server's settings refer to. A simulation passes its
// own, and so runs the same code as a start.
#ifndef LOCKSTEP_SERVER_CONFIG_HOST_INPUTS_H_
#define LOCKSTEP_SERVER_CONFIG_HOST_INPUTS_H_

#include <cstddef>
#include <cstdlib>
#include <functional>
#include <string>

#include "absl/status/statusor.h"
#include "disk/system_trust.h"
#include "disk/text_file.h"
#include "framework/edge/http/proxy.h"

namespace lockstep::server {

// The defaults are those of this process, and block.
struct HostInputs final {
  static constexpr size_t kFileBytesMax = size_t{1} << 20;

  absl::StatusOr<std::string> ReadFile(const std::string& path) const {
    return read_file(path, kFileBytesMax);
  }

  std::function<absl::StatusOr<std::string>(const std::string& path, size_t bytes_max)> read_file =
      disk::ReadTextFileBlocking;
  edge::VariableLookup variable = [](const char* name) { return std::getenv(name); };
  // Names the file with the system's CA certificates.
  std::function<std::string()> trust_file = disk::SystemTrustFile;
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_CONFIG_HOST_INPUTS_H_
