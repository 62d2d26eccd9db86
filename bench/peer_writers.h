// Connections that keep writes under way at ZooKeeper or Redis, through their own C clients.
#ifndef LOCKSTEP_BENCH_PEER_WRITERS_H_
#define LOCKSTEP_BENCH_PEER_WRITERS_H_

#include <poll.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

namespace lockstep::bench {

struct PeerWrite final {
  std::string key;
  std::string value;
  std::chrono::steady_clock::time_point sent;
};

// Where a writer gets its writes, and whom it tells that a majority has one on disk.
struct PeerLoad final {
  std::function<PeerWrite()> next;
  std::function<void(const PeerWrite&)> acknowledged;
};

// One connection, for one thread. Any error ends the process with the server's words.
class PeerWriter {
 public:
  virtual ~PeerWriter() = default;
  // What to wait for before the next Step.
  virtual pollfd Interest() = 0;
  // Reads answers, and sends new writes in their place. Never blocks.
  virtual void Step(int ready_events) = 0;
};

// `depth` writes are under way at a time. `endpoint` is HOST:PORT. `load` outlives the writer.
// A znode is created by the first write that finds none.
std::unique_ptr<PeerWriter> ZooKeeperWriter(const std::string& endpoint, size_t depth,
                                            const PeerLoad& load);
// Sends `depth` SETs and one `WAIT 1 0` together, because WAIT blocks its connection.
std::unique_ptr<PeerWriter> RedisWriter(const std::string& endpoint, size_t depth,
                                        const PeerLoad& load);

}  // namespace lockstep::bench

#endif  // LOCKSTEP_BENCH_PEER_WRITERS_H_
