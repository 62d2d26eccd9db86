#include "framework/replica/proposal_tracker.h"

#include <algorithm>
#include <optional>

#include "framework/base/check.h"
#include "framework/members/envelope.h"

namespace lockstep::replica {

ProposalTracker::Ticket::Ticket(ProposalTracker* tracker, Fiber& fiber)
    : tracker_(tracker), timeline_(tracker == nullptr ? nullptr : fiber.timeline()) {
  unsynced_.ticket = uncommitted_.ticket = this;
  if (timeline_ != nullptr) proposed_ = timeline_->Now(fiber);
}

ProposalTracker::Ticket::~Ticket() {
  if (timeline_ == nullptr) return;
  if (number_ != RequestNumber(0)) tracker_->Forget(number_);
  runtime::Timeline::Interval open{runtime::Stage::kQueue, proposed_, proposed_, tracker_->group_,
                                   index_.value()};
  const auto close = [&](MonoTime at) {
    // The quorum may have an entry before this node's disk does.
    open.end = std::max(open.begin, at);
    timeline_->Add(open);
    open.begin = open.end;
  };
  const auto enter = [&](runtime::Stage stage, MonoTime at) {
    if (at == kNoDeadline) return;
    close(at);
    open.stage = stage;
  };
  enter(runtime::Stage::kForward, forwarded_);
  enter(runtime::Stage::kFsync, appended_);
  enter(runtime::Stage::kQuorum, durable_);
  enter(runtime::Stage::kApply, std::max(durable_, committed_));
  close(tracker_->clock_.Monotonic());
}

void ProposalTracker::Ticket::Track(SessionId session, RequestNumber number) {
  if (timeline_ == nullptr) return;
  std::deque<Ticket*>& tickets = tracker_->tickets_;
  if (tickets.empty()) tracker_->first_ = number;
  CHECK_GE(number, tracker_->first_ + tickets.size());
  while (tracker_->first_ + tickets.size() < number) tickets.push_back(nullptr);
  tickets.push_back(this);
  tracker_->session_ = session;
  number_ = number;
}

ProposalTracker::Ticket& ProposalTracker::TicketOf(fiber::ListLink* link) {
  return *static_cast<Ticket::Link*>(link)->ticket;
}

ProposalTracker::Ticket* ProposalTracker::Find(RequestNumber number) const {
  return number >= first_ && number - first_ < tickets_.size() ? tickets_[number - first_]
                                                               : nullptr;
}

void ProposalTracker::Forget(RequestNumber number) {
  tickets_[number - first_] = nullptr;
  for (; !tickets_.empty() && tickets_.front() == nullptr; ++first_) tickets_.pop_front();
}

void ProposalTracker::OnForward(const std::vector<wire::ForwardItem>& items) {
  if (tickets_.empty()) return;
  const MonoTime now = clock_.Monotonic();
  for (const wire::ForwardItem& item : items) {
    Ticket* const ticket = Find(item.number);
    // A proposal that is sent again stays in its stage.
    if (ticket == nullptr || ticket->appended_ != kNoDeadline) continue;
    ticket->forwarded_ = std::min(ticket->forwarded_, now);
  }
}

void ProposalTracker::TruncateFrom(raft::Index index) {
  while (uncommitted_.linked() && TicketOf(uncommitted_.previous).index_ >= index) {
    Ticket& ticket = TicketOf(uncommitted_.previous);
    ticket.index_ = raft::Index(0);
    ticket.uncommitted_.Unlink();
  }
}

void ProposalTracker::OnPersist(const raft::Persist& persist) {
  if (tickets_.empty()) return;
  if (persist.snapshot) TruncateFrom(raft::Index(0));
  if (persist.entries.empty()) return;
  TruncateFrom(persist.entries.front().index);
  const MonoTime now = clock_.Monotonic();
  for (const raft::Entry& entry : persist.entries) {
    if (entry.kind != raft::EntryKind::kCommand || entry.payload == nullptr) continue;
    const std::optional<Envelope> envelope = DecodeEnvelope(*entry.payload);
    Ticket* const ticket =
        envelope && envelope->session == session_ ? Find(envelope->number) : nullptr;
    if (ticket == nullptr || ticket->index_ != raft::Index(0)) continue;
    ticket->index_ = entry.index;
    ticket->uncommitted_.InsertBefore(uncommitted_);
    // If a new leader replaced the first entry, the proposal has waited for a quorum ever since.
    if (ticket->appended_ != kNoDeadline) continue;
    ticket->appended_ = now;
    ticket->write_ = persist.id;
    ticket->unsynced_.InsertBefore(unsynced_);
  }
}

void ProposalTracker::OnDurable(raft::WriteId write) {
  MonoTime now = kNoDeadline;
  while (unsynced_.linked() && TicketOf(unsynced_.next).write_ <= write) {
    if (now == kNoDeadline) now = clock_.Monotonic();
    TicketOf(unsynced_.next).durable_ = now;
    unsynced_.next->Unlink();
  }
}

void ProposalTracker::OnCommit(raft::Index index) {
  MonoTime now = kNoDeadline;
  while (uncommitted_.linked() && TicketOf(uncommitted_.next).index_ <= index) {
    if (now == kNoDeadline) now = clock_.Monotonic();
    TicketOf(uncommitted_.next).committed_ = now;
    uncommitted_.next->Unlink();
  }
}

}  // namespace lockstep::replica
