// Marks the commands that a service proposes by itself, so that they do not count as writes.
#ifndef LOCKSTEP_FRAMEWORK_MEMBERS_UPKEEP_FLAG_H_
#define LOCKSTEP_FRAMEWORK_MEMBERS_UPKEEP_FLAG_H_

#include <cstdint>
#include <string_view>

#include "framework/members/envelope.h"

namespace lockstep::replica {

inline constexpr uint32_t kUpkeepFlagVersion = 9;  // of the peer protocol

// Only for EncodeEnvelope, which writes a kCommand with the flag. DecodeEnvelope drops the flag.
inline constexpr EnvelopeKind kUpkeepCommand{0x82};

bool HasUpkeepFlag(std::string_view payload);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_MEMBERS_UPKEEP_FLAG_H_
