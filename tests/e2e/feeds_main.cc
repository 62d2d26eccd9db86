// Streams over the same items, for proxied_streams.py and service_browser.py. They end after the
// text "~end".
#include <string>
#include <vector>

#include "feeds.pb.h"
#include "lockstep/serve.h"
#include "lockstep/service.h"

namespace feeds {
namespace {

using lockstep::View;

constexpr lockstep::Table<uint64_t, Item> kItems{"items"};
constexpr char kLastText[] = "~end";

Item Post(lockstep::Transaction& tx, const Item& item) {
  kItems.Put(tx, item.cursor(), item);
  tx.Notify("items");
  return item;
}

std::vector<Item> ByNumber(View& view, const Item& after) {
  for (const auto& row : kItems.Scan(view)) {
    if (row.key > after.cursor()) return {row.value};
    if (row.value.text() == kLastText) return {};
  }
  view.WaitFor("items", lockstep::Seconds(10));
  return {};
}

std::vector<Item> FromZero(View& view, const Start& start) {
  if (const auto first = kItems.Get(view, 0); first && !start.has_cursor()) return {*first};
  Item after;
  after.set_cursor(start.cursor());
  return ByNumber(view, after);
}

// The tests post their texts in ascending order.
std::vector<Line> ByText(View& view, const Line& after) {
  for (const auto& row : kItems.Scan(view)) {
    if (row.value.text() <= after.cursor()) continue;
    Line line;
    line.set_cursor(row.value.text());
    return {line};
  }
  if (after.cursor() != kLastText) view.WaitFor("items", lockstep::Seconds(10));
  return {};
}

class FeedService final : public lockstep::Service {
 public:
  FeedService() : Service("feeds") {
    Handle(lockstep::Command<Item, Item>{"feeds.Feeds/Post"}, Post);
    Handle(lockstep::ServerStream<Item, Item>{"feeds.Feeds/ByNumber"}, ByNumber);
    Handle(lockstep::ServerStream<Line, Line>{"feeds.Feeds/ByText"}, ByText);
    Handle(lockstep::ServerStream<Start, Item>{"feeds.Feeds/FromZero"}, FromZero);
  }

  absl::Status Authorize(const lockstep::Caller& caller) const override {
    return caller.token == "secret" ? absl::OkStatus() : absl::UnauthenticatedError("wrong token");
  }
};

}  // namespace
}  // namespace feeds

int main(int argc, char** argv) { return lockstep::Serve(argc, argv, feeds::FeedService()); }
