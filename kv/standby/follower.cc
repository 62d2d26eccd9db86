#include "kv/standby/follower.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "kv/standby/snapshot_load.h"
#include "kv/state/standby/etcd_copy.h"
#include "kv/state/standby/standby_phases.h"

namespace lockstep::kv {
namespace {

constexpr Duration kStandbyNotePause = Seconds(1);
constexpr Duration kFencedWatchPatience = Seconds(2);
constexpr Duration kEtcdProbePause = Seconds(3);
constexpr Duration kSwitchRequestPause = Milliseconds(50);
// Costly questions are repeated after so many times their duration, or else after their pause.
constexpr int64_t kStandbyRestFactor = 20;
// etcd pauses its writes for a part of its hash.
constexpr int64_t kEtcdHashRestFactor = 100;
constexpr Duration kHashPauseMin = Seconds(10);
constexpr int kHashAttemptsMax = 3;
constexpr Duration kLeasePauseMin = Seconds(2);
constexpr Duration kUsersPauseMin = Seconds(10);

MonoTime NextTurn(Fiber& fiber, MonoTime began, Duration pause_min) {
  return fiber.now() + std::max(pause_min, kStandbyRestFactor * (fiber.now() - began));
}

}  // namespace

absl::Status EtcdFollower::Run(Fiber& fiber) {
  RETURN_IF_ERROR(CheckFences(fiber));
  if (state().phase() == StandbyState::STOPPED)
    return {static_cast<absl::StatusCode>(state().problem_code()), state().problem()};
  if (state().phase() == StandbyState::LOADING) {
    memory_.has_begun_load = true;
    RETURN_IF_ERROR(LoadKeyspace(fiber, etcd_, group_, environment_.disk));
    environment_.trace.Emit(runtime::TraceLevel::kInfo, "standby.loaded",
                            {{"revision", state().revision()}});
  }
  absl::Status ended = Follow(fiber);
  if (!absl::IsDataLoss(ended) && !absl::IsOutOfRange(ended)) return ended;
  // Loading again would erase what may be the only good copy.
  StandbyStep step;
  step.mutable_stop()->set_code(static_cast<int>(ended.code()));
  step.mutable_stop()->set_text(absl::StrCat(
      ended.message(), ". The standby keeps revision ", state().revision(),
      "; its hash was last equal at revision ", state().verified_revision(),
      ". If etcd has lost writes, save this copy with `lockstep snapshot save`. To follow etcd "
      "again, start all members with empty data directories. To serve this copy, "
      "stop etcd and run `lockstep standby promote --force`"));
  RETURN_IF_ERROR(group_.Propose(fiber, step));
  return {ended.code(), step.stop().text()};
}

void EtcdFollower::NoteAnswers(Fiber& fiber) {
  for (StandbyStep step;; fiber.SleepFor(kEtcdProbePause)) {
    step.mutable_note();
    if (etcd_.ReadHeader(fiber).ok()) group_.Propose(fiber, step).IgnoreError();
  }
}

absl::Status EtcdFollower::CheckIsWatchable(Fiber& fiber, int64_t compacted) {
  ASSIGN_OR_RETURN(RevisionReader reader, OpenReader(fiber, compacted));
  const auto versions = reader.Next(fiber, fiber.now() + WatchPatience());
  if (versions.ok() ? !versions->empty() : !absl::IsNotFound(versions.status()))
    return versions.status();
  return absl::OutOfRangeError(
      absl::StrCat("etcd has compacted the deletions of revision ", compacted));
}

absl::StatusOr<RevisionReader> EtcdFollower::ResumeWatch(Fiber& fiber) {
  const int64_t last = state().revision();
  ASSIGN_OR_RETURN(const int64_t compacted, etcd_.ReadCompaction(fiber, state().compacted()));
  // Sending that revision again would only cost etcd.
  const RevisionLimit& limit = memory_.revision_limit;
  if (limit.exceeded_by == last + 1 && compacted <= last + 1) return limit.Refusal();
  // At the compacted revision, etcd may leave out deletions.
  if (compacted == last + 1) RETURN_IF_ERROR(CheckIsWatchable(fiber, compacted));
  if (last <= std::max(compacted, kFirstRevision)) return OpenReader(fiber, last + 1);
  // A restored etcd may have passed the standby's revision again, so the watch repeats that.
  if (limit.exceeded_by != last) {
    ASSIGN_OR_RETURN(RevisionReader reader, OpenReader(fiber, last));
    const absl::StatusOr<bool> is_same = HasSameRevisions(fiber, reader, last, last);
    if (is_same.value_or(false)) return reader;
    if (!absl::IsResourceExhausted(is_same.status())) RETURN_IF_ERROR(is_same.status());
  }
  // The hashes decide, because one watch may be wrong, or the revision is too large for it.
  RETURN_IF_ERROR(VerifyHashes(fiber, last).status());
  if (limit.exceeded_by == last) return OpenReader(fiber, last + 1);
  return absl::UnavailableError(absl::StrCat("etcd: its watch has garbled revision ", last));
}

absl::Status EtcdFollower::Follow(Fiber& fiber) {
  fiber::Scope probe(fiber.scheduler());
  probe.Spawn("standby.probe", [this](Fiber& own) { NoteAnswers(own); });
  RETURN_IF_ERROR(ReadSourceRevision(fiber).status());
  // A restored etcd has the same cluster id, and may have passed the standby's revision again.
  if (state().compacted() > kFirstRevision) {
    ASSIGN_OR_RETURN(const bool has_compaction, etcd_.IsCompacted(fiber, state().compacted() - 1));
    if (!has_compaction) {
      return absl::DataLossError(absl::StrCat("etcd lacks its compaction at revision ",
                                              state().compacted(), ", so it was restored"));
    }
  }
  ASSIGN_OR_RETURN(RevisionReader reader, ResumeWatch(fiber));
  absl::Status ended;
  fiber::Event has_ended;
  fiber::Scope scope(fiber.scheduler());
  const auto spawn = [&](const char* name, auto work) {
    scope.Spawn(name, [&, work](Fiber& own) {
      const absl::Status status = work(own);
      if (!has_ended.is_set()) ended = status;
      has_ended.Set();
    });
  };
  spawn("standby.copy", [&](Fiber& own) { return CopyChanges(own, reader); });
  spawn("standby.compare", [this](Fiber& own) { return CompareForever(own); });
  spawn("standby.supervise", [this](Fiber& own) { return Supervise(own); });
  while (!has_ended.Wait(fiber, fiber.now() + kStandbyNotePause)) {
    if (fenced_at_ && fiber.now() > *fenced_at_ + kFencedTimeMax)
      return absl::UnavailableError("etcd was fenced for too long");
  }
  return ended;
}

absl::StatusOr<int64_t> EtcdFollower::ReadSourceRevision(Fiber& fiber) {
  const int64_t copied = state().revision();
  ASSIGN_OR_RETURN(const etcdserverpb::ResponseHeader header, etcd_.ReadHeader(fiber));
  if (header.cluster_id() != state().source_cluster()) {
    return absl::FailedPreconditionError(
        absl::StrCat("--standby-of names the etcd cluster ", absl::Hex(header.cluster_id()),
                     ", but the standby is a copy of ", absl::Hex(state().source_cluster())));
  }
  if (header.revision() >= copied) return header.revision();
  return absl::DataLossError(absl::StrCat("etcd has gone back to revision ", header.revision(),
                                          ", so it was restored or emptied"));
}

Duration EtcdFollower::WatchPatience() const {
  return fenced_at_ ? kFencedWatchPatience : etcd_.watch_patience();
}

absl::Status EtcdFollower::AwaitRevision(Fiber& fiber, int64_t revision) {
  while (state().revision() < revision) {
    const int64_t next = state().revision() + 1;
    if (!group_.AwaitRevision(fiber, next, fiber.now() + WatchPatience()))
      return absl::UnavailableError(absl::StrCat("etcd: its watch does not send revision ", next));
  }
  return absl::OkStatus();
}

// ---- Keys

absl::StatusOr<RevisionReader> EtcdFollower::OpenReader(Fiber& fiber, int64_t first) {
  ASSIGN_OR_RETURN(EtcdSource::Stream watch, etcd_.OpenWatch(fiber, first));
  return RevisionReader(std::move(watch), etcd_.uses_fragments(), state().source_cluster(), first,
                        memory_.revision_limit);
}

absl::Status EtcdFollower::CopyChanges(Fiber& fiber, RevisionReader& reader) {
  for (;;) {
    StandbyStep step;
    StandbyStep::Versions& batch = *step.mutable_versions();
    std::set<int64_t> leases;
    for (size_t bytes = 0; bytes < kStandbyStepBytes();) {
      auto next = reader.Next(fiber, bytes == 0 ? kNoDeadline : fiber.now());
      // The revisions before one that is too large still go in, and the next round fails.
      if (bytes > 0 && absl::IsResourceExhausted(next.status())) break;
      ASSIGN_OR_RETURN(std::vector<StandbyVersion> versions, std::move(next));
      if (versions.empty()) break;
      for (StandbyVersion& version : versions) {
        bytes += version.ByteSizeLong();
        if (version.kv().lease() != 0) leases.insert(version.kv().lease());
        *batch.add_versions() = std::move(version);
      }
    }
    ASSIGN_OR_RETURN(const LeaseTtlMap ttls,
                     TtlsOf(fiber, std::vector(leases.begin(), leases.end())));
    *batch.mutable_leases() = EncodeStandbyLeases(ttls);
    are_leases_changed_ |= !leases.empty();
    RETURN_IF_ERROR(group_.Propose(fiber, std::move(step)));
  }
}

absl::StatusOr<bool> EtcdFollower::HasSameRevisions(Fiber& fiber, RevisionReader& reader,
                                                    int64_t first, int64_t last) {
  base::Crc32c digest;
  for (int64_t revision = first; revision <= last; ++revision) {
    const auto versions = reader.Next(fiber, fiber.now() + WatchPatience());
    // The standby has these revisions, so their compaction does not stop it.
    if (absl::IsOutOfRange(versions.status()))
      return absl::UnavailableError("etcd: it has compacted revisions that were to be compared");
    RETURN_IF_ERROR(versions.status());
    if (versions->empty()) {
      return absl::UnavailableError(
          absl::StrCat("etcd: a watch does not send revision ", revision));
    }
    for (const StandbyVersion& version : *versions) AddToDigest(version, digest);
  }
  internal::StandbyDigestRequest request;
  request.set_first(first);
  request.set_last(last);
  ASSIGN_OR_RETURN(const std::string own,
                   group_.Query(fiber, CommandKind::kStandbyDigest, request));
  return base::ReadBigEndian(own) == digest.value();
}

// ---- Compactions and hashes. They share a fiber, because a compaction changes the hash.

absl::Status EtcdFollower::CompareForever(Fiber& fiber) {
  for (;; wants_hashes_.Wait(fiber, fiber.now() + kStandbyNotePause)) {
    ASSIGN_OR_RETURN(const int64_t compacted, etcd_.ReadCompaction(fiber, state().compacted()));
    RETURN_IF_ERROR(CopyCompaction(fiber, compacted));
    if (fiber.now() < memory_.hashes_due && !wants_hashes_.is_set()) continue;
    const MonoTime began = fiber.now();
    memory_.are_hashes_open = true;
    memory_.hashes_due = began + kHashPauseMin;
    ASSIGN_OR_RETURN(int64_t verified, VerifyHashes(fiber, /*revision=*/0));
    if (state().compacted() > state().verified_revision()) {
      ASSIGN_OR_RETURN(const int64_t oldest, VerifyOldestRevision(fiber));
      verified = std::max(verified, oldest);
    }
    verified_ = verified;
    StandbyStep step;
    step.mutable_note()->set_verified_revision(verified_);
    RETURN_IF_ERROR(group_.Propose(fiber, step));
    memory_.are_hashes_open = false;
    wants_hashes_.Reset();
    has_new_hashes_.Set();
    memory_.hashes_due =
        NextTurn(fiber, began, std::max(kHashPauseMin, kEtcdHashRestFactor * etcd_hash_time_));
  }
}

absl::Status EtcdFollower::CopyCompaction(Fiber& fiber, int64_t compacted) {
  if (compacted <= std::max<int64_t>(state().compacted(), 0)) return absl::OkStatus();
  RETURN_IF_ERROR(AwaitRevision(fiber, compacted));
  StandbyStep step;
  step.set_compact(compacted);
  return group_.Propose(fiber, step);
}

absl::StatusOr<int64_t> EtcdFollower::VerifyHashes(Fiber& fiber, int64_t revision) {
  // etcd's hash can be wrong while it compacts, so one difference proves nothing.
  for (int attempt = 1;; ++attempt, fiber.SleepFor(kStandbyNotePause)) {
    const MonoTime asked = fiber.now();
    ASSIGN_OR_RETURN(const etcdserverpb::HashKVResponse theirs, etcd_.ReadHash(fiber, revision));
    etcd_hash_time_ = fiber.now() - asked;
    const int64_t hashed = revision > 0 ? revision : theirs.header().revision();
    RETURN_IF_ERROR(AwaitRevision(fiber, hashed));
    RETURN_IF_ERROR(CopyCompaction(fiber, theirs.compact_revision()));
    if (theirs.compact_revision() < state().compacted())
      return absl::NotFoundError("etcd: its hash is from before its last compaction");
    internal::StandbyDigestRequest request;
    request.set_last(hashed);
    request.set_is_etcds_hash(true);
    etcdserverpb::HashKVResponse own;
    // etcd 3.5 overlooks a key that the hashed revision has deleted and put again. If it sees no
    // other key, it hashes more versions. Equal hashes of either kind prove equal data.
    for (const bool keeps_compacted : {false, true}) {
      request.set_keeps_compacted(keeps_compacted);
      ASSIGN_OR_RETURN(const std::string bytes,
                       group_.Query(fiber, CommandKind::kStandbyDigest, request));
      etcdserverpb::HashKVResponse one;
      CHECK(one.ParseFromString(bytes));
      if (one.hash() == theirs.hash()) return hashed;
      if (!keeps_compacted) own = one;
    }
    if (attempt < kHashAttemptsMax) continue;
    return absl::DataLossError(absl::StrCat(
        "the hashes differ at revision ", hashed, ": etcd's member ",
        absl::Hex(theirs.header().member_id()), " has ", theirs.hash(), ", and the standby ",
        own.hash(), ". etcd was restored, its members differ, or its watch has lost a change"));
  }
}

absl::StatusOr<int64_t> EtcdFollower::VerifyOldestRevision(Fiber& fiber) {
  ASSIGN_OR_RETURN(const int64_t compacted, etcd_.ReadCompaction(fiber, state().compacted()));
  absl::StatusOr<int64_t> verified = VerifyHashes(fiber, compacted);
  if (!absl::IsNotFound(verified.status())) return verified;
  // At the compacted revision, etcd 3.4 refuses, and 3.5 repeats a hash from before the compaction.
  ASSIGN_OR_RETURN(const int64_t newest, ReadSourceRevision(fiber));
  return VerifyHashes(fiber, newest > compacted ? compacted + 1 : 0);
}

// ---- Leases and users

absl::StatusOr<LeaseTtlMap> EtcdFollower::TtlsOf(Fiber& fiber, std::span<const int64_t> ids) {
  LeaseTtlMap ttls;
  std::vector<int64_t> unknown;
  for (const int64_t id : ids) {
    if (const auto known = ttls_.find(id); known != ttls_.end()) {
      ttls.insert(*known);
    } else {
      unknown.push_back(id);
    }
  }
  ASSIGN_OR_RETURN(LeaseTtlMap asked, etcd_.ReadTtls(fiber, unknown));
  ttls_.insert(asked.begin(), asked.end());
  are_leases_changed_ |= !asked.empty();
  ttls.merge(asked);
  return ttls;
}

absl::Status EtcdFollower::CopyLeases(Fiber& fiber) {
  ASSIGN_OR_RETURN(const std::vector<int64_t> ids, etcd_.ListLeases(fiber));
  ASSIGN_OR_RETURN(const LeaseTtlMap ttls, TtlsOf(fiber, ids));
  // A lease that has ended stays in the standby until it has the deletions of its keys.
  const bool has_ended = ttls_.size() != ttls.size();
  if (!has_ended && !are_leases_changed_) return absl::OkStatus();
  ttls_ = ttls;
  are_leases_changed_ = has_ended;
  StandbyStep step;
  *step.mutable_leases() = EncodeStandbyLeases(ttls);
  return group_.Propose(fiber, std::move(step));
}

absl::Status EtcdFollower::CopyUsers(Fiber& fiber, bool is_final) {
  ASSIGN_OR_RETURN(const auto status, etcd_.ReadAuthStatus(fiber));
  const auto is_same = [&] {
    return status->enabled() == state().is_auth_enabled() &&
           status->authrevision() == state().auth_revision();
  };
  if (status && is_same()) {
    memory_.are_users_open = false;
    return absl::OkStatus();
  }
  if (!is_final && fiber.now() < memory_.users_due) return absl::OkStatus();
  const MonoTime began = fiber.now();
  memory_.are_users_open = true;
  memory_.users_due = began + kUsersPauseMin;
  // etcd 3.4 has no sign of a changed password, so only a snapshot tells.
  bool may_differ = status.has_value() || state().has_users_or_roles();
  if (!may_differ) {
    ASSIGN_OR_RETURN(may_differ, etcd_.HasUsersOrRoles(fiber));
  }
  if (may_differ) RETURN_IF_ERROR(LoadUsers(fiber, etcd_, group_, environment_.disk));
  memory_.are_users_open = false;
  memory_.users_due = NextTurn(fiber, began, status ? Duration(0) : kUsersPauseMin);
  return absl::OkStatus();
}

absl::Status EtcdFollower::Supervise(Fiber& fiber) {
  for (MonoTime leases_due = fiber.now();;) {
    const MonoTime asked = fiber.now();
    ASSIGN_OR_RETURN(const int64_t revision, ReadSourceRevision(fiber));
    RETURN_IF_ERROR(AwaitRevision(fiber, revision));
    StandbyStep step;
    step.mutable_note()->set_lag_ms(1 + (fiber.now() - asked) / Milliseconds(1));
    RETURN_IF_ERROR(group_.Propose(fiber, step));
    if (const MonoTime began = fiber.now(); began >= leases_due) {
      RETURN_IF_ERROR(CopyLeases(fiber));
      RETURN_IF_ERROR(CheckFences(fiber));
      leases_due = NextTurn(fiber, began, kLeasePauseMin);
      RETURN_IF_ERROR(CopyUsers(fiber, /*is_final=*/false));
    }
    if (state().problem_code() != 0 && !memory_.are_hashes_open && !memory_.are_users_open) {
      step.mutable_note()->Clear();
      step.mutable_note()->set_ends_problem(true);
      RETURN_IF_ERROR(group_.Propose(fiber, step));
    }
    for (const MonoTime end = fiber.now() + kStandbyNotePause; fiber.now() < end;
         fiber.SleepFor(kSwitchRequestPause)) {
      ASSIGN_OR_RETURN(const StandbyState now, group_.ReadState(fiber));
      if (now.phase() == StandbyState::SWITCHING) return Switch(fiber);
    }
  }
}

}  // namespace lockstep::kv
