// EventListener: somebody who follows a namespace of a hub by server-sent events, over connections
// that end anywhere, and remembers what he was told.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_EVENT_LISTENER_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_EVENT_LISTENER_H_

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "framework/base/random.h"
#include "framework/runtime/environment.h"
#include "workloads/documents/hub_operator.h"

namespace lockstep::docs {

// Bytes on a stream, as a browser's EventSource sees them: it knows nothing of a hub's client.
class EventListener final {
 public:
  EventListener(sim::Stage& stage, uint64_t seed) : stage_(stage), random_(seed) {}
  EventListener(const EventListener&) = delete;
  EventListener& operator=(const EventListener&) = delete;

  // For ever. `token` is filled in some time. Suspends.
  void Live(Fiber& fiber, runtime::Environment& environment, const std::string& token);

  // What differs from the truth in what was told; "": nothing.
  std::string Compare(const HubTruth& truth) const;

 private:
  // One connection.
  void Follow(Fiber& fiber, runtime::Environment& environment, const std::string& token);
  // Takes whole events from the front of `bytes`. False: this stream is over.
  bool TakeEvents(std::string& bytes);
  bool TakeEvent(std::string_view event);
  void Fold(std::string_view data);
  void Forget();

  sim::Stage& stage_;
  const std::vector<runtime::Address> hub_ = HubAddresses();
  base::SequentialRandom random_;
  size_t current_ = 0;
  std::string id_;  // of the last event
  uint64_t sequence_ = 0;
  std::map<std::string, Heads> documents_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_EVENT_LISTENER_H_
