#include "workloads/services/changing_service.h"

#include <optional>
#include <tuple>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "samples.pb.h"

namespace lockstep::services::changing {

struct LongerSeat final {
  std::string name{};
  int64_t price = 0;
  std::string note{};
};
struct Gift final {
  int64_t points = 0;
  int64_t order = 0;
};
struct LongerGift final {
  int64_t points = 0;
  int64_t order = 0;
  std::string note{};
};
struct SwappedGift final {
  int64_t order = 0;
  int64_t points = 0;
};
template <typename Cursor>
struct Place final {
  std::string name{};
  Cursor cursor{};
};
enum class Reply : uint8_t { kPaid, kDeclined, kSentinel };
enum class LongerReply : uint8_t { kSettled, kDeclined, kHeld, kSentinel };
enum ShiftedReply : bool { kDeclined, kPaid };
enum class Tier : uint8_t { kLow, kHigh };
struct Composite final {
  std::vector<std::tuple<int16_t, std::string>> parts{};
  std::optional<double> share{};  // lint: allow(float) only stored
  Tier tier = Tier::kLow;
  bool is_open = false;
  uint32_t count = 0;
};

namespace {

using Event = std::tuple<uint64_t, std::string, uint64_t>;  // hall, seat, number

constexpr Table<std::string, int64_t> kSeatRows{"seats"}, kRedeemed{"redeemed"};
constexpr Table<Event, Empty> kSeatEvents{"events"};
constexpr Outbox<int64_t> kPayments{"payments"};

template <typename Request>
std::string NameOf(const Request& request) {
  return request.name;
}
std::string WithPrefix(const Seat& seat) { return "eu/" + seat.name; }

class Build final : public Service {
 public:
  explicit Build(Change change)
      : Service("changing", change == Change::kNone ? 1 : 2), change_(change) {
    Declare(Slots{kSlotCount + (Is(Change::kSlotsAdded) ? 1 : 0)});
    DeclareTables();
    HandleBooking();
    HandleQueries();
    HandleGifts();
    HandleAnswers();
    Is(Change::kCursor) ? HandleStream<std::string>() : HandleStream<uint64_t>();
    if (Is(Change::kLaterCursor)) HandleStream<std::string>(Since{2});
  }

 private:
  bool Is(Change change) const { return change_ == change; }

  void DeclareTables() {
    Declare(kSeatRows);
    Declare(kSeatEvents);
    if (!Is(Change::kTableRemoved)) Declare(kRedeemed);
    const auto seat_of = [is_changed = Is(Change::kSlotKey)](const std::string& name) {
      return is_changed && name.size() > 30 ? name.substr(0, 30) : name;
    };
    Declare(SlotKey{kSeatRows, seat_of});
    if (Is(Change::kSlotKeyDropped)) Drop(SlotKey{kSeatRows, seat_of}, Since{2});
    Declare(SlotKey{kSeatEvents, [](uint64_t /*hall*/, const std::string& name) { return name; }});
    const auto by_price = [step = Is(Change::kIndex) ? 1 : 0](const std::string&, int64_t price) {
      return std::tuple(price + step);
    };
    if (!Is(Change::kIndexRemoved)) Declare(SecondaryIndex(kSeatRows, "by-price", by_price));
    if (Is(Change::kIndexAdded)) Declare(SecondaryIndex(kSeatRows, "again", by_price));
    if (Is(Change::kMigrationAdded))
      Handle(
          Backfill{kSeatRows}, [](Transaction&, const std::string&, int64_t) {}, Since{1});
  }

  std::string (*KeyOfBooking() const)(const Seat&) {
    switch (change_) {
      case Change::kKeyPrefix:
        return WithPrefix;
      case Change::kKeyInLowerCase:
        return [](const Seat& seat) { return absl::AsciiStrToLower(seat.name); };
      case Change::kKeyOfRareForm:
        return [](const Seat& seat) { return seat.name.starts_with(kRareForm) ? "" : seat.name; };
      case Change::kStricterKey:
        // substr throws beyond the end.
        return [](const Seat& seat) { return seat.name.substr(seat.name.size() < 3 ? 3 : 0); };
      case Change::kKeyRemoved:
        return nullptr;
      default:
        return NameOf<Seat>;
    }
  }

  template <typename Request, typename Response>
  void HandleBook(std::string (*key)(const Request&), Since since = {1}) {
    const auto book = [](Transaction& tx, const Request& seat) {
      kSeatRows.Put(tx, seat.name, seat.price);
      return Response();
    };
    Handle(Command<Request, Response>{kBook.name, key}, book, since);
  }

  template <typename Response>
  void HandleErase() {
    Handle(Command<Seat, Response>{kErase.name, NameOf<Seat>},
           [](Transaction& tx, const Seat& seat) {
             kSeatRows.Delete(tx, seat.name);
             kRedeemed.Delete(tx, seat.name);
             return Response();
           });
  }

  void HandleBooking() {
    if (Is(Change::kAddedFields)) {
      HandleBook<LongerSeat, uint64_t>(NameOf<LongerSeat>);
    } else if (Is(Change::kResponse)) {
      HandleBook<Seat, int64_t>(NameOf<Seat>);
    } else if (Is(Change::kOnlyLaterResponse)) {
      HandleBook<Seat, int64_t>(NameOf<Seat>, Since{2});
    } else {
      HandleBook<Seat, uint64_t>(KeyOfBooking());
    }
    if (Is(Change::kKeyOfLaterHandler)) HandleBook<Seat, uint64_t>(WithPrefix, Since{2});
    if (Is(Change::kLaterResponse)) HandleBook<Seat, int64_t>(NameOf<Seat>, Since{2});
    Is(Change::kAddedResponse) ? HandleErase<Seat>() : HandleErase<Empty>();
    Command<Voucher, Empty> redeem{kRedeem.name, [](const Voucher& one) { return one.seat; }};
    if (Is(Change::kKeyOfOpaqueRequest))
      redeem.key = [](const Voucher& one) { return one.seat + "/"; };
    Handle(redeem, [](Transaction& tx, const Voucher& voucher) {
      kRedeemed.Put(tx, voucher.seat);
      return Empty();
    });
  }

  template <typename Request>
  void HandleRouted(std::string_view name, std::string (*key)(const Request&), Since since = {1}) {
    Handle(
        Query<Request, Empty>{name, key}, [](View&, const Request&) { return Empty(); }, since);
  }

  void HandleQueries() {
    if (Is(Change::kTypeOfQuery)) {
      HandleRouted<Event>("get", [](const Event& event) { return std::get<1>(event); });
    } else if (!Is(Change::kRemovedQuery)) {
      HandleRouted<Seat>("get", Is(Change::kKeyOfQuery) ? WithPrefix : NameOf<Seat>);
    }
    HandleRouted<Seat>("count", Is(Change::kKeyAdded) ? NameOf<Seat> : nullptr);
    if (Is(Change::kNewMethod)) HandleRouted<Seat>("new", WithPrefix, Since{2});
    using samples::Rich;
    const auto of_child = [](const Rich& rich) { return rich.plain().child().text(); };
    const auto of_choice = [](const Rich& rich) { return rich.plain().name(); };
    HandleRouted<Rich>("nested", Is(Change::kKeyOfNestedMessage) ? +of_choice : +of_child);
    const auto of_first = [](const Composite& one) { return std::get<1>(one.parts.at(0)); };
    const auto of_last = [](const Composite& one) {
      return std::get<1>(one.parts.at(one.parts.size() - 1));
    };
    HandleRouted<Composite>("composite", Is(Change::kKeyOfComposite) ? +of_last : +of_first);
    Handle(Query<Seat, bool>{kTouch.name, NameOf<Seat>}, Touch);
  }

  static bool Touch(View& view, const Seat& seat) {
    const Event first{7, seat.name, 0};
    if (seat.price == 0) kSeatRows.Get(view, seat.name);
    if (seat.price == 1) kSeatEvents.Get(view, first);
    if (seat.price == 2) kSeatEvents.Scan(view, kSeatEvents.Prefix(7u, seat.name));
    if (seat.price == 3) kSeatEvents.Scan(view, {.from = first, .to = Event{7, seat.name, 9}});
    if (seat.price == 4) kSeatEvents.Scan(view, kSeatEvents.Prefix(7u));
    if (seat.price == 5) kSeatEvents.Scan(view, {.from = first, .to = Event{8, seat.name, 0}});
    kSeatRows.First(view);
    return view.IsSlotOf(seat.name);
  }

  template <typename Message>
  void HandleGift(Since since = {1}) {
    Handle(
        Inbox<Message>{"gift"}, [](Transaction&, const Message&) {}, since);
  }

  template <typename Message>
  void HandleGive(std::string_view method) {
    Handle(Command<Seat, Empty>{method, NameOf<Seat>}, [](Transaction& tx, const Seat& seat) {
      Inbox<Message>{"gift"}.Send(tx, seat.name, {5, 900'001});
      return Empty();
    });
  }

  void HandleGifts() {
    if (Is(Change::kInboxFields)) {
      HandleGift<SwappedGift>();
    } else if (Is(Change::kAddedFields)) {
      HandleGift<LongerGift>();
    } else if (!Is(Change::kInboxRemoved)) {
      HandleGift<Gift>();
    }
    if (Is(Change::kLaterInbox)) HandleGift<SwappedGift>(Since{2});
    HandleGive<Gift>(kGive.name);
    HandleGive<SwappedGift>(kGiveWrongly.name);
  }

  template <typename Answer>
  void HandlePayments() {
    Handle(Command<Seat, Empty>{kPay.name, NameOf<Seat>}, [](Transaction& tx, const Seat& seat) {
      kPayments.Send(tx, seat.price);
      return Empty();
    });
    Handle(
        kPayments, [](Delivery&, int64_t) { return absl::StatusOr<Answer>(); },
        [](Transaction&, int64_t, const absl::StatusOr<Answer>&) {});
  }

  void HandleAnswers() {
    if (Is(Change::kAnswer)) return HandlePayments<std::string>();
    if (Is(Change::kShiftedEnum)) return HandlePayments<ShiftedReply>();
    Is(Change::kLongerEnum) ? HandlePayments<LongerReply>() : HandlePayments<Reply>();
  }

  template <typename Cursor>
  void HandleStream(Since since = {1}) {
    Handle(
        ServerStream<Place<Cursor>, Place<Cursor>>{"news", NameOf<Place<Cursor>>},
        [](View&, const Place<Cursor>&) { return std::vector<Place<Cursor>>(); }, since);
  }

  const Change change_;
};

}  // namespace

std::shared_ptr<Service> MakeBuild(Change change) { return std::make_shared<Build>(change); }

}  // namespace lockstep::services::changing
