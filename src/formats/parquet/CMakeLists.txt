room(parquet LEVEL 2
  SOURCES chunk.cc json_rows.cc reader.cc values.cc writer.cc detail/column_values.cc detail/json_values.cc detail/pages.cc
    detail/arrow_durations.cc detail/flat_members.cc
  DECODERS json_rows.cc reader.cc values.cc detail/column_values.cc detail/json_values.cc detail/pages.cc
    detail/arrow_durations.cc detail/flat_members.cc
  USES base record LIBS liblz4)
