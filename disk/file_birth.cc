#include "disk/file_birth.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "absl/strings/str_cat.h"

namespace lockstep::disk {

std::string FileBirthBlocking(const std::string& path) {
  struct statx found = {};
  if (::statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &found) != 0) return "";
  if ((found.stx_mask & STATX_BTIME) == 0) return absl::StrCat(found.stx_ino);
  return absl::StrCat(found.stx_btime.tv_sec, " ", found.stx_btime.tv_nsec);
}

}  // namespace lockstep::disk
