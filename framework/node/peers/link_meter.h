// LinkMeter: tells from the counts of a peer's connections whether the network to it loses packets
// or is too slow for what is sent. Either shows elsewhere only as elections and timeouts.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_LINK_METER_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_LINK_METER_H_

#include <cstdint>

#include "framework/base/time.h"
#include "framework/node/peers/peer_counts.h"
#include "framework/runtime/network.h"

namespace lockstep::replica {

// A trouble counts once it has filled two slices of time in a row, so one outage is none.
class LinkMeter final {
 public:
  static constexpr Duration kSlice = Seconds(10);

  // Whether Note should be called. Reading the counts costs a system call.
  bool IsDue(MonoTime now) const { return now >= noted_at_ + Seconds(1); }
  // Takes the counts of the present connection.
  void Note(MonoTime now, const runtime::DeliveryCounts& counts);
  // The next counts begin at zero.
  void OnNewConnection() { last_ = {}; }
  const LinkTrouble& trouble() const { return trouble_; }

 private:
  LinkTrouble JudgeSlice(MonoTime now) const;

  MonoTime noted_at_;
  runtime::DeliveryCounts last_;
  MonoTime slice_begin_;
  // What was added in this slice, over all connections. `unsent_bytes` is the sum of the samples.
  runtime::DeliveryCounts slice_;
  uint64_t samples_ = 0;
  LinkTrouble previous_;  // of the last slice alone
  LinkTrouble trouble_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_LINK_METER_H_
