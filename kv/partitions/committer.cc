#include "kv/partitions/committer.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <array>
#include <list>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/mutants.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/request_checks.h"
#include "kv/partitions/validation.h"

namespace lockstep::ranges {
namespace {

using google::protobuf::Arena;

constexpr Duration kFirstRetryPause = Milliseconds(1);
// Every part lists all anchors.
constexpr size_t kAnchorBytesMax = size_t{32} << 20;
constexpr Duration kLastRetryPause = Milliseconds(100);

bool IsYes(const absl::StatusOr<internal::Result>& answer) {
  if (!answer.ok()) return false;
  return answer->code() == internal::Result::DONE || answer->code() == internal::Result::VOTED ||
         answer->code() == internal::Result::COMMITTED;
}

bool HasReads(const v1::CommitRequest& request) {
  return !request.read_keys().empty() || !request.read_ranges().empty();
}

bool HasRanges(const internal::Part& part) {
  return !part.read_ranges().empty() ||
         std::ranges::count(part.writes(), v1::Write::DELETE_RANGE, &v1::Write::op) > 0;
}

// Whether a map with that range would make the same part of the transaction.
bool IsSamePart(const internal::Part& part, const Span& range) {
  const auto has = [&](const std::string& key) { return range.Contains(key); };
  return std::ranges::count_if(part.anchors(), has) <= 1 &&
         std::ranges::all_of(part.read_keys(), has) &&
         std::ranges::all_of(part.read_ranges(),
                             [&](const auto& one) { return range.Covers(Span::Of(one)); }) &&
         std::ranges::all_of(part.writes(), [&](const v1::Write& write) {
           return write.op() == v1::Write::DELETE_RANGE ? range.Covers({write.key(), write.value()})
                                                        : has(write.key());
         });
}

const std::string& SettledAt(const internal::Part& part) {
  return part.anchors().empty() ? part.writes(0).key() : part.anchor();
}

}  // namespace

// The transaction under one id.
class Committer::Attempt final {
 public:
  Attempt(const Parts& parts, const v1::CommitRequest& request, MonoTime deadline)
      : gateway_(parts), request_(request), id_(request.transaction_id()), deadline_(deadline) {}

  absl::Status Run(Fiber& fiber, v1::CommitResponse& response) {
    // The rest of the time is for settling.
    const MonoTime votes_until = fiber.now() + (deadline_ - fiber.now()) * 2 / 3;
    do {
      RETURN_IF_ERROR(Split());
      answers_.resize(pieces_.size());
      InParallel(fiber, pieces_.size(),
                 [&](Fiber& own, size_t i) { answers_[i] = Send(own, pieces_[i], votes_until); });
      // A part that has moved wrote nothing, so the transaction can be cut anew.
    } while (std::ranges::all_of(answers_, [](const auto& answer) {
      return answer.ok() && answer->code() == internal::Result::MOVED;
    }));
    const bool has_all_results = std::ranges::all_of(answers_, [](const auto& answer) {
      // Only a vote that was found again lists the anchors.
      return IsYes(answer) && answer->code() != internal::Result::COMMITTED &&
             answer->anchors().empty();
    });
    ASSIGN_OR_RETURN(const Stamp stamp, Conclude(fiber));
    ++(pieces_.size() == 1 ? gateway_.counts.commits_in_one : gateway_.counts.commits_in_several);
    response.set_stamp(stamp);
    return has_all_results ? TakeResults(response) : ReadResults(fiber, response);
  }

 private:
  struct Piece final {
    const Partition* partition = nullptr;
    internal::Command* command = nullptr;  // in arena_
  };

  // The part in that partition, whose anchor is `key` at most.
  internal::Part& PartFor(const Partition* partition, const std::string& key) {
    const auto precedes = [](const Piece& piece, const Partition* other) {
      return piece.partition->range.begin < other->range.begin;
    };
    auto at = std::lower_bound(pieces_.begin(), pieces_.end(), partition, precedes);
    const bool is_new = at == pieces_.end() || at->partition != partition;
    if (is_new) {
      at = pieces_.insert(at, {partition, internal::Command::default_instance().New(&arena_)});
    }
    internal::Part& part = *at->command->mutable_part();
    if (is_new || key < part.anchor()) part.set_anchor(key);
    return part;
  }

  absl::Status Split() {
    map_ = gateway_.partitions.router().map();
    pieces_.clear();
    refusal_ = absl::OkStatus();
    for (const std::string& key : request_.read_keys()) {
      ASSIGN_OR_RETURN(const Partition* const partition, map_->Find(key));
      PartFor(partition, key).add_read_keys(key);
    }
    for (const v1::KeyRange& range : request_.read_ranges()) {
      for (const auto& [partition, piece] : map_->Cut(Span::Of(range))) {
        piece.CopyTo(*PartFor(partition, piece.begin).add_read_ranges());
      }
    }
    for (const v1::Write& write : request_.writes()) RETURN_IF_ERROR(AddWrite(write));
    if (pieces_.size() > kPartsMax) {
      return absl::InvalidArgumentError(absl::StrCat("the transaction touches ", pieces_.size(),
                                                     " partitions, and the limit is ", kPartsMax,
                                                     ": split it"));
    }
    size_t anchor_bytes = 0;
    for (const Piece& piece : pieces_) anchor_bytes += piece.command->part().anchor().size();
    if (anchor_bytes * pieces_.size() > kAnchorBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat("the transaction touches ", pieces_.size(),
                                                     " partitions with long keys: split it"));
    }
    for (Piece& piece : pieces_) {
      internal::Part& part = *piece.command->mutable_part();
      part.set_id(id_);
      part.set_read_stamp(request_.read_stamp());
      part.set_sent_once(request_.sent_once());
      if (pieces_.size() == 1) {
        part.clear_anchor();
      } else {
        for (const Piece& other : pieces_) part.add_anchors(other.command->part().anchor());
      }
    }
    return absl::OkStatus();
  }

  absl::Status AddWrite(const v1::Write& write) {
    ASSIGN_OR_RETURN(const Partition* const first, map_->Find(write.key()));
    if (write.op() != v1::Write::DELETE_RANGE) {
      *PartFor(first, write.key()).add_writes() = write;
      return absl::OkStatus();
    }
    for (const auto& [partition, piece] : map_->Cut({write.key(), write.value()})) {
      v1::Write& cut = *PartFor(partition, piece.begin).add_writes();
      cut.set_op(v1::Write::DELETE_RANGE);
      cut.set_key(piece.begin);
      cut.set_value(piece.end);
    }
    return absl::OkStatus();
  }

  // Never returns UNVALIDATED.
  absl::StatusOr<internal::Result> Propose(Fiber& fiber, Piece& piece, MonoTime until) {
    Partitions& partitions = gateway_.partitions;
    internal::Part& part = *piece.command->mutable_part();
    CHECK(!base::AreCostlyChecksOn() || IsSamePart(part, piece.partition->range))
        << "a part has keys of another partition";
    part.set_epoch(piece.partition->epoch > 1 ? piece.partition->epoch : 0);
    part.set_allows_large_ranges(HasRanges(part) &&
                                 partitions.AllowsLargeRanges(fiber, *piece.partition));
    for (;;) {
      auto answer = partitions.Propose(fiber, *piece.partition, *piece.command, until);
      if (!answer.ok() || answer->code() != internal::Result::UNVALIDATED) return answer;
      const Stamp locked_at = answer->stamp();
      answer = ValidateReadRanges(fiber, partitions, *piece.partition, part, locked_at, until);
      if (!answer.ok() || answer->code() != internal::Result::DONE) return answer;
      part.set_validated_at(locked_at);
    }
  }

  // Follows the newest map. False: that cuts the transaction differently.
  bool Reroute(Piece& piece) {
    const internal::Part& part = piece.command->part();
    const absl::StatusOr<const Partition*> owner =
        gateway_.partitions.router().map()->Find(SettledAt(part));
    if (!owner.ok() || !IsSamePart(part, (*owner)->range)) return false;
    piece.partition = &rerouted_.emplace_back(**owner);
    return true;
  }

  // A part that met a lock or a transfer has written nothing, so it may be sent again under the
  // same id.
  absl::StatusOr<internal::Result> Send(Fiber& fiber, Piece& piece, MonoTime until) {
    const std::string waiter = pieces_.size() > 1 ? id_ : "";
    gateway_.concluder.OnWrite(*piece.partition);
    for (const MonoTime begun = fiber.now();;) {
      absl::StatusOr<internal::Result> answer = Propose(fiber, piece, until);
      RefuseOtherCut(piece.command->part().anchors(), answer);
      const auto code = answer.ok() ? answer->code() : internal::Result::MALFORMED;
      if (code == internal::Result::CONFLICT &&
          mutant::Enabled(mutant::kM454ConflictRepeatedBlindly)) {
        piece.command->mutable_part()->set_read_stamp(answer->stamp());
        continue;
      }
      if (code == internal::Result::LOCKED && refusal_.ok() &&
          gateway_.settler.AwaitUnlocked(fiber, *piece.partition, answer->other(), waiter, until)) {
        continue;
      }
      if (code == internal::Result::MOVED || code == internal::Result::FROZEN) {
        answer->set_code(internal::Result::MOVED);
        if (!gateway_.partitions.router().AwaitChange(fiber, begun, until)) {
          answer = StillMoving(*piece.partition);
        } else if (refusal_.ok() && Reroute(piece)) {
          continue;
        }
      }
      if (answer.ok() && !IsYes(answer)) refusal_.Update(RefusalOf(*piece.partition, *answer));
      if (!absl::IsDeadlineExceeded(answer.status())) refusal_.Update(answer.status());
      return answer;
    }
  }

  absl::StatusOr<Decision> SettleOthers(Fiber& fiber) {
    if (std::ranges::all_of(answers_, IsYes)) return Decide(answers_);
    bool has_vote = false;
    for (size_t i = 0; i < pieces_.size(); ++i) {
      if (silent_.empty() && !answers_[i].ok()) silent_ = pieces_[i].partition->Name();
      has_vote |= answers_[i].ok() && answers_[i]->code() == internal::Result::VOTED;
    }
    std::optional<Decision> aborted;
    // Another sending may have had other anchors. A written key tells the outcome of any of them.
    if (!request_.sent_once() && !has_vote) {
      for (const auto& answer : answers_) {
        if (IsYes(answer)) return Decide({answer});
      }
      auto decision = gateway_.settler.Settle(fiber, id_, request_.writes(0).key(), deadline_);
      if (!decision.ok() || decision->kind != Decision::Kind::kAborted || pieces_.size() == 1)
        return decision;
      // The other parts refuse it from now on too, and take no locks for it.
      aborted = *decision;
    }
    InParallel(fiber, pieces_.size(), [&](Fiber& own, size_t i) {
      if (IsYes(answers_[i])) return;
      const internal::Part& part = pieces_[i].command->part();
      Partition& asked = rerouted_.emplace_back(*pieces_[i].partition);
      pieces_[i].partition = &asked;
      answers_[i] = gateway_.settler.SettlePart(own, id_, SettledAt(part), deadline_, asked);
      RefuseOtherCut(part.anchors(), answers_[i]);
    });
    if (aborted) return *aborted;
    return Decide(answers_);
  }

  // The stamp, or why there is none.
  absl::StatusOr<Stamp> Conclude(Fiber& fiber) {
    // A refused part never votes, unless the same id may come again.
    const bool is_refused = !refusal_.ok() && request_.sent_once();
    const bool gives_up = mutant::Enabled(mutant::kM451SilenceTakenForAbort) &&
                          !std::ranges::all_of(answers_, IsYes) && request_.sent_once();
    const absl::StatusOr<Decision> decision =
        is_refused || gives_up ? Decision{Decision::Kind::kAborted} : SettleOthers(fiber);
    if (decision.ok() && pieces_.size() > 1) {
      std::vector<const Partition*> voters;
      for (size_t i = 0; i < pieces_.size(); ++i) {
        const bool may_have_voted = IsYes(answers_[i]) || !answers_[i].ok();
        if (decision->stamp != 0 || may_have_voted) voters.push_back(pieces_[i].partition);
      }
      gateway_.concluder.Add(id_, decision->stamp, voters,
                             std::ranges::all_of(answers_, IsYes) ? Concluder::Finish::kLazily
                                                                  : Concluder::Finish::kNever);
    }
    if (!decision.ok()) return Unknown(WithoutAssurance(decision.status()));
    if (decision->kind == Decision::Kind::kTooOld)
      return Unknown("its id is older than the history");
    if (decision->kind == Decision::Kind::kCommitted) return decision->stamp;
    gateway_.counts.conflicts += absl::IsAborted(refusal_) ? 1 : 0;
    return refusal_.ok() ? Unavailable(silent_ + " did not answer in time") : refusal_;
  }

  absl::Status Unknown(const std::string& why) const {
    ++gateway_.counts.unknown_outcomes;
    return absl::DeadlineExceededError("the outcome is unknown, ask for it by its id: " + why);
  }

  absl::Status TakeResults(v1::CommitResponse& response) {
    for (auto& answer : answers_) {
      for (v1::Row& row : *answer->mutable_rows()) {
        row.set_stamp(response.stamp());
        *response.add_results() = std::move(row);
      }
    }
    return absl::OkStatus();
  }

  // A vote that was found again does not carry them.
  absl::Status ReadResults(Fiber& fiber, v1::CommitResponse& response) {
    v1::ReadRequest read;
    read.set_read_stamp(response.stamp());
    for (const v1::Write& write : request_.writes()) {
      if (write.op() == v1::Write::ADD || write.op() == v1::Write::MAX) read.add_keys(write.key());
    }
    if (read.keys().empty()) return absl::OkStatus();
    v1::ReadResponse found;
    const absl::Status status = gateway_.reader.Read(fiber, read, kPageBytesMax, deadline_, found);
    if (!status.ok()) return Unknown(WithoutAssurance(status));
    response.mutable_results()->Swap(found.mutable_rows());
    return absl::OkStatus();
  }

  const Parts& gateway_;
  std::shared_ptr<const PartitionMap> map_;
  std::list<Partition> rerouted_;  // of pieces that have left `map_`
  const v1::CommitRequest& request_;
  const std::string& id_;
  const MonoTime deadline_;
  // Room for the messages of a small transaction, which would take a dozen allocations.
  alignas(std::max_align_t) std::array<char, 768> first_block_{};
  Arena arena_{first_block_.data(), first_block_.size()};
  std::vector<Piece> pieces_;  // in key order
  std::vector<absl::StatusOr<internal::Result>> answers_;
  absl::Status refusal_;  // of the first part that has certainly not voted
  std::string silent_;    // the name of the first partition that gave no answer
};

absl::Status Committer::Commit(Fiber& fiber, v1::CommitRequest request, MonoTime deadline,
                               v1::CommitResponse& response) {
  RETURN_IF_ERROR(CheckCommit(request));
  Partitions& partitions = parts_.partitions;
  RETURN_IF_ERROR(partitions.Map(fiber, deadline).status());
  if (request.read_stamp() != 0) {
    RETURN_IF_ERROR(
        partitions.CheckIsOfHistory(fiber, request.read_stamp(), "the read stamp", deadline));
  }
  if (request.writes().empty()) {
    // All its reads were at one stamp, which is its place in the order.
    response.set_stamp(request.read_stamp());
    return absl::OkStatus();
  }
  if (!request.transaction_id().empty()) {
    RETURN_IF_ERROR(partitions.CheckIsPast(fiber, StampOfId(request.transaction_id()),
                                           "the transaction id's stamp", deadline));
    return Attempt(parts_, request, deadline).Run(fiber, response);
  }
  ASSIGN_OR_RETURN(const Stamp begun, partitions.Recent(fiber, deadline));
  request.set_sent_once(true);
  const MonoTime retry_until = fiber.now() + (deadline - fiber.now()) / 2;
  for (Duration pause = kFirstRetryPause;; pause = std::min(2 * pause, kLastRetryPause)) {
    // With the same stamp it becomes the oldest in the end, and others give way to it.
    request.set_transaction_id(MakeId(begun, parts_.random.Draw("ranges.id")));
    absl::Status status = Attempt(parts_, request, deadline).Run(fiber, response);
    // Only the client can make its reads again.
    if (!absl::IsAborted(status) || HasReads(request) || fiber.now() >= retry_until) return status;
    fiber.SleepFor(Nanoseconds(static_cast<int64_t>(
        parts_.random.Below("ranges.retry", static_cast<uint64_t>(pause.count())))));
  }
}

}  // namespace lockstep::ranges
