#include "disk/exhausted_resource.h"

#include <linux/magic.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <optional>

#include "absl/strings/str_cat.h"

namespace lockstep::disk {
namespace {

std::optional<rlim_t> ProcessLimit(int resource) {
  rlimit limit{};
  if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return std::nullopt;
  return limit.rlim_cur;
}

// Of the file, or of the nearest directory above it that exists.
std::optional<struct statvfs> FileSystemOf(std::filesystem::path path) {
  for (struct statvfs facts = {};; path = path.parent_path()) {
    if (statvfs(path.empty() ? "." : path.c_str(), &facts) == 0) return facts;
    if (errno != ENOENT || !path.has_relative_path()) return std::nullopt;
  }
}

std::string LackOfFileSystem(const std::string& path) {
  const std::optional<struct statvfs> facts = FileSystemOf(path);
  // btrfs, and many network file systems, report no inodes at all.
  if (!facts || facts->f_files == 0 || facts->f_favail > 0) return "";
  return absl::StrCat("its file system has used all ", facts->f_files, " inodes",
                      facts->f_blocks > 0 && facts->f_bavail == 0 ? " and all blocks" : "");
}

}  // namespace

std::string ExhaustedResourceBlocking(int error, const std::string& path) {
  switch (error) {
    case ENOSPC:
      return LackOfFileSystem(path);
    case EDQUOT:
      return "the user, group or project has used up its quota of blocks or inodes";
    case EFBIG:
      if (const auto bytes = ProcessLimit(RLIMIT_FSIZE))
        return absl::StrCat("ulimit -f or LimitFSIZE limits a file to ", *bytes, " bytes");
      return "its file system limits the size of a file";
    case EMFILE:
      return absl::StrCat("ulimit -n or LimitNOFILE limits the process to ",
                          ProcessLimit(RLIMIT_NOFILE).value_or(0), " descriptors");
    case ENFILE:
      return "the host has used all descriptors that fs.file-max allows";
    default:
      return "";
  }
}

Inodes CountInodesBlocking(const std::string& path) {
  const std::optional<struct statvfs> facts = FileSystemOf(path);
  return facts ? Inodes{facts->f_files, std::min(facts->f_files, facts->f_favail)} : Inodes();
}

bool IsInMemoryBlocking(const std::string& path) {
  struct statfs facts {};
  if (statfs(path.c_str(), &facts) != 0) return false;
  const auto type = static_cast<uint32_t>(facts.f_type);
  return type == TMPFS_MAGIC || type == RAMFS_MAGIC;
}

}  // namespace lockstep::disk
