room_test(base_test SOURCES arrival_order_test.cc check_test.cc concat_test.cc crc32c_test.cc encodings_test.cc enum_names_test.cc ids_test.cc json_text_test.cc message_test.cc name_map_test.cc owned_test.cc prng_test.cc protobuf_test.cc result_test.cc text_test.cc utf8_test.cc warning_test.cc wire_test.cc
          USES base
          # They test what they replace CHECK for: no other file may come behind them.
          ALONE check_test.cc owned_test.cc)
