#include "server/admin/key_files.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "server/backups/locations.h"

namespace lockstep::server {
namespace {

bool IsRegularFile(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored);
}

Condition DiskKeyIsGone(const std::string& path) {
  return {Condition::Severity::kCritical,
          "key_file",
          "it could not restart, because the key of its data directory is no longer in " + path,
          {{"Keep it running, and put the file back. If this is a rotation and you have the old "
            "key, restart it with that as --previous-encryption-key-file."},
           {"If the key is lost, take a backup now. Then replace the member.",
            R"(lockstep backup create rescue.backup --backup-key-file "${KEY_FILE:?}")"}}};
}

}  // namespace

KeyFiles::KeyFiles(const ServePlan& plan) {
  if (IsRegularFile(plan.encryption_key_file))
    disk_ = {plan.encryption_key_file, plan.master_keys.current};
  if (IsRegularFile(plan.backup_key_file))
    backup_ = {plan.backup_key_file, plan.backup_schedules.key};
  if (plan.is_encrypted)
    data_keys_ = absl::StrCat(plan.data_dir, "/", encryption::kKeysDirectory, "/KEYS");
}

bool KeyFiles::File::HasChangedBlocking() const {
  if (!key) return false;
  const backups::Key found = ReadBackupKeyBlocking("", path).value_or(std::nullopt);
  return !found || found->bytes() != key->bytes();
}

std::vector<Condition> KeyFiles::ExamineBlocking(bool cannot_restart) const {
  std::vector<Condition> found;
  if (cannot_restart && disk_.HasChangedBlocking()) found.push_back(DiskKeyIsGone(disk_.path));
  if (!data_keys_.empty() && !IsRegularFile(data_keys_)) found.push_back(DiskKeyIsGone(data_keys_));
  if (backup_.HasChangedBlocking()) {
    found.push_back({Condition::Severity::kCritical,
                     "key_file",
                     "it encrypts backups with a key that is no longer in " + backup_.path,
                     {{"Put the file back: the existing backups open only with that key. To use a "
                       "new key, restart the members one at a time."}}});
  }
  return found;
}

}  // namespace lockstep::server
