// lockstep_docs._native: the functions of lockstep/docs.h, with dicts and without the GIL.
// lockstep_docs/_native.pyi has the signatures.
#include <new>
#include <utility>

#include "bindings/python/native/codec.h"
#include "bindings/python/native/interruptible.h"
#include "lockstep/docs.h"

namespace lockstep::python {
namespace {

Hooks& HooksOf(PyObject* module) { return *static_cast<Hooks*>(PyModule_GetState(module)); }

PyObject* TakeReply(PyObject* module, void* reply, const char* skipped) {
  PyObject* const decoded = Decode(HooksOf(module), static_cast<const char*>(reply), skipped);
  lockstep_docs_free(reply);
  return decoded;
}

// Runs `call(&reply, &size)` without the GIL, and decodes the reply.
template <typename Call>
PyObject* CallLibrary(PyObject* module, Call call, const char* skipped = nullptr) {
  void* reply = nullptr;
  size_t size = 0;
  PyThreadState* const thread = PyEval_SaveThread();
  call(&reply, &size);
  PyEval_RestoreThread(thread);
  if (reply == nullptr) return PyErr_NoMemory();
  return TakeReply(module, reply, skipped);
}

PyObject* SetHooks(PyObject* module, PyObject* arguments) {
  Hooks hooks{};
  if (!PyArg_ParseTuple(arguments, "OOO", &hooks.simplify, &hooks.restore, &hooks.refuse))
    return nullptr;
  Py_INCREF(arguments);  // keeps the hooks for the life of the process
  HooksOf(module) = hooks;
  return Py_NewRef(Py_None);
}

PyObject* EncodeToBytes(PyObject* module, PyObject* document) {
  std::string bytes;
  if (!Encode(HooksOf(module), document, bytes)) return nullptr;
  return PyBytes_FromStringAndSize(bytes.data(), static_cast<Py_ssize_t>(bytes.size()));
}

PyObject* OpenStore(PyObject* module, PyObject* arguments) {
  const char* directory = nullptr;
  PyObject* options = nullptr;
  std::string bytes;
  if (!PyArg_ParseTuple(arguments, "yO", &directory, &options)) return nullptr;
  if (!Encode(HooksOf(module), options, bytes)) return nullptr;
  lockstep_docs_store store = 0;
  PyObject* const opened = CallLibrary(module, [&](void** reply, size_t* size) {
    lockstep_docs_open(directory, bytes.data(), bytes.size(), &store, reply, size);
  });
  return Py_BuildValue("kN", store, opened);
}

template <bool kInterruptible>
PyObject* RunCommand(PyObject* module, PyObject* arguments) {
  lockstep_docs_store store = 0;
  PyObject* command = nullptr;
  const char* skipped = nullptr;
  std::string bytes;
  if (!PyArg_ParseTuple(arguments, "kO|s", &store, &command, &skipped)) return nullptr;
  bytes.reserve(512);
  if (!Encode(HooksOf(module), command, bytes)) return nullptr;
  if constexpr (kInterruptible) {
    void* const reply = RunInterruptibly(store, std::move(bytes));
    return reply == nullptr ? nullptr : TakeReply(module, reply, skipped);
  } else {
    return CallLibrary(
        module,
        [&](void** reply, size_t* size) {
          lockstep_docs_run(store, bytes.data(), bytes.size(), reply, size);
        },
        skipped);
  }
}

PyObject* CloseStore(PyObject* module, PyObject* arguments) {
  lockstep_docs_store store = 0;
  if (!PyArg_ParseTuple(arguments, "k", &store)) return nullptr;
  return CallLibrary(module,
                     [&](void** reply, size_t* size) { lockstep_docs_close(store, reply, size); });
}

template <PyCFunction function>
PyObject* WithMemoryError(PyObject* module, PyObject* arguments) {
  try {
    return function(module, arguments);
  } catch (const std::bad_alloc&) {
    return PyErr_NoMemory();
  }
}

PyMethodDef methods[] = {
    {"set_hooks", SetHooks, METH_VARARGS, nullptr},
    {"encode", WithMemoryError<EncodeToBytes>, METH_O, nullptr},
    {"open", WithMemoryError<OpenStore>, METH_VARARGS, nullptr},
    {"run", WithMemoryError<RunCommand<false>>, METH_VARARGS, nullptr},
    {"run_interruptibly", WithMemoryError<RunCommand<true>>, METH_VARARGS, nullptr},
    {"close", CloseStore, METH_VARARGS, nullptr},
    {},
};

PyModuleDef definition = {PyModuleDef_HEAD_INIT,
                          "_native",
                          nullptr,
                          sizeof(Hooks),
                          methods,
                          nullptr,
                          nullptr,
                          nullptr,
                          nullptr};

}  // namespace
}  // namespace lockstep::python

// NOLINTNEXTLINE(bugprone-reserved-identifier): Python prescribes the name.
PyMODINIT_FUNC PyInit__native() { return PyModuleDef_Init(&lockstep::python::definition); }
