// A node reads its keys once. If their files change afterwards, it keeps serving, but it cannot
// restart, and nobody can open its backups.
#ifndef LOCKSTEP_SERVER_ADMIN_KEY_FILES_H_
#define LOCKSTEP_SERVER_ADMIN_KEY_FILES_H_

#include <string>
#include <vector>

#include "framework/crypto/primitives.h"
#include "lockstep/health.h"
#include "server/serve.h"

namespace lockstep::server {

class KeyFiles final {
 public:
  // Blocks. Leaves out a key that came from a pipe, which cannot be read twice.
  explicit KeyFiles(const ServePlan& plan);

  bool has_files() const { return disk_.key || backup_.key; }

  // One condition for each file that no longer has the key in use. That of the disk may have
  // been rotated, so it counts only if the member `cannot_restart`.
  std::vector<Condition> ExamineBlocking(bool cannot_restart) const;

 private:
  struct File final {
    std::string path;
    backups::Key key;  // nothing: there is no file to examine

    bool HasChangedBlocking() const;
  };

  File disk_;
  File backup_;
  std::string data_keys_;  // the path of encryption/KEYS; empty without encryption
};

}  // namespace lockstep::server

#endif  // LOCKSTEP_SERVER_ADMIN_KEY_FILES_H_
