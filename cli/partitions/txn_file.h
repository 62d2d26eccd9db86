// TxnFile: where a transaction of the shell waits between two commands.
#ifndef LOCKSTEP_CLI_PARTITIONS_TXN_FILE_H_
#define LOCKSTEP_CLI_PARTITIONS_TXN_FILE_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/partitions/client/transaction.h"

namespace lockstep::cli {

struct SavedTransaction final {
  ranges::Transaction transaction;
  std::vector<std::string> endpoints;  // with which it was begun
  bool is_sent = false;                // it may be committed: only its outcome may be asked for

  bool operator==(const SavedTransaction&) const = default;
};

// The file's text (docs/formats.md), and back. DATA_LOSS: it is damaged, or something else.
std::string EncodeSavedTransaction(const SavedTransaction& saved);
absl::StatusOr<SavedTransaction> DecodeSavedTransaction(const std::string& text);

// Keeps other processes away from the file for as long as it lives. All methods block.
class TxnFile final {
 public:
  // Makes the directory, and waits for whoever has the file.
  static absl::StatusOr<std::unique_ptr<TxnFile>> Lock(const std::string& path);
  TxnFile(const TxnFile&) = delete;
  TxnFile& operator=(const TxnFile&) = delete;
  ~TxnFile();

  // Nothing: there is no transaction.
  absl::StatusOr<std::optional<SavedTransaction>> Read() const;
  // Replaces the file in one step, durably. Only its owner can read it.
  absl::Status Write(const SavedTransaction& saved) const;
  absl::Status Remove() const;

  const std::string& path() const { return path_; }

 private:
  TxnFile(std::string path, int lock) : path_(std::move(path)), lock_(lock) {}

  const std::string path_;
  const int lock_;  // a descriptor
};

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_PARTITIONS_TXN_FILE_H_
