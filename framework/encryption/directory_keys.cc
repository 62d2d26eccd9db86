#include "framework/encryption/directory_keys.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/encryption/conversion.h"
#include "framework/encryption/key_file.h"
#include "framework/encryption/store_conversion.h"
#include "framework/node/directory/identity.h"
#include "framework/node/directory/twin_file.h"

namespace lockstep::encryption {
namespace {

constexpr char kKeysPath[] = "encryption/KEYS";

// The file of keys of one directory. Methods that take a Fiber suspend.
class DirectoryKeys final {
 public:
  DirectoryKeys(runtime::Disk& disk, const MasterKeys& masters)
      : disk_(disk), masters_(masters), twin_(disk, kKeysPath) {}

  // Changes nothing.
  absl::Status Unlock(Fiber& fiber, const std::string& store_name) {
    RETURN_IF_ERROR(Load(fiber));
    for (const WrappedKey& wrapped : file_.keys) {
      if (!UnwrapWithAny(wrapped)) return Refusal();
    }
    return file_.keys.empty() ? absl::OkStatus() : CheckFitsStore(fiber, store_name);
  }

  bool is_converting() const { return file_.is_converting; }
  bool needs_conversion() const {
    if (file_.keys.empty()) return masters_.current.has_value();
    return file_.is_converting || target_ == 0;
  }
  DirectoryCipher cipher() const {
    return target_ == 0 ? nullptr : std::make_shared<DataKeys>(keys_, target_);
  }

  // Whichever master key has opened the data key. REQUIRES: !is_converting().
  DirectoryCipher cipher_for_reading() const {
    return keys_.empty() ? nullptr : std::make_shared<DataKeys>(keys_, keys_.begin()->first);
  }

  // A killed process may have left the keys in the page cache only, or one copy outdated.
  absl::Status MakeDurable(Fiber& fiber) {
    if (file_.keys.empty()) return absl::OkStatus();
    // A full disk must not keep a node from starting.
    const absl::Status mended = twin_.Mend(fiber).status();
    if (!absl::IsResourceExhausted(mended)) RETURN_IF_ERROR(mended);
    return twin_.SyncNames(fiber);
  }

  absl::Status Convert(Fiber& fiber, runtime::Environment& environment,
                       const Conversion& conversion, runtime::Trace& trace) {
    if (masters_.current && target_ == 0) {
      file_.keys.push_back(NewDataKey(*masters_.current, file_, environment.random));
      UnwrapWithAny(file_.keys.back());
    }
    file_.is_converting = true;
    if (base::AreCostlyChecksOn()) CheckKeysSurviveRestart();
    RETURN_IF_ERROR(disk_.CreateDirectory(fiber, kKeysDirectory));
    RETURN_IF_ERROR(disk_.SyncDirectory(fiber, ""));
    RETURN_IF_ERROR(twin_.Write(fiber, EncodeKeyFile(file_)));
    const DataKeys all(keys_, target_);
    RETURN_IF_ERROR(conversion.Run(fiber, FileRewriter(environment, all), trace));
    return target_ == 0 ? RemoveKeys(fiber) : RetireOldKeys(fiber);
  }

 private:
  absl::Status Load(Fiber& fiber) {
    ASSIGN_OR_RETURN(const bool exists, disk_.Exists(fiber, kKeysPath));
    if (exists) {
      ASSIGN_OR_RETURN(const std::string body, twin_.Read(fiber));
      ASSIGN_OR_RETURN(file_, DecodeKeyFile(body));
      return absl::OkStatus();
    }
    const auto identity = replica::ReadIdentity(fiber, disk_, replica::ShardPath(ShardId(0)));
    if (!identity.ok() || !replica::IsEncryptedFormat(identity->format_version))
      return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "the data directory is encrypted, but its file ", kKeysPath,
        " is missing: put it back (KEYS.copy has the same content), or replace this member"));
  }

  bool UnwrapWithAny(const WrappedKey& wrapped) {
    const auto unwraps = [&](const crypto::SecretKey& master) {
      const std::optional<crypto::SecretKey> key = Unwrap(wrapped, master);
      if (key) keys_.emplace(wrapped.id, *key);
      return key.has_value();
    };
    if (!masters_.current || !unwraps(*masters_.current))
      return std::ranges::any_of(masters_.previous, unwraps);
    target_ = wrapped.id;
    return true;
  }

  absl::Status Refusal() const {
    const char* text =
        "wrong encryption key: the data directory is encrypted with another key. Pass that one "
        "with "
        "--encryption-key-file, or with --previous-encryption-key-file to rotate";
    if (!masters_.current && masters_.previous.empty()) {
      text = "the data directory is encrypted: pass its key with --encryption-key-file";
    } else if (file_.keys.size() > 1) {
      text =
          "missing encryption key: a key rotation of the data directory is unfinished. Start the "
          "node with the new key in --encryption-key-file and the old one in "
          "--previous-encryption-key-file";
    }
    return absl::FailedPreconditionError(absl::StrCat(text, "; nothing was changed"));
  }

  // With the keys of another member, or those from before a rotation, the store would look corrupt.
  absl::Status CheckFitsStore(Fiber& fiber, const std::string& store_name) {
    const std::string path =
        absl::StrCat(replica::ShardPath(ShardId(0)), "/", store_name, "/CURRENT");
    if (!replica::ReadIdentity(fiber, disk_, replica::ShardPath(ShardId(0))).ok())
      return absl::OkStatus();
    const auto file = disk_.Open(fiber, path, runtime::OpenMode::kRead);
    if (!file.ok()) return absl::OkStatus();
    const auto id = StreamOfStoreFile(fiber, **file).value_or(std::nullopt);
    if (!id || keys_.contains(id->key)) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat(kKeysPath, " does not have the data key of ", path,
                     ": it is outdated or from another data directory. Put the right file back; "
                     "nothing was changed"));
  }

  // Data under a key that the next start cannot recover from the file is lost.
  void CheckKeysSurviveRestart() const {
    const absl::StatusOr<KeyFile> decoded = DecodeKeyFile(EncodeKeyFile(file_));
    CHECK(decoded.ok() && *decoded == file_) << "a restart would load other data keys";
    CHECK_EQ(keys_.size(), file_.keys.size()) << "the keys in use differ from those in the file";
    if (!masters_.current) return;
    const auto wrapped = std::ranges::find(file_.keys, target_, &WrappedKey::id);
    CHECK(wrapped != file_.keys.end() && Unwrap(*wrapped, *masters_.current).has_value())
        << "the current master key would not unlock the current data key";
  }

  absl::Status RetireOldKeys(Fiber& fiber) {
    std::erase_if(file_.keys, [this](const WrappedKey& key) { return key.id != target_; });
    std::erase_if(keys_, [this](const auto& key) { return key.first != target_; });
    file_.is_converting = false;
    if (base::AreCostlyChecksOn()) CheckKeysSurviveRestart();
    return twin_.Write(fiber, EncodeKeyFile(file_));
  }

  absl::Status RemoveKeys(Fiber& fiber) {
    RETURN_IF_ERROR(disk_.RemoveDirectory(fiber, kKeysDirectory));
    return disk_.SyncDirectory(fiber, "");
  }

  runtime::Disk& disk_;
  const MasterKeys& masters_;
  replica::TwinFile twin_;
  KeyFile file_;  // without keys: the directory is plaintext
  std::map<uint32_t, crypto::SecretKey> keys_;
  uint32_t target_ = 0;  // the data key of the current master key, if there is one
};

}  // namespace

absl::Status CheckMasterKeys(Fiber& fiber, runtime::Disk& disk, const MasterKeys& masters,
                             const std::string& store_name) {
  return DirectoryKeys(disk, masters).Unlock(fiber, store_name);
}

absl::StatusOr<DirectoryCipher> UnlockForReading(Fiber& fiber, runtime::Disk& disk,
                                                 const MasterKeys& masters,
                                                 const std::string& store_name) {
  DirectoryKeys keys(disk, masters);
  const absl::Status unlocked = keys.Unlock(fiber, store_name);
  if (keys.is_converting()) {
    return absl::FailedPreconditionError(
        "a change of the data directory's encryption is unfinished: start the node once with its "
        "keys, which finishes it even without a quorum");
  }
  RETURN_IF_ERROR(unlocked);
  return keys.cipher_for_reading();
}

absl::StatusOr<DirectoryCipher> UnlockAndConvert(Fiber& fiber, runtime::Environment& environment,
                                                 const MasterKeys& masters,
                                                 const std::string& store_name,
                                                 runtime::Trace& trace) {
  DirectoryKeys keys(environment.disk, masters);
  RETURN_IF_ERROR(keys.Unlock(fiber, store_name));
  if (!keys.needs_conversion()) {
    RETURN_IF_ERROR(keys.MakeDurable(fiber));
    return keys.cipher();
  }
  ASSIGN_OR_RETURN(const Conversion conversion,
                   Conversion::Survey(fiber, environment.disk, store_name));
  if (!keys.is_converting()) RETURN_IF_ERROR(conversion.CheckSpace(fiber));
  const MonoTime begun = fiber.now();
  if (const absl::Status status = keys.Convert(fiber, environment, conversion, trace);
      !status.ok()) {
    return absl::Status(status.code(),
                        absl::StrCat(status.message(),
                                     ". The change of encryption is unfinished and has lost no "
                                     "data: start again with the same flags"));
  }
  trace.Emit(runtime::TraceLevel::kInfo, "encryption.converted",
             {{"encrypted", int{masters.current.has_value()}},
              {"ms", (fiber.now() - begun) / Milliseconds(1)}});
  return keys.cipher();
}

}  // namespace lockstep::encryption
