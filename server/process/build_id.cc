#include "server/process/build_id.h"

#include <link.h>

#include <algorithm>
#include <span>
#include <string_view>

#include "framework/base/checksum.h"

namespace lockstep::server {
namespace {

using ElfSegment = ElfW(Phdr);

// The type NT_GNU_BUILD_ID and the owner's name, as a little-endian note has them.
constexpr std::string_view kBuildIdNote("\3\0\0\0GNU\0", 8);

std::string_view SegmentBytes(const dl_phdr_info& object, const ElfSegment& segment) {
  // NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives addresses as integers
  return {reinterpret_cast<const char*>(object.dlpi_addr + segment.p_vaddr), segment.p_filesz};
}

uint64_t HashLoadedObject(const dl_phdr_info& object, std::span<const ElfSegment> segments) {
  for (const ElfSegment& segment : segments) {
    if (segment.p_type != PT_NOTE) continue;
    const std::string_view notes = SegmentBytes(object, segment);
    if (notes.find(kBuildIdNote) != std::string_view::npos) return base::Checksum64(notes);
  }
  uint64_t hash = 0;
  for (const ElfSegment& segment : segments) {
    if (segment.p_type != PT_LOAD || (segment.p_flags & (PF_R | PF_W)) != PF_R) continue;
#ifdef __SANITIZE_ADDRESS__
    // The padding between constants must not be read.
    hash = base::Checksum64({reinterpret_cast<const char*>(&segment), sizeof(segment)}, hash);
#else
    hash = base::Checksum64(SegmentBytes(object, segment), hash);
#endif
  }
  return hash;
}

}  // namespace

uint64_t ReadBuildId() {
  uint64_t id = 0;
  const auto visit = [](dl_phdr_info* object, size_t, void* found) {
    const std::span<const ElfSegment> segments(object->dlpi_phdr, object->dlpi_phnum);
    const uintptr_t own = reinterpret_cast<uintptr_t>(&HashLoadedObject) - object->dlpi_addr;
    const auto has_this_code = [own](const ElfSegment& segment) {
      return segment.p_type == PT_LOAD && own - segment.p_vaddr < segment.p_memsz;
    };
    if (std::ranges::none_of(segments, has_this_code)) return 0;
    *static_cast<uint64_t*>(found) = HashLoadedObject(*object, segments);
    return 1;
  };
  dl_iterate_phdr(visit, &id);
  return id;
}

}  // namespace lockstep::server
