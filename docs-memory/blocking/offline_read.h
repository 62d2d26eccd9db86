// Reading a store for tools that must change nothing.
#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_OFFLINE_READ_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_OFFLINE_READ_H_

#include <cstdint>
#include <functional>
#include <string>

#include "docs-memory/blocking/blocking_store.h"
#include "docs-memory/store/offline.h"

namespace lockstep::docs {

struct OfflineFacts final {
  bool sealed = false;
  uint64_t rows_bytes = 0;  // of the rows' files
};

// Calls `read` with the store as it is; no file is changed or made. NOT_FOUND: there is none.
// E_STORE_IN_USE, E_BAD_PASSPHRASE; DATA_LOSS: it does not open. Others may open the store while
// `read` runs, which does not see their writes.
absl::Status ReadOffline(
    const std::string& directory, const BlockingOptions& options,
    const std::function<absl::Status(Fiber&, const OfflineStore&, const OfflineFacts&)>& read);
// Reads every block of the rows' files and compares what protects it. Errors as ReadOffline.
absl::Status VerifyFiles(const std::string& directory, const BlockingOptions& options);

// A store as ReadStore shows it.
struct ShownStore final {
  ReadStateRef state;
  share::StateSource newest;  // for a ResumingCursor
  bool is_served = false;     // by a process that has it open
  OfflineFacts facts;
  uint64_t log_bytes = 0;
  uint64_t entries_replayed = 0;
};
enum class AfterTakeover {
  kReadAgain,  // `read` has no effects before its last read
  kFail,       // with E_HOST_CHANGED
};
// As ReadOffline if nobody has the store open; otherwise it reads as a guest.
absl::Status ReadStore(const std::string& directory, const BlockingOptions& options,
                       AfterTakeover after_takeover,
                       const std::function<absl::Status(Fiber&, const ShownStore&)>& read);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_OFFLINE_READ_H_
