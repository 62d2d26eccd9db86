#include "server/directory/etcd_fence.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "disk/text_file.h"

namespace lockstep::server {

absl::Status FenceOutEtcdBlocking(const std::string& data_dir) {
  const std::string path = absl::StrCat(data_dir, "/", kEtcdFenceName);
  std::error_code error;
  if (std::filesystem::is_regular_file(path, error)) return absl::OkStatus();
  if (std::filesystem::is_directory(path, error)) {
    return absl::FailedPreconditionError(absl::StrCat(
        path, " is etcd's, and etcd would serve it instead of this member's data: move it away"));
  }
  return disk::CreateTextFileBlocking(
      path,
      "This is a Lockstep data directory. This file keeps etcd from serving an empty store here.\n"
      "To go back to etcd, run `lockstep snapshot save` and restore that file with etcd's tools.\n",
      disk::Secrecy::kSecret);
}

}  // namespace lockstep::server
