// The flags of `lockstep serve` and `lockstep docs serve`.
//
// Names, defaults, values and precedence are etcd's. What etcd 3.4 to 3.6 starts with is accepted,
// unless the operator would rely on a feature that is missing.
#ifndef LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_
#define LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client_settings.h"
#include "kv/kv_settings.h"
#include "server/config/serve_flags.h"
#include "server/serve.h"

namespace lockstep::cli {

// Owned by the command; the app keeps pointers into it.
class EtcdServeFlags final {
 public:
  EtcdServeFlags();

  void Add(const std::string& group, const std::vector<lockstep::Setting>& table) {
    flags_.Add(group, table);
  }
  // The flags of etcd and of the key-value store that no table has claimed have no effect.
  void AddTo(CLI::App& app);
  // In place of AddTo and parsing: takes the command line that `parsed` has got.
  void Retype(const EtcdServeFlags& parsed, server::NextProgram next);
  // Call it once, after parsing. `ending` ends the name of the default data directory.
  // INVALID_ARGUMENT names the flag.
  absl::StatusOr<server::ServePlan> Plan(const std::vector<std::string>& environment,
                                         const std::string& ending);
  server::ServeFlags::Flag& flag(std::string_view name) { return *flags_.Find(name); }
  server::ServeSettings& settings() { return flags_.settings(); }

 private:
  void AddEtcdFlags();
  absl::Status Settle();

  server::ServeFlags flags_{"ETCD_", server::ServeFlags::FileRule::kReplaces};
};

// The same with the table of the key-value store.
class KvServeFlags final {
 public:
  KvServeFlags();

  void AddTo(CLI::App& app) { node_.AddTo(app); }
  void Retype(const KvServeFlags& parsed, server::NextProgram next) {
    node_.Retype(parsed.node_, next);
  }
  absl::StatusOr<server::ServePlan> Plan(const std::vector<std::string>& environment);
  const kv::KvSettings& kv() const { return kv_; }
  // How to reach the etcd of --standby-of; nothing if it names none. Call it after Plan. Reads the
  // certificates. INVALID_ARGUMENT names the flag.
  absl::StatusOr<std::optional<client::Settings>> ResolveEtcdBlocking();

 private:
  absl::Status ApplyFeatureGates(std::vector<std::string>& ignored);

  kv::KvSettings kv_;
  std::string etcd_user_;  // NAME:PASSWORD
  lockstep::Client::Options::Tls etcd_tls_;
  EtcdServeFlags node_;
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_SERVE_ETCD_SERVE_FLAGS_H_
