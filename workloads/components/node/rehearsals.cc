// Members rehearse a restart on hosts with known troubles. Their reports, their gauges and the
// answer to "safe to stop?" must name exactly those, and nothing for a peer that is merely down.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/diagnostics/health_module.h"
#include "framework/diagnostics/restart_module.h"
#include "framework/edge/grpc/grpc_client.h"
#include "framework/edge/http/http_client.h"
#include "framework/node/admin_service.h"
#include "framework/node/safety/restart_calls.h"
#include "workloads/components/node/fleet.h"
#include "workloads/components/trials.h"

namespace lockstep::components {
namespace {

enum class HostTrouble {
  kNone,
  kFileIsGone,
  kDiskHangs,
  kFirewall,
  kRefusedCertificate,
  kRefusedAfterHandshake,
  kResetByProxy,
  kSmallMtu
};

class TroubledStream final : public runtime::Stream {
 public:
  TroubledStream(std::unique_ptr<runtime::Stream> below, HostTrouble trouble)
      : below_(std::move(below)), trouble_(trouble) {}

  absl::StatusOr<size_t> Read(Fiber& fiber, absl::Span<char> into) override {
    if (trouble_ == HostTrouble::kRefusedAfterHandshake) return absl::UnavailableError("an alert");
    return below_->Read(fiber, into);
  }
  absl::Status Write(Fiber& fiber, absl::string_view data) override {
    if (trouble_ == HostTrouble::kResetByProxy) return absl::UnavailableError("reset");
    return data.size() > 1500 ? absl::OkStatus() : below_->Write(fiber, data);
  }
  void CloseWrite() override { below_->CloseWrite(); }
  void Abort() override { below_->Abort(); }
  void SetReadDeadline(MonoTime deadline) override { below_->SetReadDeadline(deadline); }
  void SetWriteDeadline(MonoTime deadline) override { below_->SetWriteDeadline(deadline); }
  const runtime::Address& peer() const override { return below_->peer(); }
  bool is_encrypted() const override { return trouble_ != HostTrouble::kResetByProxy; }

 private:
  const std::unique_ptr<runtime::Stream> below_;
  const HostTrouble trouble_;
};

// Only new connections have the trouble.
class TroubledDialer final : public runtime::Network {
 public:
  TroubledDialer(runtime::Network& below, HostTrouble trouble) : below_(below), trouble_(trouble) {}

  absl::StatusOr<std::unique_ptr<runtime::Stream>> Dial(Fiber& fiber,
                                                        const runtime::Address& address,
                                                        MonoTime deadline) override {
    if (trouble_ == HostTrouble::kFirewall) return absl::UnavailableError("filtered");
    if (trouble_ == HostTrouble::kRefusedCertificate) return absl::UnavailableError("TLS: bad CA");
    ASSIGN_OR_RETURN(auto stream, below_.Dial(fiber, address, deadline));
    return std::unique_ptr<runtime::Stream>(
        std::make_unique<TroubledStream>(std::move(stream), trouble_));
  }
  absl::StatusOr<std::unique_ptr<runtime::Listener>> Listen(
      const runtime::Address& address) override {
    return below_.Listen(address);
  }

 private:
  runtime::Network& below_;
  const HostTrouble trouble_;
};

diagnostics::RehearsedStart RehearseWith(const HostTrouble* trouble, Fiber& fiber,
                                         runtime::Environment& environment,
                                         const replica::MemberList& /*list*/) {
  while (*trouble == HostTrouble::kDiskHangs) fiber.SleepFor(Milliseconds(500));
  if (*trouble == HostTrouble::kNone) return {};
  if (*trouble == HostTrouble::kFileIsGone) return {{{"a file is gone", "Put it back."}}};
  return {.peers = std::make_shared<TroubledDialer>(environment.network, *trouble)};
}

class RehearsalsTrial final : public Trial {
 public:
  using Trial::Trial;

  void Run() {
    UseProductionLimits();
    for (size_t member = 0; member < fleet_.size(); ++member) Start(member);
    fleet_.AwaitLeader(fiber_);
    Sleep(Seconds(2));
    ExpectObstacles(0, "");
    Steps(3, {&RehearsalsTrial::Suffer, &RehearsalsTrial::Suffer, &RehearsalsTrial::Hang});
    LosePeers();
    fleet_.PowerOff(fiber_);
  }

 private:
  // The first member has the troubles. The last may be of a release that does not rehearse.
  void Start(size_t member) {
    replica::NodeOptions options = QuietOptions();
    options.cluster = ClusterId(1);
    diagnostics::AddHealthModel(options, {});
    if (member < 2 || OneIn(2)) {
      const HostTrouble* const trouble =
          member == 0 ? &trouble_ : &setup_.stage.scenario().Make<HostTrouble>();
      diagnostics::AddRestartCheck(options, std::bind_front(RehearseWith, trouble));
    }
    fleet_.Start(member, options);
  }

  std::string Call(size_t member, const char* method, const std::string& request) {
    const edge::GrpcResult result = edge::GrpcChannel(environment_.scheduler, environment_.network,
                                                      fleet_.host(member).name() + ":2379")
                                        .Call(fiber_, method, request, {now() + Seconds(20)});
    Expect("a member answers", result.ok(), result.message);
    return result.response;
  }

  std::string AskToStop(const std::string& id) {
    return Call(Below(fleet_.size()), replica::kCheckMemberMethod, "stop " + id);
  }

  void ExpectObstacles(int count, const std::string& cause,
                       const std::string& request = replica::kRehearseRestart) {
    const health::Report report =
        Ok("a report", health::ParseReport(Call(0, replica::kDiagnoseMethod, request)));
    int found = 0;
    for (const Condition& one : report.conditions) {
      if (one.check != diagnostics::kCannotRestart) continue;
      ++found;
      Contains("an obstacle", one.problem, cause);
    }
    Equal("the obstacles in a report", found, count);
    Contains("the metrics",
             Ok("a page", edge::HttpClient(environment_.network, "n1:2379")
                              .Send(fiber_, {"GET", "/metrics", {}, ""}, now() + Seconds(20)))
                 .body,
             Text("\nlockstep_restart_obstacles ", count, "\n"));
  }

  void Mend() {
    trouble_ = HostTrouble::kNone;
    Sleep(Seconds(8));
    ExpectObstacles(0, "");
    Equal("the risks of stopping a sound member", AskToStop("1"), "");
  }

  void Suffer() {
    struct Known final {
      HostTrouble trouble;
      int obstacles;
      const char* cause;
    };
    const Known known =
        Pick({Known{HostTrouble::kFileIsGone, 1, "a file is gone"},
              Known{HostTrouble::kFirewall, 2, "filtered"},
              Known{HostTrouble::kRefusedCertificate, 2, "bad CA"},
              Known{HostTrouble::kRefusedAfterHandshake, 2, "refuses the certificate"},
              Known{HostTrouble::kResetByProxy, 2, "does not answer: reset"},
              Known{HostTrouble::kSmallMtu, 2, "a small message arrives"}});
    trouble_ = known.trouble;
    const bool is_asked = OneIn(2);
    if (!is_asked) Sleep(Seconds(30));
    ExpectObstacles(known.obstacles, known.cause, is_asked ? replica::kRehearseRestart : "");
    Contains("the risks of stopping", AskToStop("1"), known.cause);
    Equal("the risks of stopping another member", AskToStop(OneIn(2) ? "2" : "3"), "");
    Mend();
  }

  void Hang() {
    trouble_ = HostTrouble::kDiskHangs;
    Contains("the risks of stopping", AskToStop("1"), "has not ended in time");
    Sleep(Seconds(21));
    ExpectObstacles(1, "it hangs", "");
    Mend();
  }

  void LosePeers() {
    for (const size_t member : {size_t{1}, size_t{2}}) {
      Ok("a stop", fleet_.Stop(fiber_, member));
      ExpectObstacles(0, "");
    }
    Sleep(Seconds(2));
    trouble_ = HostTrouble::kRefusedCertificate;
    ExpectObstacles(2, "bad CA");
  }

  HostTrouble& trouble_ = setup_.stage.scenario().Make<HostTrouble>();
  Fleet& fleet_ = setup_.stage.scenario().Make<Fleet>(setup_.stage, 3);
};

}  // namespace

void TryRehearsals(const Setup& setup) { RehearsalsTrial(setup).Run(); }

}  // namespace lockstep::components
