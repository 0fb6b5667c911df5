room_test(log_test
  SOURCES wal_test.cc partition_test.cc rewrite_test.cc segment_file_test.cc history_test.cc journal_test.cc origins_test.cc entry_test.cc producers_test.cc staging_test.cc
  USES log record os base)
