// The counter of examples/counter on Canonical's libraft, with its totals in memory.
#include <uv.h>
extern "C" {
#include <raft.h>
#include <raft/uv.h>
}

#include <cstdio>
#include <cstring>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "bench/counter/counter_load.h"
#include "counter.pb.h"
#include "framework/base/check.h"

namespace lockstep::bench {
namespace {

// The default of 1,024 entries would copy all totals many times a second.
constexpr unsigned kSnapshotThreshold = 100'000;

// Entries must be a multiple of 8 bytes long, so the length comes first. libraft frees the buffer.
raft_buffer Pack(const std::string& bytes) {
  const uint64_t size = bytes.size();
  const size_t padded = sizeof size + (size + 7) / 8 * 8;
  auto* base = static_cast<char*>(raft_calloc(1, padded));
  CHECK(base != nullptr);
  std::memcpy(base, &size, sizeof size);
  bytes.copy(base + sizeof size, size);
  return {base, padded};
}

absl::string_view Unpack(const raft_buffer& buffer) {
  uint64_t size = 0;
  std::memcpy(&size, buffer.base, sizeof size);
  return {static_cast<const char*>(buffer.base) + sizeof size, size};
}

void Require(int code) { CHECK_EQ(code, 0) << raft_strerror(code); }
Duration Now() { return Duration(static_cast<int64_t>(uv_hrtime())); }

class LibraftCounter final {
 public:
  LibraftCounter(size_t clients, size_t batch_max) : clients_(clients), batch_max_(batch_max) {}

  // Returns only if the loop fails.
  int Run(const char* directory, raft_id id, const std::vector<std::string>& addresses) {
    uv_loop_t* loop = uv_default_loop();
    fsm_ = {1, this, Apply, Snapshot, Restore, nullptr, nullptr};
    Require(raft_uv_tcp_init(&transport_, loop));
    Require(raft_uv_init(&io_, loop, directory, &transport_));
    Require(raft_init(&raft_, &io_, &fsm_, id, addresses.at(id - 1).c_str()));
    raft_configuration members{};
    raft_configuration_init(&members);
    for (size_t i = 0; i < addresses.size(); ++i)
      Require(raft_configuration_add(&members, i + 1, addresses[i].c_str(), RAFT_VOTER));
    Require(raft_bootstrap(&raft_, &members));
    raft_configuration_close(&members);
    raft_set_snapshot_threshold(&raft_, kSnapshotThreshold);
    raft_set_snapshot_trailing(&raft_, kSnapshotThreshold);
    Require(raft_start(&raft_));
    uv_prepare_init(loop, &before_poll_);
    before_poll_.data = this;
    uv_prepare_start(&before_poll_, [](uv_prepare_t* handle) { Of(handle->data).Submit(); });
    return uv_run(loop, UV_RUN_DEFAULT);
  }

 private:
  static LibraftCounter& Of(void* data) { return *static_cast<LibraftCounter*>(data); }

  void Submit() {
    counter::Amount amount;
    amount.set_value(1);
    while (raft_state(&raft_) == RAFT_LEADER && sent_.size() < clients_) {
      std::vector<raft_buffer> batch;
      while (sent_.size() < clients_ && batch.size() < batch_max_) {
        amount.set_name(load_.NextName());
        batch.push_back(Pack(amount.SerializeAsString()));
        sent_.push_back(Now());
      }
      Require(raft_apply(&raft_, std::make_unique<struct raft_apply>().release(), batch.data(),
                         static_cast<unsigned>(batch.size()), OnApplied));
    }
  }

  static void OnApplied(struct raft_apply* request, int status, void* /*result*/) {
    const std::unique_ptr<struct raft_apply> owned(request);
    Require(status);
  }

  static int Apply(raft_fsm* fsm, const raft_buffer* command, void** result) {
    LibraftCounter& self = Of(fsm->data);
    const absl::string_view bytes = Unpack(*command);
    counter::Amount amount;
    CHECK(amount.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    *result = &(self.totals_[amount.name()] += amount.value());
    // Counted here, because libraft calls OnApplied only for the first command of a batch.
    if (!self.sent_.empty()) {
      self.load_.Record(self.sent_.front(), Now());
      self.sent_.pop_front();
    }
    return 0;
  }

  static int Snapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
    std::string text;
    for (const auto& [name, total] : Of(fsm->data).totals_)
      absl::StrAppend(&text, name, " ", total, "\n");
    *buffers = static_cast<raft_buffer*>(raft_malloc(sizeof(raft_buffer)));
    **buffers = Pack(text);
    *count = 1;
    return 0;
  }

  static int Restore(raft_fsm* fsm, raft_buffer* buffer) {
    auto& totals = Of(fsm->data).totals_;
    totals.clear();
    for (const absl::string_view line : absl::StrSplit(Unpack(*buffer), '\n', absl::SkipEmpty())) {
      const std::pair<std::string, std::string> row = absl::StrSplit(line, ' ');
      CHECK(absl::SimpleAtoi(row.second, &totals[row.first]));
    }
    raft_free(buffer->base);
    return 0;
  }

  const size_t clients_;
  const size_t batch_max_;
  CounterLoad load_;
  std::deque<Duration> sent_;  // of the commands in flight, in log order
  std::unordered_map<std::string, uint64_t> totals_;
  raft_uv_transport transport_{};
  raft_io io_{};
  raft_fsm fsm_{};
  struct raft raft_ {};
  uv_prepare_t before_poll_{};
};

}  // namespace
}  // namespace lockstep::bench

int main(int argc, char** argv) {
  size_t clients = 0;
  size_t batch_max = 0;
  raft_id id = 0;
  if (argc < 6 || !absl::SimpleAtoi(argv[1], &clients) || !absl::SimpleAtoi(argv[2], &batch_max) ||
      batch_max == 0 || !absl::SimpleAtoi(argv[4], &id)) {
    std::fputs("usage: libraft_counter CLIENTS BATCH DIRECTORY ID IP:PORT...\n", stderr);
    return 2;
  }
  return lockstep::bench::LibraftCounter(clients, batch_max)
      .Run(argv[3], id, {argv + 5, argv + argc});
}
