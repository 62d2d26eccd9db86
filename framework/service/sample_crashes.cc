#include "framework/service/sample_crashes.h"

#include <unistd.h>  // lint: allow(file) a signal handler can write in no other way

#include <array>
#include <cstring>

#include "absl/strings/str_format.h"
#include "framework/calls/slot_group.h"

namespace lockstep::service {
namespace {

// lint: allow(thread_local) only a signal handler reads it
thread_local const Handlers::Handler* volatile sampled_handler = nullptr;

}  // namespace

RunningSample::RunningSample(const Handlers::Handler& handler) { sampled_handler = &handler; }

RunningSample::~RunningSample() { sampled_handler = nullptr; }

SampleCrashReport::SampleCrashReport(Fiber& fiber, Handlers handlers, uint32_t slot) {
  // Without slots, a member samples no method.
  if (handlers.slots().count == 0 && handlers.all(Handlers::Kind::kSlotKey).empty()) return;
  replica::CrashWitness& witness = *this;
  report_.emplace(fiber, slot == 0 ? GroupId(1) : GroupOfSlot(slot), witness);
}

void SampleCrashReport::OnCrash(const raft::Entry* /*entry*/, replica::CrashCause /*cause*/) {
  const Handlers::Handler* const handler = sampled_handler;
  if (handler == nullptr) return;
  std::array<char, 640> line{};
  absl::SNPrintF(line.data(), line.size(),
                 "The key function of '%.200s' crashed on a synthetic sample, by which a member "
                 "checks that the function has not changed. The data is unchanged. Let the "
                 "function throw an exception for an argument that it cannot use, such as an empty "
                 "text or a number out of range. To turn its checks off instead, pass that name to "
                 "Service::IgnoreStoredType\n",
                 handler->name.c_str());
  // lint: allow(file) the last words of the process
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, line.data(), strlen(line.data()));
}

}  // namespace lockstep::service
