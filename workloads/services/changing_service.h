// A service with slots that stores one thing of each kind, and the ways in which a later build of
// it may differ.
#ifndef LOCKSTEP_WORKLOADS_SERVICES_CHANGING_SERVICE_H_
#define LOCKSTEP_WORKLOADS_SERVICES_CHANGING_SERVICE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "lockstep/service.h"

namespace lockstep::services::changing {

inline constexpr uint32_t kSlotCount = 2;
// No synthetic sample begins so.
inline constexpr char kRareForm[] = "balcony";

enum class Change : uint8_t {
  kNone,
  kAddedFields,
  kAddedResponse,
  kNewMethod,
  kRemovedQuery,
  kStricterKey,
  kSlotKeyDropped,
  kKeyPrefix,
  kKeyInLowerCase,
  kKeyOfRareForm,
  kKeyOfOpaqueRequest,
  kKeyOfQuery,
  kKeyOfNestedMessage,
  kKeyOfComposite,
  kKeyOfLaterHandler,
  kKeyRemoved,
  kKeyAdded,
  kTypeOfQuery,
  kInboxFields,
  kLaterInbox,
  kInboxRemoved,
  kResponse,
  kLaterResponse,
  kOnlyLaterResponse,
  kCursor,
  kLaterCursor,
  kAnswer,
  kShiftedEnum,
  kLongerEnum,
  kSlotKey,
  kIndex,
  kIndexRemoved,
  kIndexAdded,
  kMigrationAdded,
  kTableRemoved,
  kSlotsAdded,
};

struct Seat final {
  std::string name{};
  int64_t price = 0;
};
// Its codec is its own, and reads no synthetic sample.
struct Voucher final {
  std::string seat{};
};

// Clients of the first build. The machine does not need their key functions.
inline constexpr Command<Seat, uint64_t> kBook{"book"};
inline constexpr Command<Seat, Empty> kErase{"erase"}, kGive{"give"}, kPay{"pay"};
inline constexpr Command<Voucher, Empty> kRedeem{"redeem"};
// Sends a letter that the inbox cannot read.
inline constexpr Command<Seat, Empty> kGiveWrongly{"give-wrongly"};
// Uses a row of the seat in the way that `price` selects. Returns whether the slot is the seat's.
inline constexpr Query<Seat, bool> kTouch{"touch"};
inline constexpr int64_t kCheckedWays = 4;
inline constexpr int64_t kWays = 6;

// The first build has version 1, and the others version 2.
std::shared_ptr<Service> MakeBuild(Change change);

}  // namespace lockstep::services::changing

template <>
struct lockstep::Codec<lockstep::services::changing::Voucher> {
  using Voucher = services::changing::Voucher;
  static std::string Encode(const Voucher& voucher) { return "!" + voucher.seat; }
  static std::optional<Voucher> Decode(std::string_view bytes) {
    if (!bytes.starts_with('!')) return std::nullopt;
    return Voucher{std::string(bytes.substr(1))};
  }
};

#endif  // LOCKSTEP_WORKLOADS_SERVICES_CHANGING_SERVICE_H_
