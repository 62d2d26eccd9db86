#include "ledger.h"

int main(int argc, char** argv) {
  return lockstep::Serve(argc, argv, ledger::Book(LEDGER_VERSION));
}
