// A transaction as text means the same with blanks around its lines, and with Windows' line ends.
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/str_replace.h"
#include "cli/kv/kv_requests.h"
#include "framework/base/check.h"
#include "kv/proto/rpc.pb.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  etcdserverpb::TxnRequest txn;
  const absl::Status status = lockstep::cli::ParseTxn(text, txn);
  // (Of UTF-16 a character has two bytes: others have to be put in.)
  if (text.find_first_of(std::string_view("\0\xFE\xFF", 3)) != std::string::npos) return 0;
  etcdserverpb::TxnRequest same;
  const absl::Status again =
      lockstep::cli::ParseTxn(absl::StrReplaceAll(text, {{"\n", " \r\n\t"}}), same);
  CHECK(status == again) << status.ToString() << " / " << again.ToString();
  CHECK(!status.ok() || txn.SerializeAsString() == same.SerializeAsString());
  return 0;
}
