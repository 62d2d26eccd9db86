#include "kv/migration/live_copy.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "absl/strings/str_cat.h"
#include "client/stream.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

constexpr Duration kSayPause = Seconds(2);
constexpr Duration kRewatchPause = Seconds(1);
constexpr Duration kLeaseListPause = Seconds(2);
constexpr int64_t kRevisionStep = 1'000'000'000;
constexpr int kLastComparisonsMax = 5;

// All keys of a cluster in their order.
class KeyReader final {
 public:
  // With the source's `history`, all keys are as of the revision at which the first were read.
  KeyReader(SteadyClient& client, SourceHistory* history) : client_(client), history_(history) {}

  // Null: there are no more. Valid until the next call.
  absl::StatusOr<mvccpb::KeyValue*> Next(Fiber& fiber) {
    if (at_ == page_.kvs_size()) {
      if (is_complete_) return nullptr;
      RETURN_IF_ERROR(ReadPage(fiber));
      if (page_.kvs_size() == 0) return nullptr;
    }
    return page_.mutable_kvs(at_++);
  }
  int64_t revision() const { return revision_; }
  uint64_t total() const { return total_; }

 private:
  absl::Status ReadPage(Fiber& fiber) {
    etcdserverpb::RangeRequest request;
    request.set_key(next_);
    request.set_range_end(std::string(1, '\0'));
    request.set_limit(limit_);
    if (history_ != nullptr) request.set_revision(revision_);
    RETURN_IF_ERROR(client_.Call(fiber, kRangeMethod, request, page_));
    if (history_ != nullptr) RETURN_IF_ERROR(history_->CheckHeader(page_.header()));
    if (history_ != nullptr && revision_ != 0) RETURN_IF_ERROR(history_->VerifyLaterPage(fiber));
    if (revision_ == 0) total_ = static_cast<uint64_t>(page_.count());
    if (revision_ == 0) revision_ = page_.header().revision();
    at_ = 0;
    is_complete_ = !page_.more();
    if (page_.kvs_size() > 0) next_ = page_.kvs().rbegin()->key() + '\0';
    // A page should have about half a mebibyte. (500 of the largest values that etcd takes still
    // fit into one answer.)
    const size_t bytes = page_.ByteSizeLong();
    if (bytes < size_t{256} * 1024) limit_ = std::min<int64_t>(limit_ * 2, 500);
    if (bytes > size_t{1024} * 1024) limit_ = std::max<int64_t>(limit_ / 2, 1);
    return absl::OkStatus();
  }

  SteadyClient& client_;
  SourceHistory* const history_;
  std::string next_ = std::string(1, '\0');
  int64_t revision_ = 0;
  uint64_t total_ = 0;
  int64_t limit_ = 64;
  etcdserverpb::RangeResponse page_;
  int at_ = 0;
  bool is_complete_ = false;
};

}  // namespace

void LiveCopy::SayNowAndThen(Fiber& fiber, const std::function<std::string()>& line) {
  if (fiber.now() - said_ < kSayPause) return;
  said_ = fiber.now();
  say_(line());
}

absl::StatusOr<LiveCopy::Size> LiveCopy::SizeOf(Fiber& fiber, SteadyClient& client) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  request.set_count_only(true);
  etcdserverpb::RangeResponse answer;
  RETURN_IF_ERROR(client.Call(fiber, kRangeMethod, request, answer));
  return Size{answer.header().cluster_id(), answer.header().revision(), answer.count()};
}

absl::StatusOr<int64_t> LiveCopy::CountTarget(Fiber& fiber) {
  ASSIGN_OR_RETURN(const Size before, SizeOf(fiber, source_));
  ASSIGN_OR_RETURN(const Size target, SizeOf(fiber, target_));
  ASSIGN_OR_RETURN(const Size behind, SizeOf(fiber, source_));
  // (Two clusters that were started with the same flags have the same id.)
  const bool is_same = target.cluster == before.cluster && before.revision <= target.revision &&
                       target.revision <= behind.revision;
  if (behind.revision <= 1 && target.keys > 0) {
    return absl::FailedPreconditionError(absl::StrCat(
        source_.name(), " is a new, empty cluster, so --replace would only erase the ", target.keys,
        " keys of ", target_.name(), ". Check both addresses, or delete those keys yourself"));
  }
  keys_.Begin(target.revision);
  if (!is_same) return target.keys;
  return absl::FailedPreconditionError(
      absl::StrCat(source_.name(), " and ", target_.name(),
                   " are the same cluster: every change would be copied again and again. "
                   "--endpoints has to name the new one"));
}

absl::StatusOr<int64_t> LiveCopy::AdvanceTarget(Fiber& fiber) {
  ASSIGN_OR_RETURN(const Size source, SizeOf(fiber, source_));
  if (source.revision > std::numeric_limits<int64_t>::max() / 4) {
    return absl::FailedPreconditionError(
        absl::StrCat(source_.name(), " is at revision ", source.revision,
                     ", which is too high to continue from: use lockstep snapshot restore"));
  }
  // At least half a step ahead, and rounded so that the next pass or run has nothing to rewrite.
  etcdserverpb::CompactionRequest request;
  request.set_revision(((source.revision + kRevisionStep / 2) / kRevisionStep + 1) * kRevisionStep);
  etcdserverpb::CompactionResponse answer;
  const absl::Status advanced =
      target_.Call(fiber, "/lockstep.kv.Revisions/Advance", request, answer);
  if (advanced.ok()) return request.revision();
  if (!absl::IsUnimplemented(advanced)) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot raise the revision above the source's: ", advanced.message()));
  }
  say_(absl::StrCat("warning: ", target_.name(),
                    " is etcd or an older Lockstep and cannot continue the source's revisions. "
                    "Restart all clients when they move, or their watches will miss events"));
  return 0;
}

absl::StatusOr<LiveCopy::Compared> LiveCopy::MakeEqual(Fiber& fiber) {
  KeyReader wanted(source_, &history_);
  KeyReader found(target_, nullptr);
  WriteBatch batch(target_, keys_);
  Compared compared;
  keys_.ForgetDeferredPuts();
  ASSIGN_OR_RETURN(mvccpb::KeyValue * want, wanted.Next(fiber));
  RETURN_IF_ERROR(history_.Verify(fiber, !keys_.empty()));
  ASSIGN_OR_RETURN(const int64_t floor, AdvanceTarget(fiber));
  ASSIGN_OR_RETURN(mvccpb::KeyValue * have, found.Next(fiber));
  while (want != nullptr || have != nullptr) {
    const int order = want == nullptr ? 1 : have == nullptr ? -1 : want->key().compare(have->key());
    if (order <= 0) {
      ++compared.keys;
      history_.NoteVersion(*want, wanted.revision());
    }
    ASSIGN_OR_RETURN(const bool is_own, order < 0 ? keys_.Observe(fiber, want->key(), nullptr)
                                                  : keys_.Observe(fiber, have->key(), have));
    if (is_own && order > 0) {
      ASSIGN_OR_RETURN(const bool may_delete, keys_.MayWrite(fiber, have->key(), /*is_put=*/false));
      if (may_delete) batch.Delete(have->key());
      ++(may_delete ? compared.deleted : compared.orphaned);
    } else if (is_own) {
      ASSIGN_OR_RETURN(const int64_t lease, leases_.Ensure(fiber, want->lease()));
      if (order < 0 || want->value() != have->value() || lease != have->lease() ||
          have->mod_revision() <= floor) {
        batch.Put(want->key(), std::move(*want->mutable_value()), lease);
        ++compared.put;
      }
    }
    if (order <= 0) {
      ASSIGN_OR_RETURN(want, wanted.Next(fiber));
    }
    if (order >= 0) {
      ASSIGN_OR_RETURN(have, found.Next(fiber));
    }
    const bool is_lease_due = leases_.IsDue(fiber.now());
    if (batch.is_full() || is_lease_due) RETURN_IF_ERROR(batch.Flush(fiber));
    if (is_lease_due) RETURN_IF_ERROR(leases_.Renew(fiber));
    if (show_) {
      show_(compared.keys, wanted.total());
    } else {
      SayNowAndThen(fiber, [&] { return absl::StrCat("copied ", compared.keys, " keys"); });
    }
  }
  RETURN_IF_ERROR(batch.Flush(fiber));
  compared.revision = wanted.revision();
  return compared;
}

// As one batch: of several revisions the last state counts. (A revision is not split.)
absl::Status LiveCopy::Apply(Fiber& fiber, const etcdserverpb::WatchResponse& changes) {
  WriteBatch batch(target_, keys_);
  int64_t revision = 0;
  for (const mvccpb::Event& event : changes.events()) {
    const mvccpb::KeyValue& kv = event.kv();
    if (kv.mod_revision() != revision && batch.is_full()) RETURN_IF_ERROR(batch.Flush(fiber));
    revision = kv.mod_revision();
    history_.NoteEvent(kv, event.type() == mvccpb::Event::DELETE);
    if (event.type() == mvccpb::Event::DELETE) {
      batch.Delete(kv.key());
    } else {
      ASSIGN_OR_RETURN(const int64_t lease, leases_.Ensure(fiber, kv.lease()));
      batch.Put(kv.key(), kv.value(), lease);
    }
    ++changes_;
  }
  return batch.Flush(fiber);
}

absl::Status LiveCopy::Follow(Fiber& fiber, fiber::Event& stopped, int64_t& revision) {
  client::Stream stream(source_.connection(), "/etcdserverpb.Watch/Watch");
  RETURN_IF_ERROR(source_.Named(stream.Open(fiber, fiber.now() + SteadyClient::kAnswerTimeout)));
  etcdserverpb::WatchRequest request;
  etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(1, '\0'));
  create.set_range_end(std::string(1, '\0'));
  create.set_start_revision(revision + 1);
  stream.Write(fiber, request.SerializeAsString());
  MonoTime listed = fiber.now();
  while (!stopped.is_set()) {
    std::string message;
    const bool has_message = stream.Read(fiber, message, fiber.now() + Milliseconds(500));
    if (!has_message && stream.has_ended()) return source_.Named(stream.Close());
    etcdserverpb::WatchResponse changes;
    if (has_message && !changes.ParseFromString(message)) {
      return absl::DataLossError("the watch is malformed");
    }
    // From here on the stream is bound to one process.
    if (changes.created()) RETURN_IF_ERROR(history_.Verify(fiber, !keys_.empty()));
    if (changes.compact_revision() > 0) return absl::OutOfRangeError("compacted");
    if (changes.canceled()) {
      return absl::FailedPreconditionError(
          absl::StrCat(source_.name(), ": the watch was cancelled: ", changes.cancel_reason()));
    }
    RETURN_IF_ERROR(Apply(fiber, changes));
    if (changes.events_size() > 0) revision = changes.events().rbegin()->kv().mod_revision();
    if (leases_.IsDue(fiber.now())) RETURN_IF_ERROR(leases_.Renew(fiber));
    RETURN_IF_ERROR(compactions_.NoteCopied(fiber, revision, message.size()));
    // No event tells of a lease without keys.
    if (fiber.now() - listed >= kLeaseListPause) {
      RETURN_IF_ERROR(leases_.EnsureAll(fiber));
      listed = fiber.now();
    }
    SayNowAndThen(fiber, [&] {
      return absl::StrCat("following: revision ", revision, ", ", changes_, " changes");
    });
  }
  return absl::OkStatus();
}

absl::Status LiveCopy::AwaitDeferredPuts(Fiber& fiber) {
  for (;;) {
    ASSIGN_OR_RETURN(const bool is_deferred, keys_.IsPutDeferred(fiber));
    if (!is_deferred) return absl::OkStatus();
    if (leases_.IsDue(fiber.now())) RETURN_IF_ERROR(leases_.Renew(fiber));
    fiber.SleepFor(Milliseconds(250));
  }
}

void LiveCopy::NoteLostLease() {
  leases_.Forget();
  say_("a lease ended in the target before it was renewed: once more");
}

absl::Status LiveCopy::Run(Fiber& fiber, fiber::Event& stopped) {
  if (!keys_.has_begun()) RETURN_IF_ERROR(CountTarget(fiber).status());
  for (int last_comparisons = 0;;) {
    const uint64_t failed_renewals = leases_.failed_renewals();
    const absl::StatusOr<Compared> copied = MakeEqual(fiber);
    if (absl::IsOutOfRange(copied.status())) {
      say_("the source was compacted while it was read: once more");
      continue;
    }
    if (LeaseCopy::IsLost(copied.status())) {
      NoteLostLease();
      continue;
    }
    RETURN_IF_ERROR(copied.status());
    const bool is_last = stopped.is_set() && copied->put + copied->deleted == 0;
    RETURN_IF_ERROR(leases_.EnsureAll(fiber));
    if (is_last) {
      RETURN_IF_ERROR(leases_.Renew(fiber, /*is_last=*/true));
      // Keys that were equal may have expired since.
      if (leases_.failed_renewals() != failed_renewals) {
        if (++last_comparisons < kLastComparisonsMax) continue;
        return absl::UnavailableError(
            absl::StrCat("cannot keep the leases alive in ", target_.name(),
                         ", so keys may be missing. Run `lockstep doctor` there, then import again "
                         "with --replace"));
      }
      if (copied->orphaned > 0) {
        say_(absl::StrCat(copied->orphaned,
                          " key(s) have expired in the source. The target keeps them until their "
                          "leases expire there, because their holders may have moved"));
      }
      absl::Status foreign = keys_.CheckNoneIsForeign();
      absl::Status ttls = leases_.CheckTtls(fiber);
      if (!foreign.ok() && !ttls.ok()) say_(absl::StrCat("warning: ", ttls.message()));
      if (!foreign.ok()) return foreign;
      if (!ttls.ok()) return ttls;
      say_(
          absl::StrCat("all ", copied->keys, " keys are equal, as of revision ", copied->revision));
      return absl::OkStatus();
    }
    say_(absl::StrCat("copied ", copied->keys, " keys as of revision ", copied->revision, " (",
                      copied->put, " written, ", copied->deleted, " deleted)"));
    if (stopped.is_set()) RETURN_IF_ERROR(AwaitDeferredPuts(fiber));
    int64_t revision = copied->revision;
    for (;;) {
      absl::Status followed = Follow(fiber, stopped, revision);
      if (followed.ok() || absl::IsOutOfRange(followed)) break;
      if (LeaseCopy::IsLost(followed)) {
        NoteLostLease();
        break;
      }
      if (!absl::IsUnavailable(followed)) return followed;
      say_(absl::StrCat(followed.message(), ": once more"));
      stopped.Wait(fiber, fiber.now() + kRewatchPause);
      if (stopped.is_set()) break;
    }
  }
}

}  // namespace lockstep::kv
