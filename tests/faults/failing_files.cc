// A shared library that stands before libc and lets operations on files fail by rule: full disks,
// quotas, broken media and old file systems for processes that know nothing of it.
//
//   LD_PRELOAD=libfailing_files.so FAILING_FILES=/path/of/rules lockstep serve ...
//
// Tests may link it as well. The rules are read again whenever their file has changed, one a line:
//
//   CALL PATTERN ERRNO [TIMES]      sync */log/* ENOSPC 3
//
// CALL: open, direct (open with O_DIRECT), read, write, sync (fsync, fdatasync), range_sync,
// allocate, truncate, close, rename, remove, mkdir. PATTERN: as fnmatch(3) has it, of the path that
// was opened; '*' takes slashes, too. Without TIMES it fails for good. SLOW in the place of an
// errno: the call succeeds, a second and a half later. HANG: it waits until the rule is gone.
// The CALL nfs, with any errno, makes fstatfs report NFS.
#include <dlfcn.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include <cerrno>

namespace {

struct Rule {
  char call[16];
  char pattern[256];
  int error;
  long times;  // left; -1: for good
};

constexpr int kRulesMax = 32;
constexpr int kSlow = -1;  // in the place of an errno
constexpr int kHang = -2;  // likewise
Rule rules[kRulesMax];
int rule_count = 0;
struct stat rules_file = {};  // as it was when they were read
pthread_mutex_t rules_mutex = PTHREAD_MUTEX_INITIALIZER;

int ErrnoNamed(const char* name) {
  struct Named {
    const char* name;
    int error;
  };
  constexpr Named kNames[] = {
      {"ENOSPC", ENOSPC}, {"EDQUOT", EDQUOT}, {"EFBIG", EFBIG},   {"EIO", EIO},
      {"EINVAL", EINVAL}, {"EROFS", EROFS},   {"EMFILE", EMFILE}, {"ESTALE", ESTALE},
      {"EPERM", EPERM},   {"ENOSYS", ENOSYS}, {"EACCES", EACCES}, {"EOPNOTSUPP", EOPNOTSUPP},
      {"SLOW", kSlow},    {"HANG", kHang},
  };
  for (const Named& one : kNames) {
    if (strcmp(one.name, name) == 0) return one.error;
  }
  fprintf(stderr, "failing_files: no such errno here: %s\n", name);
  abort();
}

// By system calls: everything else would come back here.
void ReadRules() {
  const char* const path = getenv("FAILING_FILES");
  struct stat status;
  if (path == nullptr || syscall(SYS_newfstatat, AT_FDCWD, path, &status, 0) != 0) {
    rule_count = 0;
    return;
  }
  // (Times are coarse: whoever changes the rules puts a new file in the place of the old one.)
  const bool is_known = status.st_ino == rules_file.st_ino &&
                        status.st_size == rules_file.st_size &&
                        status.st_mtim.tv_sec == rules_file.st_mtim.tv_sec &&
                        status.st_mtim.tv_nsec == rules_file.st_mtim.tv_nsec;
  if (is_known) return;
  rules_file = status;
  static char text[kRulesMax * 300];
  const long fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
  const long size = fd < 0 ? 0 : syscall(SYS_read, fd, text, sizeof(text) - 1);
  if (fd >= 0) syscall(SYS_close, fd);
  text[size < 0 ? 0 : size] = '\0';
  rule_count = 0;
  char* rest = nullptr;
  for (char* line = strtok_r(text, "\n", &rest); line != nullptr && rule_count < kRulesMax;
       line = strtok_r(nullptr, "\n", &rest)) {
    Rule& rule = rules[rule_count];
    char name[16];
    rule.times = -1;
    if (sscanf(line, "%15s %255s %15s %ld", rule.call, rule.pattern, name, &rule.times) < 3) {
      continue;
    }
    rule.error = ErrnoNamed(name);
    ++rule_count;
  }
}

// Stores reach their files through /proc/self/fd/N, and rules name the directory.
const char* WithDirectoryName(const char* path, char* buffer, size_t size) {
  int fd = 0;
  int end = 0;
  if (sscanf(path, "/proc/self/fd/%d%n", &fd, &end) != 1) return path;
  char link[32];
  snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
  const long length = syscall(SYS_readlinkat, AT_FDCWD, link, buffer, size / 2);
  if (length <= 0) return path;
  snprintf(buffer + length, size / 2, "%s", path + end);
  return buffer;
}

int RuleFor(const char* call, const char* path) {
  if (getenv("FAILING_FILES") == nullptr) return 0;
  pthread_mutex_lock(&rules_mutex);
  const int kept = errno;
  ReadRules();
  char resolved[8192];
  path = WithDirectoryName(path, resolved, sizeof(resolved));
  errno = kept;
  int error = 0;
  for (int i = 0; i < rule_count && error == 0; ++i) {
    Rule& rule = rules[i];
    if (rule.times == 0 || strcmp(rule.call, call) != 0) continue;
    if (fnmatch(rule.pattern, path, 0) != 0) continue;
    if (rule.times > 0) --rule.times;
    error = rule.error;
  }
  pthread_mutex_unlock(&rules_mutex);
  return error;
}

// The errno with which the call has to fail; 0: it may go on.
int FailureOf(const char* call, const char* path) {
  const int kept = errno;
  int error = RuleFor(call, path);
  for (; error == kHang; error = RuleFor(call, path)) {
    constexpr timespec kLookAgain = {0, 50'000'000};
    nanosleep(&kLookAgain, nullptr);  // lint: allow(sleep) this is what a hung mount does
  }
  if (error != kSlow) return error;
  constexpr timespec kPause = {1, 500'000'000};
  nanosleep(&kPause, nullptr);  // lint: allow(sleep) this is what a slow disk does
  errno = kept;
  return 0;
}

int FailureOf(const char* call, int fd) {
  if (getenv("FAILING_FILES") == nullptr) return 0;
  char link[32];
  char path[4096];
  snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
  const long size = syscall(SYS_readlinkat, AT_FDCWD, link, path, sizeof(path) - 1);
  if (size <= 0) return 0;
  path[size] = '\0';
  return FailureOf(call, path);
}

template <typename Function>
Function Real(Function, const char* name) {
  return reinterpret_cast<Function>(dlsym(RTLD_NEXT, name));
}

}  // namespace

// A call whose first argument that counts is `subject`, a path or a descriptor.
#define FAILING(result, name, call, subject, parameters, arguments, suffix) \
  extern "C" result name parameters suffix {                                \
    static const auto real = Real(&name, #name);                            \
    const int error = FailureOf(call, subject);                             \
    if (error == 0) return real arguments;                                  \
    errno = error;                                                          \
    return -1;                                                              \
  }

FAILING(ssize_t, read, "read", fd, (int fd, void* into, size_t size), (fd, into, size), )
FAILING(ssize_t, pread, "read", fd, (int fd, void* into, size_t size, off_t offset),
        (fd, into, size, offset), )
FAILING(ssize_t, pread64, "read", fd, (int fd, void* into, size_t size, off64_t offset),
        (fd, into, size, offset), )
FAILING(ssize_t, write, "write", fd, (int fd, const void* from, size_t size), (fd, from, size), )
FAILING(ssize_t, pwrite, "write", fd, (int fd, const void* from, size_t size, off_t offset),
        (fd, from, size, offset), )
FAILING(ssize_t, pwrite64, "write", fd, (int fd, const void* from, size_t size, off64_t offset),
        (fd, from, size, offset), )
FAILING(int, fsync, "sync", fd, (int fd), (fd), )
FAILING(int, fdatasync, "sync", fd, (int fd), (fd), )
FAILING(int, fallocate, "allocate", fd, (int fd, int mode, off_t offset, off_t size),
        (fd, mode, offset, size), )
FAILING(int, fallocate64, "allocate", fd, (int fd, int mode, off64_t offset, off64_t size),
        (fd, mode, offset, size), )
FAILING(int, ftruncate, "truncate", fd, (int fd, off_t size), (fd, size), noexcept)
FAILING(int, ftruncate64, "truncate", fd, (int fd, off64_t size), (fd, size), noexcept)
FAILING(int, rename, "rename", to, (const char* from, const char* to), (from, to), noexcept)
FAILING(int, renameat, "rename", to, (int at, const char* from, int to_at, const char* to),
        (at, from, to_at, to), noexcept)
FAILING(int, unlink, "remove", path, (const char* path), (path), noexcept)
FAILING(int, unlinkat, "remove", path, (int at, const char* path, int flags), (at, path, flags),
        noexcept)
FAILING(int, mkdir, "mkdir", path, (const char* path, mode_t mode), (path, mode), noexcept)
FAILING(int, mkdirat, "mkdir", path, (int at, const char* path, mode_t mode), (at, path, mode),
        noexcept)

// (RocksDB asks with no bytes whether the call is there at all, and an assertion of Debian's build
// takes no answer but yes and ENOSYS.)
extern "C" int sync_file_range(int fd, off64_t offset, off64_t size, unsigned flags) {
  static const auto real = Real(&sync_file_range, "sync_file_range");
  const int error = size == 0 ? 0 : FailureOf("range_sync", fd);
  if (error == 0) return real(fd, offset, size, flags);
  errno = error;
  return -1;
}

extern "C" int fstatfs(int fd, struct statfs* mount) noexcept {
  static const auto real = Real(&fstatfs, "fstatfs");
  const int result = real(fd, mount);
  if (result == 0 && FailureOf("nfs", fd) != 0) mount->f_type = NFS_SUPER_MAGIC;
  return result;
}

// (The descriptor is gone all the same, as after a real close.)
extern "C" int close(int fd) {
  static const auto real = Real(&close, "close");
  const int error = FailureOf("close", fd);
  const int closed = real(fd);
  if (error == 0) return closed;
  errno = error;
  return -1;
}

#define FAILING_OPEN(name, parameters, ...)                              \
  extern "C" int name parameters {                                       \
    static const auto real = Real(&name, #name);                         \
    mode_t mode = 0;                                                     \
    if ((flags & (O_CREAT | O_TMPFILE)) != 0) {                          \
      va_list rest;                                                      \
      va_start(rest, flags);                                             \
      mode = va_arg(rest, mode_t);                                       \
      va_end(rest);                                                      \
    }                                                                    \
    int error = (flags & O_DIRECT) != 0 ? FailureOf("direct", path) : 0; \
    if (error == 0) error = FailureOf("open", path);                     \
    if (error == 0) return real(__VA_ARGS__, flags, mode);               \
    errno = error;                                                       \
    return -1;                                                           \
  }

FAILING_OPEN(open, (const char* path, int flags, ...), path)
FAILING_OPEN(open64, (const char* path, int flags, ...), path)
FAILING_OPEN(openat, (int at, const char* path, int flags, ...), at, path)
FAILING_OPEN(openat64, (int at, const char* path, int flags, ...), at, path)
