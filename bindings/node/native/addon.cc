// The functions of lockstep/docs.h for JavaScript. src/connection.ts has the signatures.
#include <cstring>
#include <span>
#include <string>

#include "bindings/node/native/call_pool.h"

namespace lockstep::node {
namespace {

// An argument of the wrong type reads as empty or 0, which the library refuses.
class Arguments {
 public:
  Arguments(napi_env env, napi_callback_info info) : env_(env) {
    size_t count = std::size(values_);
    napi_get_cb_info(env, info, &count, values_, nullptr, &pool_);
  }

  CallPool& pool() const { return *static_cast<CallPool*>(pool_); }

  uint64_t Number(size_t index) const {
    int64_t number = 0;
    napi_get_value_int64(env_, values_[index], &number);
    return static_cast<uint64_t>(number);
  }

  std::span<char> Bytes(size_t index) const {
    void* data = nullptr;
    size_t size = 0;
    napi_get_typedarray_info(env_, values_[index], nullptr, &size, &data, nullptr, nullptr);
    return {static_cast<char*>(data), size};
  }

  std::string Copy(size_t index) const {
    const std::span<char> bytes = Bytes(index);
    return {bytes.begin(), bytes.end()};
  }

 private:
  napi_env env_;
  napi_value values_[3] = {};
  void* pool_ = nullptr;
};

napi_value Open(napi_env env, napi_callback_info info) {
  const Arguments arguments(env, info);
  return arguments.pool().Submit(
      env, [directory = arguments.Copy(0), options = arguments.Copy(1)](Reply& reply) {
        lockstep_docs_open(directory.c_str(), options.data(), options.size(), &reply.opened,
                           &reply.bytes, &reply.size);
      });
}

napi_value Run(napi_env env, napi_callback_info info) {
  const Arguments arguments(env, info);
  return arguments.pool().Submit(
      env, [store = arguments.Number(0), command = arguments.Copy(1)](Reply& reply) {
        lockstep_docs_run(store, command.data(), command.size(), &reply.bytes, &reply.size);
      });
}

// A new Buffer costs as much as the read itself, so a small reply goes into the caller's.
napi_value RunInline(napi_env env, napi_callback_info info) {
  const Arguments arguments(env, info);
  const std::span<char> command = arguments.Bytes(1);
  const std::span<char> space = arguments.Bytes(2);
  Reply reply;
  lockstep_docs_run(arguments.Number(0), command.data(), command.size(), &reply.bytes, &reply.size);
  if (reply.bytes == nullptr || reply.size > space.size()) return reply.ToValue(env);
  std::memcpy(space.data(), reply.bytes, reply.size);
  napi_value size = nullptr;
  napi_create_uint32(env, static_cast<uint32_t>(reply.size), &size);
  return size;
}

napi_value Close(napi_env env, napi_callback_info info) {
  const Arguments arguments(env, info);
  return arguments.pool().Submit(env, [store = arguments.Number(0)](Reply& reply) {
    lockstep_docs_close(store, &reply.bytes, &reply.size);
  });
}

napi_value Export(napi_env env, napi_value exports) {
  CallPool* const pool = CallPool::Create(env);
  if (pool == nullptr) {
    napi_throw_error(env, nullptr, "lockstep-docs cannot create a thread-safe function");
    return nullptr;
  }
  const std::pair<const char*, napi_callback> functions[] = {
      {"open", Open}, {"run", Run}, {"runInline", RunInline}, {"close", Close}};
  for (const auto& [name, callback] : functions) {
    napi_value function = nullptr;
    napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, pool, &function);
    napi_set_named_property(env, exports, name, function);
  }
  return exports;
}

}  // namespace
}  // namespace lockstep::node

NAPI_MODULE_INIT() { return lockstep::node::Export(env, exports); }
