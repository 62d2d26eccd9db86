// Encryption at rest for a data directory on the real file system.
#ifndef LOCKSTEP_SERVER_DIRECTORY_ENCRYPTION_KEYS_H_
#define LOCKSTEP_SERVER_DIRECTORY_ENCRYPTION_KEYS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "framework/encryption/directory_keys.h"
#include "framework/runtime/trace.h"
#include "lockstep/node.h"

namespace lockstep::server {

// Reads the key files. INVALID_ARGUMENT: the flags contradict each other, or a file has no key or
// is inside `data_dir` or `wal_dir`. Blocks.
absl::StatusOr<encryption::MasterKeys> ReadMasterKeysBlocking(
    const Node::Options::Encryption& flags, const std::string& data_dir,
    const std::string& wal_dir);

// What an unset shell variable in the flag gets, in place of a plaintext directory.
inline constexpr char kEmptyKeyFileError[] =
    "the file name is empty: name the key's file, or leave the flag out for no encryption";

// INVALID_ARGUMENT: an encrypted node would write keys to a plaintext audit log without consent.
absl::Status CheckAuditLogConsent(const Node::Options::Encryption& flags, bool has_audit_log);

// The functions of directory_keys.h, for a directory that exists. They block.
absl::Status CheckMasterKeysBlocking(const std::string& data_dir,
                                     const encryption::MasterKeys& masters);
absl::StatusOr<encryption::DirectoryCipher> UnlockForReadingBlocking(
    const std::string& data_dir, const std::string& key_file,
    const std::vector<std::string>& previous_key_files);
absl::StatusOr<encryption::DirectoryCipher> UnlockAndConvertBlocking(
    const std::string& data_dir, const encryption::MasterKeys& masters, runtime::Trace& trace);

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_DIRECTORY_ENCRYPTION_KEYS_H_
