#include "bench/peer_writers.h"

#include <hiredis/hiredis.h>
#include <zookeeper/zookeeper.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "absl/strings/numbers.h"
#include "framework/base/check.h"

namespace lockstep::bench {
namespace {

constexpr int kSessionTimeoutMs = 30'000;

class ZooKeeperConnection final : public PeerWriter {
 public:
  ZooKeeperConnection(const std::string& endpoint, size_t depth, const PeerLoad& load)
      : load_(load), slots_(depth, Slot{this, {}}) {
    zoo_set_debug_level(ZOO_LOG_LEVEL_ERROR);
    handle_ = zookeeper_init(endpoint.c_str(), nullptr, kSessionTimeoutMs, nullptr, nullptr, 0);
    CHECK(handle_ != nullptr) << endpoint << ": " << std::strerror(errno);
  }
  ZooKeeperConnection(const ZooKeeperConnection&) = delete;
  ZooKeeperConnection& operator=(const ZooKeeperConnection&) = delete;
  ~ZooKeeperConnection() override { zookeeper_close(handle_); }

  pollfd Interest() override {
    pollfd wanted{-1, 0, 0};
    int interest = 0;
    timeval timeout{};
    Check(zookeeper_interest(handle_, &wanted.fd, &interest, &timeout));
    if ((interest & ZOOKEEPER_READ) != 0) wanted.events |= POLLIN;
    if ((interest & ZOOKEEPER_WRITE) != 0) wanted.events |= POLLOUT;
    return wanted;
  }

  void Step(int ready_events) override {
    int events = ((ready_events & ~POLLOUT) != 0 ? ZOOKEEPER_READ : 0) |
                 ((ready_events & POLLOUT) != 0 ? ZOOKEEPER_WRITE : 0);
    // One call reads one answer.
    for (size_t i = 0; i < slots_.size(); ++i, events = ZOOKEEPER_READ) {
      const size_t answers_before = answers_;
      const int outcome = zookeeper_process(handle_, events);
      if (outcome != ZNOTHING) Check(outcome);
      if (answers_ == answers_before) break;
    }
    if (has_begun_ || zoo_state(handle_) != ZOO_CONNECTED_STATE) return;
    has_begun_ = true;
    for (Slot& slot : slots_) SendNext(slot);
  }

 private:
  struct Slot final {
    ZooKeeperConnection* owner;
    PeerWrite write;
  };

  static void Check(int outcome) { CHECK(outcome == ZOK) << "ZooKeeper: " << zerror(outcome); }
  static Slot& SlotOf(const void* data) { return *static_cast<Slot*>(const_cast<void*>(data)); }
  static void OnSet(int outcome, const Stat*, const void* slot) {
    SlotOf(slot).owner->OnAnswer(outcome, SlotOf(slot));
  }
  static void OnCreated(int outcome, const char*, const void* slot) {
    OnSet(outcome, nullptr, slot);
  }

  void OnAnswer(int outcome, Slot& slot) {
    ++answers_;
    if (outcome == ZCLOSING) return;
    if (outcome == ZNONODE) return Create(slot);
    if (outcome == ZNODEEXISTS) return Set(slot);
    Check(outcome);
    load_.acknowledged(slot.write);
    SendNext(slot);
  }
  void SendNext(Slot& slot) {
    slot.write = load_.next();
    Set(slot);
  }
  void Set(Slot& slot) {
    const PeerWrite& write = slot.write;
    Check(zoo_aset(handle_, ("/" + write.key).c_str(), write.value.data(),
                   static_cast<int>(write.value.size()), /*version=*/-1, OnSet, &slot));
  }
  void Create(Slot& slot) {
    const PeerWrite& write = slot.write;
    Check(zoo_acreate(handle_, ("/" + write.key).c_str(), write.value.data(),
                      static_cast<int>(write.value.size()), &ZOO_OPEN_ACL_UNSAFE, ZOO_PERSISTENT,
                      OnCreated, &slot));
  }

  const PeerLoad& load_;
  std::vector<Slot> slots_;
  zhandle_t* handle_ = nullptr;
  size_t answers_ = 0;
  bool has_begun_ = false;
};

class RedisConnection final : public PeerWriter {
 public:
  RedisConnection(const std::string& endpoint, size_t depth, const PeerLoad& load)
      : load_(load), writes_(depth) {
    const size_t colon = endpoint.rfind(':');
    int port = 0;
    CHECK(colon != std::string::npos && absl::SimpleAtoi(endpoint.substr(colon + 1), &port))
        << "not HOST:PORT: " << endpoint;
    context_.reset(redisConnectNonBlock(endpoint.substr(0, colon).c_str(), port));
    CHECK(context_ != nullptr);
    Check(context_->err == 0 ? REDIS_OK : REDIS_ERR);
    Queue();
  }

  pollfd Interest() override {
    return {context_->fd, static_cast<short>(is_sent_ != 0 ? POLLIN : POLLOUT), 0};
  }

  void Step(int) override {
    if (is_sent_ != 0) ReadAnswers();
    if (is_sent_ == 0) Check(redisBufferWrite(context_.get(), &is_sent_));
  }

 private:
  void Check(int outcome) const { CHECK(outcome == REDIS_OK) << "Redis: " << context_->errstr; }

  void Queue() {
    for (PeerWrite& write : writes_) {
      write = load_.next();
      Check(redisAppendCommand(context_.get(), "SET %b %b", write.key.data(), write.key.size(),
                               write.value.data(), write.value.size()));
    }
    Check(redisAppendCommand(context_.get(), "WAIT 1 0"));
    is_sent_ = 0;
  }

  void ReadAnswers() {
    Check(redisBufferRead(context_.get()));
    for (;;) {
      void* raw = nullptr;
      Check(redisGetReplyFromReader(context_.get(), &raw));
      if (raw == nullptr) return;
      const std::unique_ptr<redisReply, void (*)(void*)> reply(static_cast<redisReply*>(raw),
                                                               freeReplyObject);
      CHECK(reply->type != REDIS_REPLY_ERROR) << "Redis: " << reply->str;
      if (reply->type != REDIS_REPLY_INTEGER) continue;
      CHECK_GE(reply->integer, 1);
      for (const PeerWrite& write : writes_) load_.acknowledged(write);
      Queue();
    }
  }

  const PeerLoad& load_;
  std::vector<PeerWrite> writes_;
  std::unique_ptr<redisContext, void (*)(redisContext*)> context_{nullptr, redisFree};
  int is_sent_ = 0;  // hiredis writes it as an int
};

}  // namespace

std::unique_ptr<PeerWriter> ZooKeeperWriter(const std::string& endpoint, size_t depth,
                                            const PeerLoad& load) {
  return std::make_unique<ZooKeeperConnection>(endpoint, depth, load);
}

std::unique_ptr<PeerWriter> RedisWriter(const std::string& endpoint, size_t depth,
                                        const PeerLoad& load) {
  return std::make_unique<RedisConnection>(endpoint, depth, load);
}

}  // namespace lockstep::bench
