#include "server/admin/token_file.h"

#include <fstream>
#include <iostream>

#include "disk/rereading.h"
#include "framework/base/status_macros.h"
#include "server/config/plain_text.h"

namespace lockstep::server {
namespace {

absl::StatusOr<std::string> ReadFirstLine(const std::string& file) {
  std::ifstream named;
  if (file != "-") named.open(file);
  if (!named) return absl::InvalidArgumentError(file + ": cannot be read");
  std::string first;
  std::getline(file == "-" ? std::cin : named, first);
  return first;
}

}  // namespace

absl::StatusOr<std::string> ReadToken(const std::string& file) {
  ASSIGN_OR_RETURN(std::string first,
                   disk::ReadOrRecallBlocking(file, [&] { return ReadFirstLine(file); }));
  if (first.ends_with('\r')) first.pop_back();
  ASSIGN_OR_RETURN(std::string line, PlainLine(first, file));
  while (!line.empty() && line.back() == ' ') line.pop_back();
  if (line.empty()) return absl::InvalidArgumentError(file + ": its first line is empty");
  return line;
}

}  // namespace lockstep::server
