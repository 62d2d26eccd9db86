#include "disk/errno_status.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "disk/exhausted_resource.h"
#include "framework/base/errno_status.h"

namespace lockstep::disk {

absl::Status ErrnoStatus(int error, absl::string_view what, absl::string_view path) {
  const std::string resource = ExhaustedResourceBlocking(error, std::string(path));
  if (resource.empty()) return base::ErrnoStatus(error, what, path);
  // The errno's words must stay at the end, where base::ErrnoIn looks for them.
  return base::ErrnoStatus(error, what, absl::StrCat(path, " (", resource, ")"));
}

}  // namespace lockstep::disk
