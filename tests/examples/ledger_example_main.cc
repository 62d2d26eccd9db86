// examples/ledger with all of its versions in one program, which saves a build.
#include <cstdint>
#include <cstdlib>
#include <string>

#include "examples/ledger/ledger.h"
#include "tests/examples/changed_book.h"

namespace {

// Replaces a silent member within a test's time.
struct ImpatientBook final : ledger::Book {
  ImpatientBook() { Declare(lockstep::Slots{.count = 4, .dead_after = lockstep::Seconds(8)}); }
};

std::string Variable(const char* name, const char* fallback) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread has started
  const char* const value = std::getenv(name);
  return value != nullptr ? value : fallback;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string version = Variable("BOOK_VERSION", "2");
  if (version == "impatient") return lockstep::Serve(argc, argv, ImpatientBook());
  const auto number = static_cast<uint32_t>(std::stoul(version));
  if (number <= 2) return lockstep::Serve(argc, argv, ledger::Book(number));
  return lockstep::Serve(argc, argv, *ledger::MakeChangedBook(number, Variable("BOOK_CHANGE", "")));
}
