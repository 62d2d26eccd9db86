#include "framework/node/holds/entry_resolution.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/node/holds/hold_calls.h"

namespace lockstep::replica {
namespace {

constexpr Duration kResolutionPause = Milliseconds(20);
// For an abort, and for the replicas to hear of a skip.
constexpr Duration kResolutionTail = Milliseconds(500);

struct EntryRequest final {
  bool skips = false;
  EntryToken entry;
  bool refuses_all = false;
  bool is_forced = false;
};

absl::StatusOr<EntryRequest> ParseEntryRequest(std::string_view text) {
  std::vector<std::string> words = absl::StrSplit(std::string(text), ' ');
  EntryRequest request;
  request.skips = words.front() == "skip";
  if (request.skips) {
    request.refuses_all = std::erase(words, "all") > 0;
    request.is_forced = std::erase(words, "force") > 0;
  }
  const std::optional<EntryToken> entry =
      words.size() == 2 ? EntryToken::Parse(words.back()) : std::nullopt;
  if (!entry || (!request.skips && words.front() != "retry")) {
    return absl::InvalidArgumentError(
        "the request is not `skip` or `retry` with GROUP:INDEX:CHECKSUM; copy it from `lockstep "
        "doctor`");
  }
  request.entry = *entry;
  return request;
}

template <typename Predicate>
const EntryView* FindView(const EntryViews& views, const Predicate& holds) {
  for (const auto& [node, view] : views) {
    if (std::invoke(holds, view)) return &view;
  }
  return nullptr;
}

bool HasSkip(const EntryViews& views) {
  return FindView(views, [](const EntryView& view) { return view.skipped_at > raft::Index(0); });
}

// A replica that is added after the entry gets no log from the held ones. So it can neither hear of
// a decision nor reach the entry.
bool MayReachEntry(const EntryViews& views, NodeId node, raft::Index entry) {
  if (views.at(node).commit >= entry) return true;
  return std::ranges::any_of(views, [node](const auto& one) {
    const auto& [other, view] = one;
    const bool may_send = other != node && !view.is_dormant;
    return may_send && std::ranges::count(view.replicas, node) > 0;
  });
}

class EntryResolution final {
 public:
  EntryResolution(Fiber& fiber, GroupClient& first, const EntryRequest& request, MonoTime deadline)
      : fiber_(fiber), request_(request), calls_(first, request.entry), deadline_(deadline) {}

  absl::StatusOr<std::string> Skip() {
    ASSIGN_OR_RETURN(const EntryViews views, Survey());
    if (FindView(views, &EntryView::has_crashed) == nullptr && HasSkip(views))
      return absl::StrCat("the entry ", token_, " is skipped already");
    RETURN_IF_ERROR(CheckMaySkip(views));
    ASSIGN_OR_RETURN(const raft::Index prepared_at, Decide({EntryDecision::Verb::kPrepare}));
    const absl::StatusOr<uint64_t> culprit = AwaitPrepared(prepared_at);
    if (!culprit.ok()) {
      marks::Reach({"hold.skip_aborted"});
      // If this fails, `doctor` shows the open decision.
      Decide({EntryDecision::Verb::kAbort}).IgnoreError();
      return culprit.status();
    }
    ASSIGN_OR_RETURN(const raft::Index skipped_at, Decide({.verb = EntryDecision::Verb::kSkip,
                                                           .prepared_at = prepared_at,
                                                           .culprit = *culprit}));
    AwaitKnown(skipped_at);
    return absl::StrCat("skipped the entry ", token_, ". ",
                        request_.refuses_all ? "Every call of its handler" : "What crashed in it",
                        " now fails in group ", request_.entry.group.value(),
                        ", until the state machine version rises or you run `lockstep entry retry ",
                        token_, "`");
  }

  absl::StatusOr<std::string> Retry(NodeId self) {
    ASSIGN_OR_RETURN(const EntryViews views, SurveyBeforeRetry(self));
    const bool is_open =
        FindView(views, [](const EntryView& view) { return view.prepared_at > raft::Index(0); });
    if (is_open) RETURN_IF_ERROR(Decide({EntryDecision::Verb::kAbort}).status());
    std::vector<NodeId> crashed;
    for (const auto& [node, view] : views) {
      if (view.has_crashed) crashed.push_back(node);
    }
    if (crashed.empty()) return Lift(views, is_open);
    // One at a time, so that a second crash takes one member, and not the one that reports it.
    std::ranges::stable_partition(crashed, [&](NodeId node) { return node != self; });
    for (const NodeId node : crashed) {
      const absl::Status retried = calls_.Retry(fiber_, node, deadline_);
      if (retried.ok()) continue;
      return absl::AbortedError(absl::StrCat(
          calls_.NameOf(node), " has not applied the entry, and may have crashed again (",
          retried.message(), "). No further member has tried it; run `lockstep doctor`"));
    }
    // After a known skip, this was another crash, and the first one must stay refused.
    if (HasSkip(views)) return Applied();
    return LiftUnheardSkip(crashed);
  }

 private:
  // A member that has just started may not reach its peers yet. It would try the entry first, and
  // its crash would leave the operator without an answer.
  absl::StatusOr<EntryViews> SurveyBeforeRetry(NodeId self) {
    constexpr Duration kSurveyPause = Milliseconds(100);
    const MonoTime patient_until = std::min(deadline_, fiber_.now() + Seconds(1));
    for (;; fiber_.SleepFor(kSurveyPause)) {
      ASSIGN_OR_RETURN(EntryViews views, Survey());
      const auto own = views.find(self);
      const bool is_alone = views.size() == 1 && own != views.end() && own->second.has_crashed &&
                            own->second.replicas.size() > 1;
      if (!is_alone || fiber_.now() + kSurveyPause >= patient_until) return views;
    }
  }

  // A member that has just started reports a crash until it hears that the skip is committed.
  absl::StatusOr<EntryViews> Survey() {
    ASSIGN_OR_RETURN(EntryViews views, calls_.Survey(fiber_, deadline_));
    raft::Index skipped_at;
    for (const auto& [node, view] : views) skipped_at = std::max(skipped_at, view.skipped_at);
    for (auto& [node, view] : views) {
      if (!view.has_crashed || view.skipped_at == skipped_at) continue;
      marks::Reach({"hold.crash_is_skipped_elsewhere"});
      view.has_crashed = false;
    }
    return views;
  }

  absl::StatusOr<raft::Index> Decide(const EntryDecision& decision) {
    return calls_.Decide(fiber_, decision, deadline_);
  }

  // A member that has just started may have asked no peer yet, and so its retry passes a skip.
  absl::StatusOr<std::string> LiftUnheardSkip(const std::vector<NodeId>& retried) {
    const EntryViews views = Survey().value_or(EntryViews());
    if (HasSkip(views)) {
      marks::Reach({"hold.retry_meets_skip"});
      return Lift(views, /*has_aborted=*/false);
    }
    if (std::ranges::any_of(retried, [&](NodeId node) { return views.contains(node); }))
      return Applied();
    return absl::StrCat("the entry ", token_,
                        " is no longer held, but no member has said whether it was skipped. If "
                        "its calls are still refused, run this command again");
  }

  std::string Applied() const { return absl::StrCat("the entry ", token_, " is applied"); }

  absl::Status NotHeld() const {
    return absl::NotFoundError(absl::StrCat("no running member has crashed at the entry ", token_,
                                            "; `lockstep doctor` names the held entries"));
  }

  absl::StatusOr<std::string> Lift(const EntryViews& views, bool has_aborted) {
    if (FindView(views, &EntryView::is_refusing) != nullptr) {
      ASSIGN_OR_RETURN(const raft::Index lifted_at, Decide({EntryDecision::Verb::kLift}));
      AwaitKnown(lifted_at);
    } else if (has_aborted) {
      return absl::StrCat("the entry ", token_, " is no longer held");
    } else if (!HasSkip(views)) {
      return NotHeld();
    }
    return absl::StrCat("the entry ", token_,
                        " stays skipped, and what crashed in it is no longer refused");
  }

  absl::Status CheckMaySkip(const EntryViews& views) const {
    const EntryView* const crashed = FindView(views, &EntryView::has_crashed);
    if (crashed == nullptr) return NotHeld();
    std::set<std::string> absent;
    for (const auto& [node, view] : views) {
      if (view.has_begun && !view.is_serving) {
        return absl::FailedPreconditionError(absl::StrCat(
            calls_.NameOf(node),
            " has begun the entry, but the held members cannot copy its state. Start its program "
            "on a voter, or stop it and add --force"));
      }
      if (view.has_begun) {
        return absl::FailedPreconditionError(absl::StrCat(
            calls_.NameOf(node), view.has_applied ? " has applied" : " may have applied",
            " the entry, so it cannot be skipped. The held members copy the state of a voter that "
            "has applied it; run `lockstep doctor` again in a moment"));
      }
      if (view.is_dormant) continue;
      for (const NodeId replica : view.replicas) {
        if (!views.contains(replica)) absent.insert(calls_.NameOf(replica));
      }
    }
    const auto has_version = [](const EntryView& view) {
      return view.agreed_version >= kEntryDecisionVersion;
    };
    if (FindView(views, has_version) == nullptr) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the group has not agreed on protocol version ", kEntryDecisionVersion,
          ", so an older program would ignore the decision. Restart the members with a corrected "
          "program. If the entry is a client's command that no member has applied, you can "
          "instead restart all with --skip-entry ",
          token_));
    }
    if (request_.refuses_all && crashed->handler == 0) {
      return absl::InvalidArgumentError(
          "the entry did not crash in a handler of a typed service; leave out --all");
    }
    if (absent.empty() || request_.is_forced) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "these members do not answer, and may have applied the entry and acknowledged it: ",
        absl::StrJoin(absent, ", "), ". Start them, or add --force to give up such writes"));
  }

  // Returns what the skip is to refuse.
  absl::StatusOr<uint64_t> AwaitPrepared(raft::Index prepared_at) {
    for (;; fiber_.SleepFor(kResolutionPause)) {
      ASSIGN_OR_RETURN(const EntryViews views, Survey());
      RETURN_IF_ERROR(CheckMaySkip(views));
      const auto lagging = std::ranges::find_if(views, [&](const auto& one) {
        const auto& [node, view] = one;
        return !view.is_dormant && view.prepared_at < prepared_at &&
               MayReachEntry(views, node, request_.entry.index);
      });
      if (lagging == views.end()) {
        const EntryView& crashed = *FindView(views, &EntryView::has_crashed);
        return request_.refuses_all ? crashed.handler : crashed.call;
      }
      if (fiber_.now() + kResolutionTail >= deadline_) {
        return absl::UnavailableError(
            absl::StrCat(calls_.NameOf(lagging->first),
                         " has not caught up with the log. Try again, or stop it and add --force"));
      }
    }
  }

  // So that the operator's next call finds the group as the answer says.
  void AwaitKnown(raft::Index decided_at) {
    const MonoTime until = std::min(deadline_, fiber_.now() + kResolutionTail);
    const auto lags = [&](const EntryView& view) {
      return !view.is_dormant && view.commit < decided_at;
    };
    while (fiber_.now() < until &&
           FindView(calls_.Survey(fiber_, until).value_or(EntryViews()), lags) != nullptr)
      fiber_.SleepFor(kResolutionPause);
  }

  Fiber& fiber_;
  const EntryRequest request_;
  const std::string token_ = request_.entry.ToString();
  HoldCalls calls_;
  const MonoTime deadline_;
};

}  // namespace

absl::StatusOr<std::string> ResolveEntry(Fiber& fiber, GroupClient& first,
                                         runtime::Environment& environment,
                                         std::string_view request, MonoTime deadline) {
  ASSIGN_OR_RETURN(const EntryRequest parsed, ParseEntryRequest(request));
  EntryResolution resolution(fiber, first, parsed, deadline);
  absl::StatusOr<std::string> outcome =
      parsed.skips ? resolution.Skip() : resolution.Retry(environment.node);
  environment.trace.Emit(
      runtime::TraceLevel::kWarning, "entry.resolution",
      {{"request", request}, {"outcome", outcome.value_or(outcome.status().ToString())}});
  return outcome;
}

}  // namespace lockstep::replica
