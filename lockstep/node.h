// Node: a member of a cluster inside a program that has threads of its own.
#ifndef LOCKSTEP_LOCKSTEP_NODE_H_
#define LOCKSTEP_LOCKSTEP_NODE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "framework/base/time.h"
#include "lockstep/node_service.h"

namespace lockstep {

// Runs on its own threads. It reads no flags or variables, leaves SIGINT and SIGTERM to the
// program, and reports failure as a status. Several nodes can share a process.
//
// All methods are thread-safe and block. The service's own callbacks must not call them.
class Node final {
 public:
  // The fields mean the same as the flags in docs/operations/services.md, and errors name the
  // flags.
  struct Options final {
    // PEM files, for https URLs. With a CA, the other side must show a certificate signed by it.
    struct Tls final {
      std::string cert_file{};
      std::string key_file{};
      std::string trusted_ca_file{};
    };
    // URLs such as "http://10.0.0.1:2379" or "unix:///run/n1", separated by commas.
    struct Port final {
      std::string listen{};
      std::string advertise{};  // default: `listen`
      Tls tls{};
    };
    // `members` and `join` matter only at the first start. With neither, the node starts alone.
    struct Cluster final {
      std::map<std::string, std::string> members{};  // name to peer URL, including this node
      std::vector<std::string> join{};               // client URLs of running members
      std::string token{};                           // default: the service's name
      bool force_new = false;  // after a lost quorum: removes all other members
      Duration heartbeat_interval = Milliseconds(100);
      Duration election_timeout = Seconds(1);
    };
    // With neither field, admin calls work only over loopback and Unix sockets.
    struct Admin final {
      std::string token{};
      std::vector<std::string> common_names{};  // of client certificates
    };
    struct Log final {
      std::string level = "info";
      std::string outputs = "stderr";  // stderr, stdout or files
      std::string format = "auto";     // json, text, or auto: text on a terminal
      Duration slow_request = Milliseconds(300);
    };
    // OpenTelemetry traces: see docs/operations/tracing.md.
    struct Tracing final {
      std::string collector{};  // HOST:PORT for OTLP over gRPC; default: no tracing
      std::string service_name{};
      std::string instance_id{};
      int64_t samples_per_million = 0;  // of requests without a traceparent header
    };
    // See docs/operations/backups.md. Targets need either `key_file` or `unencrypted`.
    struct Backups final {
      std::vector<std::string> targets{};    // such as "s3://bucket/prefix" or "nas=/mnt/backups"
      std::vector<std::string> schedules{};  // such as "hourly:every=1h:keep=24"
      std::string key_file{};
      bool unencrypted = false;
    };
    // See docs/operations/encryption.md. Start converts the data directory when these change.
    struct Encryption final {
      std::string key_file{};  // default: no encryption at rest
      std::vector<std::string> previous_key_files{};
      bool disable = false;  // decrypts the data directory with `key_file`
      bool audit_log_unencrypted = false;
    };
    struct Machine final {
      int64_t stack_bytes = 0;  // 0: the service's choice, or 256 KiB
      std::vector<std::string> skip_entries{};
      std::optional<Duration> divergence_check_interval{};
      std::vector<std::string> accepted_replays{};  // --accept-replay
    };

    std::string name = "default";
    std::string data_dir{};  // default: NAME.lockstep
    Port clients{};          // default: no client port, and so no admin calls
    Port peers{};            // default: http://localhost:2380
    Cluster cluster{};
    Admin admin{};
    Log log{};
    Machine machine{};
    std::string metrics_urls{};  // serve /metrics and /health besides the client port
    Backups backups{};
    Tracing tracing{};
    uint32_t client_threads = 0;  // none by default, because the cores belong to the program
    // Sizes the caches and budgets of this node, not of the process (docs/operations/memory.md).
    std::string memory_limit = "1.5GiB";
    Encryption encryption{};
  };

  // This member's view, which may be out of date.
  struct State final {
    uint64_t member = 0;
    uint64_t leader = 0;  // 0: none is known
    uint64_t term = 0;
    uint64_t applied_index = 0;
    uint32_t machine_version = 0;
    std::string divergence{};  // empty unless replicas differ
  };

  static constexpr Duration kDefaultTimeout = Seconds(10);

  // Returns when the node has opened its data and ports; it may not know a leader yet. `service`
  // must outlive the node.
  static absl::StatusOr<std::unique_ptr<Node>> Start(const NodeService& service,
                                                     const Options& options);
  static void Start(const NodeService&& service, const Options& options) = delete;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;
  // Stops the node.
  ~Node();

  // Replicates the command and returns its result, at any member. After DEADLINE_EXCEEDED or
  // UNAVAILABLE it may or may not have been applied.
  absl::StatusOr<std::string> Propose(std::string command, Duration timeout = kDefaultTimeout);
  // A linearizable read.
  absl::StatusOr<std::string> Query(std::string request, Duration timeout = kDefaultTimeout);
  // For a typed service: node.Call(kAdd(request)). It skips the client port, and so authorization
  // and View::WaitFor; use Client for those.
  template <typename TypedRequest>
  auto Call(const TypedRequest& request, Duration timeout = kDefaultTimeout)
      -> decltype(TypedRequest::Decode("")) {
    const auto result =
        request.is_query ? Query(request.bytes, timeout) : Propose(request.bytes, timeout);
    if (!result.ok()) return result.status();
    return TypedRequest::Decode(*result);
  }
  absl::StatusOr<State> GetState();

  // Transfers leadership, drains the client port, and returns what Wait does. Later calls of the
  // methods above fail with UNAVAILABLE.
  absl::Status Stop();
  // Blocks until the node has ended. OK: it was stopped, or removed from its cluster.
  absl::Status Wait();

 private:
  class Runner;
  explicit Node(std::unique_ptr<Runner> runner);

  const std::unique_ptr<Runner> runner_;
};

}  // namespace lockstep

#endif  // LOCKSTEP_LOCKSTEP_NODE_H_
