# Included when WEIR_LIBRARY_SOURCES is set: every library is linked as an archive, so that `weir` needs glibc, libgcc and
# OpenSSL alone, and `weir_static` needs nothing at all. Both programs are linked from the same objects.
#
# Debian has no archives of prometheus-cpp and simdjson. They are compiled here from Debian's source
# packages, which packaging/build.sh unpacks into WEIR_LIBRARY_SOURCES/NAME.

# archive(NAME SOURCES...): a library of others, compiled as they would compile it.
function(archive name)
  add_library(archive_${name} STATIC ${ARGN})
  set_target_properties(archive_${name} PROPERTIES CXX_STANDARD 17)
  target_compile_options(archive_${name} PRIVATE -w)  # no -march: simdjson chooses by CPU at run time
endfunction()

set(sources ${WEIR_LIBRARY_SOURCES})
archive(simdjson ${sources}/simdjson/src/simdjson.cpp)
target_include_directories(archive_simdjson PRIVATE ${sources}/simdjson/include ${sources}/simdjson/src)
target_compile_options(archive_simdjson PRIVATE ${SIMDJSON_CFLAGS_OTHER})
file(GLOB prometheus_sources CONFIGURE_DEPENDS ${sources}/prometheus-cpp/core/src/*.cc ${sources}/prometheus-cpp/core/src/detail/*.cc)
archive(prometheus ${prometheus_sources})
target_include_directories(archive_prometheus PRIVATE ${sources}/prometheus-cpp/core/src)

# What stands here takes the place of the shared libraries that pkg-config names. OpenSSL goes by its name alone: the linker
# takes the shared library for `weir` and the archive for `weir_static`.
function(link_archives lib)
  set_target_properties(PkgConfig::${lib} PROPERTIES INTERFACE_LINK_LIBRARIES "${ARGN}")
endfunction()
link_archives(LIBUV -l:libuv_a.a dl rt)
link_archives(SQLITE3 -l:libsqlite3.a m)
link_archives(RE2 -l:libre2.a)
link_archives(MPFR -l:libmpfr.a -l:libgmp.a)
link_archives(LIBMD -l:libmd.a)
link_archives(EXPAT -l:libexpat.a)
link_archives(MINIZIP -l:libminizip.a -l:libz.a)
link_archives(PROTOBUF -l:libprotobuf.a)
link_archives(LMDB -l:liblmdb.a)
link_archives(SIMDJSON archive_simdjson)
link_archives(LIBZSTD -l:libzstd.a)
link_archives(LIBLZ4 -l:liblz4.a)
link_archives(ZLIB -l:libz.a)
link_archives(SNAPPY -l:libsnappy.a)
link_archives(LIBXXHASH -l:libxxhash.a)
link_archives(RAFT -l:libraft.a)
link_archives(LIBCRYPTO -lcrypto)
link_archives(LIBSSL -lssl -lcrypto)
link_archives(LIBEDIT -l:libedit.a -l:libtinfo.a -l:libbsd.a -l:libmd.a)
link_archives(PROMETHEUS archive_prometheus)
link_archives(HIREDIS -l:libhiredis.a)
link_archives(LIBUTF8PROC -l:libutf8proc.a)
link_archives(ICU_UC -l:libicuuc.a ${sources}/icu/libicuconverters.a)  # made by packaging/icu-converters.sh

# packaging/client-libraries.sh has compiled these.
set(clients libpq.a libpgcommon_shlib.a libpgport_shlib.a libmongoc-static-1.0.a libbson-static-1.0.a librdkafka.a libcurl.a
  libmariadbclient.a libmosquitto_static.a)
list(TRANSFORM clients PREPEND ${sources}/clients/)
target_link_libraries(ext_clients INTERFACE ${clients} -lssl -lcrypto -l:libzstd.a -l:liblz4.a -l:libz.a resolv m)
target_compile_definitions(ext_clients INTERFACE WEIR_LINKS_CLIENTS)

# Called once the target `weir` is there.
function(link_portable_programs)
  target_link_options(weir PRIVATE -static-libstdc++)
  target_sources(weir PRIVATE ${CMAKE_SOURCE_DIR}/packaging/arc4random.cc)
  get_target_property(libraries weir LINK_LIBRARIES)
  get_target_property(folders weir INCLUDE_DIRECTORIES)
  add_executable(weir_static ${CMAKE_SOURCE_DIR}/src/app/cli/main.cc ${CMAKE_SOURCE_DIR}/packaging/name_service.cc)
  target_include_directories(weir_static PRIVATE ${folders})
  target_link_libraries(weir_static PRIVATE ${libraries})
  link_hot_objects_first(weir_static)
  target_link_options(weir_static PRIVATE -static-pie)
  set_target_properties(weir_static PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
endfunction()
