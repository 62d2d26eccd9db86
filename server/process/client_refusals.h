// ClientRefusals: tells `lockstep doctor` that applications keep failing the TLS handshake.
#ifndef LOCKSTEP_SERVER_PROCESS_CLIENT_REFUSALS_H_
#define LOCKSTEP_SERVER_PROCESS_CLIENT_REFUSALS_H_

#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "framework/base/time.h"
#include "framework/runtime/trace.h"
#include "lockstep/health.h"

namespace lockstep::replica {
struct NodeOptions;
}

namespace lockstep::server {

// Anybody can fail a handshake. So it counts only failures about a certificate, and warns only if
// they began after the port's files changed, come from several hosts, or are about an expired
// certificate of a trusted CA.
// Outlives the node. Any thread may use it.
class ClientRefusals final {
 public:
  // Stands before the trace of a thread that shakes hands.
  class Watch final : public runtime::Trace {
   public:
    Watch(runtime::Trace& trace, ClientRefusals& refusals) : trace_(trace), refusals_(refusals) {}

    bool enabled(runtime::TraceLevel level) const override {
      return level == runtime::TraceLevel::kWarning || trace_.enabled(level);
    }
    void Emit(runtime::TraceLevel level, std::string_view name,
              absl::Span<const runtime::TraceField> fields) override;

   private:
    runtime::Trace& trace_;
    ClientRefusals& refusals_;
  };

  // REQUIRES: the node does not run yet.
  void AddHealthCheck(replica::NodeOptions& options);

  void NoteFiles(const std::string& certificates, const std::string& trusted, MonoTime now);
  void NoteRefusal(const std::string& client, const std::string& reason, MonoTime now);
  std::optional<Condition> Examine(MonoTime now) const;

 private:
  struct File final {
    std::optional<size_t> hash;
    std::optional<MonoTime> changed_at;

    // Returns whether the file has changed.
    bool Take(const std::string& text, MonoTime now);
  };
  // The failures of one host for one reason.
  struct Series final {
    bool follows_change = false;
    int count = 0;  // since `first`
    MonoTime first;
    MonoTime last;
  };

  std::set<std::string> other_ports_;  // of peers and monitors
  mutable std::mutex mutex_;           // guards what follows
  File certificates_;
  File trusted_;
  std::map<std::pair<std::string, std::string>, Series> series_;  // by host and reason
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_PROCESS_CLIENT_REFUSALS_H_
