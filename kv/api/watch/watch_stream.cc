#include "kv/api/watch/watch_stream.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

using absl::string_view;

string_view View(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

// The fields of a response that differ between those who are sent the same events.
std::string EncodeOwnFields(const Watcher& watcher, bool is_fragment) {
  etcdserverpb::WatchResponse response;
  response.set_watch_id(watcher.id);
  response.set_fragment(is_fragment);
  return response.SerializeAsString();
}

// A response in pieces, as they are written.
class Pieces final {
 public:
  Pieces(string_view header, const std::string& own) : pieces_{header, own} {
    bytes_ = header.size() + own.size();
  }
  void Add(string_view event) {
    pieces_.push_back(event);
    bytes_ += event.size();
  }
  size_t bytes() const { return bytes_; }
  size_t events() const { return pieces_.size() - 2; }
  const std::vector<string_view>& all() const { return pieces_; }

 private:
  std::vector<string_view> pieces_;
  size_t bytes_ = 0;
};

// Cuts it as etcd does: so that no fragment has more bytes, unless one event alone has.
void WriteFragments(edge::GrpcOpenStream& call, const Watcher& watcher, const Pieces& whole,
                    size_t bytes_max) {
  const std::string more = EncodeOwnFields(watcher, true);
  const string_view header = whole.all()[0];
  Pieces part(header, more);
  for (size_t i = 2; i < whole.all().size(); ++i) {
    const string_view event = whole.all()[i];
    if (part.events() > 0 && part.bytes() + event.size() > bytes_max) {
      call.Write(part.all());
      part = Pieces(header, more);
    }
    part.Add(event);
  }
  const std::string last = EncodeOwnFields(watcher, false);
  Pieces end(header, last);
  for (size_t i = 2; i < part.all().size(); ++i) end.Add(part.all()[i]);
  call.Write(end.all());
}

void WriteEvents(edge::GrpcOpenStream& call, Watcher& watcher, const Pieces& response,
                 size_t fragment_bytes) {
  watcher.had_events = true;
  if (watcher.wish.wants_fragments && response.bytes() >= fragment_bytes && response.events() > 1) {
    WriteFragments(call, watcher, response, fragment_bytes);
  } else {
    call.Write(response.all());
  }
}

}  // namespace

WatchStream::~WatchStream() {
  while (!watchers_.empty()) Destroy(*watchers_.begin()->second);
}

Watcher* WatchStream::Create(int64_t id, WatchWish wish, int64_t next) {
  CHECK(id == 0 || !watchers_.contains(id));
  if (!allowance_.Take(options_.client, WatchAllowance::BytesOf(wish))) return nullptr;
  if (id == 0) {
    while (watchers_.contains(next_id_)) ++next_id_;
    id = next_id_++;
  }
  auto watcher = std::make_unique<Watcher>(*this, id, std::move(wish));
  watcher->next = next;
  Watcher& made = *watcher;
  watchers_.emplace(id, std::move(watcher));
  PutBehind(made);
  return &made;
}

Watcher* WatchStream::Find(int64_t id) const {
  const auto found = watchers_.find(id);
  return found == watchers_.end() ? nullptr : found->second.get();
}

void WatchStream::Destroy(Watcher& watcher) {
  TakeFromBehind(watcher);
  allowance_.Return(options_.client, WatchAllowance::BytesOf(watcher.wish));
  watchers_.erase(watcher.id);
  CHECK(behind_ == nullptr || behind_->size() <= watchers_.size());
}

void WatchStream::PutBehind(Watcher& watcher) {
  if (behind_ == nullptr) behind_ = std::make_unique<WatcherGroup>();
  behind_->Add(watcher);
}

void WatchStream::TakeFromBehind(Watcher& watcher) {
  CHECK(!watcher.is_level);
  behind_->Remove(watcher);
  if (behind_->empty()) behind_.reset();
}

void WatchStream::Tell(const etcdserverpb::WatchResponse& response) {
  if (call_ == nullptr) return;
  const std::string bytes = response.SerializeAsString();
  const string_view piece = bytes;
  call_->Write({&piece, 1});
}

bool WatchStream::SendEvents(Watcher& watcher, WatchBatch& batch, std::string_view header) {
  const auto forget = absl::MakeCleanup([&] { watcher.Forget(); });
  if (call_ == nullptr) return true;
  const std::string own = EncodeOwnFields(watcher, false);
  Pieces response(View(header), own);
  if (base::AreCostlyChecksOn()) {
    CHECK(std::ranges::adjacent_find(watcher.events, std::greater_equal()) == watcher.events.end())
        << "events are out of order";
    CHECK_GE(batch.revision(watcher.events.front()), watcher.next) << "an event is sent again";
  }
  for (const uint32_t event : watcher.events) {
    response.Add(View(batch.Encoded(event, watcher.wish.wants_previous)));
  }
  if (!call_->HasRoom(response.bytes())) return false;
  WriteEvents(*call_, watcher, response, options_.fragment_bytes);
  return true;
}

void WatchStream::SendRuns(Watcher& watcher, const std::vector<std::string>& runs,
                           std::string_view header) {
  if (call_ == nullptr) return;
  const std::string own = EncodeOwnFields(watcher, false);
  Pieces response(View(header), own);
  for (const std::string& run : runs) response.Add(run);
  WriteEvents(*call_, watcher, response, options_.fragment_bytes);
}

}  // namespace lockstep::kv
