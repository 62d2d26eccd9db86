// What code compiled by gcc 16 calls, and the libstdc++ of gcc 11 lacks (OlderLibstdcxx.cmake).
#include <cxxabi.h>

#include <cstddef>
#include <exception>
#include <ios>
#include <string>

// Called when an exception leaves a noexcept function. The catch lets the handler name it.
extern "C" [[noreturn]] void __cxa_call_terminate(void* exception) noexcept {
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}

template void std::string::_M_replace_cold(char*, size_t, const char*, size_t, size_t);

// <iostream> refers to this symbol to demand a library that sets up std::cout by itself. With an
// older library, the object below does that before our other static objects are made.
extern "C" void _ZSt21ios_base_library_initv() {}

namespace {
[[gnu::init_priority(101)]] const std::ios_base::Init kStandardStreams;
}  // namespace
