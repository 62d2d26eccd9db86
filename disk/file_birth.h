// Tells a file from its copies.
#ifndef LOCKSTEP_DISK_FILE_BIRTH_H_
#define LOCKSTEP_DISK_FILE_BIRTH_H_

#include <string>

namespace lockstep::disk {

// The file's creation time, or its inode number where the file system records none. A rename, a new
// owner and a snapshot of the volume keep it. Empty if the file cannot be examined.
std::string FileBirthBlocking(const std::string& path);

}  // namespace lockstep::disk

#endif  // LOCKSTEP_DISK_FILE_BIRTH_H_
