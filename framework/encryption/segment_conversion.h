// Converts one segment of the log to another key.
#ifndef LOCKSTEP_FRAMEWORK_ENCRYPTION_SEGMENT_CONVERSION_H_
#define LOCKSTEP_FRAMEWORK_ENCRYPTION_SEGMENT_CONVERSION_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "framework/encryption/file_rewriter.h"
#include "framework/log/log_format.h"

namespace lockstep::encryption {

// Recovery reaches the same verdict on the result: a torn or corrupt batch stays one, without its
// bytes. What a recycled file held before is dropped. Suspends.
absl::Status ConvertSegment(Fiber& fiber, const FileRewriter& rewriter, const std::string& path,
                            const replica::LogIdentity& identity, uint64_t sequence);

}  // namespace lockstep::encryption

#endif  // LOCKSTEP_FRAMEWORK_ENCRYPTION_SEGMENT_CONVERSION_H_
