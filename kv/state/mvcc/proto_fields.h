// Protobuf's wire format, written without message objects, which copy each value once more.
// As in protobuf, a field that is zero or empty is left out. Nothing here suspends.
#ifndef LOCKSTEP_KV_STATE_MVCC_PROTO_FIELDS_H_
#define LOCKSTEP_KV_STATE_MVCC_PROTO_FIELDS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kv/state/mvcc/record.h"

namespace lockstep::kv {

// The tags of fields 1 to 15.
constexpr char NumberTag(int field) { return static_cast<char>(field << 3); }
constexpr char BytesTag(int field) { return static_cast<char>(field << 3 | 2); }

void AppendField(char tag, int64_t number, std::string& out);
void AppendField(char tag, std::string_view bytes, std::string& out);

// The fields of an mvccpb.KeyValue, and their size.
void AppendKeyValue(std::string_view key, const Record& record, std::string& out);
size_t KeyValueBytes(std::string_view key, const Record& record);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_MVCC_PROTO_FIELDS_H_
