/* The document store for C, and for every language that can call C.
 *
 * A store is a directory. A command is one BSON document, its reply another:
 *
 *   {insert: "people", documents: [{_id: "ann", age: 34}]}   ->   {n: 1, ids: ["ann"], ..., ok: 1}
 *
 * docs/documents.md of Lockstep has all commands, with their fields.
 *
 * Errors are values. A function that returns LOCKSTEP_DOCS_FAILED has a reply with {ok: 0, code:
 * "E_UNIQUE", message}, and field, value, reason and advice where they are known. No input, however
 * wrong, ends the process; only a lack of memory may.
 *
 * Any thread may call anything at any time. A call blocks until it is done: a write until it
 * survives a power loss, unless it says otherwise. A process that ends without lockstep_docs_close,
 * or is killed, loses nothing that was acknowledged. A forked child opens stores anew: the handles
 * of its parent give E_CLOSED there. Its exit() leaves out what atexit() was told before the first
 * store was opened.
 *
 * Many processes, and many handles in one process, may have a store open. The first serves the
 * others, and when it ends or is killed another takes over; a write in flight is applied exactly
 * once. docs/sharing.md has the details.
 *
 * Replies belong to the caller, who gives them to lockstep_docs_free. A caller who passes NULL for
 * a reply gets none.
 */
#ifndef LOCKSTEP_DOCS_MEMORY_C_LOCKSTEP_DOCS_H_
#define LOCKSTEP_DOCS_MEMORY_C_LOCKSTEP_DOCS_H_

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Of this header. A library of the same or a greater version has all that is below. */
#define LOCKSTEP_DOCS_VERSION 1

/* Of the library. */
uint32_t lockstep_docs_version(void);

#define LOCKSTEP_DOCS_OK 0
#define LOCKSTEP_DOCS_FAILED 1    /* the reply says why */
#define LOCKSTEP_DOCS_NO_MEMORY 2 /* there is no reply */

/* An open store. 0 is none; the number of a store that was closed is never used again, and whoever
 * uses it gets E_CLOSED. */
typedef uint64_t lockstep_docs_store;

/* Opens the store in a directory, or creates it. `options`: a BSON document, or NULL for the
 * defaults. E_BAD_PASSPHRASE; E_COMMAND: an option is wrong; E_VERSION: the store, or the process
 * that serves it, needs another version of this library; E_STORE_IN_USE: a process has it open and
 * did not answer within the option busyTimeoutMs. */
int lockstep_docs_open(const char* directory, const void* options, size_t options_size,
                       lockstep_docs_store* store, void** reply, size_t* reply_size);

/* Runs a command. `command`: a BSON document. */
int lockstep_docs_run(lockstep_docs_store store, const void* command, size_t command_size,
                      void** reply, size_t* reply_size);

/* The same with MongoDB's Extended JSON: texts in UTF-8 that end with a zero. Replies are in the
 * relaxed form, which does not tell an int from a long. */
int lockstep_docs_open_json(const char* directory, const char* options, lockstep_docs_store* store,
                            char** reply);
int lockstep_docs_run_json(lockstep_docs_store store, const char* command, char** reply);

/* Returns when the store has changes behind number `after`, or after so many milliseconds.
 * `sequence` is then the number of the last change: greater than `after`, or the time is over.
 * The command `watch` tells what has changed. LOCKSTEP_DOCS_FAILED: the store is not open, was
 * closed meanwhile, or the process that serves it does not answer. Changes of all processes count.
 */
int lockstep_docs_wait(lockstep_docs_store store, uint64_t after, uint32_t milliseconds,
                       uint64_t* sequence);

/* Closes the store, and makes its next opening fast. Waits for the calls of other threads, and ends
 * those that wait for changes, or for a serving process that is silent for a second. */
int lockstep_docs_close(lockstep_docs_store store, void** reply, size_t* reply_size);

/* Of a reply, or NULL. */
void lockstep_docs_free(void* reply);

#ifdef __cplusplus
}
#endif

#endif  // LOCKSTEP_DOCS_MEMORY_C_LOCKSTEP_DOCS_H_
