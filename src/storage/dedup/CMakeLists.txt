room(dedup LEVEL 3 SOURCES index.cc known_ids.cc run.cc DECODERS run.cc USES base record os)
