// A cluster and a directory in memory for incremental backups, in which one chosen call fails.
#ifndef LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CHAIN_DOUBLES_H_
#define LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CHAIN_DOUBLES_H_

#include <map>
#include <memory>
#include <string>

#include "framework/backups/target.h"
#include "workloads/cluster/conformance/models/key_history.h"
#include "workloads/cluster/conformance/script.h"

namespace lockstep::mixed {

struct FailingCall final {
  absl::Status Next() {
    return good_calls-- == 0 ? absl::PermissionDeniedError("injected") : absl::OkStatus();
  }
  bool has_failed() const { return good_calls < 0; }

  int64_t good_calls = INT64_MAX;
};

// Serves ranges.proto to one client at a time, in small pages. It also loses calls and answers.
class ModelCluster final {
 public:
  ModelCluster(Script& script, FailingCall& failing) : script_(script), failing_(failing) {}

  KeyHistory history;
  ranges::Stamp now = 10;
  ranges::Stamp horizon = 0;
  uint64_t id = 1;
  std::map<std::string, ranges::Hold> holds;
  bool has_noted_restore = false;
  // Runs before each call.
  std::function<void(std::string_view method)> interfere;

  ranges::Client Connect();

 private:
  absl::StatusOr<std::string> Serve(std::string_view method, const std::string& request);
  std::string Read(const ranges::v1::ReadRequest& request);
  absl::StatusOr<std::string> Changes(const ranges::v1::ChangesRequest& request);
  std::string Hold(const ranges::v1::HoldRequest& request);

  Script& script_;
  FailingCall& failing_;
  std::map<std::string, ranges::Stamp> commits_;  // by id
};

class ModelDirectory final : public backups::Target {
 public:
  explicit ModelDirectory(FailingCall& failing) : failing_(failing) {}

  absl::StatusOr<std::unique_ptr<backups::Upload>> Create(Fiber& fiber,
                                                          const std::string& name) override;
  absl::StatusOr<std::unique_ptr<runtime::ByteSource>> Open(Fiber& fiber,
                                                            const std::string& name) override;
  absl::StatusOr<std::vector<std::string>> List(Fiber& fiber, const std::string& prefix) override;
  absl::Status Remove(Fiber& fiber, const std::string& name) override;
  absl::Status AbortUploads(Fiber& fiber, const NameFilter& is_chosen) override;

  std::map<std::string, std::string> files;

 private:
  class File;

  FailingCall& failing_;
};

}  // namespace lockstep::mixed

#endif  // LOCKSTEP_WORKLOADS_CLUSTER_CONFORMANCE_MODELS_CHAIN_DOUBLES_H_
