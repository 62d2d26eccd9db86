find_package(CapnProto REQUIRED)
# (The tools' imported targets point nowhere where /lib is a link, as on Debian.)
find_program(LOCKSTEP_CAPNP capnp REQUIRED)
find_program(LOCKSTEP_CAPNPC_CPP capnpc-c++ REQUIRED)

set(LOCKSTEP_WIRE_GENERATED ${PROJECT_BINARY_DIR}/generated/framework/wire)
add_custom_command(
  OUTPUT ${LOCKSTEP_WIRE_GENERATED}/raft.capnp.c++ ${LOCKSTEP_WIRE_GENERATED}/raft.capnp.h
  COMMAND ${CMAKE_COMMAND} -E make_directory ${PROJECT_BINARY_DIR}/generated
  COMMAND ${LOCKSTEP_CAPNP} compile -o${LOCKSTEP_CAPNPC_CPP}:${PROJECT_BINARY_DIR}/generated
          --src-prefix=${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/raft.capnp
  DEPENDS raft.capnp
  VERBATIM)

# Generated code is not held to our warnings, nor is what includes it on its account.
add_library(lockstep_wire_schema STATIC ${LOCKSTEP_WIRE_GENERATED}/raft.capnp.c++)
target_include_directories(lockstep_wire_schema SYSTEM PUBLIC $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/generated>)
target_link_libraries(lockstep_wire_schema PUBLIC CapnProto::capnp lockstep_shims)

lockstep_library(wire
  SOURCES codec_decode.cc codec_encode.cc frame_decoder.cc
  HEADERS body_codec.h codec.h frames.h frame_format.h log_record.h
  DEPS lockstep_base lockstep_raft
  LIBS absl::status absl::statusor absl::strings absl::span lockstep_wire_schema)
