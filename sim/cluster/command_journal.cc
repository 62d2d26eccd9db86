#include "sim/cluster/command_journal.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "sim/draws.h"

namespace lockstep::sim {
namespace {

// The fields of a line, separated by tabs.
enum JournalField { kEntryField, kWritesField, kResultField, kKeysField, kJournalFields };

std::string DifferingWrite(std::string_view keys, std::string_view other_keys) {
  const std::string key = replica::DifferingKey(keys, other_keys);
  return key.empty() ? "one of its later writes" : key;
}

}  // namespace

std::optional<checkers::Violation> CommandJournal::Add(NodeId node, GroupId group, uint64_t index,
                                                       const replica::EntryDigest& digest,
                                                       absl::FunctionRef<std::string()> describe) {
  has_refusals_ |= digest.is_refused;
  const auto [at, is_first] = records_.try_emplace({group, index});
  Record& first = at->second;
  if (is_first) {
    first = {node, digest, describe()};
    order_.push_back(at->first);
    hash_ = KeyOf(hash_, digest.writes, digest.result);
  }
  first.do_all_match &= first.digest.Matches(digest);
  if (first.digest.writes == digest.writes) return std::nullopt;
  return checkers::Violation{
      "deterministic apply",
      absl::StrCat("node ", first.node.value(), " and node ", node.value(),
                   " applied the same entry with different writes: index ", index, " (",
                   first.command, ") differs in ", DifferingWrite(first.digest.keys, digest.keys)),
      absl::StrCat("group ", group.value(), ", index ", index)};
}

std::string CommandJournal::CommandAt(GroupId group, uint64_t index) const {
  const auto at = records_.find({group, index});
  return at == records_.end() ? "" : at->second.command;
}

bool CommandJournal::MayDifferInResult(GroupId group, uint64_t index) const {
  const auto at = records_.find({group, index});
  return has_refusals_ && at != records_.end() && at->second.do_all_match;
}

std::vector<std::string> CommandJournal::Lines() const {
  std::vector<std::string> lines;
  for (const Place& place : order_) {
    const Record& record = records_.at(place);
    lines.push_back(absl::StrCat("group ", place.first.value(), ", index ", place.second, " (",
                                 absl::StrReplaceAll(record.command, {{"\t", " "}, {"\n", " "}}),
                                 ")\t", record.digest.writes, "\t", record.digest.result, "\t",
                                 absl::BytesToHexString(record.digest.keys)));
  }
  return lines;
}

std::string CommandJournal::FirstDifference(const std::vector<std::string>& one,
                                            const std::vector<std::string>& other) {
  // The keys come last, and their order may differ.
  const auto effect = [](std::string_view line) { return line.substr(0, line.rfind('\t')); };
  const auto [left, right] = std::ranges::mismatch(one, other, {}, effect, effect);
  if (left == one.end() || right == other.end()) return "";
  const std::vector<std::string> a = absl::StrSplit(*left, '\t');
  const std::vector<std::string> b = absl::StrSplit(*right, '\t');
  if (a.size() != kJournalFields || b.size() != kJournalFields) return "";
  if (a[kEntryField] != b[kEntryField]) return "";
  if (a[kWritesField] != b[kWritesField]) {
    return absl::StrCat(a[kEntryField], " differs in ",
                        DifferingWrite(absl::HexStringToBytes(a[kKeysField]),
                                       absl::HexStringToBytes(b[kKeysField])));
  }
  return a[kEntryField] + " differs in its result";
}

}  // namespace lockstep::sim
