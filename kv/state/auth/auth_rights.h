// Rights: which keys a user may read and write, made of the permissions of all of their roles.
#ifndef LOCKSTEP_KV_STATE_AUTH_AUTH_RIGHTS_H_
#define LOCKSTEP_KV_STATE_AUTH_AUTH_RIGHTS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/state/mvcc/key_codec.h"

namespace lockstep::kv {

// One permission of a role, as granted. The numbers are etcd's.
struct Permission final {
  enum class Type : int { kRead = 0, kWrite = 1, kReadWrite = 2 };
  Type type = Type::kRead;
  std::string key;
  std::string range_end;  // as in requests: "" for the one key, a zero byte for no end

  bool operator==(const Permission&) const = default;
};

// A set of keys. Ranges that touch have become one, so that whatever is in the set is in one range.
class KeySet final {
 public:
  void Add(std::string_view key, std::string_view range_end);
  // REQUIRED after the last Add, before the first Covers.
  void Merge();
  // Whether all keys of the range, as requests name it, are in the set. One that is empty because
  // it ends before it begins counts as its first key.
  bool Covers(std::string_view key, std::string_view range_end) const;
  // How far the set has everything from this key on: the first key that it lacks, "" if it lacks
  // none. Nothing: it lacks the key itself.
  std::optional<std::string_view> EndAfter(std::string_view key) const;
  // In order, none of them a point; no key is in two. They borrow from the set.
  std::vector<KeyRange> Ranges() const;

 private:
  struct Span final {
    std::string begin;
    std::string end;  // the first key behind it
    bool is_unbounded = false;
  };
  // The range that has the key; null: none does.
  const Span* Find(std::string_view key) const;

  std::vector<Span> spans_;  // by begin
};

struct Rights final {
  bool is_root = false;  // then the rest does not count
  KeySet readable;
  KeySet writable;

  void Add(const Permission& permission);
  void Merge();
  bool MayRead(std::string_view key, std::string_view range_end = {}) const {
    return is_root || readable.Covers(key, range_end);
  }
  bool MayWrite(std::string_view key, std::string_view range_end = {}) const {
    return is_root || writable.Covers(key, range_end);
  }
};

}  // namespace lockstep::kv

#endif  // LOCKSTEP_KV_STATE_AUTH_AUTH_RIGHTS_H_
