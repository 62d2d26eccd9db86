#ifndef LOCKSTEP_DOCS_MEMORY_BLOCKING_LIBRARY_STATICS_H_
#define LOCKSTEP_DOCS_MEMORY_BLOCKING_LIBRARY_STATICS_H_

namespace lockstep::docs {

// Initializes the statics that other libraries would initialize at their first use. If the program
// forked while another thread did that, the child would wait for that thread forever. Call it
// before a store starts its threads, also in a guest, which may take over at any time.
void InitializeLibraryStatics();

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_BLOCKING_LIBRARY_STATICS_H_
