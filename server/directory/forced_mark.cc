#include "server/directory/forced_mark.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "disk/file_birth.h"
#include "disk/plain_file.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "server/directory/node_directory.h"

namespace lockstep::server {
namespace {

std::string ForcedMarkPath(const std::string& data_dir) { return data_dir + "/FORCED"; }

// The service's file is written once, so only a copy changes its birth.
std::string ForcedMarkTextBlocking(const std::string& data_dir) {
  return disk::FileBirthBlocking(absl::StrCat(data_dir, "/", kServiceFileName)) + "\n";
}

}  // namespace

bool HasForcedMarkBlocking(const std::string& data_dir) {
  return disk::ReadTextFileBlocking(ForcedMarkPath(data_dir)).value_or("") ==
         ForcedMarkTextBlocking(data_dir);
}

absl::Status WriteForcedMarkBlocking(const std::string& data_dir) {
  ASSIGN_OR_RETURN(const auto file, disk::OutputFile::CreateBlocking(ForcedMarkPath(data_dir)));
  RETURN_IF_ERROR(file->AppendBlocking(ForcedMarkTextBlocking(data_dir)));
  return file->CommitBlocking();
}

absl::Status RemoveForcedMarkBlocking(const std::string& data_dir) {
  const std::string path = ForcedMarkPath(data_dir);
  std::error_code error;
  std::filesystem::remove(path, error);
  if (!error) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("cannot remove ", path, ": ", error.message()));
}

}  // namespace lockstep::server
