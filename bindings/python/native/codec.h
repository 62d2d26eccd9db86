// Converts between Python objects and BSON. All functions need the GIL.
//
// The JSON-like types are converted here, because they decide the speed. The others go through
// hooks in lockstep_docs/_codec.py.
#ifndef LOCKSTEP_BINDINGS_PYTHON_NATIVE_CODEC_H_
#define LOCKSTEP_BINDINGS_PYTHON_NATIVE_CODEC_H_

#define Py_LIMITED_API 0x030A0000
#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <bit>
#include <string>

namespace lockstep::python {

static_assert(std::endian::native == std::endian::little, "numbers are copied to and from BSON");

enum BsonType : unsigned char {
  kDouble = 1,
  kString = 2,
  kDocument = 3,
  kArray = 4,
  kBinary = 5,
  kObjectId = 7,
  kBool = 8,
  kDate = 9,
  kNull = 10,
  kRegex = 11,
  kDbPointer = 12,
  kCode = 13,
  kSymbol = 14,
  kCodeWithScope = 15,
  kInt32 = 16,
  kTimestamp = 17,
  kInt64 = 18,
  kDecimal = 19,
};

struct Hooks {
  // (value) -> a simpler value, or bytes: a BSON type followed by the encoded value.
  PyObject* simplify;
  // (BSON type, bytes) -> value.
  PyObject* restore;
  // (exception, path) -> raises the error that the user sees.
  PyObject* refuse;
};

// Appends a dict to `out`. Returns false with a Python exception set.
bool Encode(const Hooks& hooks, PyObject* document, std::string& out);

// Returns a new dict, or null with a Python exception set. `document` must be valid BSON: the
// library validates everything that it stores or returns. The top-level field `skipped`, if not
// null, is left out.
PyObject* Decode(const Hooks& hooks, const char* document, const char* skipped);

}  // namespace lockstep::python

#endif  // LOCKSTEP_BINDINGS_PYTHON_NATIVE_CODEC_H_
