#include "workloads/components/trial.h"

#include <algorithm>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "sim/scenario/stage.h"

namespace lockstep::components {

void RecordedTrace::Emit(runtime::TraceLevel, std::string_view name,
                         absl::Span<const runtime::TraceField> fields) {
  Fields& event = events_[std::string(name)].emplace_back();
  for (const runtime::TraceField& field : fields)
    event[std::string(field.key)] = std::visit([](auto value) { return Text(value); }, field.value);
}

Trial::Trial(const Setup& setup)
    : setup_(setup),
      fiber_(setup.fiber),
      environment_(setup.client.environment(ShardId(0))),
      server_network_(setup.server.environment(ShardId(0)).network),
      random_(sim::KeyOf(setup.stage.seed())) {}

void Trial::Steps(int count, absl::FunctionRef<void()> step) {
  for (int i = 0; i < count; ++i) {
    random_ = base::SequentialRandom(sim::KeyOf(setup_.stage.seed(), ++steps_));
    input_.clear();
    trace_.Clear();
    if (setup_.stage.TakesTurn(0)) step();
  }
}

int64_t Trial::Between(int64_t low, int64_t high) {
  return low + static_cast<int64_t>(Below(static_cast<uint64_t>(high - low) + 1));
}

std::string Trial::Bytes(size_t size) {
  // A prime, so that no chunk of a large text equals its neighbour.
  constexpr size_t kPeriod = 1021;
  std::string bytes(std::min(size, kPeriod), '\0');
  for (char& byte : bytes) byte = static_cast<char>(random_.Next());
  bytes.reserve(size);
  while (bytes.size() < size) bytes.append(bytes, 0, size - bytes.size());
  return bytes;
}

std::string Trial::Word(size_t size) {
  std::string word(size, '\0');
  for (char& letter : word) letter = static_cast<char>('a' + Below(26));
  return word;
}

void Trial::Expect(const char* claim, bool holds, const std::string& details) {
  setup_.stage.world().Note({setup_.client.id()}, sim::KeyOf(sim::StreamId(claim), details.size()));
  if (holds) return;
  setup_.stage.Fail(Text("a check fails (", claim, "): ", details.substr(0, 600),
                         input_.empty() ? "" : "; given ", input_.substr(0, 600)));
  fiber::Event().Wait(*environment_.scheduler.current());
}

void Trial::EqualTexts(const char* what, const std::string& got, const std::string& wanted) {
  if (got == wanted) return Expect(what, true, got);
  const auto same = static_cast<size_t>(std::ranges::mismatch(got, wanted).in1 - got.begin());
  const size_t from = same - std::min<size_t>(same, 100);
  Expect(what, false,
         Text("'", got.substr(from, 250), "' instead of '", wanted.substr(from, 250), "'"));
}

void Trial::Contains(const char* what, const std::string& text, const std::string& part) {
  const bool is_there = absl::StrContains(text, part);
  Expect(what, is_there, is_there ? part : Text("'", part, "' is not in '", text, "'"));
}

void Trial::HasCode(const char* what, const absl::Status& status, absl::StatusCode code) {
  Expect(what, status.code() == code,
         status.code() == code ? "" : Text(status, " instead of ", code));
}

void Trial::Lasted(const char* what, MonoTime since, Duration wanted) {
  Expect(what, std::chrono::abs(now() - since - wanted) <= kMoment,
         Text((now() - since) / Milliseconds(1), " ms instead of ", wanted / Milliseconds(1)));
}

std::unique_ptr<runtime::Stream> Trial::Dial(const std::string& address) {
  return Ok("a connection", environment_.network.Dial(fiber_, address, now() + Seconds(1)));
}

void Trial::UseProductionLimits() { setup_.stage.world().rates().small_limits_percent = 0; }

Received Receive(Fiber& fiber, runtime::Stream& stream, Duration time, const std::string& last) {
  stream.SetReadDeadline(fiber.now() + time);
  Received received;
  while (last.empty() || !received.bytes.ends_with(last)) {
    char buffer[4096];
    const absl::StatusOr<size_t> count = stream.Read(fiber, absl::MakeSpan(buffer));
    if (count.value_or(0) == 0) return {received.bytes, !absl::IsDeadlineExceeded(count.status())};
    received.bytes.append(buffer, *count);
  }
  return received;
}

}  // namespace lockstep::components
