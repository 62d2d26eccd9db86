// WriteBatch: puts and deletions of single keys, some at a time in one transaction.
#ifndef LOCKSTEP_KV_MIGRATION_WRITE_BATCH_H_
#define LOCKSTEP_KV_MIGRATION_WRITE_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kv/migration/steady_client.h"
#include "kv/migration/target_keys.h"

namespace lockstep::kv {

// Of several writes of a key the last one counts. Skips what TargetKeys::MayWrite refuses. Borrows
// its arguments. What has a Fiber suspends.
class WriteBatch final {
 public:
  WriteBatch(SteadyClient& target, TargetKeys& keys) : target_(target), keys_(keys) {}

  void Put(std::string key, std::string value, int64_t lease);
  void Delete(std::string key);
  // Whether it is as much as a request should have.
  bool is_full() const { return writes_.size() >= 100 || bytes_ >= size_t{512} * 1024; }
  // Writes all of it, in several transactions if it must be.
  absl::Status Flush(Fiber& fiber);

 private:
  struct Value final {
    std::string bytes;
    int64_t lease = 0;
  };

  // Sends one transaction, and removes the writes that are dealt with.
  absl::Status SendSome(Fiber& fiber);
  // Reads a key of a transaction whose comparisons failed.
  absl::Status Reconcile(Fiber& fiber, const std::string& key, bool was_retried);
  void NoteWritten(const std::string& key, int64_t revision);

  SteadyClient& target_;
  TargetKeys& keys_;
  std::map<std::string, std::optional<Value>> writes_;  // nothing: a deletion
  size_t bytes_ = 0;
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_MIGRATION_WRITE_BATCH_H_
