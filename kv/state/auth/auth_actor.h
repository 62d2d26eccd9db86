// Actor: on whose behalf a command or a query is, and the envelope that says so:
//
//   kAsUser  who:1  [revision:8  bytes of the name:4  name]  the command, with its kind
//
// Without users (auth_book.h) nothing has an envelope.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_ACTOR_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_ACTOR_H_

#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "kv/state/command.h"

namespace lockstep::kv {

// What a certificate proves is true as long as the user exists, and not since a revision.
inline constexpr uint64_t kProvenByCertificate = std::numeric_limits<uint64_t>::max();

// A view: borrows the name.
struct Actor final {
  enum class Kind : uint8_t {
    kNobody = 0,  // who has not said who they are; has no envelope
    kNode = 1,    // a member, for the cluster's sake: may do everything
    kUser = 2,
  };
  Kind kind = Kind::kNobody;
  std::string_view name;  // of a user
  // The revision of users and roles at which the user proved to be the one: does not count any more
  // when the password, or the user, is newer.
  uint64_t revision = 0;

  static Actor Node() { return {Kind::kNode, {}, 0}; }
  static Actor User(std::string_view name, uint64_t revision) {
    return {Kind::kUser, name, revision};
  }
};

// The command in its envelope, or as it is for nobody.
std::string PutActor(const Actor& actor, std::string_view command);
std::string EncodeCommandFor(const Actor& actor, CommandKind kind,
                             std::string_view serialized_request);

// Takes the envelope off, if there is one. False: it is malformed.
bool TakeActor(std::string_view& command, Actor& actor);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_ACTOR_H_
