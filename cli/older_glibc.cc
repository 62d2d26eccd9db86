// Debian 12's archives of libgcc, libstdc++ and libcrypt call three functions that glibc 2.34
// lacks. The linker's --wrap sends those calls here, so that the executable also starts on that
// version.
#include <dlfcn.h>
#include <link.h>
#include <sys/random.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <span>

#include "framework/base/check.h"

extern "C" void __wrap_arc4random_buf(void* buffer, size_t size) {
  for (size_t filled = 0; filled < size;) {
    const ssize_t count = getrandom(static_cast<char*>(buffer) + filled, size - filled, 0);
    CHECK(count > 0 || errno == EINTR) << "the kernel gives no random bytes";
    if (count > 0) filled += static_cast<size_t>(count);
  }
}

extern "C" uint32_t __wrap_arc4random() {
  uint32_t value = 0;
  __wrap_arc4random_buf(&value, sizeof(value));
  return value;
}

#if __GLIBC_PREREQ(2, 35)
namespace {

struct UnwindSearch final {
  uintptr_t code = 0;
  uintptr_t index = 0;  // the .eh_frame_hdr of the object that holds `code`
};

int FindUnwindIndex(dl_phdr_info* object, size_t, void* argument) {
  auto& search = *static_cast<UnwindSearch*>(argument);
  bool holds_code = false;
  search.index = 0;
  for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
    const uintptr_t start = object->dlpi_addr + segment.p_vaddr;
    if (segment.p_type == PT_GNU_EH_FRAME) search.index = start;
    if (segment.p_type == PT_LOAD && search.code - start < segment.p_memsz) holds_code = true;
  }
  return holds_code ? 1 : 0;
}

}  // namespace

// Sets only dlfo_eh_frame: libgcc's unwinder reads no other field on 64-bit processors.
extern "C" int __wrap__dl_find_object(void* code, dl_find_object* result) {
  UnwindSearch search{.code = reinterpret_cast<uintptr_t>(code)};
  if (dl_iterate_phdr(FindUnwindIndex, &search) == 0) return -1;
  *result = {};
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as integers
  result->dlfo_eh_frame = reinterpret_cast<void*>(search.index);
  return 0;
}
#endif
