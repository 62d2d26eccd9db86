// The admission of commands by the sizes of recent results, against docs/operations/memory.md.
#include "framework/edge/grpc/result_forecast.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

struct RecordingRoom final : edge::ResponseRoom {
  bool Reserve(Fiber&, size_t bytes) override {
    reserved = Text(bytes);
    return !is_full;
  }
  size_t ReserveForWrite(Fiber& fiber, size_t bytes) override {
    return Reserve(fiber, bytes) ? bytes + 1 : 0;
  }
  edge::GrpcStatus Busy() const override { return {edge::GrpcCode::kResourceExhausted, "busy"}; }

  std::string reserved = "nothing";
  bool is_full = false;
};

class ResultForecastTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    using Self = ResultForecastTrial;
    Steps(3, {&Self::GrowWindow, &Self::MeetLargeResults});
    Steps(150, {&Self::SendOne});
  }

 private:
  using Result = edge::ResultForecast::Result;
  static constexpr size_t kUnreserved = 8 << 10;
  static constexpr size_t kWindow = 32;
  static constexpr Duration kRoundTrip = Milliseconds(100);

  void SendOne() {
    RecordingRoom room;
    room.is_full = OneIn(8);
    const int postponements = OneIn(8) ? Pick({1, 99, 100}) : 0;
    const bool is_interim = OneIn(8);
    const size_t size = OneIn(10) ? Pick<size_t>({kUnreserved, kUnreserved + 1, 20'000}) : 1;
    const std::string answer(size, is_interim ? 'i' : 'r');
    int attempts = 0;
    const MonoTime began = now();
    const Result result = forecast_.Admit(
        fiber_, room, "single", Seconds(1),
        [&] { return attempts++ < postponements ? Result(base::PostponedError()) : answer; },
        [](std::string_view text) { return text[0] == 'i'; });
    if (was_large_ && room.is_full)
      return Equal("a command without memory", Text(attempts, result.status()),
                   "0RESOURCE_EXHAUSTED: busy");
    Equal("a command's attempts", attempts, std::min(postponements + 1, 100));
    Lasted("the pauses between them", began, Milliseconds(attempts * (attempts - 1) / 2));
    if (postponements == 100)
      return Expect("it stays postponed", base::IsPostponed(result.status()));
    Equal("its result", Ok("a command", result), answer);
    Equal("its reservation", room.reserved,
          was_large_ ? Text(!is_interim && recent_ > kUnreserved ? recent_ : 0) : "nothing");
    if (!is_interim) recent_ = std::max(size, recent_ - recent_ / 8);
    was_large_ |= recent_ > kUnreserved;
  }

  // Sends commands at one instant. Returns how many are in flight during each round trip.
  std::vector<size_t> Flood(const std::string& method, size_t count, size_t result_bytes,
                            Duration timeout = Seconds(60)) {
    size_t running = 0;
    fiber::Scope commands(environment_.scheduler);
    for (size_t i = 0; i < count; ++i) {
      commands.Spawn("trial.command", [&](Fiber& own) {
        RecordingRoom room;
        bool has_run = false;
        const Result result = forecast_.Admit(own, room, method, timeout, [&] {
          has_run = true;
          ++running;
          own.SleepFor(kRoundTrip);
          --running;
          return Result(std::string(result_bytes, 'r'));
        });
        HasCode("a command of a flood", result.status(),
                has_run ? absl::StatusCode::kOk : absl::StatusCode::kUnavailable);
      });
    }
    std::vector<size_t> rounds;
    for (Sleep(kRoundTrip / 2); commands.size() > 0; Sleep(kRoundTrip)) rounds.push_back(running);
    return rounds;
  }

  void GrowWindow() {
    const std::string method = Word(12);
    const size_t doubled = std::min(2 * kWindow, places_);
    Equal("commands before their timeout",
          absl::StrJoin(Flood(method + "!", 50, 1, kRoundTrip / 4), " "), kWindow);
    const std::vector<size_t> rounds = Flood(method, 150, 1);
    Given(absl::StrJoin(rounds, " "));
    Equal("the first window", rounds.at(0), kWindow);
    Expect("a window grows, and at most doubles",
           (rounds.at(1) > kWindow) == (doubled > kWindow) && rounds.at(1) <= doubled);
    Expect("a window stays within the budget", std::ranges::max(rounds) <= places_);
    const bool is_idle = OneIn(2);
    if (is_idle) Sleep(Seconds(1));
    Equal("whether a window has shrunk", Flood(method, 40, 1).at(0) == kWindow,
          is_idle || places_ == kWindow);
  }

  // Those that wait while the first results arrive must reserve, and 16 MiB are in flight.
  void MeetLargeResults() {
    const std::string method = Word(12);
    Equal("commands with large results", absl::StrJoin(Flood(method, kWindow + 17, 1 << 20), " "),
          "32 16 1");
    Equal("those before their timeout", absl::StrJoin(Flood(method, 17, 1, kRoundTrip / 4), " "),
          16);
  }

  const size_t budget_places_ = Pick<size_t>({1, 48, 1024});
  const size_t places_ = std::max(kWindow, budget_places_);
  edge::ResultForecast forecast_{budget_places_ << 16};
  size_t recent_ = 0;
  bool was_large_ = false;
};

}  // namespace

void TryResultForecast(const Setup& setup) { ResultForecastTrial(setup).Run(); }

}  // namespace lockstep::components
