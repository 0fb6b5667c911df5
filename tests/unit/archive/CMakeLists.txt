room_test(archive_test SOURCES archive_test.cc
  USES archive adapters connection shard apply replica consensus sql store stream dedup log os obs record base)
