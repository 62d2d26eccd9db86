#include "workloads/services/workshop.h"

#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

namespace lockstep::services {

// Has the bytes of a number, which the check of stored types cannot know.
struct WorkshopSum final {
  uint64_t amount = 0;
};

}  // namespace lockstep::services

template <>
struct lockstep::Codec<lockstep::services::WorkshopSum> {
  using Sum = services::WorkshopSum;
  static std::string Encode(const Sum& sum) { return Codec<uint64_t>::Encode(sum.amount); }
  static std::optional<Sum> Decode(std::string_view bytes) {
    const std::optional<uint64_t> amount = Codec<uint64_t>::Decode(bytes);
    if (!amount) return std::nullopt;
    return Sum{*amount};
  }
};

namespace lockstep::services {
namespace {

using PartKey = std::tuple<std::string, uint64_t>;

constexpr Table<std::string, uint64_t> kBooked{"booked"};
constexpr Table<std::string, WorkshopSum> kBookedAsSum{"booked"};
constexpr Table<std::string, std::string> kBookedAsText{"booked"};
constexpr Table<std::string, uint64_t> kAudited{"audited"};
constexpr Table<PartKey, uint64_t> kOldParts{"old-parts"};
constexpr Table<PartKey, uint64_t> kNewParts{"parts"};
constexpr Timer<WorkshopJob> kOrderTimer{"order-timer"};
constexpr Inbox<WorkshopJob> kOrderInbox{"order-inbox"};
constexpr Outbox<WorkshopJob> kOrderOutbox{"order-outbox"};

template <typename Source>
uint64_t SumOfParts(View& view, const Source& source, const std::string& bench) {
  uint64_t sum = 0;
  for (const auto& row : source.Walk(view, source.Prefix(bench))) sum += row.value;
  return sum;
}

}  // namespace

Workshop::Workshop(const WorkshopBuild& build, Slots slots, WorkshopSite site,
                   std::function<void()> fail, const uint64_t& skew)
    : Service("workshop", build.version),
      build_(build),
      site_(site),
      fail_(std::move(fail)),
      skew_(skew) {
  if (slots.count > 0) Declare(slots);
  build.has_other_type ? Declare(kBookedAsSum) : Declare(kBooked);
  if (build.ignores_type) IgnoreStoredType("booked");
  Declare(kAudited);
  Declare(kOldParts);
  Declare(kNewParts);
  HandleOrders();
  HandleParts();
}

uint64_t Workshop::BookedFor(View& view, const std::string& bench) const {
  if (build_.has_other_type) return kBookedAsSum.Get(view, bench).value_or(WorkshopSum()).amount;
  return kBooked.Get(view, bench).value_or(0);
}

void Workshop::Trip(WorkshopSite site, uint32_t version, uint64_t amount) const {
  if (site == site_ && amount == kOddAmount && version < build_.corrected_since) fail_();
}

void Workshop::Book(WorkshopSite site, Transaction& tx, const WorkshopJob& order) const {
  const uint64_t sum = BookedFor(tx, order.bench) + order.amount + skew_;
  if (build_.has_other_type) {
    kBookedAsSum.Put(tx, order.bench, WorkshopSum{sum});
  } else {
    kBooked.Put(tx, order.bench, sum);
  }
  if (site != site_) return;
  Trip(site, tx.version(), kOldParts.Get(tx, {order.bench, kOddPartNumber}).value_or(0));
}

void Workshop::HandleOrders() {
  using enum WorkshopSite;
  Handle(kPlaceOrder, [this](Transaction& tx, const WorkshopJob& order) {
    const auto way = static_cast<WorkshopSite>(order.number);
    if (way == kCommand) Book(kCommand, tx, order);
    if (way == kTimer) kOrderTimer.Set(tx, order, Milliseconds(100));
    if (way == kInbox) kOrderInbox.Send(tx, order.bench, order);
    if (way == kAnswer || way == kSending) kOrderOutbox.Send(tx, order);
    return Empty();
  });
  Handle(kPassOrder, [](Transaction& tx, WorkshopJob order) {
    order.bench = kOddBench;
    kOrderInbox.Send(tx, order.bench, order);
    return Empty();
  });
  Handle(kOrderTimer,
         [this](Transaction& tx, const WorkshopJob& order) { Book(kTimer, tx, order); });
  Handle(
      kOrderOutbox,
      [this](Delivery&, const WorkshopJob& order) -> absl::StatusOr<uint64_t> {
        Trip(kSending, build_.version, order.amount);
        return order.amount;
      },
      [this](Transaction& tx, const WorkshopJob& order, const absl::StatusOr<uint64_t>& sent) {
        if (sent.ok()) Book(kAnswer, tx, order);
      });
}

void Workshop::HandleParts() {
  using enum WorkshopSite;
  const auto parts = [this](View& view) {
    return site_ == kConversion && view.version() > 1 ? kNewParts : kOldParts;
  };
  const SecondaryIndex by_amount(
      kOldParts, "by-amount",
      [this](const PartKey& key, const uint64_t& amount) {
        Trip(kIndexFunction, 2, amount);
        return std::tuple(std::get<0>(key), amount);
      },
      Uniqueness::kUnique);
  const bool has_index = site_ == kIndexFunction || site_ == kUniqueIndex;
  Handle(kPutPart, [parts](Transaction& tx, const WorkshopJob& part) {
    const PartKey key(part.bench, part.number);
    part.amount == 0 ? parts(tx).Delete(tx, key) : parts(tx).Put(tx, key, part.amount);
    return Empty();
  });
  Handle(kOrderInbox, [=, this](Transaction& tx, const WorkshopJob& order) {
    // So the message has to wait while the build of the index has stopped.
    if (has_index && tx.version() > 1) SumOfParts(tx, by_amount, order.bench);
    Book(kInbox, tx, order);
  });
  Handle(kReadBench, [=, this](View& view, const WorkshopJob& of) {
    if (build_.misreads && of.bench == kMisreadBench) kBookedAsText.Get(view, of.bench);
    WorkshopBench bench{view.version(), BookedFor(view, of.bench)};
    if (site_ == kBackfill && view.version() > 1) {
      bench.parts = kAudited.Get(view, of.bench).value_or(0);
    } else if (has_index && view.version() > 1) {
      bench.parts = SumOfParts(view, by_amount, of.bench);
    } else {
      bench.parts = SumOfParts(view, parts(view), of.bench);
    }
    return bench;
  });
  if (build_.version < 2) return;
  if (has_index) Declare(by_amount, Since{2});
  const auto audit = [this](Transaction& tx, const PartKey& key, const uint64_t& amount) {
    Trip(kBackfill, 2, amount);
    const std::string& bench = std::get<0>(key);
    kAudited.Put(tx, bench, kAudited.Get(tx, bench).value_or(0) + amount);
  };
  if (site_ == kBackfill) Handle(Backfill{kOldParts}, audit, Since{2});
  // Its build calls the conversion too.
  const SecondaryIndex by_size(
      kNewParts, "by-size",
      [](const PartKey& /*key*/, const uint64_t& amount) { return std::tuple(amount); });
  if (site_ == kConversion) Declare(by_size, Since{2});
  for (uint32_t since = 2; site_ == kConversion && since <= build_.version; ++since) {
    const auto convert = [this, since](uint64_t amount) {
      Trip(kConversion, since, amount);
      return amount;
    };
    Handle(Conversion{kOldParts, kNewParts}, convert, Since{since});
  }
}

void Workshop::Migrate(Transaction& tx, uint32_t version) const {
  if (on_migrate_) on_migrate_(tx);
  if (site_ != WorkshopSite::kMigrate) return;
  for (const auto& part : kOldParts.Walk(tx, {})) Trip(site_, version, part.value);
}

}  // namespace lockstep::services
