// Requests to the key-value service, from words and flags as people type them.
#ifndef LOCKSTEP_CLI_KV_KV_REQUESTS_H_
#define LOCKSTEP_CLI_KV_KV_REQUESTS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace etcdserverpb {
class DeleteRangeRequest;
class PutRequest;
class RangeRequest;
class TxnRequest;
}  // namespace etcdserverpb

namespace lockstep::cli {

// The first key behind all that begin with `prefix`. Empty if there is none.
std::string EndOfPrefix(std::string prefix);

// The flags of one operation; which ones mean something depends on it.
struct KvFlags final {
  bool prefix = false;
  bool from_key = false;
  bool prev_kv = false;
  bool keys_only = false;
  bool count_only = false;
  bool ignore_value = false;
  bool ignore_lease = false;
  int64_t revision = 0;
  int64_t limit = 0;
  // Only keys that were created, and last changed, between these revisions; 0: no bound.
  int64_t min_create_revision = 0;
  int64_t max_create_revision = 0;
  int64_t min_mod_revision = 0;
  int64_t max_mod_revision = 0;
  std::string order;              // ASCEND, DESCEND
  std::string sort_by;            // CREATE, KEY, MODIFY, VALUE, VERSION
  std::string consistency = "l";  // l, s
  std::string lease = "0";        // hexadecimal
  std::string max_staleness;      // a duration; "": what `consistency` says
};

// `words` are KEY [END], or KEY VALUE for a put. INVALID_ARGUMENT says what does not fit.
absl::Status FillRange(const std::vector<std::string>& words, const KvFlags& flags,
                       etcdserverpb::RangeRequest& request);
absl::Status FillDelete(const std::vector<std::string>& words, const KvFlags& flags,
                        etcdserverpb::DeleteRangeRequest& request);
absl::Status FillPut(const std::vector<std::string>& words, const KvFlags& flags,
                     etcdserverpb::PutRequest& request);

enum class Quotes {
  kDouble,           // "a b" is a word, with C's escapes
  kDoubleAndSingle,  // and so is 'a b', without escapes: as etcdctl
};

// The words of a line, without their quotation marks. INVALID_ARGUMENT: one is missing.
absl::StatusOr<std::vector<std::string>> SplitWords(const std::string& line, Quotes quotes);

// A transaction as text: compares, operations if all hold, operations if not; one a line, an empty
// line after each list (cli/README.md has the grammar). Errors name the line.
absl::Status ParseTxn(const std::string& text, etcdserverpb::TxnRequest& request,
                      Quotes quotes = Quotes::kDouble);

}  // namespace lockstep::cli

#endif  // LOCKSTEP_CLI_KV_KV_REQUESTS_H_
