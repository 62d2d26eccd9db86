#include "server/directory/etcd_fence.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "disk/text_file.h"
#include "framework/node/directory/identity.h"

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

absl::Status CheckIsNotEtcdsBlocking(const std::string& data_dir) {
  std::error_code error;
  const std::filesystem::path path(data_dir);
  const bool is_etcds = std::filesystem::exists(path / "member" / "wal", error);
  if (!is_etcds || std::filesystem::exists(path / replica::ShardPath(ShardId(0)), error)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "--data-dir ", data_dir,
      " has the data of an etcd member, which this program does not read: name a new "
      "directory, and bring the data there with `lockstep snapshot restore`, from a snapshot "
      "or from this directory's member/snap/db"));
}

}  // namespace lockstep::server
