set(record_sources
    batch.cc calendar.cc columns.cc compress.cc csv.cc events_pool.cc fingerprint.cc identity.cc inflate.cc json.cc json_look_up.cc json_string.cc
    json_syntax.cc path.cc schema.cc text_encoding.cc time.cc time_rule.cc
    detail/cloud_envelope.cc detail/csv_layout.cc detail/csv_number.cc detail/csv_splitter.cc detail/decimal.cc
    detail/first_reader.cc detail/json_message.cc detail/json_plan.cc detail/json_scan.cc detail/json_value.cc
    detail/snappy.cc detail/time_forms.cc detail/zone.cc)
room(record LEVEL 1
  SOURCES ${record_sources}
  DECODERS ${record_sources}
  USES base LIBS simdjson libzstd liblz4 zlib snappy libxxhash)
target_sources(weir_record PRIVATE zones/tables.S)
set_source_files_properties(zones/tables.S PROPERTIES
  INCLUDE_DIRECTORIES ${CMAKE_CURRENT_SOURCE_DIR}/zones OBJECT_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/zones/2025b.txt)
