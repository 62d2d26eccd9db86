// ClientTurns: when a client acts, as decisions on the tape.
#ifndef LOCKSTEP_SIM_CLUSTER_CLIENT_TURNS_H_
#define LOCKSTEP_SIM_CLUSTER_CLIENT_TURNS_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "framework/base/random.h"
#include "framework/base/time.h"
#include "framework/fiber/scheduler.h"
#include "sim/world.h"

namespace lockstep::sim {

// A time in which no client of the cluster takes a turn. Nothing here suspends.
class Silence {
 public:
  virtual ~Silence() = default;
  // A client has ended a turn, and a silence may begin. `is_suggested`: by its workload.
  virtual void Offer(uint32_t client, bool is_suggested) = 0;
  // Of the last one.
  virtual VirtualTime ends() const = 0;
};

// A turn is one operation of one client. Its number and its instant are one entry of the tape, and
// what it draws depends on its number alone; so a replay may leave turns out and the others stay as
// they were.
// Owned by the Cluster, one per client. Only Await and SuggestSilence suspend.
class ClientTurns final {
 public:
  ClientTurns(World& world, uint32_t client, std::function<bool()> go_on)
      : world_(world), client_(client), go_on_(std::move(go_on)) {}

  // Waits for as long as the client would like to think, or until the instant of the next turn on
  // the replayed tape. False: there are no more turns.
  bool Await(Fiber& fiber, Duration think);
  // For a workload whose last operation left a state that the next write would hide, such as a
  // compaction. In some universes all clients pause now, and nodes restart from exactly that state.
  // True after such a pause: the client may then check what the nodes still know.
  bool SuggestSilence(Fiber& fiber);
  // Borrowed. Without one, clients never pause together.
  void set_silence(Silence& silence) { silence_ = &silence; }
  // Of the turn that Await returned for; 0, 1, ...
  uint64_t number() const { return next_ - 1; }
  // Randomness of this turn: what to ask, whom, and how long to think afterwards.
  base::SequentialRandom Random() const;
  // Other clients take a turn at this instant and get the same seed, so that they can choose the
  // same object. 0: the turn is in no such burst.
  uint64_t burst_seed() const { return burst_seed_; }

  // Whether the client takes a step: one of a turn's several operations, or one outside of turns. A
  // replay may leave it out. No other step of the client has this `key`. The shrinker first tries
  // to drop all steps of one `kind`.
  bool TakesStep(uint64_t key, uint64_t kind);
  // The pause after which a request arrives once more, as from a proxy that repeats it. Usually
  // nothing. No other request of the client has this `key`.
  std::optional<Duration> DrawRepeat(uint64_t key);

 private:
  // Whether there was one.
  bool WaitOutSilence(Fiber& fiber);
  // Moves the end of the pause to the nearest burst, and returns its number. 0: there is none.
  uint64_t JoinBurst(Duration& think) const;

  World& world_;
  uint32_t client_;
  std::function<bool()> go_on_;
  Silence* silence_ = nullptr;
  uint64_t next_ = 0;
  uint64_t burst_seed_ = 0;
  bool started_ = false;
  MonoTime start_;
};

}  // namespace lockstep::sim

#endif  // LOCKSTEP_SIM_CLUSTER_CLIENT_TURNS_H_
