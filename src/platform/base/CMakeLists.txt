room(base LEVEL 0 SOURCES check.cc concat.cc crc32c.cc doubts.cc encodings.cc form.cc json.cc json_cursor.cc json_text.cc prng.cc result.cc text.cc warning.cc
  DECODERS form.cc json_cursor.cc json_text.cc LIBS json libutf8proc)
