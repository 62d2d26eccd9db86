// A job queue. A dequeued job is invisible until its worker completes it or its timeout passes.
// Each completed job is reported to a webhook.
#pragma once
#include <lockstep/lockstep.h>

#include "jobs.pb.h"

namespace jobs {

using lockstep::Milliseconds, lockstep::Transaction, lockstep::View;

constexpr lockstep::Command<NewJob, Job> kEnqueue{"jobs.Queue/Enqueue"};
constexpr lockstep::Command<Take, Job> kDequeue{"jobs.Queue/Dequeue"};
constexpr lockstep::Command<Lease, Job> kComplete{"jobs.Queue/Complete"};
constexpr lockstep::Command<Lease, Job> kExtend{"jobs.Queue/Extend"};
constexpr lockstep::Query<Nothing, Counts> kStats{"jobs.Queue/Stats"};

class JobQueue : public lockstep::Service {
 public:
  // Version 2 adds Extend. Tests use version 1 as the previous release.
  explicit JobQueue(uint32_t version, std::string url = "")
      : Service("job-queue", version), webhook_url(std::move(url)) {
    Declare(kReady);
    Declare(kLeased);
    Declare(kCounts);
    Handle(kEnqueue, Enqueue);
    Handle(kDequeue, Dequeue);
    Handle(kComplete, Complete);
    Handle(kStats, Stats);
    Handle(kVisibility, Expire);
    Handle(kCompleted, &JobQueue::Report);
    if (version >= 2) Handle(kExtend, Extend, Since{2});
  }

  absl::Status CheckInvariants(View& view) const override {
    const Counts counts = Stats(view, {});
    const size_t open = kReady.Scan(view).size() + kLeased.Scan(view).size();
    if (open == counts.enqueued() - counts.completed()) return absl::OkStatus();
    return absl::InternalError("a job was lost or duplicated");
  }

  std::string webhook_url;

 private:
  static constexpr lockstep::Table<uint64_t, Job> kReady{"ready"};
  static constexpr lockstep::Table<uint64_t, Job> kLeased{"leased"};
  static constexpr lockstep::Table<lockstep::Empty, Counts> kCounts{"counts"};
  static constexpr lockstep::Timer<uint64_t> kVisibility{"visibility"};
  static constexpr lockstep::Outbox<uint64_t> kCompleted{"completed"};

  static Job Enqueue(Transaction& tx, const NewJob& request) {
    Counts counts = Stats(tx, {});
    counts.set_enqueued(counts.enqueued() + 1);
    kCounts.Put(tx, {}, counts);
    Job job;
    job.set_id(counts.enqueued());
    job.set_payload(request.payload());
    MakeReady(tx, job);
    return job;
  }

  static absl::StatusOr<Job> Dequeue(Transaction& tx, const Take& request) {
    const auto oldest = kReady.First(tx);
    if (!oldest) {
      tx.WaitFor("ready", Milliseconds(request.wait_ms()));
      return absl::NotFoundError("no job is ready");
    }
    Job job = oldest->value;
    job.set_attempt(job.attempt() + 1);
    kReady.Delete(tx, job.id());
    kLeased.Put(tx, job.id(), job);
    Hide(tx, job.id(), request.visibility_ms());
    return job;
  }

  static absl::StatusOr<Job> Complete(Transaction& tx, const Lease& lease) {
    auto job = Leased(tx, lease);
    if (!job.ok()) return job;
    kLeased.Delete(tx, lease.id());
    kVisibility.Cancel(tx, lease.id());
    kCompleted.Send(tx, lease.id());
    Counts counts = Stats(tx, {});
    counts.set_completed(counts.completed() + 1);
    kCounts.Put(tx, {}, counts);
    return job;
  }

  static absl::StatusOr<Job> Extend(Transaction& tx, const Lease& lease) {
    Hide(tx, lease.id(), lease.visibility_ms());
    return Leased(tx, lease);  // an error undoes the line above
  }

  static Counts Stats(View& view, const Nothing&) {
    return kCounts.Get(view, {}).value_or(Counts());
  }

  static void Expire(Transaction& tx, uint64_t id) {
    MakeReady(tx, kLeased.Get(tx, id).value());
    kLeased.Delete(tx, id);
  }

  absl::Status Report(lockstep::Delivery& delivery, uint64_t id) const {
    if (webhook_url.empty()) return absl::OkStatus();
    return delivery.Post(webhook_url, "{\"completed\":" + std::to_string(id) + "}");
  }

  static void MakeReady(Transaction& tx, const Job& job) {
    kReady.Put(tx, job.id(), job);
    tx.Notify("ready");
  }

  static void Hide(Transaction& tx, uint64_t id, uint32_t visibility_ms) {
    kVisibility.Set(tx, id, Milliseconds(visibility_ms > 0 ? visibility_ms : 30'000));
  }

  static absl::StatusOr<Job> Leased(View& view, const Lease& lease) {
    const auto job = kLeased.Get(view, lease.id());
    if (job && job->attempt() == lease.attempt()) return *job;
    return absl::NotFoundError("the lease has expired, or the job is completed");
  }
};

}  // namespace jobs
