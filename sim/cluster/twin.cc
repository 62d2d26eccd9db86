#include "sim/cluster/twin.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/personality.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "framework/base/check.h"
#include "sim/cluster/command_journal.h"
#include "sim/cluster/self_command.h"
#include "sim/cluster/worker_death.h"
#include "sim/recorder.h"
#include "sim/world.h"

namespace lockstep::sim {
namespace {

constexpr Duration kTwinProcessorTimeMax = Seconds(60);  // of one universe
constexpr char kTwinVariable[] = "LOCKSTEP_TWIN";
constexpr size_t kPaddingBytes = 40'000;
constexpr uint64_t kContext = 3;  // events shown before the first difference

// What one side did between two sequence numbers, as text.
class Window final : public Recorder {
 public:
  Window(uint64_t first, uint64_t end) : first_(first), end_(end) {}

  void Saw(const World& world, const EventRecord& event) {
    inside_ = event.sequence >= first_ && event.sequence < end_;
    if (!inside_) return;
    const std::string_view kind = NameOf(event.kind);
    lines_.push_back(absl::StrFormat(
        "event %d at %d.%09ds node %d %s key %016x payload %016x", event.sequence,
        event.at.ns / 1'000'000'000, event.at.ns % 1'000'000'000, event.node.value(),
        absl::string_view(kind.data(), kind.size()), event.key, event.payload));
    const std::string cause = world.Cause();
    if (!cause.empty()) absl::StrAppend(&lines_.back(), "  by ", cause);
  }
  // Comes right after the event that it is.
  void OnTrace(VirtualTime, const TraceEvent& event) override {
    if (inside_) absl::StrAppend(&lines_.back(), "  ", std::string(event.name));
  }
  void OnFault(VirtualTime, FaultClass, NodeId) override {}
  void OnHappening(VirtualTime, const Happening& happening) override {
    if (inside_) absl::StrAppend(&lines_.back(), "  ", std::string(happening.what));
  }
  void OnReplica(VirtualTime, const ReplicaFacts&) override {}
  void OnMessage(VirtualTime, const MessageFacts&) override {}
  void OnApplied(VirtualTime, NodeId, uint64_t, std::string_view) override {}
  void OnInvoked(VirtualTime, const OperationFacts& facts) override {
    if (inside_) absl::StrAppend(&lines_.back(), "  c", facts.client + 1, " ", facts.words);
  }
  void OnReturned(VirtualTime, uint64_t, std::string_view) override {}

  const std::vector<std::string>& lines() const { return lines_; }

 private:
  uint64_t first_;
  uint64_t end_;
  bool inside_ = false;
  std::vector<std::string> lines_;
};

// False: the other process is gone.
bool SendLine(int socket, std::string line) {
  line += '\n';
  return send(socket, line.data(), line.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(line.size());
}

void AnswerLines(const std::vector<std::string>& lines) {
  for (const std::string& line : lines) SendLine(STDIN_FILENO, line);
  SendLine(STDIN_FILENO, ".");
}

void AnswerRun(uint64_t seed, const RunOptions& options) {
  const RunResult result = RunSeed(seed, options);
  std::string line = absl::StrCat(result.hash, " ", result.commands_hash, " ", result.events);
  for (const uint64_t checkpoint : result.checkpoints) absl::StrAppend(&line, " ", checkpoint);
  SendLine(STDIN_FILENO, line);
}

void AnswerEvents(uint64_t seed, uint64_t first, uint64_t end, const RunOptions& options) {
  Window window(first, end);
  RunOptions watched = options;
  watched.recorder = &window;
  watched.on_world = [&](World& world) {
    world.KeepCauses();
    world.log().set_observer([&](const EventRecord& event) { window.Saw(world, event); });
    if (options.on_world) options.on_world(world);
  };
  (void)RunSeed(seed, watched);
  AnswerLines(window.lines());
}

void AnswerCommands(uint64_t seed, RunOptions options) {
  options.lists_commands = true;
  AnswerLines(RunSeed(seed, options).commands);
}

// absl::Hash is seeded with an address in a shared library. Linux maps libraries below the room for
// the stack, so another limit moves them even on a system that does not randomize addresses.
void MoveLibraries() {
  constexpr rlim_t kOddStackBytes = rlim_t{777} << 20;
  rlimit stack{};
  CHECK_EQ(getrlimit(RLIMIT_STACK, &stack), 0);
  stack.rlim_cur = std::min(kOddStackBytes, stack.rlim_max);
  (void)setrlimit(RLIMIT_STACK, &stack);
}

[[noreturn]] void Exec(const std::vector<std::string>& arguments, Twin::Surroundings surroundings) {
  CHECK_EQ(setenv(kTwinVariable, "1", 1), 0);
  if (surroundings == Twin::Surroundings::kOdd) {
    // (Where this is not permitted, addresses are random, and differ too.)
    (void)personality(ADDR_NO_RANDOMIZE);
    MoveLibraries();
    CHECK_EQ(setenv("LOCKSTEP_PADDING", std::string(kPaddingBytes, 'x').c_str(), 1), 0);
    CHECK_EQ(setenv("MALLOC_CONF", "junk:true", 1), 0);
    CHECK_EQ(setenv("MALLOC_PERTURB_", "165", 1), 0);
  }
  SelfCommand(arguments).Exec();
  std::fprintf(stderr, "cannot start a twin: %s\n", std::strerror(errno));
  _exit(127);
}

// The first position at which the two lists differ; both are equal up to it and differ ever after.
size_t FirstDifference(const std::vector<uint64_t>& a, const std::vector<uint64_t>& b) {
  size_t low = 0;
  size_t high = std::min(a.size(), b.size());
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    if (a[middle] == b[middle]) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

}  // namespace

bool IsDoubled(uint64_t seed, unsigned percent) {
  return base::KeyedDraw(seed, "double", 0, 0) % 100 < percent;
}

Twin::Twin(const std::vector<std::string>& arguments, Surroundings surroundings) {
  // Not stdout, to which the code under test may print.
  int ends[2];
  CHECK_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0) << errno;
  std::fflush(stdout);
  pid_ = fork();
  CHECK_GE(pid_, 0) << "fork: " << errno;
  if (pid_ == 0) {
    dup2(ends[1], STDIN_FILENO);
    dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO);
    Exec(arguments, surroundings);
  }
  close(ends[1]);
  socket_ = ends[0];
}

Twin::~Twin() {
  close(socket_);
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
}

std::optional<std::string> Twin::ReadLine() {
  size_t end = 0;
  while ((end = partial_.find('\n')) == std::string::npos) {
    char buffer[1 << 14];
    const ssize_t n = read(socket_, buffer, sizeof(buffer));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return std::nullopt;
    partial_.append(buffer, static_cast<size_t>(n));
  }
  std::string line = partial_.substr(0, end);
  partial_.erase(0, end + 1);
  return line;
}

std::optional<Twin::Answer> Twin::Run(uint64_t seed) {
  if (!SendLine(socket_, absl::StrCat("run ", seed))) return std::nullopt;
  const auto line = ReadLine();
  if (!line) return std::nullopt;
  Answer answer;
  std::istringstream words(*line);
  words >> answer.hash >> answer.commands_hash >> answer.events;
  uint64_t checkpoint = 0;
  while (words >> checkpoint) answer.checkpoints.push_back(checkpoint);
  return answer;
}

std::vector<std::string> Twin::Events(uint64_t seed, uint64_t first, uint64_t end) {
  return AskForLines(absl::StrCat("events ", seed, " ", first, " ", end));
}

std::vector<std::string> Twin::Commands(uint64_t seed) {
  return AskForLines(absl::StrCat("commands ", seed));
}

std::vector<std::string> Twin::AskForLines(const std::string& request) {
  std::vector<std::string> lines;
  if (!SendLine(socket_, request)) return lines;
  for (auto line = ReadLine(); line && *line != "."; line = ReadLine()) lines.push_back(*line);
  return lines;
}

bool IsTwin() { return std::getenv(kTwinVariable) != nullptr; }

int ServeTwin(const RunOptions& options) {
  signal(SIGINT, SIG_IGN);  // the one who asks decides when to stop
  std::string request;
  while (std::getline(std::cin, request)) {
    LimitProcessorTime(kTwinProcessorTimeMax);
    std::istringstream words(request);
    std::string verb;
    uint64_t seed = 0;
    uint64_t first = 0;
    uint64_t end = 0;
    words >> verb >> seed >> first >> end;
    if (verb == "run") {
      AnswerRun(seed, options);
    } else if (verb == "commands") {
      AnswerCommands(seed, options);
    } else {
      AnswerEvents(seed, first, end, options);
    }
  }
  return 0;
}

std::string FindDivergence(uint64_t seed, const std::vector<std::string>& arguments) {
  Twin usual(arguments, Twin::Surroundings::kUsual);
  Twin odd(arguments, Twin::Surroundings::kOdd);
  const auto a = usual.Run(seed);
  const auto b = odd.Run(seed);
  if (!a || !b) return "one of the two processes died; there is nothing to compare\n";
  std::string text = CommandJournal::FirstDifference(usual.Commands(seed), odd.Commands(seed));
  if (!text.empty()) text += '\n';
  if (a->hash == b->hash) return text.empty() ? "the two runs were equal this time\n" : text;
  const uint64_t period = EventLog::kCheckpointEvents;
  const uint64_t window = FirstDifference(a->checkpoints, b->checkpoints);
  const uint64_t first = window * period - std::min(window * period, kContext);
  const uint64_t end = (window + 1) * period;
  absl::StrAppend(&text, "checkpoints agree up to event ", window * period, " and differ at ", end,
                  "\n");
  const std::vector<std::string> left = usual.Events(seed, first, end);
  const std::vector<std::string> right = odd.Events(seed, first, end);
  const auto [l, r] = std::mismatch(left.begin(), left.end(), right.begin(), right.end());
  if (l == left.end() && r == right.end()) {
    return text + "when these events were looked at, both sides were equal: run it again\n";
  }
  const auto before = std::min<std::ptrdiff_t>(l - left.begin(), kContext);
  for (auto at = l - before; at != l; ++at) absl::StrAppend(&text, "  both  ", *at, "\n");
  absl::StrAppend(&text, "  usual ", l == left.end() ? "(the end)" : *l, "\n");
  absl::StrAppend(&text, "  odd   ", r == right.end() ? "(the end)" : *r, "\n");
  return text;
}

}  // namespace lockstep::sim
