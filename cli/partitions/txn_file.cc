#include "cli/partitions/txn_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "disk/text_file.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/twin_file.h"

namespace lockstep::cli {
namespace {

constexpr char kTxnFileWord[] = "lockstep-txn-1";
constexpr size_t kTxnFileBytesMax = 4 * ranges::kTransactionBytesMax;

absl::Status FileFailure(const char* action, const std::string& path) {
  return absl::FailedPreconditionError(absl::StrCat("cannot ", action, " ", path, ": ",
                                                    std::generic_category().message(errno),
                                                    "; --txn or LOCKSTEP_TXN names another file"));
}

std::string DirectoryOf(const std::string& path) {
  const std::string directory = std::filesystem::path(path).parent_path();
  return directory.empty() ? "." : directory;
}

absl::Status SyncDirectoryOf(const std::string& path) {
  const int directory = ::open(DirectoryOf(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  absl::Status status = directory < 0 || ::fsync(directory) != 0
                            ? FileFailure("sync the directory of", path)
                            : absl::OkStatus();
  if (directory >= 0) ::close(directory);
  return status;
}

}  // namespace

std::string EncodeSavedTransaction(const SavedTransaction& saved) {
  std::string body = absl::StrCat(kTxnFileWord, saved.is_sent ? " sent " : " open ",
                                  absl::Base64Escape(saved.transaction.Serialize()));
  for (const std::string& endpoint : saved.endpoints)
    absl::StrAppend(&body, " ", absl::Base64Escape(endpoint));
  return replica::WithSum(body);
}

absl::StatusOr<SavedTransaction> DecodeSavedTransaction(const std::string& text) {
  // A script that passes the file on may change how its line ends.
  const std::string line = absl::StrCat(absl::StripTrailingAsciiWhitespace(text), "\n");
  ASSIGN_OR_RETURN(const std::string body, replica::BodyOf(line));
  const std::vector<std::string> words = absl::StrSplit(body, ' ');
  std::string request;
  absl::Status malformed = absl::DataLossError("malformed");
  if (words.size() < 3 || words[0] != kTxnFileWord || !absl::Base64Unescape(words[2], &request))
    return malformed;
  absl::StatusOr<ranges::Transaction> transaction = ranges::Transaction::Parse(request);
  if (!transaction.ok()) return malformed;
  SavedTransaction saved{*std::move(transaction), {}, words[1] != "open"};
  for (size_t i = 3; i < words.size(); ++i) {
    if (!absl::Base64Unescape(words[i], &saved.endpoints.emplace_back())) return malformed;
  }
  if (saved.is_sent && saved.transaction.writes().empty()) return malformed;
  return saved;
}

// The lock is on a file of its own, because the transaction's file is replaced.
absl::StatusOr<std::unique_ptr<TxnFile>> TxnFile::Lock(const std::string& path) {
  std::error_code ignored;  // opening says why
  std::filesystem::create_directories(DirectoryOf(path), ignored);
  const int lock = ::open((path + ".lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (lock < 0) return FileFailure("create", path + ".lock");
  auto file = std::unique_ptr<TxnFile>(new TxnFile(path, lock));
  if (::flock(lock, LOCK_EX) != 0) return FileFailure("lock", path + ".lock");
  return file;
}

TxnFile::~TxnFile() { ::close(lock_); }

absl::StatusOr<std::optional<SavedTransaction>> TxnFile::Read() const {
  const absl::StatusOr<std::string> text = disk::ReadTextFileBlocking(path_, kTxnFileBytesMax);
  // `mktemp` makes an empty file.
  if (absl::IsNotFound(text.status()) || (text.ok() && text->empty()))
    return std::optional<SavedTransaction>();
  RETURN_IF_ERROR(text.status());
  absl::StatusOr<SavedTransaction> saved = DecodeSavedTransaction(*text);
  if (saved.ok()) return std::optional(*std::move(saved));
  return absl::DataLossError(
      path_ + " is damaged, or no file of a transaction: remove it, or name another with --txn");
}

absl::Status TxnFile::Write(const SavedTransaction& saved) const {
  const std::string temporary = path_ + ".tmp";
  ::unlink(temporary.c_str());
  RETURN_IF_ERROR(disk::CreateTextFileBlocking(temporary, EncodeSavedTransaction(saved),
                                               disk::Secrecy::kSecret));
  if (std::rename(temporary.c_str(), path_.c_str()) != 0) return FileFailure("replace", path_);
  return SyncDirectoryOf(path_);
}

absl::Status TxnFile::Remove() const {
  if (::unlink(path_.c_str()) != 0) return FileFailure("remove", path_);
  return SyncDirectoryOf(path_);
}

}  // namespace lockstep::cli
