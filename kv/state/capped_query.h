// The envelope of a query whose caller has memory for a response of only so many bytes. The machine
// refuses a larger one with kResponseOverLimit. Queries never leave their node.
#ifndef LOCKSTEP_KV_STATE_CAPPED_QUERY_H_
#define LOCKSTEP_KV_STATE_CAPPED_QUERY_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "framework/base/varint.h"
#include "kv/state/command.h"
#include "kv/state/response_meter.h"

namespace lockstep::kv {

inline std::string CapQuery(size_t response_bytes_max, std::string query) {
  std::string envelope(1, static_cast<char>(CommandKind::kCapped));
  base::AppendVarint(response_bytes_max, envelope);
  query.insert(0, envelope);
  return query;
}

// Takes the envelope off. Returns kResponseBytesCeiling if there is none.
inline size_t TakeCap(std::string_view& query) {
  if (!query.starts_with(static_cast<char>(CommandKind::kCapped))) return kResponseBytesCeiling;
  query.remove_prefix(1);
  return base::TakeVarint(query).value_or(0);
}

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_CAPPED_QUERY_H_
