#include "cli/backup/snapshot_file.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "disk/text_file.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "net/system_devices.h"
#include "server/config/plain_text.h"

namespace lockstep::cli {
namespace {

absl::StatusOr<docs::SecretKey> ReadKey(const std::string& file) {
  ASSIGN_OR_RETURN(const std::string content, disk::ReadTextFileBlocking(file));
  absl::StatusOr<docs::SecretKey> key = kv::ParseSnapshotKey(content);
  if (key.ok()) return key;
  // (PowerShell writes in UTF-16 what `openssl rand -hex` prints.)
  const absl::StatusOr<std::string> text = server::PlainText(content, file);
  return text.ok() ? kv::ParseSnapshotKey(*text) : key;
}

}  // namespace

absl::StatusOr<std::optional<docs::SecretKey>> ReadSnapshotKey(const std::string& key_file) {
  if (key_file.empty()) return std::optional<docs::SecretKey>();
  const absl::StatusOr<docs::SecretKey> key = ReadKey(key_file);
  if (key.ok()) return std::optional<docs::SecretKey>(*key);
  return absl::InvalidArgumentError(
      absl::StrCat("--encrypt-key-file ", key_file, ": ", key.status().message()));
}

absl::StatusOr<std::unique_ptr<SnapshotFile>> SnapshotFile::Open(Fiber& fiber,
                                                                 const std::string& path,
                                                                 const std::string& key_file) {
  ASSIGN_OR_RETURN(const std::optional<docs::SecretKey> key, ReadSnapshotKey(key_file));
  ASSIGN_OR_RETURN(std::unique_ptr<disk::InputFile> input, disk::InputFile::OpenBlocking(path));
  std::unique_ptr<SnapshotFile> file(new SnapshotFile(std::move(input)));
  std::array<char, 8> first{};
  if (file->plain_.size() >= first.size()) {
    RETURN_IF_ERROR(file->plain_.Read(fiber, 0, absl::MakeSpan(first)));
  }
  const bool is_sealed = kv::IsSealedSnapshot({first.data(), first.size()});
  if (is_sealed && !key) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " is encrypted: name the file of its key with --encrypt-key-file"));
  }
  if (!is_sealed && key) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " is not encrypted: leave out --encrypt-key-file"));
  }
  if (!is_sealed) return file;
  absl::StatusOr<std::unique_ptr<kv::SealedSource>> sealed =
      kv::SealedSource::Open(fiber, file->plain_, *key);
  if (!sealed.ok()) {
    return absl::Status(sealed.status().code(),
                        absl::StrCat(path, ": ", sealed.status().message()));
  }
  file->sealed_ = *std::move(sealed);
  return file;
}

SnapshotOutput::SnapshotOutput(std::unique_ptr<disk::OutputFile> file,
                               const std::optional<docs::SecretKey>& key)
    : file_(std::move(file)) {
  if (!key) return;
  net::SystemRandom random;
  std::string salt;
  while (salt.size() < kv::kSnapshotSaltBytes) {
    const uint64_t drawn = random.Draw("snapshot.salt");
    salt.append(reinterpret_cast<const char*>(&drawn), sizeof(drawn));
  }
  sealer_ = std::make_unique<kv::SnapshotSealer>(*key, salt);
}

absl::Status SnapshotOutput::AppendBlocking(std::string_view bytes) {
  if (sealer_ == nullptr) return file_->AppendBlocking(bytes);
  std::string sealed;
  sealer_->Add(bytes, &sealed);
  return file_->AppendBlocking(sealed);
}

absl::Status SnapshotOutput::CommitBlocking() {
  std::string rest;
  if (sealer_ != nullptr) sealer_->Finish(&rest);
  RETURN_IF_ERROR(file_->AppendBlocking(rest));
  return file_->CommitBlocking();
}

void AddKeyFlag(CLI::App& app, std::string& key_file) {
  app.add_option("--encrypt-key-file", key_file, "File with the snapshot's 256-bit encryption key");
}

absl::Status NamingFile(const std::string& path, const absl::Status& status) {
  if (status.ok() || absl::StrContains(status.message(), path)) return status;
  return absl::Status(status.code(), absl::StrCat(path, ": ", status.message()));
}

absl::Status InFiber(const std::function<absl::Status(Fiber&)>& work) {
  fiber::Scheduler scheduler;
  fiber::Scope scope(scheduler);
  std::optional<absl::Status> result;
  scope.Spawn("command", [&](Fiber& fiber) { result = work(fiber); });
  scheduler.RunReady();
  CHECK(result.has_value()) << "it waits for something";
  return *result;
}

}  // namespace lockstep::cli
