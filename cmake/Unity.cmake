# What LOCKSTEP_UNITY leaves out: sources with a name in an anonymous namespace that another source of their target has too.
# "redefinition of" or "ambiguous" in such a build alone means: add the source, or find another name.
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/compiled_alone.txt sources REGEX "^[^#]")
if(NOT LOCKSTEP_DEVELOPER)
  list(FILTER sources EXCLUDE REGEX "^(bench|examples|tests)/")
endif()
foreach(source ${sources})
  set(folder ${source})
  while(NOT EXISTS ${PROJECT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    cmake_path(GET folder PARENT_PATH folder)
  endwhile()
  set_source_files_properties(${PROJECT_SOURCE_DIR}/${source} DIRECTORY ${PROJECT_SOURCE_DIR}/${folder}
    PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endforeach()
