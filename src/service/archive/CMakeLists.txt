room(archive LEVEL 10
  SOURCES objects.cc listing.cc lineage.cc writer.cc reader.cc log_walk.cc verify.cc
  DECODERS objects.cc
  USES base os record log definitions consensus shard connection adapters)
