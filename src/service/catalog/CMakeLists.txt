room(catalog LEVEL 10
  SOURCES health.cc local_catalog.cc schema_faults.cc pasts.cc stars.cc trial.cc undo.cc flow_faults.cc refresh_faults.cc
          public_streams.cc registry.cc masked_names.cc mirrored_topics.cc growing_views.cc wrong_results.cc unwritten_events.cc
  USES base obs os record schemas binder sql log dedup store stream definitions planner durable apply replica shard)
