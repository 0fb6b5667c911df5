room(doctor LEVEL 8
  SOURCES recompute.cc tables_check.cc
          detail/replay.cc
  USES base os record schemas binder sql log dedup store stream definitions planner durable flow)
