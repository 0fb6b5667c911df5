room(durable LEVEL 6
  SOURCES activity_tables.cc change_notes.cc checkpoint.cc copy.cc field_sampler.cc group_store.cc look.cc lost_offsets.cc
          object_store.cc parts.cc repair.cc stored_events.cc stored_files.cc table_undo.cc transaction_store.cc view_database.cc
  DECODERS checkpoint.cc group_store.cc object_store.cc
  USES base obs os record schemas binder sql log dedup store stream definitions)
