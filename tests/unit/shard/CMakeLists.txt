# query and catalog too, and the worker that query's tests start: a shard, its names and its readers are looked at together.
room_test(shard_test
  SOURCES copy_server_test.cc copy_test.cc local_shard_peers_test.cc
          local_shard_alter_test.cc local_shard_answers_test.cc local_shard_damage_test.cc local_shard_pressure_test.cc local_shard_reads_test.cc local_shard_recovery_test.cc
          local_shard_test.cc local_shard_time_test.cc patient_disk_test.cc disk_reserve_test.cc disk_watch_test.cc
  USES base record obs os log dedup consensus store sql stream replica query shard catalog binder definitions durable)
add_dependencies(replication_test query_test_worker)
