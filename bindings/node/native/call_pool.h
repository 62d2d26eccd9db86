// Runs blocking calls of the library on threads, and settles promises with their replies.
//
// Node's own pool has four threads. Using it would limit a group commit to four writes, and four
// change streams would stall every file operation of the program.
#ifndef LOCKSTEP_BINDINGS_NODE_NATIVE_CALL_POOL_H_
#define LOCKSTEP_BINDINGS_NODE_NATIVE_CALL_POOL_H_

#define NAPI_VERSION 8
#include <node_api.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "lockstep/docs.h"

namespace lockstep::node {

struct Reply {
  Reply() = default;
  Reply(const Reply&) = delete;
  Reply& operator=(const Reply&) = delete;
  ~Reply() { lockstep_docs_free(bytes); }

  // The number of the store if one was opened, else a Buffer; undefined if memory ran out.
  napi_value ToValue(napi_env env) const;

  void* bytes = nullptr;
  size_t size = 0;
  lockstep_docs_store opened = 0;
};

// One for each JavaScript thread. Every running call has a thread, so callers limit their number.
class CallPool final : public std::enable_shared_from_this<CallPool> {
 public:
  // The pool lives until `env` and all calls have ended. Returns null if Node refuses.
  static CallPool* Create(napi_env env);

  // Returns a promise of the reply, and keeps the event loop alive until it is settled.
  napi_value Submit(napi_env env, std::function<void(Reply&)> run);

 private:
  struct Call {
    std::function<void(Reply&)> run;
    napi_deferred deferred = nullptr;
    Reply reply;
  };

  static void Settle(napi_env env, napi_value, void* context, void* data);
  static void Stop(void* data);
  bool StartThread();
  void Work();

  napi_threadsafe_function settle_ = nullptr;
  size_t unsettled_ = 0;  // used only by the JavaScript thread

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<std::unique_ptr<Call>> queue_;
  size_t idle_ = 0;
  bool stopped_ = false;
};

}  // namespace lockstep::node

#endif  // LOCKSTEP_BINDINGS_NODE_NATIVE_CALL_POOL_H_
