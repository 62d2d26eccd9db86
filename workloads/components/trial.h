// Trial: one component of a node on the simulated network and disk, judged after every step.
#ifndef LOCKSTEP_WORKLOADS_COMPONENTS_TRIAL_H_
#define LOCKSTEP_WORKLOADS_COMPONENTS_TRIAL_H_

#include <initializer_list>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "framework/base/marks.h"
#include "framework/base/random.h"
#include "framework/runtime/environment.h"

namespace lockstep::sim {
class SimNode;
class Stage;
}  // namespace lockstep::sim

namespace lockstep::components {

// Joins anything that can be streamed.
template <typename... Parts>
std::string Text(const Parts&... parts) {
  std::ostringstream out;
  (out << ... << parts);
  return out.str();
}

// Keeps what a component logs, without the debug events.
class RecordedTrace final : public runtime::Trace {
 public:
  using Fields = std::map<std::string, std::string>;

  bool enabled(runtime::TraceLevel level) const override {
    return level != runtime::TraceLevel::kDebug;
  }
  void Emit(runtime::TraceLevel level, std::string_view name,
            absl::Span<const runtime::TraceField> fields) override;

  // The events of that name since the last call.
  std::vector<Fields> Take(const std::string& name) { return std::exchange(events_[name], {}); }
  void Clear() { events_.clear(); }

 private:
  std::map<std::string, std::vector<Fields>> events_;
};

// All fibers of a trial run on the host "client". They listen with the network of the idle host
// "server", so that a connection has delays and partial reads.
struct Setup final {
  sim::Stage& stage;
  Fiber& fiber;
  sim::SimNode& client;
  sim::SimNode& server;
};

// A check that fails ends the run: it suspends its fiber forever. So the code after a check may
// rely on it.
class Trial {
 public:
  explicit Trial(const Setup& setup);

 protected:
  static constexpr char kAddress[] = "server:80";
  // Enough for a few round trips.
  static constexpr Duration kMoment = Milliseconds(100);

  // Each step has its own random numbers, so a replay can leave others out.
  void Steps(int count, absl::FunctionRef<void()> step);
  template <typename Self>
  void Steps(int count, std::initializer_list<void (Self::*)()> kinds) {
    Steps(count, [&] { (static_cast<Self*>(this)->*PickFrom(kinds))(); });
  }

  uint64_t Below(uint64_t bound) { return random_.Below(bound); }
  int64_t Between(int64_t low, int64_t high);
  bool OneIn(uint64_t count) { return Below(count) == 0; }
  // Often the limit itself.
  size_t UpTo(size_t limit) { return OneIn(4) ? limit : Below(limit + 1); }
  std::string Bytes(size_t size);
  // Lowercase letters.
  std::string Word(size_t size = 5);
  template <typename Range>
  auto PickFrom(const Range& all) {
    return *std::next(std::begin(all), static_cast<ptrdiff_t>(Below(std::size(all))));
  }
  template <typename T>
  T Pick(std::initializer_list<T> all) {
    return PickFrom(all);
  }
  std::string PickText(std::initializer_list<std::string> all) { return PickFrom(all); }

  // A failure of this step quotes the input.
  void Given(std::string input) { input_ = std::move(input); }
  void Expect(const char* claim, bool holds, const std::string& details = "");
  template <typename Got, typename Wanted>
  void Equal(const char* what, const Got& got, const Wanted& wanted) {
    EqualTexts(what, Text(got), Text(wanted));
  }
  void Contains(const char* what, const std::string& text, const std::string& part);
  void HasCode(const char* what, const absl::Status& status, absl::StatusCode code);
  void Ok(const char* what, const absl::Status& status) {
    HasCode(what, status, absl::StatusCode::kOk);
  }
  template <typename T>
  T Ok(const char* what, absl::StatusOr<T> result) {
    Ok(what, result.status());
    return *std::move(result);
  }
  // Within kMoment.
  void Lasted(const char* what, MonoTime since, Duration wanted);

  MonoTime now() const { return fiber_.now(); }
  void Sleep(Duration time = kMoment) { fiber_.SleepFor(time); }
  std::unique_ptr<runtime::Stream> Dial(const std::string& address = kAddress);
  // For a trial with megabytes of data. Call it first.
  void UseProductionLimits();

  const Setup setup_;
  Fiber& fiber_;
  runtime::Environment& environment_;
  runtime::Network& server_network_;
  RecordedTrace trace_;

 private:
  void EqualTexts(const char* what, const std::string& got, const std::string& wanted);

  base::SequentialRandom random_;
  uint64_t steps_ = 0;
  std::string input_;
};

struct Received final {
  std::string bytes;
  bool has_ended = false;  // or was reset
};

// Reads until the stream ends, the time is over, or the bytes end with a nonempty `last`.
Received Receive(Fiber& fiber, runtime::Stream& stream, Duration time,
                 const std::string& last = "");

}  // namespace lockstep::components

#endif  // LOCKSTEP_WORKLOADS_COMPONENTS_TRIAL_H_
