room(postgres LEVEL 12
  SOURCES server.cc login.cc session.cc portals.cc batches.cc attempts.cc changes.cc copying.cc held_inserts.cc
    kept_plans.cc script.cc engine.cc
    backends.cc command.cc copy_reader.cc variables.cc spool.cc values.cc wire.cc
  DECODERS command.cc copy_reader.cc login.cc values.cc wire.cc
  USES base obs os tls net record binder sql pgsql log store definitions query replica shard cluster auth catalog statement)
