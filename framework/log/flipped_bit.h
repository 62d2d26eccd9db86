// Correcting one flipped bit in a batch, by trying each bit against the checksums.
#ifndef LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_
#define LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace lockstep::replica {

// The search takes quadratic time, and runs on the loop.
inline constexpr size_t kCorrectedBodyBytesMax = 4096;

// The intact batch that differs from the start of `bytes` in exactly one bit, if there is one.
std::optional<std::string> CorrectFlippedBit(uint64_t place_seed, std::string_view bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_
