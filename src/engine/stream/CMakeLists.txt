room(stream LEVEL 4
  SOURCES row_values.cc aggregate_plan.cc aggregate_read.cc aggregate_update.cc aggregation.cc carried_state.cc compiled_plan.cc distinct.cc
          emission.cc group_cache.cc group_key.cc group_table.cc interval_join.cc lmdb_environment.cc lmdb_free_pages.cc
          lmdb_store.cc over.cc page.cc page_cache.cc picked_rows.cc row_expressions.cc session_store.cc sessions.cc
          sketch.cc spread.cc state_drafts.cc timeline.cc view_meta.cc widened_state.cc windows.cc lmdb_sizes.cc
  USES base record os store
  LIBS lmdb libxxhash)
