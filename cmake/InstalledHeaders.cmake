# Sets LOCKSTEP_INSTALLED_HEADERS: the public headers, the released ones, and all that these include. Other headers are internal.
block(PROPAGATE LOCKSTEP_INSTALLED_HEADERS)
  file(GLOB pending RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/lockstep/*.h)
  # A service with restore hooks calls this itself.
  list(APPEND pending framework/recovery/restore.h)
  # For programs that call RunNode, and for handlers that describe their requests.
  list(APPEND pending framework/telemetry/options.h framework/runtime/timeline.h)
  # For services with methods that run on client threads.
  list(APPEND pending framework/node/threads/thread_service.h)

  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/compat/released_headers.txt)
  file(STRINGS ${PROJECT_SOURCE_DIR}/compat/released_headers.txt lines REGEX "^[^#]")
  foreach(line ${lines})
    string(REPLACE " " ";" names ${line})
    list(POP_FRONT names folder)
    foreach(name ${names})
      if(NOT EXISTS ${PROJECT_SOURCE_DIR}/${folder}/${name}.h)
        message(FATAL_ERROR "The released header ${folder}/${name}.h is missing. "
          "If it moved, correct compat/released_headers.txt and add it to compat/moved_headers.txt.")
      endif()
      list(APPEND pending ${folder}/${name}.h)
    endforeach()
  endforeach()

  set(LOCKSTEP_INSTALLED_HEADERS "")
  while(pending)
    list(POP_BACK pending header)
    if(NOT DEFINED seen_${header} AND EXISTS ${PROJECT_SOURCE_DIR}/${header})
      set(seen_${header} TRUE)
      list(APPEND LOCKSTEP_INSTALLED_HEADERS ${header})
      file(READ ${PROJECT_SOURCE_DIR}/${header} text)
      string(REGEX MATCHALL "#include \"[^\"]+" included "${text}")
      list(TRANSFORM included REPLACE "#include \"" "")
      list(APPEND pending ${included})
    endif()
  endwhile()
endblock()
