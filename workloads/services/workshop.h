// Workshop: the service of repairs_run.cc. One of its functions has a flaw, which shows at an odd
// part, and its builds correct that in the ways that the manual describes.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_WORKSHOP_H_
#define LOCKSTEP_WORKLOADS_SERVICES_WORKSHOP_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "lockstep/service.h"

namespace lockstep::services {

// Where the flaw is. The first five are the ways in which an order is booked. The others are the
// migrations to version 2.
enum class WorkshopSite : uint32_t {
  kCommand,
  kTimer,
  kInbox,
  kAnswer,
  kSending,
  kMigrate,
  kBackfill,
  kConversion,
  kIndexFunction,
  kUniqueIndex,
};

struct WorkshopJob final {
  std::string bench{};
  uint64_t number = 0;  // of a part; of an order, its WorkshopSite
  uint64_t amount = 0;
};

struct WorkshopBench final {
  uint32_t version = 0;  // of its group
  uint64_t booked = 0;
  uint64_t parts = 0;  // the sum of their amounts, as the site's migration has left it
};

// The part with this number comes after the first batch of a migration.
inline constexpr uint64_t kOddPartNumber = 5;
// Of that part, and of an order that is sent. For kUniqueIndex, another part must have it too.
inline constexpr uint64_t kOddAmount = 13;

inline constexpr char kOddBench[] = "odd";
inline constexpr char kMisreadBench[] = "misread";

inline std::string BenchOf(const WorkshopJob& job) { return job.bench; }

// An amount of 0 deletes the part.
inline constexpr Command<WorkshopJob, Empty> kPutPart{"put-part", BenchOf};
inline constexpr Command<WorkshopJob, Empty> kPlaceOrder{"order", BenchOf};
// Runs in the slot of the job's bench, and has an inbox book the amount for kOddBench.
inline constexpr Command<WorkshopJob, Empty> kPassOrder{"pass-order", BenchOf};
inline constexpr Query<WorkshopJob, WorkshopBench> kReadBench{"bench", BenchOf};

struct WorkshopBuild final {
  uint64_t id = 1;
  uint32_t version = 1;
  uint32_t corrected_since = UINT32_MAX;
  bool has_other_type = false;  // for the table of bookings, with the same bytes
  bool ignores_type = false;    // of that table
  bool misreads = false;        // kMisreadBench, as text
};

class Workshop final : public Service {
 public:
  // The flaw calls `fail`, which throws or crashes. Borrows `skew`, which each booking adds.
  Workshop(const WorkshopBuild& build, Slots slots, WorkshopSite site, std::function<void()> fail,
           const uint64_t& skew);
  void Migrate(Transaction& tx, uint32_t version) const override;
  // Migrate calls it first, in each group and also in trials.
  void set_on_migrate(std::function<void(Transaction&)> hook) { on_migrate_ = std::move(hook); }

 private:
  uint64_t BookedFor(View& view, const std::string& bench) const;
  void Trip(WorkshopSite site, uint32_t version, uint64_t amount) const;
  void Book(WorkshopSite site, Transaction& tx, const WorkshopJob& order) const;
  void HandleOrders();
  void HandleParts();

  const WorkshopBuild build_;
  const WorkshopSite site_;
  const std::function<void()> fail_;
  const uint64_t& skew_;
  std::function<void(Transaction&)> on_migrate_;
};

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_WORKSHOP_H_
