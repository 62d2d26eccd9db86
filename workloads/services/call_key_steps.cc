// MakeCallKeySteps of steps.h: a handler makes several calls to one path, and a receiver drops the
// keys that it has seen. Requests, answers and leaders are lost, and a deploy changes the handler.
// An attempt may succeed only if each call has taken effect exactly once.
#include <map>
#include <set>
#include <vector>

#include "framework/base/marks.h"
#include "framework/service/call_keys.h"
#include "workloads/services/steps.h"

namespace lockstep::services {
namespace {

class CallKeySteps final : public Steps {
 public:
  using Steps::Steps;

  absl::Status Step() override {
    message_ = {.format = static_cast<Format>(dice_.Below(3)),
                .clock = static_cast<Clock>(dice_.Below(3))};
    const bool has_one_kind = dice_.OneIn(2);
    const bool has_twins = has_one_kind && dice_.OneIn(2);
    const bool fans_out = has_twins && dice_.OneIn(2);
    for (int left = dice_.Between(1, 4); left > 0; --left) {
      message_.calls.push_back({has_twins ? dice_.Between(1, 2) : left,
                                has_one_kind ? "a" : std::string(1, "abcde"[left]),
                                fans_out ? std::to_string(dice_.Below(3)) : "0"});
    }
    // A request that equals a failed one counts as its repeat. Only equal bytes reveal that.
    std::set<std::string> effects;
    for (const Call& call : message_.calls) effects.insert(EffectOf(call));
    const bool are_distinct = effects.size() == message_.calls.size();
    message_.goes_on = (are_distinct || message_.clock == Clock::kNone) && dice_.OneIn(2);
    // Only the order tells these calls apart, so the handler must keep it.
    const bool keeps_order = has_twins || message_.format == Format::kBinary;
    const int deploy = keeps_order ? -1 : dice_.Between(1, 2 * kFaultyAttempts);
    bool may_be_refused = message_.goes_on && !are_distinct;
    absl::Status status;
    for (int attempt = 0; attempt < kFaultyAttempts + 2; ++attempt) {
      if (attempt == deploy && attempt <= kFaultyAttempts) may_be_refused = Deploy(has_one_kind);
      // A new leader's clock may be behind. A call can then have the earlier bytes of another.
      if (keeps_order && message_.clock == Clock::kCoarse && attempt < kFaultyAttempts &&
          dice_.OneIn(6)) {
        message_.time -= dice_.Between(1, 3);
        may_be_refused = true;
      }
      status = Attempt(attempt);
      if (status.ok()) return CheckEffects();
    }
    marks::Reach({"outbox.ambiguous_call_refused"});
    return Require(may_be_refused && absl::IsFailedPrecondition(status),
                   "a message whose calls are all known is refused: " + status.ToString());
  }

 private:
  static constexpr int kFaultyAttempts = 4;

  enum class Format { kJson, kForm, kBinary };
  // The time in a body. A coarse one can be the same in two attempts, and differ within one.
  enum class Clock { kNone, kFine, kCoarse };
  struct Call final {
    int id = 0;
    std::string field{};
    std::string host = "0";
  };
  struct Message final {
    Format format = Format::kJson;
    Clock clock = Clock::kNone;
    bool goes_on = false;  // after a call has failed, and returns the error at its end
    int time = 0;
    std::vector<Call> calls{};
    std::vector<service::CallRecord> stored{};
    std::set<std::string> seen_keys{};     // by each receiver
    std::map<std::string, int> effects{};  // by EffectOf
  };

  static std::string EffectOf(const Call& call) { return absl::StrCat(call.host, "/", call.id); }

  // Returns whether the change can leave a key in doubt.
  bool Deploy(bool has_one_kind) {
    std::vector<Call>& calls = message_.calls;
    if (message_.clock != Clock::kNone) ++message_.time;
    if (dice_.OneIn(3)) {
      for (Call& call : calls) call.field += "_new";
      return !has_one_kind;
    }
    // With changing bodies, only its fields or their values tell a new call from the next one.
    const Call added{0, dice_.OneIn(2) ? "added" : calls[0].field};
    const size_t place = dice_.Below(calls.size() + 1);
    calls.insert(calls.begin() + static_cast<ptrdiff_t>(place), added);
    return place + 1 < calls.size();
  }

  std::string NextBodyOf(const Call& call, bool has_faults) {
    const bool is_stuck = message_.clock == Clock::kCoarse && has_faults && dice_.OneIn(2);
    if (message_.clock != Clock::kNone && !is_stuck) ++message_.time;
    const int time = message_.time;
    if (message_.format == Format::kBinary) return absl::StrCat("\x01", time, call.field, call.id);
    if (message_.format == Format::kForm)
      return absl::StrCat("at=", time, "&x", time, "=&", call.field, "=", call.id);
    return absl::StrCat(R"({"at" : "\")", time, R"(:", ")", call.field, R"(": )", call.id, "}");
  }

  absl::Status Attempt(int attempt) {
    const bool has_faults = attempt < kFaultyAttempts;
    service::CallKeys keys("key", message_.stored);
    absl::Status status;
    for (const Call& call : message_.calls) {
      absl::Status made = Make(keys, call, NextBodyOf(call, has_faults), has_faults);
      // Some handlers repeat a request at once.
      while (!made.ok() && has_faults && dice_.OneIn(2))
        made = Make(keys, call, NextBodyOf(call, has_faults), has_faults);
      status.Update(made);
      if (!status.ok() && !message_.goes_on) break;
    }
    // The handler fails later on, or its leader is lost before it can report anything.
    if (has_faults && dice_.OneIn(3)) return absl::UnavailableError("the leader is lost");
    message_.stored = keys.Records();
    if (!keys.doubt().ok()) return keys.doubt();
    return has_faults && dice_.OneIn(2) ? absl::UnavailableError("a later step fails") : status;
  }

  absl::Status Make(service::CallKeys& keys, const Call& call, const std::string& body,
                    bool has_faults) {
    const auto number = keys.Begin("POST", {false, call.host, "80", "/api"}, body);
    if (keys.TakeChange()) message_.stored = keys.Records();
    RETURN_IF_ERROR(number.status());
    const bool fails = has_faults && dice_.OneIn(4);
    const bool arrives = !fails || dice_.OneIn(2);
    if (arrives && message_.seen_keys.insert(call.host + keys.KeyOf(*number)).second)
      ++message_.effects[EffectOf(call)];
    fails ? keys.NoteFailure(*number, /*has_timed_out=*/true) : keys.NoteSuccess(*number);
    return fails ? absl::DeadlineExceededError("no answer") : absl::OkStatus();
  }

  absl::Status CheckEffects() {
    std::map<std::string, int> expected;
    for (const Call& call : message_.calls) ++expected[EffectOf(call)];
    for (const auto& [effect, count] : expected)
      RETURN_IF_ERROR(Same("number of a call's effects", message_.effects[effect], count));
    return absl::OkStatus();
  }

  Message message_;
};

}  // namespace

std::unique_ptr<Steps> MakeCallKeySteps(const Steps::Setup& setup) {
  return std::make_unique<CallKeySteps>(setup);
}

}  // namespace lockstep::services
