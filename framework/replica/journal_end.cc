#include "framework/replica/journal_end.h"

#include <array>
#include <bit>
#include <utility>

#include "framework/log/log_names.h"
#include "framework/runtime/open_or_create.h"

namespace lockstep::replica {
namespace {

struct StoredJournalEnd final {
  uint64_t boot = 0;
  JournalEnd::Position end;
};
using JournalEndBytes = std::array<char, sizeof(StoredJournalEnd)>;

}  // namespace

JournalEnd::JournalEnd(runtime::Disk& disk, const std::string& shard_directory)
    : disk_(disk), path_(PathIn(shard_directory, "OUTCOMES_END")), boot_(disk.BootId()) {}

bool JournalEnd::Load(Fiber& fiber, Position found) {
  auto file = disk_.Open(fiber, path_, runtime::OpenMode::kReadWrite);
  if (!file.ok()) return false;
  file_ = *std::move(file);
  JournalEndBytes bytes{};
  if (file_->Read(fiber, 0, absl::MakeSpan(bytes)).value_or(0) != bytes.size()) return false;
  const auto stored = std::bit_cast<StoredJournalEnd>(bytes);
  // The process may have died between a record and its call of Set.
  return boot_ != 0 && stored.boot == boot_ && found.sequence != 0 &&
         stored.end.sequence == found.sequence && stored.end.bytes <= found.bytes;
}

bool JournalEnd::Create(Fiber& fiber) {
  if (file_ != nullptr || boot_ == 0) return false;
  auto file = runtime::OpenOrCreate(fiber, disk_, path_);
  if (!file.ok()) return false;
  file_ = *std::move(file);
  return true;
}

void JournalEnd::Set(Position end) {
  if (file_ == nullptr) return;
  const auto bytes = std::bit_cast<JournalEndBytes>(StoredJournalEnd{boot_, end});
  file_->WriteToCache(0, {bytes.data(), bytes.size()}).IgnoreError();
}

}  // namespace lockstep::replica
