#include "framework/backups/standby/switch_files.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "framework/backups/log/segment.h"
#include "framework/base/status_macros.h"
#include "framework/node/directory/twin_file.h"

namespace lockstep::backups {
namespace {

constexpr std::array kSwitchKindNames{"request",  "fenced",    "end",
                                      "decision", "promotion", "cancel"};
constexpr uint64_t kSwitchFileBytesMax = 4096;

std::string PrefixOfSwitches(uint64_t history) {
  return absl::StrFormat("%s%016x.", kSwitchFilePrefix, history);
}

std::string EncodeSwitchFile(const SwitchFileName& name, const Cut& cut) {
  return replica::WithSum(absl::StrCat(name.ToString(), " ", cut.last.branch.schedule, " ",
                                       cut.last.branch.random, " ", cut.last.sequence, " ",
                                       cut.is_lossless ? "lossless" : "forced"));
}

}  // namespace

std::optional<SwitchFileName> SwitchFileName::Parse(const std::string& name) {
  const std::vector<std::string> parts = absl::StrSplit(name, '.');
  if (parts.size() != 6) return std::nullopt;
  SwitchFileName file;
  const auto* const kind = std::ranges::find(kSwitchKindNames, parts[5]);
  file.kind = static_cast<Kind>(kind - kSwitchKindNames.begin());
  const bool is_valid = kind != kSwitchKindNames.end() &&
                        absl::SimpleHexAtoi(parts[1], &file.id.history) &&
                        absl::SimpleHexAtoi(parts[2], &file.id.standby) &&
                        absl::SimpleHexAtoi(parts[3], &file.id.nonce) &&
                        absl::SimpleHexAtoi(parts[4], &file.detail) && file.ToString() == name;
  return is_valid ? std::optional(file) : std::nullopt;
}

std::string SwitchFileName::ToString() const {
  return absl::StrFormat("%s%x.%x.%x.%s", PrefixOfSwitches(id.history), id.standby, id.nonce,
                         detail, kSwitchKindNames.at(std::to_underlying(kind)));
}

std::string SwitchBellName(uint64_t history) { return PrefixOfSwitches(history) + "bell"; }

absl::StatusOr<bool> HasSwitchBell(Fiber& fiber, Target& target, uint64_t history) {
  const absl::Status opened = target.Open(fiber, SwitchBellName(history)).status();
  if (absl::IsNotFound(opened)) return false;
  RETURN_IF_ERROR(opened);
  return true;
}

absl::StatusOr<SwitchListing> SwitchListing::Read(Fiber& fiber, Target& target, uint64_t history) {
  ASSIGN_OR_RETURN(const auto names, target.List(fiber, PrefixOfSwitches(history)));
  return SwitchListing(names, history);
}

SwitchListing::SwitchListing(const std::vector<std::string>& names, uint64_t history) {
  for (const std::string& name : names) {
    if (!name.starts_with(kSwitchFilePrefix)) continue;
    const std::optional<SwitchFileName> file = SwitchFileName::Parse(name);
    if (file && file->id.history == history) files_.push_back(*file);
  }
}

std::vector<SwitchFileName> SwitchListing::Of(SwitchFileName::Kind kind) const {
  return files_ | std::views::filter([kind](const auto& file) { return file.kind == kind; }) |
         std::ranges::to<std::vector>();
}

std::optional<SwitchFileName> SwitchListing::Find(const SwitchId& id,
                                                  SwitchFileName::Kind kind) const {
  const auto found = std::ranges::find_if(
      files_, [&](const SwitchFileName& file) { return file.id == id && file.kind == kind; });
  return found == files_.end() ? std::nullopt : std::optional(*found);
}

bool SwitchListing::Has(const SwitchFileName& name) const {
  return std::ranges::contains(files_, name);
}

std::vector<SwitchId> SwitchListing::OpenRequests() const {
  using enum SwitchFileName::Kind;
  std::vector<SwitchId> open;
  for (const SwitchFileName& request : Of(kRequest)) {
    if (Find(request.id, kDecision) || !Find(request.id, kCancel)) open.push_back(request.id);
  }
  return open;
}

absl::StatusOr<Cut> DecodeSwitchFile(const SwitchFileName& name, const std::string& text) {
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  Cut cut;
  cut.last.branch.history = name.id.history;
  if (words.size() > 4 && absl::SimpleAtoi(words[2], &cut.last.branch.random) &&
      absl::SimpleAtoi(words[3], &cut.last.sequence)) {
    cut.last.branch.schedule = words[1];
    cut.is_lossless = words[4] == "lossless";
    if (EncodeSwitchFile(name, cut) == text) return cut;
  }
  return absl::DataLossError(name.ToString() + " is damaged, or was renamed");
}

absl::Status StoreSwitchFile(Fiber& fiber, Target& target, const Key& key, runtime::Random& random,
                             const SwitchFileName& name, const Cut& cut) {
  absl::Status read = ReadSwitchFile(fiber, target, key, name).status();
  if (IsUnreadable(read)) {
    RETURN_IF_ERROR(target.Remove(fiber, name.ToString()));
  } else if (!absl::IsNotFound(read)) {
    return read;
  }
  RETURN_IF_ERROR(Store(fiber, target, name.ToString(), key, random,
                        [&](Fiber& own, const replica::BackupOutput& output) {
                          return output(own, EncodeSwitchFile(name, cut));
                        }));
  return ReadSwitchFile(fiber, target, key, name).status();
}

absl::StatusOr<Cut> ReadSwitchFile(Fiber& fiber, Target& target, const Key& key,
                                   const SwitchFileName& name) {
  ASSIGN_OR_RETURN(auto file, target.Open(fiber, name.ToString()));
  ASSIGN_OR_RETURN(const auto content, Decrypt(fiber, std::move(file), name.ToString(), key));
  std::string text(std::min(content->size(), kSwitchFileBytesMax), '\0');
  RETURN_IF_ERROR(content->Read(fiber, 0, absl::MakeSpan(text)));
  return DecodeSwitchFile(name, text);
}

}  // namespace lockstep::backups
