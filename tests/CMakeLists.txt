include(FlotillaTest)
foreach(folder tidy ci analyze planted memory support common/base common/env common/config common/metrics common/raft common/locks common/backup common/net common/crypt common/engine
    common/allocator common/errors common/disk common/tls common/auth common/curl common/jwt common/raftlog common/http common/rpc common/encryption common/multiraft common/pdclient common/transport common/upgrade raft store pd damage client check workload sim cluster harness kubernetes monitoring manual web bench fuzz)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
    add_subdirectory(${folder})
  endif()
endforeach()
