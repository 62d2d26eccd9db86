// An encrypted file that is only appended to (docs/formats.md, "Encrypted records").
#ifndef LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_RECORD_FILE_H_
#define LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_RECORD_FILE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "framework/runtime/cipher.h"
#include "framework/runtime/disk.h"
#include "framework/runtime/random.h"

namespace lockstep::replica {

inline constexpr size_t kRecordHeaderBytes = 40;

// The data key of a file that starts with these bytes; nothing if it is not a record file.
std::optional<uint32_t> KeyOfRecordFile(std::string_view start);

// Offsets and sizes are those of the plaintext. A write must start where the last write or
// truncation ended, and a truncation must be at the end of an earlier write. Reads are fast in
// ascending order. The file appears to end at its first torn or corrupt record, so its content
// needs a way to show that it is complete. Borrows `cipher` and `random`.
std::unique_ptr<runtime::File> AsRecordFile(std::unique_ptr<runtime::File> file,
                                            const runtime::Cipher& cipher, runtime::Random& random);

}  // namespace lockstep::replica

#endif  // LOCKSTEP_FRAMEWORK_NODE_ENCRYPTION_RECORD_FILE_H_
