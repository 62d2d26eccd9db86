#include "docs-memory/command/failure.h"

#include <string>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/utf8.h"

namespace lockstep::docs {
namespace {

constexpr std::pair<std::string_view, std::string_view> kAdvice[] = {
    {"E_APPEND_ONLY", "insert a new document, or change the collection's policy"},
    {"E_BAD_PASSPHRASE", "open the store with the passphrase that it was created with"},
    {"E_BATCH", "send 1 to 10000 statements in a command, less than 448 MiB together"},
    {"E_BSON_DUPLICATE_KEY", "remove one of the two fields"},
    {"E_CLOSED", "open the store, and use the new handle"},
    {"E_COLLECTION_NAME", "use letters, digits, _, . and -, and begin with a letter or a digit"},
    {"E_DOC_TOO_DEEP", "split the document"},
    {"E_DOC_TOO_LARGE", "split the document"},
    {"E_DUPLICATE_ID", "update the document that is there, or choose another _id"},
    {"E_HISTORY_TRUNCATED", "keep more with setPolicy or createSnapshot, or begin from now"},
    {"E_ID_IMMUTABLE", "insert a new document and delete the old one"},
    {"E_ID_INVALID", "choose another _id: no array, regular expression or null, 1024 bytes"},
    {"E_INDEX_PARALLEL_ARRAYS", "make an index for each of the fields"},
    {"E_KEY_TOO_LARGE", "index another field"},
    {"E_NO_INDEX", "create the index, or leave out noScan"},
    {"E_OVERFLOW", "use a double or a decimal"},
    {"E_OVERLOADED", "try again after a pause"},
    {"E_PATH_TYPE", "set the value that the path leads through to a document first"},
    {"E_READ_ONLY",
     "make space if the disk is full; else open the store again, on a writable disk"},
    {"E_REV_MISMATCH", "read the document again, and repeat the change"},
    {"E_SNAPSHOT", "the command status lists the snapshots"},
    {"E_SORT_MEMORY", "create an index for the sort, set a limit, or narrow the filter"},
    {"E_STORE_IN_USE", "resume or end the process that has the store open, or raise busyTimeoutMs"},
    {"E_HOST_CHANGED", "run the query again"},
    {"E_OUTCOME_UNKNOWN", "read the document to see whether the write was applied"},
    {"E_VERSION", "use the newest version of Lockstep in all programs that open the store"},
    {"E_TYPE", "select the documents by $type in the filter"},
    {"E_UNIQUE", "change the value, or the document that has it"},
    {"DATA_LOSS", "a file is damaged: run `lockstep docs doctor` on the directory"},
};

// (Messages may quote names of files, and bytes that callers sent.)
void AppendText(std::string_view name, std::string_view text, Writer& out) {
  if (IsUtf8(text)) {
    out.AppendString(name, text);
    return;
  }
  std::string ascii(text);
  for (char& c : ascii) c = static_cast<unsigned char>(c) < 0x80 ? c : '?';
  out.AppendString(name, ascii);
}

}  // namespace

std::string_view AdviceOn(std::string_view code) {
  for (const auto& [known, advice] : kAdvice) {
    if (known == code) return advice;
  }
  return {};
}

void AppendFailure(const absl::Status& status, Writer& out) {
  const auto detail = DetailOf(status);
  const std::string code = detail ? detail->code : absl::StatusCodeToString(status.code());
  out.AppendString("code", code);
  AppendText("message", {status.message().data(), status.message().size()}, out);
  if (detail) {
    if (!detail->field.empty()) AppendText("field", detail->field, out);
    if (!detail->value.empty()) AppendText("value", detail->value, out);
    if (!detail->reason.empty()) AppendText("reason", detail->reason, out);
  }
  const std::string_view advice = AdviceOn(code);
  if (!advice.empty()) out.AppendString("advice", advice);
}

Document FailureReply(const absl::Status& status) {
  std::string bytes;
  Writer writer(bytes);
  AppendFailure(status, writer);
  writer.Append("ok", Value(0));
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

}  // namespace lockstep::docs
