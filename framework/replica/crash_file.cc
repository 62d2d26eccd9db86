#include "framework/replica/crash_file.h"

#include <algorithm>
#include <cstring>
#include <iterator>
#include <type_traits>
#include <utility>

#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/log/log_names.h"
#include "framework/runtime/open_or_create.h"

namespace lockstep::replica {
namespace {

// A process ends at its first crash, so it needs one.
constexpr size_t kCrashSlotsAdded = 4;
constexpr int kSuspectsMax = 1024;
constexpr uint64_t kCrashFileBytesMax = uint64_t{16} << 20;

struct CrashSlot final {
  uint64_t checksum = 0;  // of the record
  CrashRecord record;
};
static_assert(sizeof(CrashSlot) == 128 && std::has_unique_object_representations_v<CrashSlot>);

uint64_t CrashChecksum(const CrashRecord& record) {
  return base::Checksum64({reinterpret_cast<const char*>(&record), sizeof(record)});
}

bool IsFreeSlot(const CrashRecord& record) { return record.cause == CrashCause::kNone; }

bool IsSuspect(const CrashRecord& record) {
  return record.cause == CrashCause::kSilentEnd && record.count < kSilentEndsMax;
}

bool IsCrash(const CrashRecord& record) { return !IsFreeSlot(record) && !IsSuspect(record); }

bool IsSameCall(const CrashRecord& a, const CrashRecord& b) {
  return a.program == b.program && a.group == b.group && a.index == b.index &&
         a.checksum == b.checksum && a.culprit.call == b.culprit.call;
}

// A power loss can keep the note of a call and lose that of its return. So it holds for one boot.
uint64_t RunningChecksum(const CrashRecord& call, uint64_t boot) {
  return ~CrashChecksum(call) + boot;
}

std::optional<CrashRecord> ReadRunningCall(std::string_view bytes, uint64_t boot) {
  CrashSlot slot;
  if (bytes.size() < sizeof(slot)) return std::nullopt;
  std::memcpy(&slot, bytes.data(), sizeof(slot));
  if (slot.checksum != RunningChecksum(slot.record, boot) || IsFreeSlot(slot.record))
    return std::nullopt;
  return slot.record;
}

absl::string_view BytesOf(const CrashSlot& slot) {
  return {reinterpret_cast<const char*>(&slot), sizeof(slot)};
}

}  // namespace

const char* NameOfCause(CrashCause cause) {
  switch (cause) {
    case CrashCause::kSegmentationFault:
      return "SIGSEGV";
    case CrashCause::kBusError:
      return "SIGBUS";
    case CrashCause::kArithmeticError:
      return "SIGFPE";
    case CrashCause::kIllegalInstruction:
      return "SIGILL";
    case CrashCause::kAbort:
      return "SIGABRT";
    case CrashCause::kStackOverflow:
      return "stack overflow (--fiber-stack-bytes sets the size)";
    case CrashCause::kException:
      return "an exception";
    case CrashCause::kOutOfMemory:
      return "a lack of memory";
    case CrashCause::kEndlessLoop:
      return "an endless loop (it was killed after seconds of CPU time)";
    case CrashCause::kTrap:
      return "SIGTRAP";
    case CrashCause::kExit:
      return "a call of exit";
    case CrashCause::kSilentEnd:
      return "a call of _exit or a kill, perhaps for its memory (if another group is held too, "
             "that one may be the cause, so retry before you skip)";
    case CrashCause::kNone:
      break;
  }
  return "an unknown cause";
}

std::string_view Culprit::NameText() const {
  const std::string_view whole(name.data(), name.size());
  return whole.substr(0, whole.find('\0'));
}

std::vector<CrashRecord> ReadCrashRecords(std::string_view bytes) {
  std::vector<CrashRecord> records;
  for (CrashSlot slot; bytes.size() >= sizeof(slot); bytes.remove_prefix(sizeof(slot))) {
    std::memcpy(&slot, bytes.data(), sizeof(slot));
    records.push_back(slot.checksum == CrashChecksum(slot.record) ? slot.record : CrashRecord());
  }
  return records;
}

CrashFile::CrashFile(runtime::Disk& disk, const std::string& shard_directory)
    : disk_(disk), path_(PathIn(shard_directory, "CRASHES")), boot_(disk.BootId()) {}

void CrashFile::Load(Fiber& fiber) {
  const auto file = disk_.Open(fiber, path_, runtime::OpenMode::kRead);
  if (!file.ok()) return;
  std::string bytes(std::min((*file)->Size(fiber).value_or(0), kCrashFileBytesMax), '\0');
  bytes.resize((*file)->Read(fiber, 0, absl::MakeSpan(bytes)).value_or(0));
  slots_ = ReadCrashRecords(bytes);
  if (!slots_.empty()) slots_.front() = CrashRecord();
  ended_in_ = ReadRunningCall(bytes, boot_);
  std::ranges::copy_if(slots_, std::back_inserter(loaded_), IsCrash);
}

void CrashFile::Maintain(Fiber& fiber) {
  if (file_ == nullptr) {
    auto file = runtime::OpenOrCreate(fiber, disk_, path_);
    if (!file.ok()) return;
    file_ = *std::move(file);
  }
  // After a power loss, the record would hold an entry that was only slow.
  if (std::exchange(has_erased_loop_, false)) Sync(fiber);
  AddFreeSlots();
  if (const auto call = std::exchange(ended_in_, std::nullopt)) {
    CountSilentEnd(*call);
    AddFreeSlots();
  }
  has_silent_ends_ = std::ranges::count(slots_, CrashCause::kSilentEnd, &CrashRecord::cause) > 0;
}

bool CrashFile::HasSilentEnd(const CrashRecord& call) const {
  return std::ranges::any_of(slots_, [&](const CrashRecord& record) {
    return record.cause == CrashCause::kSilentEnd && IsSameCall(record, call);
  });
}

std::vector<CrashRecord>::iterator CrashFile::FindFreeSlot() {
  if (slots_.empty()) return slots_.end();
  return std::find_if(slots_.begin() + 1, slots_.end(), IsFreeSlot);
}

void CrashFile::AddFreeSlots() {
  if (FindFreeSlot() != slots_.end()) return;
  const std::string zeros(kCrashSlotsAdded * sizeof(CrashSlot), '\0');
  if (file_->WriteToCache(slots_.size() * sizeof(CrashSlot), zeros).ok())
    slots_.resize(slots_.size() + kCrashSlotsAdded);
}

void CrashFile::CountSilentEnd(const CrashRecord& call) {
  // A query that a kill has met may never come again.
  if (std::ranges::count_if(slots_, IsSuspect) >= kSuspectsMax) EraseIf(IsSuspect);
  for (int end = 0; end < std::max<int>(call.count, 1); ++end) Add(call);
  loaded_.clear();
  std::ranges::copy_if(slots_, std::back_inserter(loaded_), IsCrash);
}

void CrashFile::NoteRunning(const CrashRecord& call) {
  if (file_ == nullptr || slots_.empty()) return;
  const CrashSlot stored{RunningChecksum(call, boot_), call};
  file_->WriteToCache(0, BytesOf(stored)).IgnoreError();
}

void CrashFile::NoteReturned(const CrashRecord& call) {
  NoteRunning(CrashRecord());
  EraseIf([&](const CrashRecord& record) { return IsSuspect(record) && IsSameCall(record, call); });
}

std::vector<CrashRecord> CrashFile::Of(GroupId group) const {
  std::vector<CrashRecord> records;
  for (const CrashRecord& record : slots_) {
    if (IsCrash(record) && record.group == group.value()) records.push_back(record);
  }
  return records;
}

size_t CrashFile::CountCallsOf(uint64_t program, uint64_t handler) const {
  return static_cast<size_t>(std::ranges::count_if(loaded_, [&](const CrashRecord& record) {
    return record.index == 0 && record.program == program && record.culprit.handler == handler;
  }));
}

void CrashFile::Add(CrashRecord record) {
  if (base::AreCostlyChecksOn())
    CHECK(!IsFreeSlot(record)) << "a crash without a cause would read as a free slot";
  auto slot = std::ranges::find_if(slots_, [&](const CrashRecord& known) {
    return !IsFreeSlot(known) && known.program == record.program && known.group == record.group &&
           known.index == record.index &&
           (record.index > 0 || known.culprit.call == record.culprit.call);
  });
  if (slot != slots_.end() && IsSuspect(*slot) && record.cause != CrashCause::kSilentEnd) {
    *slot = CrashRecord();
    WriteSlot(static_cast<size_t>(slot - slots_.begin()));
    slot = slots_.end();
  }
  // The end of this process has a record now, or needs none.
  NoteRunning(CrashRecord());
  // A slow call that then crashes has crashed once.
  const bool is_loop = record.cause == CrashCause::kEndlessLoop;
  const bool repeats = slot != slots_.end() && (slot->cause == CrashCause::kEndlessLoop) == is_loop;
  if (is_loop && slot != slots_.end() && !repeats) return;
  record.count = repeats ? std::max(slot->count, uint8_t(slot->count + 1)) : 1;
  if (slot == slots_.end()) slot = FindFreeSlot();
  if (slot == slots_.end()) return;
  *slot = record;
  last_added_ = static_cast<size_t>(slot - slots_.begin());
  WriteSlot(last_added_);
}

void CrashFile::NoteDescribed() {
  if (last_added_ >= slots_.size()) return;
  slots_[last_added_].is_described = 1;
  WriteSlot(last_added_);
}

bool CrashFile::Erase(GroupId group, absl::FunctionRef<bool(const CrashRecord&)> is_obsolete) {
  return EraseIf([&](const CrashRecord& record) {
    return record.group == group.value() && is_obsolete(record);
  });
}

bool CrashFile::EraseIf(absl::FunctionRef<bool(const CrashRecord&)> is_obsolete) {
  bool has_erased = false;
  for (size_t slot = 0; slot < slots_.size(); ++slot) {
    CrashRecord& record = slots_[slot];
    if (IsFreeSlot(record) || !is_obsolete(record)) continue;
    has_erased_loop_ |= record.cause == CrashCause::kEndlessLoop;
    record = CrashRecord();
    WriteSlot(slot);
    has_erased = true;
  }
  return has_erased;
}

void CrashFile::Sync(Fiber& fiber) {
  if (file_ != nullptr) file_->DataSync(fiber).IgnoreError();
}

void CrashFile::WriteSlot(size_t slot) {
  if (file_ == nullptr) return;
  const CrashSlot stored{CrashChecksum(slots_[slot]), slots_[slot]};
  file_->WriteToCache(slot * sizeof(stored), BytesOf(stored)).IgnoreError();
}

}  // namespace lockstep::replica
