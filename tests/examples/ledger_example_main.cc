// examples/ledger with both of its versions in one program, which saves a build.
#include <cstdlib>
#include <string_view>

#include "examples/ledger/ledger.h"

int main(int argc, char** argv) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread has started
  const char* const version = std::getenv("BOOK_VERSION");
  const bool is_first = version != nullptr && std::string_view(version) == "1";
  return lockstep::Serve(argc, argv, ledger::Book(is_first ? 1 : 2));
}
