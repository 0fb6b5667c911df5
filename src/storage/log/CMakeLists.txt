set(log_sources
    wal.cc detail/outdated_records.cc detail/wal_recovery.cc partition.cc rewrite.cc segment_file.cc blank.cc groups.cc history.cc journal.cc entry.cc producers.cc
    origins.cc staging.cc transactions.cc)
room(log LEVEL 3
  SOURCES ${log_sources}
  DECODERS ${log_sources}
  USES base record os)
