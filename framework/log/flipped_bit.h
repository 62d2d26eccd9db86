// Correcting one flipped bit in a batch, by trying each bit against the checksums.
#ifndef LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_
#define LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "framework/log/log_scan.h"

namespace lockstep::replica {

// The search takes quadratic time, and runs on the loop.
inline constexpr size_t kCorrectedBodyBytesMax = 4096;

// Corrects the batch that follows the intact ones of `segment`, which is a scan of `bytes`, if it
// is the last one there and differs from an intact batch in exactly one bit. False if nothing
// changed.
bool CorrectLastBatch(const LogIdentity& identity, uint64_t sequence, const ScannedSegment& segment,
                      std::string& bytes);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_LOG_FLIPPED_BIT_H_
