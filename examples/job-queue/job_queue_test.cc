#include "job_queue.h"

#include <lockstep/sim_test.h>

#include <set>

namespace jobs {

constexpr char kWebhook[] = "http://hooks/completed";

void Produce(lockstep::Turn& turn) {
  NewJob job;
  job.set_payload(std::to_string(turn.id()));
  turn.Send(kEnqueue(job)).IgnoreError();
}

void Work(lockstep::Turn& turn) {
  Take take;
  take.set_visibility_ms(500);
  take.set_wait_ms(300);
  const auto job = turn.Send(kDequeue(take));
  if (!job.ok() || turn.Below(5) == 0) return;  // some workers die
  Lease lease;
  lease.set_id(job->id());
  lease.set_attempt(job->attempt());
  if (turn.Below(3) == 0) turn.Send(kExtend(lease)).IgnoreError();
  turn.Send(kComplete(lease)).IgnoreError();
}

// No job is completed twice, and a flaky webhook hears of exactly the completed ones.
void Workers(lockstep::Scenario& run) {
  auto& completed = run.Make<std::set<std::string>>();
  auto& reported = run.Make<std::set<std::string>>();
  run.AddAction(Produce);
  run.AddAction(Work);
  run.OnCommand([&](std::string_view command, std::string_view result, const auto&) {
    const auto lease = kComplete.Parse(command);
    if (!lease || !lockstep::Request<Job>::Decode(result).ok()) return absl::OkStatus();
    const std::string body = "{\"completed\":" + std::to_string(lease->id()) + "}";
    return completed.insert(body).second ? absl::OkStatus() : absl::InternalError("twice: " + body);
  });
  run.AddHttpHost("hooks:80", [&, calls = 0](const lockstep::edge::HttpRequest& request) mutable {
    if (++calls % 4 == 0 && !run.is_healed()) return 503;
    if (!completed.contains(request.body)) run.Fail("never completed: " + request.body);
    reported.insert(request.body);
    return 200;
  });
  run.Eventually([&] {
    for (const std::string& body : completed)
      if (!reported.contains(body)) return absl::InternalError("never reported: " + body);
    return absl::OkStatus();
  });
}

SIM_TEST(JobQueue, SurvivesFaults, 10, lockstep::Simulation(JobQueue(2, kWebhook)).Setup(Workers))
SIM_TEST(
    JobQueue, SurvivesAnUpgrade, 10,
    lockstep::Simulation(JobQueue(2, kWebhook)).UpgradeFrom(JobQueue(1, kWebhook)).Setup(Workers))

}  // namespace jobs
