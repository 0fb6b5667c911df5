room(catalog LEVEL 7
  SOURCES clocks.cc health.cc local_catalog.cc schema_faults.cc pasts.cc stars.cc trial.cc undo.cc flow_faults.cc refresh_faults.cc
          registry.cc mirrored_topics.cc
  USES base record schemas obs os log dedup store sql stream replica apply shard)
