set(record_sources
    batch.cc calendar.cc calendar_interval.cc columns.cc compress.cc csv.cc event_shapes.cc events_pool.cc exact_number.cc
    fingerprint.cc inflate.cc json.cc overflows.cc
    json_look_up.cc json_string.cc json_syntax.cc log_layout.cc lz4_frame.cc member_scanner.cc members.cc now_default.cc
    path.cc proposal.cc schema.cc session_zone.cc subtypes.cc text_encoding.cc text_pattern.cc time.cc time_math.cc
    time_rule.cc written_values.cc detail/csv_profile.cc detail/csv_splitter.cc detail/csv_values.cc
    detail/day_columns.cc detail/decimal.cc detail/json_message.cc detail/json_plan.cc detail/json_scan.cc detail/json_value.cc
    detail/number_format.cc detail/sampled_values.cc detail/time_forms.cc detail/time_layout.cc
    detail/type_trials.cc detail/zone.cc event_fields.cc detail/log_columns.cc)
room(record LEVEL 1
  SOURCES ${record_sources}
  DECODERS ${record_sources}
  USES base LIBS simdjson libzstd liblz4 zlib snappy libxxhash mpfr re2 icu-uc)  # mpfr brings GMP
target_sources(weir_record PRIVATE tables.S)
set(record_tables zones/2025b.txt zones/2026f.txt)
list(TRANSFORM record_tables PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set_source_files_properties(tables.S PROPERTIES
  INCLUDE_DIRECTORIES ${CMAKE_CURRENT_SOURCE_DIR} OBJECT_DEPENDS "${record_tables}")
