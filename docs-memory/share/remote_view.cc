#include "docs-memory/share/remote_view.h"

#include <algorithm>
#include <cstddef>

#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs::share {

// Fetches rows in batches, which grow while a walk keeps its direction.
class RemoteView::ReadAhead final : public machine::Iterator {
 public:
  ReadAhead(const RemoteView& view, machine::Column column) : view_(view) {
    scan_.view = view.number_;
    scan_.column = column;
  }

  void Seek(Fiber& fiber, std::string_view key) override {
    const std::vector<machine::Row>& rows = batch_.rows;
    if (scan_.is_backward || rows.empty() || key < scan_.key || key > rows.back().key)
      return Fetch(fiber, std::string(key), false, kFirstBytes());
    const auto found = std::partition_point(rows.begin(), rows.end(),
                                            [&](const machine::Row& row) { return row.key < key; });
    at_ = static_cast<size_t>(found - rows.begin());
  }
  void SeekBefore(Fiber& fiber, std::string_view key) override {
    Fetch(fiber, std::string(key), true, kFirstBytes());
  }
  void Next(Fiber& fiber) override { Step(fiber, false); }
  void Previous(Fiber& fiber) override { Step(fiber, true); }
  bool Valid() const override { return at_ < batch_.rows.size(); }
  std::string_view key() const override { return batch_.rows[at_].key; }
  std::string_view value() const override { return batch_.rows[at_].value; }
  absl::Status status() const override { return status_; }

 private:
  static constexpr limits::Tunable<uint32_t> kFirstBytes{"share.first_page_bytes", 2 << 10, 1, 256};
  static constexpr limits::Tunable<uint32_t> kBytesMax{"share.page_bytes", 128 << 10, 1, 1024};

  void Step(Fiber& fiber, bool is_backward) {
    const bool turns = is_backward != scan_.is_backward;
    if (!turns && (at_ + 1 < batch_.rows.size() || batch_.at_end)) {
      ++at_;
      return;
    }
    std::string from(key());
    if (!is_backward) from.push_back('\0');  // the least key after this one
    Fetch(fiber, std::move(from), is_backward,
          turns ? kFirstBytes() : std::min(4 * scan_.bytes, kBytesMax()));
  }

  void Fetch(Fiber& fiber, std::string from, bool is_backward, uint32_t bytes) {
    scan_.key = std::move(from);
    scan_.is_backward = is_backward;
    scan_.bytes = bytes;
    absl::StatusOr<ScannedRows> batch = ReplyAs<ScannedRows>(view_.Call(fiber, scan_));
    status_.Update(batch.status());
    batch_ = status_.ok() ? *std::move(batch) : ScannedRows();
    at_ = 0;
  }

  const RemoteView& view_;
  ScanRows scan_;  // that returned batch_
  ScannedRows batch_;
  size_t at_ = 0;
  absl::Status status_;
};

RemoteView::~RemoteView() {
  if (link_.expired()) return;
  environment_.mailbox.Post(environment_.shard, [weak = link_, number = number_] {
    if (const std::shared_ptr<HostLink> link = weak.lock()) link->Release(number);
  });
}

absl::StatusOr<std::string> RemoteView::Call(Fiber& fiber, const Request& request) const {
  const std::string encoded = EncodeRequest(request);
  absl::StatusOr<std::string> reply;
  const auto call = [&](Fiber& on_loop) {
    const std::shared_ptr<HostLink> link = link_.lock();
    reply = link != nullptr ? link->Call(on_loop, encoded) : HostChanged();
  };
  if (&fiber.scheduler() == &environment_.scheduler) {
    call(fiber);
  } else {
    options_.run_on_loop(call);
  }
  return reply;
}

absl::StatusOr<std::optional<std::string>> RemoteView::Get(Fiber& fiber, machine::Column column,
                                                           std::string_view key) const {
  ASSIGN_OR_RETURN(GetRows::Reply values, GetMany(fiber, column, {std::string(key)}));
  return std::move(values[0]);
}

absl::StatusOr<std::vector<std::optional<std::string>>> RemoteView::GetMany(
    Fiber& fiber, machine::Column column, const std::vector<std::string>& keys) const {
  GetRows::Reply values;
  while (values.size() < keys.size()) {
    const auto first = keys.begin() + static_cast<ptrdiff_t>(values.size());
    const Request get = GetRows{number_, column, {first, keys.end()}};
    ASSIGN_OR_RETURN(GetRows::Reply some, ReplyAs<GetRows::Reply>(Call(fiber, get)));
    if (some.empty() || some.size() > keys.size() - values.size())
      return absl::InternalError("the store's host sent the wrong number of rows");
    for (std::optional<std::string>& value : some) values.push_back(std::move(value));
  }
  return values;
}

absl::StatusOr<std::optional<VectorCandidates>> RemoteView::Search(Fiber& fiber,
                                                                   const VectorQuery& query) {
  const Request search = SearchVectors{number_,      query.collection.id, query.index.options.name,
                                       query.vector, query.count,         query.breadth};
  return ReplyAs<SearchVectors::Reply>(Call(fiber, search));
}

std::unique_ptr<machine::Iterator> RemoteView::NewIterator(machine::Column column) const {
  return std::make_unique<ReadAhead>(*this, column);
}

}  // namespace lockstep::docs::share
