room_test(dedup_test SOURCES index_test.cc known_ids_test.cc run_test.cc USES dedup record os base)

# Prints figures; neither a test nor part of the default build: cmake --build ... --target dedup_bench
add_executable(dedup_bench EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/tests/bench/dedup_bench.cc)
use_rooms(dedup_bench USES dedup record os base)
