// UnlistedFiles: what an OrderedStore that is open for reading also is if it keeps a list of its
// files.
#ifndef LOCKSTEP_FRAMEWORK_MACHINE_UNLISTED_FILES_H_
#define LOCKSTEP_FRAMEWORK_MACHINE_UNLISTED_FILES_H_

#include "absl/status/statusor.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::machine {

class UnlistedFiles {
 public:
  virtual ~UnlistedFiles() = default;
  // Whether an opening for writing would delete files. Either a crash has left them, or the list
  // has lost its end, and they are the only copy of the newest state. Only the log can tell.
  // Blocks.
  virtual absl::StatusOr<bool> HasUnlistedFiles() const = 0;
};

inline absl::StatusOr<bool> StoreHasUnlistedFiles(const OrderedStore& store) {
  const auto* const files = dynamic_cast<const UnlistedFiles*>(&store);
  if (files == nullptr) return false;
  return files->HasUnlistedFiles();
}

// For the error of a start that is refused because of them.
inline constexpr char kUnlistedFilesAdvice[] =
    ". The store has tables that its MANIFEST file does not list, so that file may have lost its "
    "end. No file was changed, so an intact copy of it also brings the store back";

}  // namespace lockstep::machine

#endif  // LOCKSTEP_FRAMEWORK_MACHINE_UNLISTED_FILES_H_
