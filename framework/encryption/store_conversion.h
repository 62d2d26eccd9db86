// Converts one file of RocksDB to another key, byte for byte and without opening the database.
#ifndef LOCKSTEP_FRAMEWORK_ENCRYPTION_STORE_CONVERSION_H_
#define LOCKSTEP_FRAMEWORK_ENCRYPTION_STORE_CONVERSION_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "framework/encryption/file_rewriter.h"

namespace lockstep::encryption {

// Nothing if the file has no intact header of a sealed file. Suspends.
absl::StatusOr<std::optional<runtime::SealedStreamId>> StreamOfStoreFile(Fiber& fiber,
                                                                         runtime::File& file);

// A corrupt page becomes bytes that fail RocksDB's own checksums, so the node finds and repairs the
// corruption as it would have before. Suspends.
absl::Status ConvertStoreFile(Fiber& fiber, const FileRewriter& rewriter, const std::string& path);

}  // namespace lockstep::encryption

#endif  // LOCKSTEP_FRAMEWORK_ENCRYPTION_STORE_CONVERSION_H_
