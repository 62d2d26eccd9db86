// SnapshotFile: an etcd snapshot or a backup in a file, encrypted or not.
#ifndef LOCKSTEP_CLI_BACKUP_SNAPSHOT_FILE_H_
#define LOCKSTEP_CLI_BACKUP_SNAPSHOT_FILE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cli/command.h"
#include "disk/plain_file.h"
#include "docs-memory/crypto/primitives.h"
#include "kv/backup/sealed_snapshot.h"
#include "kv/bbolt/reader.h"

namespace lockstep::cli {

// The key in a file; nothing if none is named. INVALID_ARGUMENT names the flag. Blocks.
absl::StatusOr<std::optional<docs::SecretKey>> ReadSnapshotKey(const std::string& key_file);

// Reading blocks the thread. Errors name the file.
class SnapshotFile final {
 public:
  // FAILED_PRECONDITION: it is encrypted and no key is named, or another one.
  static absl::StatusOr<std::unique_ptr<SnapshotFile>> Open(Fiber& fiber, const std::string& path,
                                                            const std::string& key_file);
  bbolt::Source& content() {
    return sealed_ != nullptr ? *sealed_ : static_cast<bbolt::Source&>(plain_);
  }

 private:
  class Plain final : public bbolt::Source {
   public:
    explicit Plain(std::unique_ptr<disk::InputFile> file) : file_(std::move(file)) {}
    absl::Status Read(Fiber&, uint64_t offset, absl::Span<char> into) override {
      return file_->ReadBlocking(offset, into);
    }
    uint64_t size() const override { return file_->size(); }

   private:
    const std::unique_ptr<disk::InputFile> file_;
  };

  explicit SnapshotFile(std::unique_ptr<disk::InputFile> file) : plain_(std::move(file)) {}

  Plain plain_;
  std::unique_ptr<kv::SealedSource> sealed_;
};

// Writes a snapshot or a backup, encrypted if there is a key. Errors as disk::OutputFile.
class SnapshotOutput final {
 public:
  SnapshotOutput(std::unique_ptr<disk::OutputFile> file, const std::optional<docs::SecretKey>& key);

  absl::Status AppendBlocking(std::string_view bytes);
  absl::Status CommitBlocking();

 private:
  const std::unique_ptr<disk::OutputFile> file_;
  std::unique_ptr<kv::SnapshotSealer> sealer_;
};

// Adds --encrypt-key-file.
void AddKeyFlag(CLI::App& app, std::string& key_file);

// Puts the path before an error's message, unless the message has it.
absl::Status NamingFile(const std::string& path, const absl::Status& status);

// Runs `work`, which waits for nothing but its files, in a fiber on this thread.
absl::Status InFiber(const std::function<absl::Status(Fiber&)>& work);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_BACKUP_SNAPSHOT_FILE_H_
