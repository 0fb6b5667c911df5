room(postgres LEVEL 9
  SOURCES server.cc login.cc session.cc portals.cc changes.cc copying.cc held_inserts.cc script.cc engine.cc
    backends.cc command.cc copy_reader.cc variables.cc spool.cc values.cc wire.cc
  DECODERS command.cc copy_reader.cc login.cc values.cc wire.cc
  USES base record obs os tls net log consensus store syntax sql pgsql replica apply query shard catalog cluster auth statement)
