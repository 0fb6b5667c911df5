room(stream LEVEL 4
  SOURCES aggregate_plan.cc aggregate_read.cc aggregate_update.cc aggregate_value.cc distinct.cc emission.cc group_cache.cc
          group_key.cc group_table.cc having.cc key_plan.cc lmdb_environment.cc lmdb_free_pages.cc lmdb_store.cc memory_store.cc
          picked_rows.cc sketch.cc state_drafts.cc tumble.cc view_meta.cc
  USES base record os store
  LIBS lmdb libxxhash)
