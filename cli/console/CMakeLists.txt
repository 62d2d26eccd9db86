if(PROJECT_IS_TOP_LEVEL AND NOT LOCKSTEP_SANITIZE)
  set(default AUTO)
else()
  set(default OFF)
endif()
set(LOCKSTEP_CONSOLE ${default} CACHE STRING "Bundle the pages of `lockstep ui` with npm: ON, OFF, or AUTO to leave them out if npm fails")
if(LOCKSTEP_CONSOLE STREQUAL AUTO)
  set(mode AUTO)
else()
  set(mode $<IF:$<BOOL:${LOCKSTEP_CONSOLE}>,ON,OFF>)
endif()

set(web ${CMAKE_CURRENT_SOURCE_DIR}/web)
set(out ${CMAKE_CURRENT_BINARY_DIR})
file(GLOB web_sources CONFIGURE_DEPENDS ${web}/*.* ${web}/views/*.*)
add_custom_command(
  OUTPUT ${out}/main.js ${out}/main.css
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bundle.sh ${mode} ${out}
  DEPENDS bundle.sh ${web_sources}
  COMMENT "console: bundling" VERBATIM)

set(proto ${PROJECT_SOURCE_DIR}/server/admin/admin.proto)
add_custom_command(
  OUTPUT ${out}/admin.pb
  COMMAND protobuf::protoc --proto_path=${PROJECT_SOURCE_DIR} --descriptor_set_out=${out}/admin.pb ${proto}
  DEPENDS ${proto})

# A target of its own, so that a change to the pages recompiles nothing else.
add_library(lockstep_console_assets STATIC)
target_link_libraries(lockstep_console_assets PRIVATE lockstep_flags)
set(functions PageHtml PageIcon PageScript PageStyle AdminDescriptors)
set(inputs ${web}/index.html ${web}/icon.svg ${out}/main.js ${out}/main.css ${out}/admin.pb)
foreach(function input IN ZIP_LISTS functions inputs)
  add_custom_command(
    OUTPUT ${out}/${function}.cc
    COMMAND ${CMAKE_COMMAND} -DINPUT=${input} -DOUTPUT=${out}/${function}.cc -DHEADER=cli/console/assets.h
      -DNAMESPACE=lockstep::console -DFUNCTION=${function} -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
    DEPENDS ${input} ${PROJECT_SOURCE_DIR}/cmake/embed.cmake)
  target_sources(lockstep_console_assets PRIVATE ${out}/${function}.cc)
  set_source_files_properties(${out}/${function}.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endforeach()

find_package(Boost 1.81 REQUIRED COMPONENTS json)
lockstep_library(console
  SOURCES cluster.cc cluster_api.cc cluster_health.cc console.cc key_tree.cc load_survey.cc origin.cc service_api.cc sessions.cc store_api.cc
  HEADERS assets.h cluster.h cluster_api.h cluster_health.h console.h key_tree.h load_survey.h options.h origin.h service_api.h sessions.h store_api.h
  DEPS lockstep_access lockstep_console_assets lockstep_base lockstep_calls lockstep_fiber lockstep_runtime lockstep_edge lockstep_gateway lockstep_health lockstep_members lockstep_net lockstep_node
    lockstep_server lockstep_server_proto lockstep_telemetry lockstep_top_proto lockstep_kv_gateway lockstep_kv_proto lockstep_system_proto
    lockstep_docs_bson lockstep_docs_store lockstep_docs_blocking lockstep_docs_command
  LIBS absl::status absl::statusor absl::strings Boost::json)
