#include "docs-memory/c/lockstep/docs.h"

#include <cstdlib>
#include <cstring>
#include <exception>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/c/open_stores.h"
#include "docs-memory/command/command_runner.h"
#include "docs-memory/command/failure.h"
#include "framework/base/status_macros.h"

// The symbols that the library shows (symbols.map).
#define LOCKSTEP_DOCS_API extern "C" __attribute__((visibility("default")))

namespace lockstep::docs {
namespace {

Document Success() { return Document{{"ok", 1}}; }

bool IsSuccess(const Document& reply) {
  const auto ok = reply.Find("ok");
  return ok && ok->is(Type::kInt32) && ok->int32() == 1;
}

absl::Status NoArgument(const char* name) {
  return Error(ErrorCode::kCommand, name, "NULL", "is missing in the call");
}

// Gives the caller a copy that ends with a zero.
int Give(const Document& reply, const std::string& bytes, void** to, size_t* size) {
  if (size != nullptr) *size = 0;
  if (to != nullptr) {
    *to = std::malloc(bytes.size() + 1);
    if (*to == nullptr) return LOCKSTEP_DOCS_NO_MEMORY;
    std::memcpy(*to, bytes.c_str(), bytes.size() + 1);
    if (size != nullptr) *size = bytes.size();
  }
  return IsSuccess(reply) ? LOCKSTEP_DOCS_OK : LOCKSTEP_DOCS_FAILED;
}

// Runs `call`, which returns a reply or a failure, and gives it to the caller. Nothing is thrown
// further: who called may be no C++.
template <typename Run>
int Answer(void** reply, size_t* reply_size, bool as_json, const Run& call) {
  if (reply != nullptr) *reply = nullptr;
  try {
    absl::StatusOr<Document> result = call();
    const Document document = result.ok() ? *std::move(result) : FailureReply(result.status());
    return Give(document, as_json ? ToJson(document) : document.bytes(), reply, reply_size);
  } catch (const std::exception&) {  // no memory for so much, in one form or another
    return LOCKSTEP_DOCS_NO_MEMORY;
  }
}

template <typename Run>
int AnswerInJson(char** reply, const Run& call) {
  void* text = nullptr;
  const int outcome = Answer(reply == nullptr ? nullptr : &text, nullptr, true, call);
  if (reply != nullptr) *reply = static_cast<char*>(text);
  return outcome;
}

absl::StatusOr<Document> Open(const char* directory, const absl::StatusOr<Document>& options,
                              lockstep_docs_store* store) {
  if (store == nullptr) return NoArgument("store");
  *store = 0;
  if (directory == nullptr) return NoArgument("directory");
  if (*directory == '\0')
    return Error(ErrorCode::kCommand, "directory", "''", "is empty; name a directory");
  RETURN_IF_ERROR(options.status());
  ASSIGN_OR_RETURN(const OpenRequest request, ParseOpenRequest(*options));
  ASSIGN_OR_RETURN(*store, OpenStores::Instance().Open(directory, request));
  return Success();
}

absl::StatusOr<Document> Run(lockstep_docs_store store, std::string_view command) {
  ASSIGN_OR_RETURN(const OpenStores::Call call, OpenStores::Instance().Use(store));
  return call.commands().Run(command);
}

}  // namespace
}  // namespace lockstep::docs

using namespace lockstep::docs;  // NOLINT(google-build-using-namespace): of the interface's file

LOCKSTEP_DOCS_API uint32_t lockstep_docs_version(void) { return LOCKSTEP_DOCS_VERSION; }

LOCKSTEP_DOCS_API int lockstep_docs_open(const char* directory, const void* options,
                                         size_t options_size, lockstep_docs_store* store,
                                         void** reply, size_t* reply_size) {
  return Answer(reply, reply_size, false, [&] {
    return Open(directory,
                options == nullptr
                    ? Document()
                    : ParseDocument({static_cast<const char*>(options), options_size}),
                store);
  });
}

LOCKSTEP_DOCS_API int lockstep_docs_run(lockstep_docs_store store, const void* command,
                                        size_t command_size, void** reply, size_t* reply_size) {
  return Answer(reply, reply_size, false, [&]() -> absl::StatusOr<Document> {
    if (command == nullptr) return NoArgument("command");
    return Run(store, {static_cast<const char*>(command), command_size});
  });
}

LOCKSTEP_DOCS_API int lockstep_docs_open_json(const char* directory, const char* options,
                                              lockstep_docs_store* store, char** reply) {
  return AnswerInJson(reply, [&] {
    return Open(directory, options == nullptr ? Document() : FromJson(options), store);
  });
}

LOCKSTEP_DOCS_API int lockstep_docs_run_json(lockstep_docs_store store, const char* command,
                                             char** reply) {
  return AnswerInJson(reply, [&]() -> absl::StatusOr<Document> {
    if (command == nullptr) return NoArgument("command");
    ASSIGN_OR_RETURN(const Document document, FromJson(command));
    return Run(store, document.view());
  });
}

LOCKSTEP_DOCS_API int lockstep_docs_wait(lockstep_docs_store store, uint64_t after,
                                         uint32_t milliseconds, uint64_t* sequence) {
  return Answer(nullptr, nullptr, false, [&]() -> absl::StatusOr<Document> {
    ASSIGN_OR_RETURN(const OpenStores::Call call, OpenStores::Instance().Use(store));
    call.store().WaitForChange(after, std::chrono::milliseconds(milliseconds));
    ASSIGN_OR_RETURN(const ReadStateRef state, call.store().Newest());
    if (sequence != nullptr) *sequence = state->state.sequence;
    if (!call.store().waits_ended()) return Success();
    return Error(ErrorCode::kClosed, "", "", "the store was closed meanwhile");
  });
}

LOCKSTEP_DOCS_API int lockstep_docs_close(lockstep_docs_store store, void** reply,
                                          size_t* reply_size) {
  return Answer(reply, reply_size, false, [&]() -> absl::StatusOr<Document> {
    RETURN_IF_ERROR(OpenStores::Instance().Close(store));
    return Success();
  });
}

LOCKSTEP_DOCS_API void lockstep_docs_free(void* reply) { std::free(reply); }
