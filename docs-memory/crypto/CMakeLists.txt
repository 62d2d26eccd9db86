find_package(OpenSSL REQUIRED)
find_package(Boost 1.81 REQUIRED COMPONENTS json)

# A target of its own, so that servers can encrypt backups and data directories without linking libbson.
lockstep_library(ciphers SOURCES keyed_stream.cc openssl_exit.cc primitives.cc HEADERS keyed_stream.h openssl_exit.h primitives.h DEPS lockstep_base lockstep_runtime LIBS OpenSSL::Crypto)

lockstep_library(docs_crypto
  SOURCES keyring.cc
  HEADERS keyring.h mutants.h
  DEPS lockstep_base lockstep_runtime lockstep_docs_bson lockstep_ciphers
  LIBS absl::status absl::statusor absl::strings Boost::json OpenSSL::Crypto)
