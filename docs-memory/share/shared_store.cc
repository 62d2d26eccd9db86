#include "docs-memory/share/shared_store.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/share/handshake.h"
#include "docs-memory/share/host.h"
#include "docs-memory/share/host_link.h"
#include "docs-memory/share/mutants.h"
#include "docs-memory/share/remote_view.h"
#include "docs-memory/share/session.h"
#include "docs-memory/store/read_only_store.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs::share {
namespace {

constexpr Duration kJoinPauseMin = Milliseconds(1);
constexpr Duration kJoinPauseMax = Milliseconds(16);
constexpr Duration kLiveSyncPause = Seconds(1);
constexpr int kProbesBeforeGivingUp = 10;

// A host that is starting or ending does not answer: E_STORE_IN_USE makes the guest try again.
absl::Status AsBusy(const absl::Status& status) {
  if (!absl::IsUnavailable(status) && !absl::IsCancelled(status) &&
      !absl::IsDeadlineExceeded(status))
    return status;
  return Error(
      ErrorCode::kStoreInUse, "", "",
      absl::StrCat("another process has the store open and does not answer (", status.message(),
                   "): wait for its rekey or doctor, or resume or end it if it is stopped"));
}

absl::Status OutcomeUnknown(const absl::Status& cause) {
  return Error(
      ErrorCode::kOutcomeUnknown, "", "",
      absl::StrCat("the write was sent, and is applied once or not at all: ", cause.message()));
}

}  // namespace

SharedStore::SharedStore(runtime::Environment& environment, Directory& directory,
                         ShareOptions options)
    : environment_(environment),
      directory_(directory),
      options_(std::move(options)),
      sender_(environment.random.Draw("share.sender")),
      joining_(environment.scheduler) {}

SharedStore::~SharedStore() {
  giving_up_.reset();
  live_sync_.reset();
  joining_.Cancel();
  if (store_ == nullptr) return;
  host_.reset();
  store_.reset();
  rows_.reset();
  directory_.Unlock();
}

bool SharedStore::is_joined() const {
  return store_ != nullptr || (link_ != nullptr && !link_->is_lost());
}

// One fiber joins for all callers, so that a caller may be unwound while the store recovers.
absl::Status SharedStore::Join(Fiber& fiber) {
  while (!is_joined()) {
    if (has_given_up_) return join_status_;
    if (joining_.size() == 0) {
      joining_.Spawn("share.join", [this](Fiber& joining) {
        join_status_ = KeepJoining(joining);
        join_ended_.WakeAll();
      });
    }
    join_ended_.Wait(fiber);
    RETURN_IF_ERROR(join_status_);
  }
  return absl::OkStatus();
}

absl::Status SharedStore::KeepJoining(Fiber& fiber) {
  link_.reset();
  const MonoTime deadline = fiber.now() + options_.busy_timeout;
  for (Duration pause = kJoinPauseMin;; pause = std::min(2 * pause, kJoinPauseMax)) {
    // The last attempt begins after the deadline, since this process may have been stopped itself.
    const bool is_last = fiber.now() >= deadline;
    absl::Status joined =
        TryJoin(fiber, std::max(deadline, fiber.now() + options_.busy_timeout / 10));
    if (is_last || !Is(joined, ErrorCode::kStoreInUse)) return joined;
    fiber.SleepFor(pause);
  }
}

absl::Status SharedStore::TryJoin(Fiber& fiber, MonoTime deadline) {
  if (is_closed_) return Error(ErrorCode::kClosed, "", "", "the store was closed");
  ASSIGN_OR_RETURN(has_lock_, directory_.TryLock());
  if (!has_lock_) return BecomeGuest(fiber, deadline);
  const absl::Cleanup unlock = [this] {
    has_lock_ = store_ != nullptr && !directory_.is_read_only();
    if (!has_lock_) directory_.Unlock();
  };
  return directory_.is_read_only() ? OpenToRead(fiber) : BecomeHost(fiber);
}

// Afterwards the log is in memory and the files of the rows are open, so a writer that comes
// through another mount does no harm.
absl::Status SharedStore::OpenToRead(Fiber& fiber) {
  StoreOptions options = options_.store;
  ASSIGN_OR_RETURN(options.cipher, directory_.OpenKeys(fiber));
  ASSIGN_OR_RETURN(auto rows, directory_.OpenRows(fiber, options.cipher));
  ASSIGN_OR_RETURN(store_,
                   OpenReadOnlyStore(fiber, environment_, *rows, options, options_.observer));
  rows_ = std::move(rows);
  sync_ = std::make_unique<SyncService>(*store_);
  return absl::OkStatus();
}

absl::Status SharedStore::BecomeHost(Fiber& fiber) {
  StoreOptions options = options_.store;
  ASSIGN_OR_RETURN(options.cipher, directory_.OpenKeys(fiber));
  ASSIGN_OR_RETURN(auto rows, directory_.OpenRows(fiber, options.cipher));
  ASSIGN_OR_RETURN(auto store, Store::Open(fiber, environment_, *rows, options, options_.observer));
  // Until its first flush, a store that loses its log would look like a new one.
  if (store->state()->state.sequence == 0) RETURN_IF_ERROR(rows->Flush(fiber));
  store_ = std::move(store);
  rows_ = std::move(rows);
  sync_ = std::make_unique<SyncService>(*store_);
  auto listener = environment_.network.Listen(directory_.address());
  if (listener.ok()) {
    host_ = std::make_unique<Host>(*store_, *sync_, *std::move(listener),
                                   HostOptions{options.cipher, options_.process,
                                               options_.receipt_lifetime, options_.vectors()});
  } else {
    // Some file systems have no sockets. There the store works for one process at a time.
    environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.share.not_listening",
                            {{"error", std::string(listener.status().message())}});
  }
  return absl::OkStatus();
}

absl::Status SharedStore::BecomeGuest(Fiber& fiber, MonoTime deadline) {
  auto stream = environment_.network.Dial(fiber, directory_.address(), deadline);
  RETURN_IF_ERROR(AsBusy(stream.status()));
  auto channel = std::make_unique<Channel>(environment_.scheduler, *std::move(stream));
  const absl::StatusOr<Greeting> greeting = ReadGreeting(fiber, *channel, deadline);
  RETURN_IF_ERROR(AsBusy(greeting.status()));
  ASSIGN_OR_RETURN(const runtime::Cipher* const keys, directory_.OpenKeys(fiber));
  RETURN_IF_ERROR(
      AsBusy(AnswerGreeting(fiber, *channel, *greeting, environment_.random.Draw("share.nonce"),
                            keys, fiber.now() + options_.busy_timeout)));
  link_ = std::make_shared<HostLink>(environment_, options_, std::move(channel), greeting->process);
  return absl::OkStatus();
}

absl::StatusOr<std::string> SharedStore::Call(Fiber& fiber, const Request& request) {
  if (directory_.is_read_only() &&
      (std::holds_alternative<RunSync>(request) || std::holds_alternative<RunDecidedSync>(request)))
    return ReadOnlyFileSystem();
  RETURN_IF_ERROR(Join(fiber));
  if (store_ != nullptr) return Session(*store_, *sync_, nullptr).Answer(fiber, request);
  const std::shared_ptr<HostLink> link = link_;
  return link->Call(fiber, EncodeRequest(request));
}

absl::StatusOr<std::string> SharedStore::CallAnyHost(Fiber& fiber, const Request& request) {
  for (;;) {
    absl::StatusOr<std::string> reply = Call(fiber, request);
    if (!Is(reply.status(), ErrorCode::kHostChanged)) return reply;
  }
}

absl::StatusOr<ReadStateRef> SharedStore::Newest(Fiber& fiber) {
  for (;;) {
    RETURN_IF_ERROR(Join(fiber));
    if (store_ != nullptr) return store_->state();
    const std::shared_ptr<HostLink> link = link_;
    absl::StatusOr<ReadStateRef> state = link->Newest(fiber);
    if (!Is(state.status(), ErrorCode::kHostChanged)) return state;
  }
}

ReadStateRef SharedStore::LostState() {
  auto state = std::make_shared<ReadState>();
  state->view = std::make_shared<RemoteView>(environment_, options_, std::weak_ptr<HostLink>(), 0);
  state->catalog = std::make_shared<const Catalog>();
  return state;
}

absl::StatusOr<WriteResult> SharedStore::Write(Fiber& fiber, std::vector<Operation> operations,
                                               std::optional<BatchMode> batch,
                                               Durability durability) {
  if (is_closed_) return Error(ErrorCode::kReadOnly, "", "", "the store is being closed");
  if (directory_.is_read_only()) return ReadOnlyFileSystem();
  RETURN_IF_ERROR(Join(fiber));
  if (store_ != nullptr) {
    return batch ? store_->WriteBatch(fiber, std::move(operations), durability, *batch)
                 : store_->Write(fiber, std::move(operations[0]));
  }
  const WriteId id{sender_, TakeSlot(), ++last_write_, environment_.clock.Wall().ns / 1'000'000};
  const absl::Cleanup free_slot = [&] { busy_slots_.erase(id.slot); };
  return Forward(fiber, {.id = id,
                         .operations = std::move(operations),
                         .batch = batch,
                         .audit = options_.store.audit,
                         .rules = options_.store.rules,
                         .versions_max = options_.store.versions_max});
}

uint32_t SharedStore::TakeSlot() {
  // Planted bug M385: a receipt replaces that of another write in flight.
  if (mutant::Enabled(mutant::kM385OneReceiptSlot)) return 0;
  uint32_t slot = 0;
  while (!busy_slots_.insert(slot).second) ++slot;
  return slot;
}

absl::StatusOr<WriteResult> SharedStore::Forward(Fiber& fiber, ForwardedWrite unsent) {
  for (Operation& operation : unsent.operations) {
    if (operation.options.is_bookkeeping && operation.index.empty())
      operation.index = kBookkeepingMark;
  }
  Request request = ApplyWrite{std::move(unsent)};
  absl::StatusOr<std::string> reply = Call(fiber, request);
  if (Is(reply.status(), ErrorCode::kBatch)) return reply.status();  // too large to be sent
  if (Is(reply.status(), ErrorCode::kHostChanged)) {
    ForwardedWrite& write = std::get<ApplyWrite>(request).write;
    write.is_retry = true;
    // Planted bug M382: the next host takes it for another write.
    if (mutant::Enabled(mutant::kM382RetryRenumbered)) write.id.number = ++last_write_;
    reply = CallAnyHost(fiber, request);
  }
  if (!reply.ok()) return OutcomeUnknown(reply.status());
  return ReplyAs<WriteResult>(reply);
}

absl::Status SharedStore::StartSync(Fiber& fiber, const SyncTarget& target) {
  if (directory_.is_read_only()) return ReadOnlyFileSystem();
  RETURN_IF_ERROR(CheckSyncTarget(fiber, environment_, target));
  if (is_closed_) return Error(ErrorCode::kClosed, "", "", "the store was closed");
  live_sync_.emplace(environment_.scheduler);
  live_sync_->Spawn("share.sync", [this, target](Fiber& syncing) {
    for (;;) {
      const absl::Status failure = Ask(syncing, RunSync{target, true}).status();
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "docs.sync.failed",
                              {{"at", "store"}, {"error", std::string(failure.message())}});
      syncing.SleepFor(kLiveSyncPause);
    }
  });
  fiber.Yield();  // the request goes out before the caller's next one
  return absl::OkStatus();
}

bool SharedStore::StopSync() {
  const bool had_one = live_sync_.has_value();
  live_sync_.reset();
  return had_one;
}

bool SharedStore::has_guests() const { return host_ != nullptr && host_->has_guests(); }

bool SharedStore::HearsFromHost(Fiber& fiber, Duration wait) {
  const std::shared_ptr<HostLink> link = link_;
  if (link == nullptr) fiber.SleepFor(wait);
  return (link != nullptr && link->Probe(fiber, wait)) || link != link_ || has_lock_;
}

void SharedStore::GiveUpAfter(Duration timeout) {
  if (store_ != nullptr || giving_up_) return;
  giving_up_.emplace(environment_.scheduler);
  giving_up_->Spawn("share.give_up", [this, timeout](Fiber& fiber) {
    for (int silent = 0; silent < kProbesBeforeGivingUp;)
      silent = HearsFromHost(fiber, timeout / kProbesBeforeGivingUp) ? 0 : silent + 1;
    has_given_up_ = true;
    joining_.Cancel();
    join_status_ = Error(ErrorCode::kStoreInUse, "", "",
                         "the store was closed while the process that serves it did not answer");
    join_ended_.WakeAll();
    if (link_ != nullptr) link_->MarkLost();
  });
}

absl::Status SharedStore::Close(Fiber& fiber) {
  is_closed_ = true;
  StopSync();
  while (joining_.size() > 0) join_ended_.Wait(fiber);
  host_.reset();
  return store_ != nullptr ? store_->Close(fiber) : absl::OkStatus();
}

}  // namespace lockstep::docs::share
