// OnCallClients: the load of an on-call run, and the oracle for what it has written.
#ifndef LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_CLIENTS_H_
#define LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_CLIENTS_H_

#include <string>
#include <vector>

#include "client/connection.h"
#include "kv/partitions/proto/terms.h"

namespace google::protobuf {
class MessageLite;
}  // namespace google::protobuf

namespace lockstep::operations {

// The first letters of the keys that the clients write to the partitions.
inline constexpr std::string_view kKeyLetters = "akt";

// Borrows the connection. Methods with a Fiber suspend.
class OnCallClients final {
 public:
  // For `main` and then for each letter: the pods that refuse to write.
  using Refusals = std::vector<std::vector<size_t>>;

  OnCallClients(client::Connection& cluster, uint64_t seed) : cluster_(cluster), seed_(seed) {}

  // Writes new keys through all pods, some of them in transactions over two partitions.
  [[noreturn]] void Run(Fiber& fiber);

  // Each pod gets two attempts for each kind of key.
  Refusals Probe(Fiber& fiber, const std::vector<size_t>& pods);

  // Takes the text of `lockstep admin partitions repair`, and excuses the writes that it names.
  void NoteRepair(const std::string& text);

  // DATA_LOSS: an acknowledged write is missing, or a transaction is partial, without an excuse.
  absl::Status Audit(Fiber& fiber);

 private:
  struct Written final {
    std::vector<std::string> keys;
    ranges::Stamp stamp = 0;  // 0: it was not acknowledged
  };
  struct Excuse final {
    ranges::Span span;
    ranges::Stamp after = 0;
  };

  bool Put(Fiber& fiber, size_t pod);
  bool Commit(Fiber& fiber, size_t pod, std::string_view letters);
  bool IsExcused(const Written& written) const;
  absl::Status Ask(Fiber& fiber, std::string_view method,
                   const google::protobuf::MessageLite& request,
                   google::protobuf::MessageLite& response);

  client::Connection& cluster_;
  const uint64_t seed_;
  uint64_t number_ = 0;
  std::vector<std::string> main_keys_;  // acknowledged
  std::vector<Written> transactions_;
  std::vector<Excuse> excuses_;
};

}  // namespace lockstep::operations

#endif  // LOCKSTEP_WORKLOADS_OPERATIONS_ON_CALL_CLIENTS_H_
