#include "workloads/cluster/vote_monitor.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "kv/cluster/system_rows.h"
#include "kv/partitions/proto/partition.pb.h"
#include "sim/wrong_event.h"

namespace lockstep::system {

void VoteMonitor::OnApplied(std::string_view command_bytes, std::string_view result_bytes) {
  using ranges::internal::Result;
  ranges::internal::Command command;
  Result result;
  CHECK(command.ParseFromString(std::string(command_bytes)));
  CHECK(result.ParseFromString(std::string(result_bytes)));
  if (command.has_part() && (result.code() == Result::DONE || result.code() == Result::VOTED)) {
    const ranges::internal::Part& part = command.part();
    Fate& fate = fates_[part.id()];
    // A vote that is found again lists its own anchors.
    const auto& anchors = result.anchors().empty() ? part.anchors() : result.anchors();
    auto& votes = fate.votes[{anchors.begin(), anchors.end()}];
    const bool was_committed = CommitOf(part.id()).has_value();
    const auto [vote, is_new] = votes.try_emplace(part.anchor(), result.stamp());
    if (vote->second != result.stamp() || (is_new && was_committed)) {
      Report(part.id(), "has a part that took effect twice");
    }
    for (const ranges::v1::Write& write : part.writes()) {
      if (notes_values_) ids_by_value_[write.value()].insert(part.id());
    }
    Judge(part.id());
  } else if (command.has_settle()) {
    Fate& fate = fates_[command.settle().id()];
    fate.is_too_old |= result.code() == Result::TOO_OLD;
    if (result.code() == Result::ABORTED || result.code() == Result::COMMITTED)
      fate.decisions.insert(result.stamp());
    Judge(command.settle().id());
  }
  for (const auto& resolution : command.conclude().resolve()) {
    Fate& fate = fates_[resolution.id()];
    // Who slept until a finished transaction was swept takes it for aborted, and changes nothing.
    if (resolution.stamp() != 0 || !fate.is_too_old) fate.decisions.insert(resolution.stamp());
    Judge(resolution.id());
  }
}

void VoteMonitor::OnAppliedIn(GroupId group, std::string_view command, std::string_view result) {
  if (group == kSystemGroup) return locks_.OnSystemCommand(command);
  OnApplied(command, result);
  locks_.OnPartitionCommand(group, command, result);
  if (!violation_) violation_ = locks_.violation();
}

std::optional<ranges::Stamp> VoteMonitor::CommitOf(const std::string& id) const {
  const auto found = fates_.find(id);
  if (found == fates_.end()) return std::nullopt;
  for (const auto& [anchors, votes] : found->second.votes) {
    if (votes.size() < std::max<size_t>(1, anchors.size())) continue;
    ranges::Stamp greatest = 0;
    for (const auto& [anchor, stamp] : votes) greatest = std::max(greatest, stamp);
    return greatest;
  }
  return std::nullopt;
}

void VoteMonitor::Judge(const std::string& id) {
  const ranges::Stamp commit = CommitOf(id).value_or(0);
  const auto words = [](ranges::Stamp stamp) {
    return stamp == 0 ? "aborted" : absl::StrCat("committed at ", stamp);
  };
  for (const ranges::Stamp decision : fates_.at(id).decisions) {
    if (decision != commit)
      Report(id, "was taken for " + words(decision) + ", and by its votes it is " + words(commit));
  }
}

void VoteMonitor::Report(const std::string& id, const std::string& verdict) {
  const std::string name = "transaction " + absl::BytesToHexString(id);
  if (violation_) return;
  violation_ = checkers::Violation{"all or nothing", name + " " + verdict, name};
  sim::NoteWrongEvent();
}

}  // namespace lockstep::system
