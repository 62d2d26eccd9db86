// The cipher of one stream, derived from a data key (docs/formats.md, "Sealed files").
#ifndef LOCKSTEP_DOCS_MEMORY_CRYPTO_KEYED_STREAM_H_
#define LOCKSTEP_DOCS_MEMORY_CRYPTO_KEYED_STREAM_H_

#include <memory>

#include "docs-memory/crypto/primitives.h"
#include "framework/runtime/cipher.h"

namespace lockstep::docs {

std::unique_ptr<const runtime::StreamCipher> StreamUnder(const SecretKey& data_key,
                                                         const runtime::SealedStreamId& id);

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_CRYPTO_KEYED_STREAM_H_
