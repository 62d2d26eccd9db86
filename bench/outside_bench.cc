// The CPU time of a POST to an outside server, sent as an outbox sends it. Start the server first.
//
//   outside_bench URL [CA_BUNDLE] [calls]
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <memory>
#include <string>

#include "framework/base/status_macros.h"
#include "framework/edge/http/outside_route.h"
#include "net/environment.h"

namespace lockstep::edge {
namespace {

double ProcessCpuMs() {
  timespec time{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
}

class OutsideBench final {
 public:
  OutsideBench(HttpUrl url, std::string trusted)
      : url_(std::move(url)), trusted_(std::move(trusted)) {}

  absl::Status Run(int calls) {
    absl::Status status;
    fiber::Scope scope(loop_.scheduler());
    scope.Spawn("bench", [&](Fiber& fiber) {
      status = MeasureAll(fiber, calls);
      loop_.Stop();
    });
    loop_.Run();
    return status;
  }

 private:
  absl::Status MeasureAll(Fiber& fiber, int calls) {
    const auto pool = std::make_shared<OutsidePool>(loop_.scheduler());
    RETURN_IF_ERROR(Measure(fiber, "the first call of the process", 1, pool, /*reuses=*/true));
    RETURN_IF_ERROR(Measure(fiber, "the first call of a pool", 10, nullptr, /*reuses=*/true));
    RETURN_IF_ERROR(Measure(fiber, "on a new connection", calls / 10 + 1, pool, /*reuses=*/false));
    return Measure(fiber, "on a kept connection", calls, pool, /*reuses=*/true);
  }

  absl::Status Measure(Fiber& fiber, const char* what, int calls,
                       const std::shared_ptr<OutsidePool>& pool, bool reuses) {
    const double before = ProcessCpuMs();
    for (int call = 0; call < calls; ++call) {
      // A handler makes its PostOptions for each call.
      const std::string trusted(trusted_.data(), trusted_.size());
      ASSIGN_OR_RETURN(const auto route,
                       OutsideRoute::Open(fiber, {loop_.scheduler(), network_, clock_, trace_},
                                          url_, {}, trusted, pool));
      HttpRequest request{"POST", url_.target, {}, "{}"};
      ASSIGN_OR_RETURN(const HttpResponse response,
                       route->Send(fiber, request, fiber.now() + Seconds(10),
                                   {.may_repeat = reuses, .ignores_body = true}));
      if (response.status / 100 != 2)
        return absl::UnavailableError("HTTP " + std::to_string(response.status));
    }
    std::printf("%-30s %8.3f ms of CPU\n", what, (ProcessCpuMs() - before) / calls);
    return absl::OkStatus();
  }

  const HttpUrl url_;
  const std::string trusted_;
  net::Loop loop_;
  net::ThreadOffload offload_{loop_};
  net::TcpNetwork network_{loop_, offload_};
  net::SystemClock clock_;
  net::JsonTrace trace_{{.level_min = runtime::TraceLevel::kError}, NodeId(), ShardId(0)};
};

}  // namespace
}  // namespace lockstep::edge

int main(int argc, char** argv) {
  const auto url = lockstep::edge::ParseHttpUrl(argc > 1 ? argv[1] : "");
  const int calls = argc > 3 ? std::stoi(argv[3]) : 2000;
  std::string trusted;
  if (argc > 2) std::getline(std::ifstream(argv[2]), trusted, '\0');
  if (!url || calls < 1 || (url->is_https && trusted.empty())) {
    std::fprintf(stderr, "usage: outside_bench URL [CA_BUNDLE] [calls]; https needs the bundle\n");
    return 2;
  }
  const absl::Status status = lockstep::edge::OutsideBench(*url, trusted).Run(calls);
  if (!status.ok()) std::fprintf(stderr, "%s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}
