room(archive LEVEL 7
  SOURCES objects.cc listing.cc lineage.cc writer.cc reader.cc log_walk.cc verify.cc
  DECODERS objects.cc
  USES base record obs os log dedup consensus store sql stream replica apply shard connection adapters)
