room_test(archive_test SOURCES archive_test.cc
  USES archive adapters connection shard replica consensus store dedup log os obs record base definitions)
