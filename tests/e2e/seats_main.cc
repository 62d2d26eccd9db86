// A box office with slots for manifest.py and deploy_check.py. The variable CHANGE selects what a
// later build changes.
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <tuple>
#include <vector>

#include "lockstep/serve.h"
#include "lockstep/service.h"
#include "seats.pb.h"

namespace seats {

struct Gift final {
  std::string to{};
  int64_t points = 0;
  int64_t order = 0;
};
struct SwappedGift final {
  std::string to{};
  int64_t order = 0;
  int64_t points = 0;
};

namespace {

using lockstep::Transaction, lockstep::View;
using Command = lockstep::Command<Seat, Seat>;
using Query = lockstep::Query<Seat, Seat>;

bool Has(std::string_view change) {
  const char* const chosen = std::getenv("CHANGE");
  return chosen != nullptr && chosen == change;
}

bool HasMigration() {
  return Has("failing-migration") || Has("endless-migration") || Has("crashing-migration") ||
         Has("moved-tabs") || Has("misplaced-tabs");
}

const lockstep::Table<std::string, Seat> kSeats{Has("renamed") ? "chairs" : "seats"};
constexpr lockstep::Table<std::tuple<std::string, uint64_t>, Seat> kNews{"news"};

std::string KeyOf(const Seat& seat) {
  if (Has("fragile-key") && seat.name().empty()) std::abort();
  const bool moves = Has("key") || (Has("rare-key") && seat.name().starts_with("box"));
  return moves ? "eu/" + seat.name() : seat.name();
}

std::string KeyOfBooking(const Seat& seat) { return KeyOf(seat) + (Has("one-key") ? "/" : ""); }

absl::StatusOr<Seat> Book(Transaction& tx, const Seat& seat) {
  if (kSeats.Get(tx, seat.name())) return absl::AlreadyExistsError("the seat is taken");
  kSeats.Put(tx, seat.name(), seat);
  return seat;
}

Seat Announce(Transaction& tx, Seat news) {
  news.set_cursor(kNews.ScanPrefix(tx, news.name()).size() + 1);
  news.set_id(tx.index());
  kNews.Put(tx, {news.name(), news.cursor()}, news);
  return news;
}

std::vector<Seat> News(View& view, const Seat& after) {
  const std::optional<Seat> next = kNews.Get(view, {after.name(), after.cursor() + 1});
  return next ? std::vector{*next} : std::vector<Seat>();
}

absl::StatusOr<Seat> Archive(View& view, const Seat& request) {
  const auto page = kNews.ReadPage(view, kNews.Prefix(request.name()), 1, request.token());
  if (!page.ok()) return page.status();
  Seat news = page->rows.at(0).value;
  news.set_token(page->next_token);
  return news;
}

struct Row final {
  uint32_t cursor = 0;
};

struct WideRow final {
  uint64_t cursor = 0;
};

struct NamedRow final {
  std::string cursor{};
};

class BoxOffice final : public lockstep::Service {
 public:
  BoxOffice() : Service("seats", HasMigration() ? 2 : 1) {
    Declare(lockstep::Slots{4});
    Declare(lockstep::SlotKey{kNews, [](const std::string& name) { return name; }});
    Handle(Command{"seats.Seats/Book", KeyOfBooking}, Book);
    Handle(Query{"seats.Seats/Get", KeyOf}, [](View& view, const Seat& seat) {
      return kSeats.Get(view, seat.name()).value_or(Seat());
    });
    Handle(Command{"seats.Seats/Announce", KeyOf}, Announce);
    Handle(lockstep::ServerStream<Seat, Seat>{"seats.Seats/News", KeyOf}, News);
    Handle(Query{"seats.Seats/Archive", KeyOf}, Archive);
    Has("gift") || Has("ignored-gift") ? HandleGifts<SwappedGift>() : HandleGifts<Gift>();
    if (Has("ignored-gift")) IgnoreStoredType("gift");
    if (Has("short-cursor") || Has("ignored-cursor")) {
      Handle(lockstep::ServerStream<Row, Row>{"rows"},
             [](View&, const Row&) { return std::vector<Row>(); });
    }
    if (Has("wide-cursor")) {
      Handle(lockstep::ServerStream<WideRow, WideRow>{"rows"},
             [](View&, const WideRow&) { return std::vector<WideRow>(); });
    }
    if (Has("tabs") || Has("moved-tabs") || Has("misplaced-tabs")) HandleTabs<Gift>();
    if (Has("swapped-tabs")) HandleTabs<SwappedGift>();
    if (Has("text-cursor")) {
      Handle(lockstep::ServerStream<NamedRow, NamedRow>{"rows"},
             [](View&, const NamedRow&) { return std::vector<NamedRow>(); });
    }
    if (Has("ignored-cursor")) IgnoreStoredType("rows");
    if (Has("crashing-migration")) {
      const auto check = [](Transaction&, const std::string& name, const Seat&) {
        if (name == "odd") std::abort();
      };
      Handle(lockstep::Backfill{kSeats}, check, Since{2});
    }
    if (!Has("unsampled")) return;
    for (const char* method : {"Book", "Get", "Give", "Announce", "News", "Archive"})
      IgnoreStoredType(std::string("seats.Seats/") + method);
  }

  void Migrate(Transaction& tx, uint32_t /*version*/) const override {
    if (Has("crashing-migration") || !kSeats.Get(tx, "odd")) return;
    if (Has("failing-migration")) throw std::runtime_error("an odd seat");
    std::puts("migrating");
    static_cast<void>(std::fflush(stdout));
    for (;;) pause();
  }

 private:
  // Both types store the same bytes for a request, and read them differently.
  template <typename Tab>
  void HandleTabs() {
    static constexpr lockstep::Table<std::string, Tab> kTabs{"tabs"};
    Declare(kSeats);
    Declare(kNews);
    Declare(kTabs);
    if (HasMigration()) {
      static const lockstep::Table<std::string, Tab> kMoved{Has("moved-tabs") ? "bills" : "debts"};
      Handle(
          lockstep::Conversion{kTabs, kMoved}, [](const Tab& tab) { return tab; }, Since{2});
    }
    Handle(Command{"seats.Seats/OpenTab"}, [](Transaction& tx, const Seat& request) {
      kTabs.Put(tx, request.name(), Tab{request.name(), request.points(), 900'001});
      return request;
    });
    Handle(Query{"seats.Seats/GetTab"}, [](View& view, Seat request) {
      request.set_points(kTabs.Get(view, request.name()).value_or(Tab()).points);
      return request;
    });
  }

  // A gift for a seat that is not booked becomes a dead letter.
  template <typename Message>
  void HandleGifts() {
    static constexpr lockstep::Inbox<Message> kGift{"gift"};
    Handle(kGift, [](Transaction& tx, const Message& gift) {
      Seat seat = kSeats.Get(tx, gift.to).value();
      seat.set_points(seat.points() + gift.points);
      kSeats.Put(tx, gift.to, seat);
    });
    Handle(Command{"seats.Seats/Give", KeyOf}, [](Transaction& tx, const Seat& request) {
      Message gift{request.text()};
      gift.points = request.points();
      gift.order = 900'001;
      kGift.Send(tx, gift.to, gift);
      return request;
    });
  }
};

}  // namespace
}  // namespace seats

int main(int argc, char** argv) { return lockstep::Serve(argc, argv, seats::BoxOffice()); }
