// A client of the Watch service, and its oracle.
#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/api/errors.h"
#include "workloads/cluster/mixed/message_text.h"
#include "workloads/cluster/mixed/operations.h"

namespace lockstep::mixed {
namespace {

constexpr char kWatchMethod[] = "/etcdserverpb.Watch/Watch";
// How long a node of a healed cluster may keep a watcher waiting.
constexpr Duration kHealedTimeout = Seconds(10);

std::string ShowWrongEvents(const std::vector<mvccpb::Event>& found,
                            const std::vector<mvccpb::Event>& due, bool with_previous) {
  const auto answer = [&](const std::vector<mvccpb::Event>& events) {
    pb::WatchResponse response;
    for (const mvccpb::Event& event : events) {
      mvccpb::Event& shown = *response.add_events() = event;
      if (!with_previous) shown.clear_prev_kv();
    }
    return Ok(response);
  };
  return ShowWrongAnswer(kWatchMethod, answer(found), answer(due));
}

// Each watch must get exactly the ledger's events for its keys, in order and in whole revisions.
class WatchStream final {
 public:
  explicit WatchStream(Turn& turn)
      : turn_(turn),
        ledger_(turn.ledger),
        progress_(ledger_.progress(turn.node)),
        count_(turn.host.watches[turn.node]) {}

  void Run(edge::GrpcClientStream& stream) {
    Fiber& fiber = turn_.fiber;
    for (const pb::WatchCreateRequest& create : std::exchange(turn_.host.interrupted, {}))
      stream.Write(fiber, Create(create).SerializeAsString());
    for (int64_t left = turn_.Between(3, 25); left > 0 && turn_.host.plan.go_on(); --left) {
      ++turn_.stage.invoked;
      if (!stream.Write(fiber, DrawRequest().SerializeAsString())) break;
      ++turn_.stage.completed;
      if (turn_.Chance(10)) fiber.SleepFor(Milliseconds(turn_.Between(100, 800)));
      if (turn_.Chance(70)) ReadFor(stream, Milliseconds(turn_.Between(1, 400)));
    }
    const Referee& referee = turn_.stage.referee;
    if (referee.IsExempt({"exemption.kv_watch_not_awaited"}))
      return ReadFor(stream, Milliseconds(50));
    const int64_t revision = turn_.revision();
    const auto is_behind = [&](const auto& watch) { return !Due(watch.second, revision).empty(); };
    for (int i = 0; i < 40 && !stream.is_done() && referee.IsUndisturbed(); ++i) {
      if (creating_.empty() && std::ranges::none_of(watches_, is_behind)) return;
      ReadFor(stream, Milliseconds(100));
    }
    Require(HasEndedWithCause(stream) || referee.IsExempt({"exemption.kv_watch_not_awaited"}),
            stream.is_done() ? "a stream ended without a cause: " + stream.status().message
                             : "a watch stalled in a run without faults");
  }

  // A node that answers a linearizable read must bring its watches to that revision.
  void CatchUp(edge::GrpcChannel& channel, edge::GrpcClientStream& stream) {
    Fiber& fiber = turn_.fiber;
    const edge::GrpcResult read =
        channel.Call(fiber, "/etcdserverpb.KV/Range", RangeOf("k").SerializeAsString(),
                     {fiber.now() + kHealedTimeout});
    if (!read.ok()) {
      return Require(sim::Exempts(MayFailWith(read.code), {"exemption.kv_watch_node_is_down"}),
                     "a read failed without a cause: " + read.message, "watch: live");
    }
    const int64_t revision = RevisionOf({0, read.response});
    Await(stream, [&] { return creating_.empty(); });
    // A watch of a future revision would hold the progress notification back.
    for (const auto& [id, watch] : watches_) {
      if (watch.request.start_revision() > revision + 1)
        stream.Write(fiber, Cancel(id).SerializeAsString());
    }
    pb::WatchRequest request;
    request.mutable_progress_request();
    notified_ = 0;
    stream.Write(fiber, request.SerializeAsString());
    Await(stream, [&] { return notified_ >= revision; });
  }

  void JudgeUnopened(const absl::Status& status) {
    Require(sim::Exempts(MayBeUnavailable(), {"exemption.kv_watch_node_is_down"}) ||
                turn_.MayFindPortClosed(opened_ns_),
            "a port has closed without a cause: " + status.ToString());
  }

  // Leaves the open watches to the client's next stream.
  void Interrupt() {
    count_.ended += creating_.size() + watches_.size();
    for (auto& [id, watch] : watches_) {
      watch.request.clear_watch_id();
      watch.request.set_start_revision(watch.next);
      if (turn_.Chance(70)) turn_.host.interrupted.push_back(watch.request);
    }
  }

 private:
  struct Watch final {
    pb::WatchCreateRequest request;
    int64_t next = 0;    // everything before this revision was delivered
    size_t created = 0;  // the node was at this position, or further
    std::vector<mvccpb::Event> fragments{};
  };

  struct Creation final {
    pb::WatchCreateRequest request;
    size_t ended = 0;  // the client's watches at this node that had ended before
  };

  bool MayBeUnavailable() const {
    const Referee& referee = turn_.stage.referee;
    return !referee.IsUndisturbed() || ledger_.SawElection(opened_ns_) ||
           sim::WasReached(referee.world, {"raft.snapshot_needed"}) ||
           sim::WasReached(referee.world, {"upgrade.old_program_replaced"});
  }

  bool MayFailWith(edge::GrpcCode code) const {
    using enum edge::GrpcCode;
    constexpr marks::Mark kRefused{"exemption.kv_watch_refused"};
    if (MayBeUnavailable()) return true;
    const auto is_corrupt = [](const State& state) { return state.model.HasAlarm(pb::CORRUPT); };
    switch (code) {
      case kResourceExhausted:
        return turn_.HasMetStreamLimit(turn_.node, opened_ns_) || turn_.HasMetLimit(kRefused);
      case kUnauthenticated:
      case kPermissionDenied:
      case kInvalidArgument:
        return sim::Exempts(sim::WasReached(turn_.stage.referee.world, {"kv.auth_was_enabled"}),
                            kRefused);
      case kDataLoss:
        return sim::Exempts(ledger_.Any({0, ledger_.position()}, is_corrupt), kRefused);
      default:
        return false;
    }
  }

  bool HasEndedWithCause(const edge::GrpcClientStream& stream) const {
    return sim::Exempts(stream.is_done() && MayFailWith(stream.status().code),
                        {"exemption.kv_watch_stream_ended"});
  }

  pb::WatchRequest Create(const pb::WatchCreateRequest& create) {
    ++count_.requested;
    creating_.push_back({create, count_.ended});
    pb::WatchRequest request;
    *request.mutable_create_request() = create;
    return request;
  }

  pb::WatchRequest Cancel(int64_t id) {
    cancelling_.insert(id);
    pb::WatchRequest request;
    request.mutable_cancel_request()->set_watch_id(id);
    return request;
  }

  pb::WatchRequest DrawRequest() {
    pb::WatchRequest request;
    if (!watches_.empty() && turn_.Chance(30)) {
      request.mutable_progress_request();
    } else if (turn_.Below(8) < watches_.size()) {
      request = Cancel(turn_.Pick(watches_).first);
    } else {
      request = Create(DrawWatch());
    }
    return request;
  }

  pb::WatchCreateRequest DrawWatch() {
    pb::WatchCreateRequest create;
    create.set_key(turn_.Chance(30) ? "k" : turn_.Key());
    const std::string ends[] = {"", "l", "l", kZeroKey, turn_.Key()};
    create.set_range_end(turn_.Pick(ends));
    const int64_t starts[] = {0, 0, turn_.revision() + turn_.Between(-2, 4),
                              turn_.revision() - turn_.Between(0, 40),
                              ledger_.model().keys().compacted() + turn_.Between(-1, 1)};
    create.set_start_revision(std::max<int64_t>(0, turn_.Pick(starts)));
    // Few ids, so that they are reused. With 0 the node chooses one.
    create.set_watch_id(turn_.Chance(40) ? 0 : turn_.Between(1, 3));
    create.set_prev_kv(turn_.Chance(50));
    create.set_fragment(turn_.Chance(30));
    create.set_progress_notify(turn_.Chance(40));
    if (turn_.Chance(10)) create.add_filters(pb::WatchCreateRequest::NOPUT);
    if (turn_.Chance(10)) create.add_filters(pb::WatchCreateRequest::NODELETE);
    return create;
  }

  void ReadFor(edge::GrpcClientStream& stream, Duration time) {
    const MonoTime deadline = turn_.fiber.now() + time;
    while (stream.Read(turn_.fiber, &message_, deadline)) Take(Parse<pb::WatchResponse>(message_));
  }

  // A long backlog may take longer than the timeout, as long as events keep coming.
  void Await(edge::GrpcClientStream& stream, absl::FunctionRef<bool()> is_reached) {
    MonoTime deadline = turn_.fiber.now() + kHealedTimeout;
    while (!is_reached() && stream.Read(turn_.fiber, &message_, deadline)) {
      const auto response = Parse<pb::WatchResponse>(message_);
      Take(response);
      if (!response.events().empty()) deadline = turn_.fiber.now() + kHealedTimeout;
    }
    Require(is_reached() || HasEndedWithCause(stream),
            "a node answers reads, but its watches stall", "watch: live");
  }

  void Take(const pb::WatchResponse& response) {
    const int64_t revision = response.header().revision();
    Require(revision <= turn_.revision(), "a response has a future revision");
    Require(turn_.IsOwn(response.header(), opened_ns_), "a response has a wrong header");
    if (response.created()) return TakeCreated(response);
    if (response.watch_id() == -1) {
      for (auto& [id, watch] : watches_) TakeProgress(watch, revision);
      notified_ = revision;
      return;
    }
    const auto found = watches_.find(response.watch_id());
    if (found == watches_.end()) return Require(false, "a response is for no open watch");
    Watch& watch = found->second;
    if (response.canceled()) {
      TakeCancelled(watch, response);
      watches_.erase(found);
      ++count_.ended;
    } else if (response.events().empty()) {
      Require(watch.request.progress_notify(), "a progress notification was not asked for");
      TakeProgress(watch, revision);
    } else {
      Require(!response.fragment() || watch.request.fragment(), "fragments were not asked for");
      watch.fragments.insert(watch.fragments.end(), response.events().begin(),
                             response.events().end());
      if (!response.fragment()) TakeEvents(watch, std::exchange(watch.fragments, {}), revision);
    }
  }

  void TakeCreated(const pb::WatchResponse& response) {
    if (creating_.empty()) return Require(false, "a watch was created twice");
    const int64_t revision = response.header().revision();
    const Creation creation = creating_.front();
    Watch watch{creation.request, creation.request.start_revision(),
                std::max(Local().first, ledger_.PositionOfRevision(revision))};
    creating_.pop_front();
    const pb::WatchCreateRequest& request = watch.request;
    const bool is_empty = !InRange(request.key(), request.key(), request.range_end());
    if (response.canceled()) {
      const std::string& reason = response.cancel_reason();
      ++count_.ended;
      if (turn_.stage.features.Has(Feature::kWatchLimit) &&
          reason.ends_with(kv::kTooManyRequests.text)) {
        // Later requests on other streams may have overtaken this one.
        return Require(count_.requested - creation.ended > kWatchesPerConnection,
                       "a watch was refused below the limit", "watch: limit");
      }
      if (absl::StrContains(reason, "range is empty"))
        return Require(is_empty, "a range is not empty");
      if (!absl::StrContains(reason, "duplicate watch ID")) return JudgeReason(watch, reason);
      return Require(watches_.contains(request.watch_id()), "a free watch id was refused");
    }
    Require(ledger_.PositionOfRevision(revision + 1) > Local().first,
            "a watch was created at an older revision than its node had");
    if (watch.next == 0) watch.next = revision + 1;
    Require(!is_empty && MayRead(watch, watch.created), "a forbidden watch was created");
    Require(request.watch_id() == 0 || request.watch_id() == response.watch_id(),
            "a watch has a wrong id");
    Require(watches_.emplace(response.watch_id(), watch).second, "two watches have one id");
  }

  void TakeCancelled(const Watch& watch, const pb::WatchResponse& response) {
    if (const int64_t compacted = response.compact_revision(); compacted != 0) {
      return Require(watch.next < compacted && compacted <= ledger_.model().keys().compacted(),
                     "a watch was cancelled although its revision is not compacted");
    }
    if (!response.cancel_reason().empty()) return JudgeReason(watch, response.cancel_reason());
    Require(!cancelling_.extract(response.watch_id()).empty(),
            "a watch was cancelled without a cause");
  }

  void JudgeReason(const Watch& watch, const std::string& reason) {
    for (const kv::Refusal& refusal :
         {kv::kUserEmpty, kv::kInvalidAuthToken, kv::kPermissionDenied}) {
      if (!reason.ends_with(refusal.text)) continue;
      return Require(
          turn_.ExplainsRefusal(Refuse(refusal), Local(),
                                [&](const State& state) { return Access(watch, state); }),
          "a permitted watch was refused");
    }
    Require(!is_lasting_, "a watch failed on a node without users");
    Require(turn_.stage.referee.IsExempt({"exemption.kv_watch_failed"}) ||
                sim::Exempts(absl::StrContains(reason, "Unavailable") && MayBeUnavailable(),
                             {"exemption.kv_watch_unavailable"}),
            "a watch failed in a run without faults");
  }

  void TakeProgress(Watch& watch, int64_t revision) {
    Require(Due(watch, revision).empty(), "a progress notification overtook events");
    Require(revision + 1 >= watch.next, "a progress notification is behind its watch");
    watch.next = revision + 1;
  }

  void TakeEvents(Watch& watch, const std::vector<mvccpb::Event>& events, int64_t revision) {
    const int64_t last = events.back().kv().mod_revision();
    Require(last <= revision, "an event is newer than its header");
    std::vector<mvccpb::Event> due = Due(watch, last);
    if (due.size() != events.size()) {
      return Require(false, absl::StrCat("events are missing or repeated: ",
                                         ShowWrongEvents(events, due, false), "; in revisions ",
                                         watch.next, " to ", last));
    }
    for (size_t i = 0; i < due.size(); ++i) {
      const bool is_compacted = due[i].kv().mod_revision() <= ledger_.model().keys().compacted();
      if (!watch.request.prev_kv() ||
          sim::Exempts(
              is_compacted && !is_lasting_ && due[i].has_prev_kv() && !events[i].has_prev_kv(),
              {"exemption.kv_previous_value_compacted"}))
        due[i].clear_prev_kv();
      if (Ok(due[i]) == Ok(events[i])) continue;
      Require(false, "an event is wrong: " + ShowWrongEvents({events[i]}, {due[i]}, true));
    }
    Require(MayRead(watch, std::max(watch.created, ledger_.PositionOfRevision(last))),
            "an event was sent after the permission was revoked");
    watch.next = last + 1;
  }

  // The events that the watch still lacks, up to the revision.
  std::vector<mvccpb::Event> Due(const Watch& watch, int64_t revision) const {
    std::vector<mvccpb::Event> due;
    const pb::WatchCreateRequest& request = watch.request;
    for (auto at = ledger_.events().lower_bound(watch.next);
         at != ledger_.events().end() && at->first <= revision; ++at) {
      const mvccpb::Event& event = at->second;
      const int filter = event.type() == mvccpb::Event::PUT ? pb::WatchCreateRequest::NOPUT
                                                            : pb::WatchCreateRequest::NODELETE;
      if (std::ranges::count(request.filters(), filter) > 0) continue;
      if (InRange(event.kv().key(), request.key(), request.range_end())) due.push_back(event);
    }
    return due;
  }

  Answer Access(const Watch& watch, const State& state) const {
    return state.model.auth().CheckRead(turn_.login, watch.request.key(),
                                        watch.request.range_end());
  }

  bool MayRead(const Watch& watch, size_t since) const {
    return ledger_.Any({since, ledger_.position()},
                       [&](const State& state) { return Access(watch, state).code == 0; });
  }

  Window Local() const { return {ledger_.OldestAt(turn_.node, progress_), ledger_.position()}; }

  void Require(bool holds, const std::string& problem, const char* oracle = "model: watch") const {
    if (holds) return;
    ledger_.Fail(
        oracle,
        absl::StrCat(problem, "; client c", turn_.host.plan.index + 1, " as '", turn_.login.user,
                     "' got ", ShowAnswer(kWatchMethod, {0, message_}), " from n", turn_.node + 1));
  }

  Turn& turn_;
  Ledger& ledger_;
  const Ledger::Progress progress_;
  Host::WatchCount& count_;
  const bool is_lasting_ = turn_.stage.features.Has(Feature::kLastingWatches);
  const int64_t opened_ns_ = turn_.stage.referee.now_ns();
  int64_t notified_ = 0;  // the revision of the last answer to a progress request
  std::string message_;   // the last one
  std::deque<Creation> creating_;
  std::multiset<int64_t> cancelling_;
  std::map<int64_t, Watch> watches_;
};

bool RefusesStreams(Turn& turn) {
  const auto channel = turn.Channel();
  const MonoTime deadline = turn.fiber.now() + Seconds(1);
  std::vector<std::unique_ptr<edge::GrpcClientStream>> streams;
  while (streams.size() < kStreamsPerNode) {
    auto stream = channel->OpenStream(turn.fiber, kWatchMethod, {deadline});
    if (!stream.ok()) return false;
    streams.push_back(*std::move(stream));
  }
  turn.fiber.SleepFor(Milliseconds(200));
  return std::ranges::any_of(streams, [](const auto& stream) {
    return stream->is_done() && stream->status().code == edge::GrpcCode::kResourceExhausted;
  });
}

}  // namespace

void RunWatchStream(Turn& turn) {
  WatchStream watches(turn);
  if (turn.Chance(30)) turn.headers.Add("hasleader", "true");
  const edge::Metadata metadata = turn.Metadata();
  const auto channel = turn.Channel();
  const StreamCensus::Entry counted(turn.stage.streams, turn.node);
  const auto stream = channel->OpenStream(turn.fiber, kWatchMethod, {kNoDeadline, &metadata});
  if (!stream.ok()) return watches.JudgeUnopened(stream.status());
  watches.Run(**stream);
  if (!turn.stage.features.Has(Feature::kLastingWatches)) return;
  if (!turn.host.plan.go_on()) watches.CatchUp(*channel, **stream);
  watches.Interrupt();
}

void CheckRoomForStreams(Turn& turn) {
  for (turn.node = 0; turn.node < turn.host.plan.endpoints.size(); ++turn.node) {
    const MonoTime deadline = turn.fiber.now() + kHealedTimeout;
    for (; RefusesStreams(turn); turn.fiber.SleepFor(Milliseconds(200))) {
      if (turn.fiber.now() < deadline) continue;
      return turn.ledger.Fail(
          "watch: room",
          absl::StrCat("n", turn.node + 1, " keeps refusing streams below its limit"));
    }
  }
}

}  // namespace lockstep::mixed
