room(parquet LEVEL 2
  SOURCES chunk.cc reader.cc values.cc writer.cc detail/pages.cc
  DECODERS reader.cc values.cc detail/pages.cc
  USES base record)
