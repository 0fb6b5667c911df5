room(obs LEVEL 1 SOURCES audit_buffer.cc history.cc log.cc metrics.cc trace.cc USES base LIBS prometheus)
