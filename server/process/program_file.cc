#include "server/process/program_file.h"

#include <fcntl.h>
#include <link.h>
#include <sys/auxv.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <tuple>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "disk/errno_status.h"
#include "disk/file_thread.h"

namespace lockstep::server {
namespace {

auto VersionOfFile(const struct stat& file) {
  return std::tuple(file.st_dev, file.st_ino, file.st_size, file.st_mtim.tv_sec,
                    file.st_mtim.tv_nsec);
}

template <typename Part>
bool ReadProgramPart(int fd, uint64_t offset, Part& part) {
  return pread(fd, &part, sizeof(part), static_cast<off_t>(offset)) == ssize_t{sizeof(part)};
}

// The section headers end the file. If a copy has reserved its space first, they are still zeros.
bool HasSectionHeaders(int fd, const ElfW(Ehdr) & header) {
  if (header.e_shnum == 0) return true;
  ElfW(Shdr) last{};
  return ReadProgramPart(fd, header.e_shoff + (header.e_shnum - 1u) * sizeof(last), last) &&
         last.sh_type != SHT_NULL;
}

bool IsForThisMachine(const ElfW(Ehdr) & header) {
  const int fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return true;
  const absl::Cleanup closing = [fd] { close(fd); };
  ElfW(Ehdr) own{};
  return !ReadProgramPart(fd, 0, own) ||
         (own.e_machine == header.e_machine && own.e_ident[EI_CLASS] == header.e_ident[EI_CLASS]);
}

// Returns what is wrong with the file, or "".
std::string FaultOfProgram(int fd, uint64_t bytes) {
  std::string incomplete =
      absl::StrCat("is incomplete at ", bytes, " bytes, as after a copy that has not ended");
  if (std::array<char, 2> start{}; ReadProgramPart(fd, 0, start) && start == std::array{'#', '!'})
    return "";
  ElfW(Ehdr) header{};
  if (!ReadProgramPart(fd, 0, header)) return incomplete;
  if (std::memcmp(header.e_ident, ELFMAG, SELFMAG) != 0)
    return "is neither an ELF file nor a script";
  if (!IsForThisMachine(header)) return "is for another kind of processor";
  if (!HasSectionHeaders(fd, header)) return incomplete;
  for (uint64_t i = 0; i < header.e_phnum; ++i) {
    ElfW(Phdr) segment{};
    if (!ReadProgramPart(fd, header.e_phoff + i * sizeof(segment), segment) ||
        (segment.p_filesz > 0 && segment.p_offset + segment.p_filesz > bytes))
      return incomplete;
    if (segment.p_type != PT_INTERP || segment.p_filesz > PATH_MAX) continue;
    std::array<char, PATH_MAX + 1> loader{};
    if (pread(fd, loader.data(), segment.p_filesz, static_cast<off_t>(segment.p_offset)) > 0 &&
        access(loader.data(), X_OK) != 0)
      return absl::StrCat("needs the loader ", loader.data(), ", which this host lacks");
  }
  return "";
}

}  // namespace

std::optional<ProgramFile> ProgramFile::OfThisProcess() {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): that is how the kernel passes it
  const auto* const path = reinterpret_cast<const char*>(getauxval(AT_EXECFN));
  ProgramFile file;
  if (path == nullptr || access(path, X_OK) != 0 || stat(path, &file.at_start_) != 0)
    return std::nullopt;
  file.path_ = path;
  // Such a path names a descriptor.
  if (file.path_.starts_with("/proc/") || file.path_.starts_with("/dev/fd/")) return std::nullopt;
  return file;
}

absl::StatusOr<NextProgram> ProgramFile::Examine() const {
  const disk::FileInUse in_use(path_);
  struct stat now {};
  if (access(path_.c_str(), X_OK) != 0 || stat(path_.c_str(), &now) != 0)
    return disk::ErrnoStatus(errno, "execute its program", path_);
  if (VersionOfFile(now) == VersionOfFile(at_start_)) return NextProgram::kSame;
  std::string fault = "is not a regular file";
  if (S_ISREG(now.st_mode)) {
    const int fd = open(path_.c_str(), O_RDONLY | O_CLOEXEC);
    // A program need not be readable.
    if (fd < 0) return NextProgram::kReplaced;
    const absl::Cleanup closing = [fd] { close(fd); };
    fault = FaultOfProgram(fd, static_cast<uint64_t>(now.st_size));
  }
  if (fault.empty()) return NextProgram::kReplaced;
  return absl::FailedPreconditionError(absl::StrCat("its program ", path_, " ", fault));
}

}  // namespace lockstep::server
