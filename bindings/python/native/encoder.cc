// References are counted by hand. An exiting interpreter ends daemon threads by unwinding their
// stacks, and destructors would then touch objects without the GIL.
#include <cstdint>
#include <cstring>
#include <string_view>

#include "bindings/python/native/codec.h"

namespace lockstep::python {
namespace {

// Both are above the limits of the library, which reports the exact ones.
constexpr int kDepthMax = 400;
constexpr size_t kBytesMax = size_t{64} << 20;

bool Raise(PyObject* type, const char* message) {
  PyErr_SetString(type, message);
  return false;
}

// Methods return false with a Python exception set.
class Encoder {
 public:
  Encoder(const Hooks& hooks, std::string& out) : hooks_(hooks), out_(out) {}

  bool Dict(PyObject* dict, int depth) {
    const size_t start = Begin();
    Py_ssize_t position = 0;
    PyObject* key = nullptr;
    PyObject* value = nullptr;
    while (PyDict_Next(dict, &position, &key, &value)) {
      if (!PyUnicode_Check(key)) {
        PyErr_Format(PyExc_TypeError, "field names must be str, not %R", Py_TYPE(key));
        return false;
      }
      Py_ssize_t size = 0;
      const char* const text = PyUnicode_AsUTF8AndSize(key, &size);
      if (text == nullptr) return false;
      const std::string_view name(text, static_cast<size_t>(size));
      if (name.find('\0') != std::string_view::npos)
        return Raise(PyExc_ValueError, "field names cannot contain the character U+0000");
      if (!Field(name, value, depth)) return false;
    }
    return End(start);
  }

  // After a failure: the dotted path of the value that caused it.
  const std::string& path() const { return path_; }

 private:
  bool List(PyObject* list, int depth) {
    const size_t start = Begin();
    for (Py_ssize_t i = 0; i < PyList_Size(list); ++i) {
      if (!Field(std::to_string(i), PyList_GetItem(list, i), depth)) return false;
    }
    return End(start);
  }

  bool Field(std::string_view name, PyObject* value, int depth) {
    const size_t type_at = out_.size();
    out_.push_back(0);
    if (!Append(name.data(), name.size())) return false;
    out_.push_back(0);
    Py_INCREF(value);  // a hook may remove it from its container
    const bool ok = Value(value, type_at, depth + 1);
    Py_DECREF(value);
    if (!ok) path_.insert(0, out_.substr(type_at + 1, name.size()) + (path_.empty() ? "" : "."));
    return ok;
  }

  bool Value(PyObject* value, size_t type_at, int depth) {
    if (depth > kDepthMax)
      return Raise(PyExc_RecursionError, "the document is nested too deeply or contains itself");
    const auto as = [&](BsonType type) {
      out_[type_at] = static_cast<char>(type);
      return true;
    };
    if (PyUnicode_CheckExact(value)) return as(kString) && String(value);
    if (PyLong_CheckExact(value)) return Integer(value, type_at);
    if (PyFloat_CheckExact(value)) return as(kDouble) && Number(PyFloat_AsDouble(value));
    if (PyDict_CheckExact(value)) return as(kDocument) && Dict(value, depth);
    if (PyList_CheckExact(value)) return as(kArray) && List(value, depth);
    if (PyBool_Check(value)) return as(kBool) && Number(value == Py_True);
    if (value == Py_None) return as(kNull);
    return ThroughHook(value, type_at, depth);
  }

  bool ThroughHook(PyObject* value, size_t type_at, int depth) {
    PyObject* const simpler = PyObject_CallFunctionObjArgs(hooks_.simplify, value, nullptr);
    if (simpler == nullptr) return false;
    bool ok = false;
    if (PyBytes_CheckExact(simpler) && PyBytes_Size(simpler) > 0) {
      const char* const bytes = PyBytes_AsString(simpler);
      out_[type_at] = bytes[0];
      ok = Append(bytes + 1, static_cast<size_t>(PyBytes_Size(simpler)) - 1);
    } else {
      ok = Value(simpler, type_at, depth + 1);
    }
    Py_DECREF(simpler);
    return ok;
  }

  bool String(PyObject* value) {
    Py_ssize_t size = 0;
    const char* const text = PyUnicode_AsUTF8AndSize(value, &size);
    return text != nullptr && Number(static_cast<int32_t>(size + 1)) &&
           Append(text, static_cast<size_t>(size) + 1);
  }

  bool Integer(PyObject* value, size_t type_at) {
    int overflow = 0;
    const int64_t number = PyLong_AsLongLongAndOverflow(value, &overflow);
    if (overflow != 0)
      return Raise(PyExc_ValueError, "the integer needs more than 64 bits; use Decimal or str");
    const bool is_small = number == static_cast<int32_t>(number);
    out_[type_at] = is_small ? kInt32 : kInt64;
    return is_small ? Number(static_cast<int32_t>(number)) : Number(number);
  }

  template <typename T>
  bool Number(T number) {
    return Append(reinterpret_cast<const char*>(&number), sizeof number);
  }

  bool Append(const char* bytes, size_t size) {
    if (out_.size() + size > kBytesMax)
      return Raise(PyExc_BufferError, "a document has at most 16 MiB, and a command 48 MB");
    out_.append(bytes, size);
    return true;
  }

  size_t Begin() {
    out_.append(sizeof(int32_t), '\0');
    return out_.size() - sizeof(int32_t);
  }

  bool End(size_t start) {
    out_.push_back(0);
    const auto size = static_cast<int32_t>(out_.size() - start);
    std::memcpy(&out_[start], &size, sizeof size);
    return true;
  }

  const Hooks& hooks_;
  std::string& out_;
  std::string path_;
};

}  // namespace

bool Encode(const Hooks& hooks, PyObject* document, std::string& out) {
  if (!PyDict_Check(document)) return Raise(PyExc_TypeError, "a document must be a dict");
  Encoder encoder(hooks, out);
  if (encoder.Dict(document, 0)) return true;
  PyObject* type = nullptr;
  PyObject* error = nullptr;
  PyObject* traceback = nullptr;
  PyErr_Fetch(&type, &error, &traceback);
  PyErr_NormalizeException(&type, &error, &traceback);
  Py_XDECREF(type);
  Py_XDECREF(traceback);
  Py_XDECREF(PyObject_CallFunction(hooks.refuse, "Ns", error, encoder.path().c_str()));
  return false;
}

}  // namespace lockstep::python
