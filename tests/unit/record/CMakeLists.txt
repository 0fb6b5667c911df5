room_test(record_test
  SOURCES subtypes_test.cc batch_test.cc calendar_interval_test.cc calendar_test.cc cloud_envelope_test.cc columns_test.cc compress_test.cc contract_events_test.cc csv_test.cc
          events_pool_test.cc exact_number_test.cc fingerprint_test.cc identity_test.cc inflate_test.cc json_string_test.cc json_look_up_test.cc json_syntax_test.cc json_test.cc path_test.cc record_parts_test.cc
          member_scanner_test.cc number_format_test.cc schema_test.cc text_encoding_test.cc time_forms_test.cc time_rule_test.cc time_test.cc
  USES record base LIBS libzstd liblz4 zlib snappy)
