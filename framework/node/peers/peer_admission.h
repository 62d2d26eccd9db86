// PeerAdmission: whom a shard talks to, and what it remembers of its peers and of itself for that.
#ifndef LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_ADMISSION_H_
#define LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_ADMISSION_H_

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "framework/fiber/scheduler.h"
#include "framework/fiber/sync.h"
#include "framework/node/directory/peer_records.h"
#include "framework/node/directory/start_records.h"
#include "framework/node/peers/node_members.h"
#include "framework/runtime/environment.h"
#include "framework/wire/frames.h"

namespace lockstep::replica {

// Owned by the Shard. What has a Fiber suspends.
class PeerAdmission final {
 public:
  // `directory`: of the shard. `advertised`: where peers reach it, until a list says otherwise.
  PeerAdmission(runtime::Environment& environment, const std::string& directory,
                const NodeMembers::Self& self, runtime::Address advertised)
      : environment_(environment),
        advertised_(std::move(advertised)),
        records_(environment.disk, directory),
        starts_(environment.disk, directory),
        members_(self, records_) {}

  // DATA_LOSS: a file is damaged.
  absl::Status Load(Fiber& fiber);

  // What a peer is answered that says hello. Nothing that it says counts before its directory is
  // recorded, durably.
  struct Answer final {
    wire::HelloAnswer answer;
    absl::Status fatal;           // why this node has to stop, if it has to
    bool is_guest = false;        // it is in no list that is known here: it may know a newer one
    bool has_new_scheme = false;  // NodeMembers::NoteScheme
  };
  Answer Admit(Fiber& fiber, const wire::Hello& hello);
  // Whether a connection that was admitted may go on.
  bool StillAdmits(const wire::Hello& hello) const {
    return !members_.IsStranger(hello) && members_.StillAdmits(hello.node, hello.directory) &&
           !starts_.IsOutdated(hello);
  }
  // What this shard says to a peer.
  wire::Hello MakeHello(NodeId to, wire::Purpose purpose) const;

  // False if the list is not newer than the one there is.
  bool SetList(std::shared_ptr<const MemberList> list, NodeMembers::Source source);
  // Ignores 0. RecordDirectories makes it durable.
  void SetHistory(uint64_t tag);
  // Keeps what lists say of directories and voters, for restarts that begin before them. For ever.
  void RecordDirectories(Fiber& fiber);

  // The addresses of some members of other clusters that were met since the last call.
  std::set<runtime::Address> TakeStrangers() { return std::exchange(strangers_, {}); }

  NodeMembers& members() { return members_; }
  const NodeMembers& members() const { return members_; }
  PeerRecords& records() { return records_; }
  const PeerRecords& records() const { return records_; }
  StartRecords& starts() { return starts_; }
  const StartRecords& starts() const { return starts_; }

 private:
  friend class RivalWatch;
  friend class Shard;

  // A peer has refused this shard. OK, or why this node has to stop.
  absl::Status Heard(NodeId peer, const wire::HelloAnswer& answer);
  // Admit has just refused a member, because the disk did not take its record.
  bool ShutsOutMember() const { return environment_.scheduler.now() < shuts_out_until_; }
  // Sets what answers Hello::wants_report. It may suspend.
  void SetReporter(std::function<std::string(Fiber&)> reporter) { reporter_ = std::move(reporter); }

  Answer AnswerToJoiner(Fiber& fiber, const wire::Hello& hello) const;

  runtime::Environment& environment_;
  const runtime::Address advertised_;
  PeerRecords records_;
  StartRecords starts_;
  NodeMembers members_;
  fiber::WaitQueue list_changed_;
  std::set<runtime::Address> strangers_;
  std::function<std::string(Fiber&)> reporter_;
  MonoTime shuts_out_until_;
};

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_PEERS_PEER_ADMISSION_H_
