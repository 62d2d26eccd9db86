// Transaction: what a client has read and wants to write. No node knows it before it is committed.
#ifndef LOCKSTEP_KV_PARTITIONS_CLIENT_TRANSACTION_H_
#define LOCKSTEP_KV_PARTITIONS_CLIENT_TRANSACTION_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/partitions/proto/terms.h"

namespace lockstep::ranges {

struct Row final {
  std::string key;
  std::string value;
  Stamp stamp = 0;  // of the transaction that wrote it; 0: the reader's own, not committed yet

  bool operator==(const Row&) const = default;
};

// kv/partitions/proto/ranges.proto says what each does.
struct Write final {
  enum class Op { kPut, kDelete, kAdd, kMax, kPutIfAbsent, kDeleteRange };
  Op op = Op::kPut;
  std::string key;
  std::string value{};  // kDeleteRange: the end

  bool operator==(const Write&) const = default;
};

// A value. Client::Begin makes one, and Client::Get and Client::GetRange read in it. Nothing here
// suspends or talks to a node.
class Transaction final {
 public:
  Transaction(std::string id, Stamp read_stamp) : id_(std::move(id)), read_stamp_(read_stamp) {}

  // Writes take effect at the commit, in this order.
  void Put(std::string key, std::string value) {
    Append({Write::Op::kPut, std::move(key), std::move(value)});
  }
  void Delete(std::string key) { Append({Write::Op::kDelete, std::move(key)}); }
  // Adds to a decimal number without reading it, so two additions do not conflict.
  void Add(std::string key, int64_t amount) {
    Append({Write::Op::kAdd, std::move(key), std::to_string(amount)});
  }
  void Append(Write write) { writes_.push_back(std::move(write)); }

  // The commit fails if somebody writes there after the read stamp.
  void NoteRead(std::string key) { read_keys_.insert(std::move(key)); }
  void NoteRead(Span span) { read_ranges_.push_back(std::move(span)); }
  // Whether the writes so far decide the key's value, whatever is stored.
  bool Overwrites(const std::string& key) const;
  // Makes the stored rows of the span what they are after the writes so far. FAILED_PRECONDITION
  // and ALREADY_EXISTS: as the commit would say.
  absl::Status Overlay(const Span& span, std::map<std::string, Row>& rows) const;

  const std::string& id() const { return id_; }
  // For another attempt with the same reads, after one that has not happened.
  void set_id(std::string id) { id_ = std::move(id); }
  Stamp read_stamp() const { return read_stamp_; }
  const std::set<std::string>& read_keys() const { return read_keys_; }
  const std::vector<Span>& read_ranges() const { return read_ranges_; }
  const std::vector<Write>& writes() const { return writes_; }

  // As a lockstep.ranges.v1.CommitRequest, and back. INVALID_ARGUMENT: the bytes are none.
  std::string Serialize(bool sent_once = false) const;
  static absl::StatusOr<Transaction> Parse(std::string_view bytes);

  bool operator==(const Transaction&) const = default;

 private:
  std::string id_;
  Stamp read_stamp_;
  std::set<std::string> read_keys_;
  std::vector<Span> read_ranges_;
  std::vector<Write> writes_;
};

}  // namespace lockstep::ranges

#endif  // LOCKSTEP_KV_PARTITIONS_CLIENT_TRANSACTION_H_
