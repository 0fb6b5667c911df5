room(shard LEVEL 9
  SOURCES copy.cc new_log.cc copy_server.cc heal.cc local_shard.cc scrubber.cc shard_metrics.cc patient_disk.cc disk_reserve.cc
          disk_watch.cc view_bytes.cc
  DECODERS copy.cc
  USES base obs os record binder sql log dedup store stream definitions planner durable apply consensus replica)
