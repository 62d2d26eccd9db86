#include <cstdint>
#include <cstring>

#include "bindings/python/native/codec.h"

namespace lockstep::python {
namespace {

template <typename T>
T Load(const char* bytes) {
  T number;
  std::memcpy(&number, bytes, sizeof number);
  return number;
}

Py_ssize_t EncodedSize(BsonType type, const char* value) {
  switch (type) {
    case kBool:
      return 1;
    case kInt32:
      return 4;
    case kDouble:
    case kDate:
    case kTimestamp:
    case kInt64:
      return 8;
    case kObjectId:
      return 12;
    case kDecimal:
      return 16;
    case kDocument:
    case kArray:
    case kCodeWithScope:
      return Load<int32_t>(value);
    case kString:
    case kCode:
    case kSymbol:
      return 4 + Load<int32_t>(value);
    case kBinary:
      return 5 + Load<int32_t>(value);
    case kDbPointer:
      return 16 + Load<int32_t>(value);
    case kRegex: {
      const size_t pattern = std::strlen(value) + 1;
      return static_cast<Py_ssize_t>(pattern + std::strlen(value + pattern) + 1);
    }
    default:
      return 0;  // null, undefined, MinKey, MaxKey
  }
}

PyObject* DecodeContainer(const Hooks& hooks, const char* bytes, bool is_list, const char* skipped);

PyObject* DecodeValue(const Hooks& hooks, BsonType type, const char* value, Py_ssize_t size) {
  switch (type) {
    case kString:
      return PyUnicode_DecodeUTF8(value + 4, size - 5, nullptr);
    case kInt32:
      return PyLong_FromLong(Load<int32_t>(value));
    case kInt64:
      return PyLong_FromLongLong(Load<int64_t>(value));
    case kDouble:
      return PyFloat_FromDouble(Load<double>(value));
    case kBool:
      return PyBool_FromLong(*value);
    case kNull:
      return Py_NewRef(Py_None);
    case kDocument:
    case kArray:
      return DecodeContainer(hooks, value, type == kArray, nullptr);
    default:
      return PyObject_CallFunction(hooks.restore, "iy#", int{type}, value, size);
  }
}

// PyDict_SetItemString would intern the name, and Python 3.12 never frees interned strings.
int SetField(PyObject* dict, const char* name, PyObject* value) {
  PyObject* const key = PyUnicode_FromString(name);
  if (key == nullptr) return -1;
  const int result = PyDict_SetItem(dict, key, value);
  Py_DECREF(key);
  return result;
}

PyObject* DecodeContainer(const Hooks& hooks, const char* bytes, bool is_list,
                          const char* skipped) {
  PyObject* container = is_list ? PyList_New(0) : PyDict_New();
  for (const char* at = bytes + 4; container != nullptr && *at != 0;) {
    const auto type = static_cast<BsonType>(*at);
    const char* const name = at + 1;
    at = name + std::strlen(name) + 1;
    const Py_ssize_t size = EncodedSize(type, at);
    at += size;
    if (skipped != nullptr && std::strcmp(name, skipped) == 0) continue;
    PyObject* const value = DecodeValue(hooks, type, at - size, size);
    if (value == nullptr ||
        (is_list ? PyList_Append(container, value) : SetField(container, name, value)) != 0) {
      Py_CLEAR(container);
    }
    Py_XDECREF(value);
  }
  return container;
}

}  // namespace

PyObject* Decode(const Hooks& hooks, const char* document, const char* skipped) {
  return DecodeContainer(hooks, document, false, skipped);
}

}  // namespace lockstep::python
