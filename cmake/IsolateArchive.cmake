# Makes the archive OUTPUT of one object, in which only the functions EXPORTS are visible. It holds what
# they need of LIBRARIES, so that a program can link other versions of the same libraries beside it.
#
#   cmake -DOUTPUT=libx.a "-DEXPORTS=f;g" "-DLIBRARIES=a.a;b.a" "-DPRIVATE=absl|grpc" -DLINKER=ld
#     -DNM=nm -DOBJCOPY=objcopy -DAR=ar -P IsolateArchive.cmake
#
# PRIVATE: a regular expression of names that LIBRARIES must define themselves.

function(run)
  execute_process(COMMAND ${ARGN} RESULT_VARIABLE result OUTPUT_VARIABLE output ERROR_VARIABLE errors)
  if(NOT result EQUAL 0)
    message(FATAL_ERROR "${ARGV0} ended with ${result}: ${errors}")
  endif()
  set(output "${output}" PARENT_SCOPE)
endfunction()

get_filename_component(name ${OUTPUT} NAME_WE)
set(object ${OUTPUT}.dir/${name}.o)
file(MAKE_DIRECTORY ${OUTPUT}.dir)
list(TRANSFORM EXPORTS PREPEND --undefined= OUTPUT_VARIABLE roots)
# Without groups: a linker takes groups of equal names for equal, and would drop one of two versions.
# common/env/guest.cc explains the wrapper.
run(${LINKER} -r --force-group-allocation --gc-sections --wrap=pthread_create ${roots} -o ${object}
  --start-group ${LIBRARIES} --end-group)

run(${NM} --undefined-only --format=just-symbols ${object})
string(REGEX MATCHALL "[^\n]+" undefined "${output}")
list(FILTER undefined INCLUDE REGEX "${PRIVATE}")
# Weak references that nothing defines: to initializers of thread-local variables that have none.
list(FILTER undefined EXCLUDE REGEX "^_ZTH")
if(undefined)
  message(FATAL_ERROR "${OUTPUT} lacks a library that defines: ${undefined}")
endif()

# Unique symbols stay global whatever objcopy is told, so they get a name of their own, as do references to
# initializers that nothing defines.
run(${NM} ${object})
string(REGEX MATCHALL "[^\n]+ (u _Z|w _ZTH)[^\n]+" global "${output}")
list(TRANSFORM global REPLACE "^.* ([^ ]+)$" "\\1 flotilla_private_\\1")
list(JOIN global "\n" renamed)
file(WRITE ${OUTPUT}.dir/renamed "${renamed}\n")
list(JOIN EXPORTS "\n" kept)
file(WRITE ${OUTPUT}.dir/exports "${kept}\n")
run(${OBJCOPY} --strip-debug --redefine-syms=${OUTPUT}.dir/renamed ${object})
# With a priority, the initializers run before those of the program, whose globals may already connect.
run(${OBJCOPY} --keep-global-symbols=${OUTPUT}.dir/exports --rename-section .init_array=.init_array.00200 ${object})

file(REMOVE ${OUTPUT})
run(${AR} rcsD ${OUTPUT} ${object})
file(REMOVE_RECURSE ${OUTPUT}.dir)
