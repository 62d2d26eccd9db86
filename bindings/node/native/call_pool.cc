#include "bindings/node/native/call_pool.h"

#include <chrono>
#include <system_error>
#include <thread>
#include <utility>

namespace lockstep::node {
namespace {

constexpr std::chrono::seconds kIdleThreadLife(10);

}  // namespace

napi_value Reply::ToValue(napi_env env) const {
  napi_value value = nullptr;
  napi_get_undefined(env, &value);
  if (opened != 0) {
    napi_create_int64(env, static_cast<int64_t>(opened), &value);
  } else if (bytes != nullptr) {
    napi_create_buffer_copy(env, size, bytes, nullptr, &value);
  }
  return value;
}

CallPool* CallPool::Create(napi_env env) {
  const auto pool = std::make_shared<CallPool>();
  napi_value name = nullptr;
  napi_create_string_utf8(env, "lockstep-docs", NAPI_AUTO_LENGTH, &name);
  auto owner = std::make_unique<std::shared_ptr<CallPool>>(pool);
  const auto release = [](napi_env, void* data, void*) {
    delete static_cast<std::shared_ptr<CallPool>*>(data);
  };
  if (napi_create_threadsafe_function(env, nullptr, nullptr, name, 0, 1, owner.get(), release,
                                      pool.get(), Settle, &pool->settle_) != napi_ok) {
    return nullptr;
  }
  napi_unref_threadsafe_function(env, pool->settle_);
  // Hooks run in reverse order, so this one runs before Node destroys `settle_`.
  napi_add_env_cleanup_hook(env, Stop, pool.get());
  return owner.release()->get();
}

void CallPool::Stop(void* data) {
  CallPool& pool = *static_cast<CallPool*>(data);
  const std::lock_guard lock(pool.mutex_);
  pool.stopped_ = true;
  pool.wake_.notify_all();
}

bool CallPool::StartThread() {
  try {
    std::thread([pool = shared_from_this()] { pool->Work(); }).detach();
  } catch (const std::system_error&) {
    return false;
  }
  ++idle_;
  return true;
}

napi_value CallPool::Submit(napi_env env, std::function<void(Reply&)> run) {
  auto call = std::make_unique<Call>();
  call->run = std::move(run);
  napi_value promise = nullptr;
  std::unique_lock lock(mutex_);
  if (idle_ <= queue_.size() && !StartThread()) {
    napi_throw_error(env, "E_OVERLOADED", "cannot start a thread: raise the limit of processes");
    return nullptr;
  }
  if (napi_create_promise(env, &call->deferred, &promise) != napi_ok) return nullptr;
  queue_.push_back(std::move(call));
  lock.unlock();
  wake_.notify_one();
  if (unsettled_++ == 0) napi_ref_threadsafe_function(env, settle_);
  return promise;
}

void CallPool::Work() {
  std::unique_lock lock(mutex_);
  for (;;) {
    wake_.wait_for(lock, kIdleThreadLife, [&] { return stopped_ || !queue_.empty(); });
    --idle_;
    if (stopped_ || queue_.empty()) return;
    Call* const call = queue_.front().release();
    queue_.pop_front();
    lock.unlock();
    call->run(call->reply);
    lock.lock();
    ++idle_;
    if (stopped_ || napi_call_threadsafe_function(settle_, call, napi_tsfn_nonblocking) != napi_ok)
      delete call;
  }
}

void CallPool::Settle(napi_env env, napi_value, void* context, void* data) {
  const std::unique_ptr<Call> call(static_cast<Call*>(data));
  if (env == nullptr) return;  // the JavaScript thread has ended
  CallPool& pool = *static_cast<CallPool*>(context);
  if (--pool.unsettled_ == 0) napi_unref_threadsafe_function(env, pool.settle_);
  napi_resolve_deferred(env, call->deferred, call->reply.ToValue(env));
}

}  // namespace lockstep::node
