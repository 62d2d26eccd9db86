#include "workloads/services/tills.h"

#include <stdexcept>

#include "framework/calls/routes.h"

namespace lockstep::services {

struct TillOrder final {
  std::string key{};  // of the till's slot
  bool is_odd = false;
};

namespace {

// Apart from the Till, whose size varies, so that a coin adds no data.
constexpr Table<std::string, uint64_t> kTillCoins{"coins"};
constexpr Table<std::string, Till> kTillRows{"till"};
constexpr Table<std::string, uint64_t> kStuckRows{"stuck"};
constexpr Inbox<uint64_t> kReceipts{"receipts"};

std::string KeyOfTill(const TillOrder& order) { return order.key; }

// The second of each is for the main group.
constexpr Command<TillOrder, uint64_t> kAddCoin[] = {{"add", KeyOfTill}, {"add-main"}};
constexpr Command<TillOrder, Empty> kSetOddTill[] = {{"set-odd", KeyOfTill}, {"set-odd-main"}};
constexpr Query<TillOrder, Till> kReadTill[] = {{"read", KeyOfTill}, {"read-main"}};

std::string KeyInSlot(uint32_t slot, uint32_t slots) {
  std::string key;
  while (slot > 0 && service::SlotOf(key, slots) != slot) key += 'x';
  return key;
}

template <typename Change>
void ChangeTill(Transaction& tx, const Change& change) {
  Till till = kTillRows.Get(tx, "").value_or(Till());
  change(till);
  kTillRows.Put(tx, "", till);
}

void ThrowIfOdd(bool is_odd) {
  if (is_odd) throw std::runtime_error("an odd till");  // lint: allow(throw) as a migration may
}

}  // namespace

Request<uint64_t> AddCoin(uint32_t slot, uint32_t slots) {
  return kAddCoin[slot == 0]({KeyInSlot(slot, slots)});
}

Request<Empty> SetOdd(uint32_t slot, uint32_t slots, bool is_odd) {
  return kSetOddTill[slot == 0]({KeyInSlot(slot, slots), is_odd});
}

Request<Till> ReadTill(uint32_t slot, uint32_t slots) {
  return kReadTill[slot == 0]({KeyInSlot(slot, slots)});
}

Tills::Tills(uint32_t version, const Options& options)
    : Service("tills", version), options_(options) {
  if (options.slots.count > 0) Declare(options.slots);
  const auto add = [options](Transaction& tx, const TillOrder& order) {
    const uint64_t coins = kTillCoins.Get(tx, "").value_or(0) + 1;
    kTillCoins.Put(tx, "", coins);
    // With slots, the main group cannot get a letter.
    if (options.has_inbox && (tx.slot() > 0 || options.slots.count == 0))
      kReceipts.Send(tx, order.key, coins);
    return coins;
  };
  const auto set_odd = [](Transaction& tx, const TillOrder& order) {
    ChangeTill(tx, [&](Till& till) { till.is_odd = order.is_odd; });
    return Empty();
  };
  const auto read = [](View& view, const TillOrder&) {
    Till till = kTillRows.Get(view, "").value_or(Till());
    till.coins = kTillCoins.Get(view, "").value_or(0);
    // So a migration that has run twice, or not at all, shows.
    if (till.version != view.version()) till.version = 0;
    return till;
  };
  for (size_t i = 0; i < 2; ++i) {
    Handle(kAddCoin[i], add);
    Handle(kSetOddTill[i], set_odd);
    Handle(kReadTill[i], read);
  }
  Handle(kSetStuck, [](Transaction& tx, bool is_stuck) {
    kStuckRows.Put(tx, "first", 0);
    kStuckRows.Put(tx, "second", is_stuck);
    return Empty();
  });
  Handle(kTillNews, [](View& view, const TillNews& after) {
    const auto coins = static_cast<int32_t>(kTillCoins.Get(view, "").value_or(0));
    if (coins > after.cursor) return std::vector<TillNews>{{coins}};
    view.WaitFor("nothing", Milliseconds(100));
    return std::vector<TillNews>();
  });
  Handle(Outbox<uint64_t>{"unused"}, [](Delivery&, uint64_t) { return absl::OkStatus(); });
  if (options.has_inbox) {
    Handle(kReceipts,
           [](Transaction& tx, uint64_t) { ChangeTill(tx, [](Till& till) { ++till.receipts; }); });
  }
  if (version < 2) return;
  const auto identify = [](View&, const Caller&) { return std::string("ann"); };
  for (uint32_t since = 2; since <= version; ++since)
    Handle(kAuthentication, identify, Since{since});
  const auto visit = [](Transaction&, const std::string&, uint64_t stuck) {
    ThrowIfOdd(stuck > 0);
  };
  Handle(Backfill{kStuckRows}, visit, Since{2});
}

void Tills::Migrate(Transaction& tx, uint32_t /*version*/) const {
  ChangeTill(tx, [&](Till& till) {
    ThrowIfOdd(till.is_odd || (options_.stumbles && options_.stumbles(tx.slot())));
    ++till.version;
  });
}

bool Tills::IsExemptFromQuota(std::string_view command) const { return command.starts_with("set"); }

}  // namespace lockstep::services
