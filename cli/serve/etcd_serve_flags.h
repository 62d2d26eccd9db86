// EtcdServeFlags: the flags of `lockstep serve`, which `lockstep docs serve` accepts too.
//
// Names, defaults, values and precedence are etcd's. What etcd 3.4 to 3.6 starts with is accepted,
// unless the operator would rely on a feature that is missing.
#ifndef LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_
#define LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/kv_settings.h"
#include "server/config/serve_flags.h"
#include "server/serve.h"

namespace lockstep::cli {

// Owned by the command; the app keeps pointers into it.
class EtcdServeFlags final {
 public:
  EtcdServeFlags();

  void AddTo(CLI::App& app);
  // Call it once, after parsing. `ending` ends the name of the default data directory.
  // INVALID_ARGUMENT names the flag.
  absl::StatusOr<server::ServePlan> Plan(const std::vector<std::string>& environment,
                                         const std::string& ending);
  const kv::KvSettings& kv() const { return kv_; }

 private:
  void AddStoreFlags();
  absl::Status ApplyFeatureGates();
  absl::Status Settle();

  server::ServeFlags flags_{"ETCD_", server::ServeFlags::FileRule::kReplaces};
  kv::KvSettings kv_;
  std::string feature_gates_;
  bool has_hash_check_ = false;
  // etcd hashes at each compaction, which Kubernetes asks for every 5 minutes.
  std::string hash_check_time_ = "5m";
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_
