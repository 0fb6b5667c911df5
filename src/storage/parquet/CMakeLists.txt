room(parquet LEVEL 2
  SOURCES chunk.cc reader.cc writer.cc detail/pages.cc
  DECODERS reader.cc detail/pages.cc
  USES base record)
