room(base LEVEL 0 SOURCES check.cc crc32c.cc encodings.cc prng.cc text.cc)
