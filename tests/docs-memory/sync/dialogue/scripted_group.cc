#include "tests/docs-memory/sync/dialogue/scripted_group.h"

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/hub/hub_commit.h"
#include "tests/docs-memory/hub/hub_fixture.h"
#include "tests/docs-memory/sync/dialogue/hooked_rows.h"
#include "tests/docs-memory/sync/dialogue/notation.h"

namespace lockstep::docs::dialogue {
namespace {

using machine::Column;
constexpr Column kHubColumns[] = {Column::kPrimary, Column::kHistory, Column::kIndex};

// Rows whose key begins with one of `letters` (docs/formats.md), or all.
std::vector<std::pair<Column, machine::Row>> RowsOf(Fiber& fiber, const machine::StoreView& view,
                                                    const std::string& letters = "") {
  std::vector<std::pair<Column, machine::Row>> found;
  for (const Column column : kHubColumns) {
    const auto rows = view.ReadRows(fiber, column, "", SIZE_MAX);
    for (const machine::Row& row : rows.value()) {
      if (letters.empty() || letters.find(row.key[0]) != std::string::npos)
        found.emplace_back(column, row);
    }
  }
  return found;
}

// A run of zero bytes is one dot.
std::string KeyText(const std::string& key) {
  std::string text;
  for (const char c : key) {
    const auto byte = static_cast<uint8_t>(c);
    if (absl::ascii_islower(byte)) {
      text += c;
    } else if (byte != 0) {
      text += absl::AsciiStrToUpper(absl::StrCat(absl::Hex(byte, absl::kZeroPad2)));
    } else if (!text.ends_with('.')) {
      text += '.';
    }
  }
  return text;
}

}  // namespace

ScriptedGroup::ScriptedGroup(Script& script, Host& host, replica::ShardDirectory& directory)
    : GroupClient(host.environment(), directory, GroupId(1)), script_(script), host_(host) {
  status_.leader = NodeId(1);
  status_.agreed_version = kHubCommitVersion;
  script.Add("group", [this](Fiber&, const std::string& state) {
    status_.leader = NodeId(state == "leaderless" ? 0 : 1);
    status_.no_space = state == "full";
    status_.awaits_state = state == "fetching";
    if (state == "old") status_.agreed_version = kHubCommitVersion - 1;
  });
  script.Add("upgrade", [this](Fiber& fiber, std::string number) {
    const auto version = static_cast<uint32_t>(TakeNumber(number));
    auto transaction = rows_->Begin();
    transaction->Put(Column::kSystem, machine::kMachineVersionKey, absl::StrCat(version));
    Context context(*transaction, host_.now_ms(), 1, version);
    CHECK_OK(machine_.MigrateToMachineVersion(fiber, version, context));
    CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
    machine_version_ = version;
  });
  script.Add("lead",
             [this](Fiber& fiber, const std::string&) { machine_.LeaderDuty(fiber, *this); });
  script.Add("checks", [this](Fiber&, const std::string& word) { checks_ = word == "on"; });
  script.Add("verify", [this](Fiber& fiber, const std::string&) {
    FailEachRead(
        [&](machine::StoreTransaction& rows) { return machine_.CheckInvariants(fiber, rows); });
    script_.Print(machine_.CheckInvariants(fiber, *rows_->Snapshot()).ToString());
  });
  AddRowCommands();
}

void ScriptedGroup::AddRowCommands() {
  script_.Add("backup", [this](Fiber&, const std::string&) { backup_ = rows_->Snapshot(); });
  script_.Add("restore", [this](Fiber& fiber, const std::string&) { Restore(fiber, *backup_); });
  script_.Add("lag", [this](Fiber&, const std::string&) { lagging_ = backup_; });
  script_.Add("try", [this](Fiber& fiber, const std::string& line) {
    const auto before = rows_->Snapshot();
    script_.Run(fiber, line);
    Restore(fiber, *before);
  });
  script_.Add("rows", [this](Fiber& fiber, const std::string& letters) {
    std::string text = "rows:";
    for (const auto& [column, row] : RowsOf(fiber, *rows_->Snapshot(), letters))
      absl::StrAppend(&text, " ", KeyText(row.key));
    script_.Print(text);
  });
  script_.Add("revert", [this](Fiber& fiber, const std::string& letters) {
    auto transaction = rows_->Begin();
    for (const auto& [column, row] : RowsOf(fiber, *backup_, letters))
      transaction->Put(column, row.key, row.value);
    CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
  });
  script_.Add("each-row",
              [this](Fiber& fiber, const std::string& line) { DamageEachRow(fiber, line); });
}

void ScriptedGroup::Restore(Fiber& fiber, const machine::StoreView& from) {
  auto transaction = rows_->Begin();
  for (const Column column : kHubColumns) transaction->DeleteRange(column, "", "\xff");
  for (const auto& [column, row] : RowsOf(fiber, from))
    transaction->Put(column, row.key, row.value);
  CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
  CHECK_OK(machine_.Load(fiber, *rows_->Snapshot()));
}

void ScriptedGroup::DamageEachRow(Fiber& fiber, std::string line) {
  const auto before = rows_->Snapshot();
  const std::string letters = TakeWord(line);
  const std::string damage = TakeWord(line);
  for (auto& [column, row] : RowsOf(fiber, *before, letters)) {
    if (damage == "cut") row.value.resize(1);
    if (damage == "first-bit") row.value.front() ^= 1;
    if (damage == "last-bit") row.value.back() ^= 1;
    auto transaction = rows_->Begin();
    transaction->Put(column, row.key, row.value);
    if (damage == "lost") transaction->Delete(column, row.key);
    CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
    script_.Print(KeyText(row.key) + ": " + script_.Capture(fiber, line));
    Restore(fiber, *before);
  }
}

void ScriptedGroup::FailEachRead(
    const std::function<absl::Status(machine::StoreTransaction&)>& work) {
  for (int failing = 0; checks_; ++failing) {
    int reads = 0;
    const auto transaction = rows_->Begin();
    HookedRows rows(*transaction, [&](Fiber&) {
      return reads++ == failing ? absl::UnavailableError("unreadable") : absl::OkStatus();
    });
    const absl::Status status = work(rows);
    if (reads <= failing) return;
    if (status.message() != "unreadable")
      script_.Print(absl::StrCat("WRONG: the failure of read ", failing, " is hidden"));
  }
}

absl::StatusOr<std::string> ScriptedGroup::Propose(Fiber& fiber, std::string command,
                                                   MonoTime /*deadline*/,
                                                   machine::Purpose /*purpose*/) {
  RETURN_IF_ERROR(script_.Step(fiber, "propose"));
  FailEachRead([&](machine::StoreTransaction& rows) {
    Context context(rows, host_.now_ms(), 1, machine_version_);
    return HubMachine().Apply(fiber, command, context).status();
  });
  auto transaction = rows_->Begin();
  Context context(*transaction, host_.now_ms(), status_.applied.value() + 1, machine_version_);
  ASSIGN_OR_RETURN(std::string result, machine_.Apply(fiber, command, context));
  CHECK_OK(rows_->Commit(fiber, std::move(transaction)));
  if (checks_) {
    CHECK_OK(machine_.CheckInvariants(fiber, *rows_->Snapshot()));
  }
  lagging_ = nullptr;
  status_.applied = status_.applied + 1;
  applied_.WakeAll();
  return result;
}

absl::StatusOr<std::string> ScriptedGroup::Propose(Fiber& fiber, std::string command,
                                                   MonoTime deadline) {
  ASSIGN_OR_RETURN(std::string result,
                   Propose(fiber, std::move(command), deadline, machine::Purpose::kUpkeep));
  script_.Print("duty " + ToJson(DecodeReply(result).value().body));
  return result;
}

absl::StatusOr<std::string> ScriptedGroup::Query(Fiber& fiber, std::string request,
                                                 replica::Consistency /*consistency*/,
                                                 MonoTime /*deadline*/) {
  RETURN_IF_ERROR(script_.Step(fiber, "query"));
  FailEachRead([&](machine::StoreTransaction& rows) {
    return machine_.Query(fiber, request, rows).status();
  });
  std::shared_ptr<const machine::StoreView> view = lagging_;
  if (view == nullptr) view = rows_->Snapshot();
  return machine_.Query(fiber, request, *view);
}

absl::Status ScriptedGroup::CatchUp(Fiber& fiber, MonoTime /*deadline*/,
                                    Duration /*max_staleness*/) {
  RETURN_IF_ERROR(script_.Step(fiber, "catch-up"));
  lagging_ = nullptr;
  return absl::OkStatus();
}

absl::StatusOr<raft::Index> ScriptedGroup::AwaitApplied(Fiber& fiber, raft::Index at_least,
                                                        MonoTime deadline) {
  RETURN_IF_ERROR(script_.Step(fiber, "await"));
  while (status_.applied < at_least) {
    if (!applied_.Wait(fiber, deadline)) return absl::DeadlineExceededError("nothing new");
  }
  return status_.applied;
}

absl::StatusOr<replica::ReplicaStatus> ScriptedGroup::Status(Fiber& fiber, MonoTime /*deadline*/) {
  RETURN_IF_ERROR(script_.Step(fiber, "status"));
  return status_;
}

absl::Status ScriptedGroup::EnsureAgreed(Fiber& fiber, uint32_t version, MonoTime /*deadline*/) {
  RETURN_IF_ERROR(script_.Step(fiber, "agree"));
  status_.agreed_version = version;
  return absl::OkStatus();
}

}  // namespace lockstep::docs::dialogue
