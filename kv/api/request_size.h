// Bounds the work of parsing a request: two bytes on the wire can become an object of a hundred.
#ifndef LOCKSTEP_KV_API_REQUEST_SIZE_H_
#define LOCKSTEP_KV_API_REQUEST_SIZE_H_

#include <cstddef>
#include <string_view>

namespace lockstep::kv {

// How many protobuf fields, or JSON values, one request may have. Every transaction of
// `txn_ops_max` operations fits, unless it nests others.
size_t RequestFieldsMax(int txn_ops_max);

// Counts the message's own fields; if it is a TxnRequest, also those of the transactions in it.
// Allocates nothing. Bytes that are malformed are left to the parser.
bool HasMoreFieldsThan(size_t fields_max, std::string_view message, bool is_txn);

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_API_REQUEST_SIZE_H_
