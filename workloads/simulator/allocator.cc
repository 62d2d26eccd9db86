// How jemalloc manages the simulator's memory. It looks for this name; nothing else reads it.
//
// Simulated connections, files and stores come and go all the time, with buffers of up to 256 KiB.
// The thread keeps those for the next ones. Sizes of allocations, which runs depend on, stay the
// same.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "tcache_max:262144,tcache_gc_incr_bytes:4194304";
}
