// A server whose state machine makes the mistake that the command names: GET /do?command=clock.
#include <algorithm>
#include <array>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/hash/hash.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "framework/node/node_options.h"
#include "lockstep/serve.h"

namespace lockstep {
namespace {

// Takes a little more than `kibibytes` of stack.
[[gnu::noinline]] int Recurse(int kibibytes) {
  std::array<volatile char, 1024> frame{};
  if (kibibytes == 0) return 0;
  const int below = Recurse(kibibytes - 1);
  return below + frame[0] + 1;
}

// A test cannot leave the layout of the heap to chance, so the jobs reuse memory in a given order.
std::string JobsInPointerOrder(std::vector<std::unique_ptr<int>>& recycled) {
  for (size_t job = 0; job < recycled.size(); ++job) *recycled[job] = static_cast<int>(job);
  std::sort(recycled.begin(), recycled.end());
  std::string jobs;
  for (const auto& job : recycled) absl::StrAppend(&jobs, *job, " ");
  return jobs;
}

class FaultyMachine final : public machine::StateMachine {
 public:
  explicit FaultyMachine(bool has_other_heap) {
    for (int i = 0; i < 8; ++i) recycled_.push_back(std::make_unique<int>());
    std::sort(recycled_.begin(), recycled_.end());
    if (has_other_heap) std::reverse(recycled_.begin(), recycled_.end());
  }

  absl::StatusOr<std::string> Apply(Fiber&, std::string_view command,
                                    machine::ApplyContext& context) override {
    std::string value;
    if (command == "clock") value = absl::StrCat(absl::GetCurrentTimeNanos());
    if (command == "hash") value = absl::StrCat(absl::HashOf(command));
    if (command == "pointers") value = JobsInPointerOrder(recycled_);
    if (command == "recurse") value = absl::StrCat(Recurse(1024));
    if (command == "throw") throw std::runtime_error("bad job");
    CHECK(command != "check");
    context.store().Put(machine::Column::kPrimary, "job", value);
    return "done";
  }
  absl::StatusOr<std::string> Query(Fiber&, std::string_view, const machine::StoreView&) override {
    return "";
  }
  absl::Status Load(Fiber&, const machine::StoreView&) override { return absl::OkStatus(); }
  std::string DescribeCommand(std::string_view command) const override {
    return std::string(command);
  }

 private:
  std::vector<std::unique_ptr<int>> recycled_;
};

struct FaultyService final : NodeService {
  std::string name() const override { return "faulty"; }
  void Configure(replica::NodeOptions& options) const override {
    options.make_machine = [this] { return std::make_unique<FaultyMachine>(has_other_heap); };
    options.add_pages = [](edge::HttpRegistry& pages, replica::GroupClient& group,
                           runtime::Environment&) {
      pages.AddGet("/do", [&group](Fiber& fiber, const edge::HttpRequest& request) {
        const std::string command = request.Parameter("command").value().value_or("");
        const auto result = group.Propose(fiber, command, fiber.now() + Seconds(30));
        return edge::PlainText(200, result.value_or(result.status().ToString()));
      });
    };
  }

  bool has_other_heap = false;
};

}  // namespace
}  // namespace lockstep

int main(int argc, char** argv) {
  lockstep::FaultyService service;
  return lockstep::Serve(
      argc, argv, service,
      {.flags = {{"other-heap", &service.has_other_heap, "Reverse the order of pointers"}}});
}
