// ClockJumpRun of runs.h.
#include "absl/strings/str_cat.h"
#include "docs-memory/store/collection.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/fleet.h"
#include "workloads/documents/runs.h"

namespace lockstep::docs {
namespace {

class ClockJumpUniverse final {
 public:
  explicit ClockJumpUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    fleet_.Boot("device", std::bind_front(&ClockJumpUniverse::Live, this));
    fleet_.Run(Seconds(1), Seconds(60));
  }

 private:
  static constexpr char kNotes[] = "notes";
  static constexpr int64_t kVersions = 3;
  static constexpr int64_t kDayMs = 86'400'000;

  absl::Status Live(Fiber& fiber, Store& store) {
    sim::SimNode& host = *fleet_.host(store.environment().node);
    if (jump_ == Duration(0)) {
      RETURN_IF_ERROR(WriteVersions(fiber, store));
      fiber.SleepFor(Milliseconds(static_cast<int64_t>(random_.Below(1200))));
      jump_ = Milliseconds((40 + static_cast<int64_t>(random_.Below(4000))) * kDayMs);
      host.clock().StepWall(jump_);
      // A device often learns of its wrong clock at a start.
      if (stage_.Happens("nemesis.device_outage", random_.Below(2) == 0)) {
        stage_.After(host, Duration(0), [this, &host] {
          host.PowerLoss();
          stage_.BootLater(host, Milliseconds(100));
        });
        fiber.SleepFor(Seconds(60));
      }
    }
    fiber.SleepFor(Seconds(3));
    host.clock().StepWall(-jump_);
    marks::Reach({"docs.clock_jump_undone"});
    Collection notes(store, kNotes);
    ASSIGN_OR_RETURN(const auto found, notes.Get(fiber, Value("note")));
    if (!found) return absl::InternalError("a wrong clock has deleted a document");
    ASSIGN_OR_RETURN(const auto history, notes.History(fiber, Value("note")));
    if (std::ssize(history) == kVersions) return absl::OkStatus();
    return absl::InternalError(absl::StrCat("a wrong clock has cut a history: ", history.size()));
  }

  static absl::Status WriteVersions(Fiber& fiber, Store& store) {
    WriteOptions options;
    options.upsert = true;
    options.expires_at_ms = store.environment().clock.Wall().ns / 1'000'000 + 20 * kDayMs;
    for (int64_t version = 0; version < kVersions; ++version) {
      Operation write = ReplaceOp(kNotes, {{"_id", "note"}}, {{"version", version}}, options);
      RETURN_IF_ERROR(store.Write(fiber, std::move(write)).status());
    }
    return absl::OkStatus();
  }

  sim::Stage& stage_;
  base::SequentialRandom random_{stage_.seed()};
  Fleet fleet_{stage_, random_, {}};
  Duration jump_{0};
};

}  // namespace

sim::RunOptions ClockJumpRun() {
  return sim::DirectedBy<ClockJumpUniverse>("clock jump", Fleet::Faults());
}

}  // namespace lockstep::docs
