// Flags of etcd 3.4 to 3.6 that have no effect here. They are accepted, so that units, manifests
// and configuration files that were written for etcd start unchanged.
#ifndef LOCKSTEP_CLI_SERVE_ETCD_FLAGS_H_
#define LOCKSTEP_CLI_SERVE_ETCD_FLAGS_H_

#include <string>
#include <vector>

namespace lockstep::cli {

struct EtcdFlag final {
  std::string name;
  bool is_switch;  // Go's boolean flags: the next word is never their value
};

const std::vector<EtcdFlag>& EtcdOnlyFlags();

// Why such a flag cannot be ignored with this value, which is not empty: somebody would rely on
// what is not there.
// "": it can.
std::string BrokenPromise(const std::string& name, const std::string& value);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_ETCD_FLAGS_H_
