#include "cli/undo_text.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cli/printed_text.h"

namespace lockstep::cli {
namespace {

using undo::Action;

struct ActionText final {
  const char* verb;  // null: its keys are only counted
  const char* summary;
};

ActionText TextOf(Action action) {
  switch (action) {
    case Action::kRestore:
      return {"restore", "deleted, and will be restored"};
    case Action::kRevert:
      return {"revert", "changed, and will get the old value"};
    case Action::kDelete:
      return {"delete", "created, and will be deleted"};
    case Action::kUnchanged:
      return {nullptr, "already as before"};
    case Action::kGone:
      return {"skip",
              "created and deleted again, and skipped; --since with the deletion's revision "
              "restores a key"};
    case Action::kAmbiguous:
      return {"skip",
              "written and then deleted, and skipped; --since with the deletion's revision "
              "restores the last value, and --until the value from before"};
    case Action::kKeepLater:
      return {"keep", "changed again later, and left so; --until now undoes that too"};
    case Action::kKeepOpen:
      return {"keep", "written since, and kept; add --until to undo writes too"};
    case Action::kLeaseEnded:
      return {"skip",
              "skipped, because the lease has expired or was revoked; --ignore-leases restores a "
              "key without it"};
    case Action::kLeaseHeld:
      return {"keep", "held by a new lease, and kept; --ignore-leases undoes that too"};
    case Action::kMarked:
      return {"skip",
              "skipped, because Kubernetes had begun to delete it; begin earlier, with the change "
              "that marked it, or name that key alone"};
    case Action::kLock:
      break;
  }
  return {"skip", "skipped, because locks and elections cannot be undone safely"};
}

std::string KeyCount(uint64_t count) { return absl::StrCat(count, count == 1 ? " key" : " keys"); }

std::string KeyLine(const char* verb, const std::string& key, const std::string& reason) {
  return absl::StrFormat("%-8s%s  %s\n", verb, GoQuote(key), reason);
}

}  // namespace

std::string UndoText::Reason(const undo::ChangedKey& key, Action action) const {
  const char* const what = key.changed.is_deletion
                               ? "deleted"
                               : (key.old || !key.earlier.empty() ? "changed" : "created");
  std::string reason = absl::StrCat(what, " at ", history_.Describe(key.changed));
  for (size_t i = 0; i < key.earlier.size(); ++i)
    absl::StrAppend(&reason, i == 0 ? ", after changes at " : ", ",
                    history_.Describe(key.earlier[i]));
  const int64_t old_lease = key.old ? key.old->lease : 0;
  if (action == Action::kKeepLater) {
    absl::StrAppend(&reason,
                    key.newest.is_deletion ? "; deleted later, at " : "; written later, at ",
                    history_.Describe(key.newest));
  } else if (action == Action::kMarked) {
    absl::StrAppend(&reason, "; Kubernetes had marked it for deletion by ",
                    history_.Describe({key.old->revision}));
  } else if (action == Action::kLock) {
    reason += "; it belongs to a lock or an election";
  } else if (action == Action::kLeaseHeld) {
    absl::StrAppendFormat(&reason, "; it has the lease %016x", key.lease);
  } else if (action != Action::kKeepOpen && old_lease != 0) {
    absl::StrAppendFormat(&reason, "; its lease %016x %s", old_lease,
                          key.old->lease_has_ended ? "is gone" : "is alive");
  }
  return reason;
}

std::string UndoText::Line(const undo::ChangedKey& key, Action action) {
  has_writes_ |= undo::Writes(action);
  if (key.changed.is_deletion) {
    Deletion& deletion = deletions_[key.changed.revision];
    deletion = {key.changed, deletion.keys + 1};
  }
  const char* const verb =
      action == Action::kKeepLater && key.newest.is_deletion ? "skip" : TextOf(action).verb;
  return verb == nullptr ? "" : KeyLine(verb, key.key, Reason(key, action));
}

// An operator seldom knows the exact time. An early start loses the edits that came before the
// mistake.
std::string UndoText::DescribeLargestDeletion(const undo::Plan& plan) const {
  const auto largest =
      std::ranges::max_element(deletions_, {}, [](const auto& one) { return one.second.keys; });
  if (largest == deletions_.end() || largest->second.keys < 2) return "";
  const auto& [revision, deletion] = *largest;
  if (revision == plan.window.after + 1 && (revision == plan.window.until || !request_.until))
    return "";
  return absl::StrCat("The largest deletion took ", KeyCount(deletion.keys), " at ",
                      history_.Describe(deletion.change), ". To undo only that, use --since ",
                      revision, " --until ", revision, "\n");
}

std::string UndoText::Summary(const undo::Plan& plan) const {
  if (plan.counts.empty()) return "No key has changed in that time.\n";
  std::string text = absl::StrCat("Compared with ", history_.Describe({plan.window.after}), ":\n");
  for (const auto& [action, count] : plan.counts)
    absl::StrAppend(&text, "  ", KeyCount(count), ": ", TextOf(action).summary, "\n");
  if (plan.leased > 0)
    absl::StrAppend(&text, "  ", KeyCount(plan.leased),
                    " will get the old lease again, and expire with it\n");
  if (plan.exceeds_memory)
    text +=
        "The old values do not all fit into memory, so a compaction during the writes would stop "
        "the undo.\n";
  absl::StrAppend(&text, DescribeLargestDeletion(plan),
                  has_writes_ ? "" : "There is nothing to write.\n");
  return text;
}

std::string UndoText::PinnedFlags(const undo::Plan& plan) const {
  return absl::StrCat("--since ", plan.window.after + 1,
                      request_.until ? absl::StrCat(" --until ", plan.window.until) : "",
                      request_.ignores_leases ? " --ignore-leases" : "", " --yes");
}

std::string UndoText::LeftOutLine(const std::string& key, const std::string& reason) {
  return KeyLine("skip", key, reason);
}

std::string UndoText::Summary(const undo::Outcome& outcome) {
  std::string text = absl::StrCat("Undid ", KeyCount(outcome.written), ".");
  if (outcome.changed_meanwhile > 0)
    absl::StrAppend(&text, " Kept ", KeyCount(outcome.changed_meanwhile),
                    " that changed meanwhile.");
  if (outcome.leases_ended > 0)
    absl::StrAppend(&text, " Skipped ", KeyCount(outcome.leases_ended),
                    " whose lease expired meanwhile.");
  if (outcome.refused > 0)
    absl::StrAppend(&text, " The cluster refused ", KeyCount(outcome.refused), ".");
  return text + "\n";
}

}  // namespace lockstep::cli
