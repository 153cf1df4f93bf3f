# The libraries that Gannet links, each as a target lib::NAME.
# With GANNET_STATIC, those whose versions differ between distributions are linked statically.
# deploy/package/NOTICE lists the same libraries with their licences.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)

# raft/libraft/core_peek.c reads libraft's private fields, whose layout changes with each minor version.
pkg_check_modules(RAFT QUIET raft)
if(NOT RAFT_VERSION MATCHES "^0\\.15\\.")
  set(found "none")
  if(RAFT_FOUND)
    set(found ${RAFT_VERSION})
  endif()
  # The leading space keeps CMake from wrapping the line.
  message(FATAL_ERROR " Gannet needs libraft 0.15 (Debian 12's libraft-dev) but found ${found}, "
    "so run deploy/build, which builds in a Debian 12 container or root.")
endif()

# gannet_library(NAME [ARCHIVE file] [NEEDS item...])
# ARCHIVE is the static library; without one the library is always shared. NEEDS is what the archive depends on.
function(gannet_library name)
  cmake_parse_arguments(LIB "" "ARCHIVE" "NEEDS" ${ARGN})
  add_library(lib::${name} UNKNOWN IMPORTED)
  if(GANNET_STATIC AND LIB_ARCHIVE)
    find_library(${name}_ARCHIVE ${LIB_ARCHIVE} REQUIRED)
    set_target_properties(lib::${name} PROPERTIES
      IMPORTED_LOCATION ${${name}_ARCHIVE} INTERFACE_LINK_LIBRARIES "${LIB_NEEDS}")
  else()
    find_library(${name}_SHARED ${name} REQUIRED)
    set_target_properties(lib::${name} PROPERTIES IMPORTED_LOCATION ${${name}_SHARED})
  endif()
endfunction()

gannet_library(crypt) # Part of every base system, and its licence (LGPL) has no exception for static linking.
gannet_library(http_parser ARCHIVE libhttp_parser.a)
gannet_library(event ARCHIVE libevent.a)
gannet_library(event_openssl ARCHIVE libevent_openssl.a NEEDS lib::event OpenSSL::SSL)
gannet_library(jansson ARCHIVE libjansson.a)
gannet_library(jemalloc ARCHIVE libjemalloc_pic.a NEEDS -l:libstdc++.a m)
gannet_library(lz4 ARCHIVE liblz4.a)
gannet_library(sodium ARCHIVE libsodium.a)
gannet_library(uv ARCHIVE libuv_a.a)
gannet_library(xxhash ARCHIVE libxxhash.a)
gannet_library(yaml ARCHIVE libyaml.a)
gannet_library(raft ARCHIVE libraft.a NEEDS lib::uv lib::lz4)
gannet_library(rocksdb ARCHIVE librocksdb.a
  NEEDS lib::lz4 -l:libsnappy.a -l:libz.a -l:libbz2.a -l:libzstd.a -l:libstdc++.a m)
if(NOT GANNET_STATIC)
  set_target_properties(lib::rocksdb PROPERTIES INTERFACE_LINK_LIBRARIES stdc++)
endif()
set(JEMALLOC_LIBRARY lib::jemalloc) # for tests/CMakeLists.txt

if(GANNET_STATIC)
  add_link_options(-static-libgcc LINKER:--gc-sections)
endif()

# For the program: takes three functions from cmd/old_glibc.c, so that it runs on glibc 2.34.
if(GANNET_STATIC AND CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|aarch64)$")
  set(GANNET_OLD_GLIBC LINKER:--wrap=arc4random,--wrap=arc4random_buf,--wrap=_dl_find_object,--undefined=__wrap_arc4random)
endif()

# Nodes of both architectures can be in one cluster, so `char` and floating point must behave as on amd64.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()
