// The lines of an audit log: JSON objects that end with a hash over themselves and the hash before.
//
//   {"ts":"...", ... ,"hash":"64 hexadecimal digits"}
//
// So nobody changes, removes or inserts a line, or cuts off the beginning, without changing the
// last hash. Whoever keeps that elsewhere can tell.
#ifndef LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_CHAIN_H_
#define LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_CHAIN_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace lockstep::access {

// A value: how far the chain has come.
class AuditChain final {
 public:
  // Before the first line, or behind the line with that hash.
  explicit AuditChain(std::string_view last_hash = "") : last_(last_hash) {}

  // Makes the next line of a JSON object that is not empty. With a line feed.
  std::string Seal(std::string_view object);
  // Whether the line, without its line feed, is the next one; goes on behind it then.
  bool Follow(std::string_view line);
  const std::string& last_hash() const { return last_; }

  // What a line says is its hash; "": it says nothing.
  static std::string_view HashOf(std::string_view line);

 private:
  std::string last_;
};

// Where a file of such lines goes on.
struct AuditEnd final {
  AuditChain chain;
  size_t at = 0;          // in `tail`: behind the last line that counts
  size_t torn_bytes = 0;  // of whole lines behind it: what a power loss has left of the last write
};

// `tail` is the whole file, or what comes last of it and more than `write_bytes_max`: no write has
// more bytes. Lines that do not follow from those before, and are too far from the end to be torn,
// were changed: they stay, for whoever verifies the file. Nothing: there is no line.
std::optional<AuditEnd> FindAuditEnd(std::string_view tail, bool is_whole, size_t write_bytes_max);

}  // namespace lockstep::access

#endif  // LOCKSTEP_FRAMEWORK_ACCESS_AUDIT_CHAIN_H_
