// Plan: a generated service with several versions. Its handlers are lists of operations, which
// planned_service.cc runs on the framework and group_model.h on plain maps.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_PLAN_H_
#define LOCKSTEP_WORKLOADS_SERVICES_PLAN_H_

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "lockstep/service.h"
#include "workloads/services/steps.h"

namespace lockstep::services {

using Key = std::tuple<std::string, int64_t>;

struct Item final {
  int64_t number = 0;  // never 0 in a row
  std::string text{};  // never empty in a row

  bool operator==(const Item&) const = default;
};

using KeyedItems = std::vector<std::pair<Key, Item>>;

// In byte order. One name begins with another.
inline constexpr std::array kTableNames = {"a", "ab", "b", "c"};
inline constexpr std::array kTimerNames = {"t", "tt"};
// The second one has an answer handler.
inline constexpr std::array kOutboxNames = {"plain", "answered"};
inline constexpr char kInboxName[] = "inbox";
// A flawed conversion throws for this number.
inline constexpr int64_t kUnconvertible = 7;

// Their request is the number of a script, and their response its output.
inline constexpr Command<uint64_t, std::string> kRunScript{"run"};
inline constexpr Query<uint64_t, std::string> kReadScript{"read"};

struct Op final {
  enum Kind : uint8_t {
    kGet,
    kScan,
    kScanIndex,
    kFind,
    kGetTimer,
    kCount,
    kRefuse,
    kWait,
    // Only for a Transaction.
    kPut,
    kDelete,
    kSetTimer,
    kCancelTimer,
    kSend,
    kSendLetter,
    kNotify,
    kFailAtTimes,
    kMisuse
  };
  // Of kScan and kScanIndex.
  enum class Access : uint8_t { kWalk, kCopy, kPages };

  Kind kind = kGet;
  size_t target = 0;        // a table, index, timer or outbox
  bool is_literal = false;  // it names a table also after its conversion
  Key key{};
  Item item{};
  uint64_t number = 0;  // of a reaction, an event or a misuse
  std::optional<Key> from{};
  std::optional<Key> to{};
  std::optional<std::string> prefix{};  // also an order key
  size_t limit = SIZE_MAX;
  bool reverse = false;
  Access access = Access::kWalk;
  TimerOptions timer{};  // `at` counts from the command's time
};

using Script = std::vector<Op>;

struct Plan final {
  // The first scripts are what timers, messages and backfills run, by their key, content or row.
  static constexpr uint64_t kReactions = 5;
  static constexpr uint32_t kLastVersion = 4;
  static constexpr uint32_t kNever = UINT32_MAX;

  struct Index final {
    std::optional<Key> operator()(const Key& key, const Item& item) const;
    bool ExistsAt(uint32_t version) const { return since <= version && version < dropped; }

    std::string name;
    size_t table = 0;
    int64_t modulus = 1;
    bool is_unique = false;
    uint32_t since = 1;
    uint32_t dropped = kNever;
  };

  struct Migration final {
    uint32_t since = 0;
    size_t table = 0;
    std::optional<size_t> to{};  // of a conversion
    uint32_t corrected = 0;      // the version before which a conversion is flawed
  };

  static Plan Draw(Dice& dice);
  // Adds a client's script, and returns its number.
  uint64_t AddScript(Dice& dice, bool is_query, uint32_t version);

  const Migration* ConversionOf(size_t table, uint32_t version) const;
  size_t TableOf(const Op& op, uint32_t version) const;
  // What a backfill does with a row.
  Script VisitOf(size_t table, const Key& key, const Item& item) const;

  uint32_t slots = 0;
  bool declares_tables = false;
  uint32_t first_start_since = kNever;
  std::vector<Index> indexes;
  std::vector<Migration> migrations;
  std::vector<Op::Kind> kinds;  // that this plan uses; the frequent ones several times
  Script hook;                  // of the first start and of Migrate
  std::vector<Script> scripts;
};

Key DrawKey(Dice& dice);

// The output of operations.
std::string TextOf(const KeyedItems& rows);
std::string TextOf(const std::optional<TimerOptions>& timer);

// The program of that version. Borrows the plan.
std::shared_ptr<const Service> MakePlannedService(const Plan& plan, uint32_t version);

}  // namespace lockstep::services

#endif  // LOCKSTEP_WORKLOADS_SERVICES_PLAN_H_
