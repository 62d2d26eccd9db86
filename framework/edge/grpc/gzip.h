// Decompression of gzip [RFC 1952] in bounded memory.
#ifndef LOCKSTEP_FRAMEWORK_EDGE_GRPC_GZIP_H_
#define LOCKSTEP_FRAMEWORK_EDGE_GRPC_GZIP_H_

#include <cstddef>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockstep::edge {

// Replaces `*out` by the content of all members. RESOURCE_EXHAUSTED: it exceeds `bytes_max`.
// INVALID_ARGUMENT: the input is corrupt or truncated. After an error `*out` has what was produced
// so far, which is at most `bytes_max` + 1 bytes. REQUIRES: both sizes are below 4 GiB.
absl::Status Gunzip(absl::string_view compressed, size_t bytes_max, std::string* out);

}  // namespace lockstep::edge

#endif  // LOCKSTEP_FRAMEWORK_EDGE_GRPC_GZIP_H_
