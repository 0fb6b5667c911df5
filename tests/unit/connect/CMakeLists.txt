room_test(connect_test SOURCES changed_ranges_test.cc circles_test.cc comparison_test.cc dead_letter_test.cc model_test.cc follower_test.cc
  change_masks_test.cc mysql_columns_test.cc
  source_faults_test.cc call_queue_test.cc migration_plan_test.cc messages_test.cc mqtt_test.cc
  USES connect adapters connection catalog shard query replica sql syntax store dedup log os obs record base binder pushdown definitions)
