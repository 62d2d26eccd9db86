// Reads GENERATED_BUG (the number of the chosen bug) and GENERATED_BUG_NOTES (a file with a byte
// for each bug). The file is mapped, so it also has the notes of child processes and of a crash.
#include "switches.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

namespace generated_bug {

int chosen = -1;
unsigned char* noted = nullptr;

namespace {

// Before the constructors of the program, which may call rewritten code.
__attribute__((constructor(101))) void ReadEnvironment() {
  if (const char* number = std::getenv("GENERATED_BUG")) {
    chosen = static_cast<int>(std::strtol(number, nullptr, 10));
  }
  const char* path = std::getenv("GENERATED_BUG_NOTES");
  if (path == nullptr) return;
  const int file = open(path, O_RDWR | O_CLOEXEC);
  const auto bytes = static_cast<size_t>(lseek(file, 0, SEEK_END));
  void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) {
    std::perror(path);
    std::abort();
  }
  close(file);
  noted = static_cast<unsigned char*>(memory);
}

}  // namespace
}  // namespace generated_bug
