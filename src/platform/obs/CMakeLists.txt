room(obs LEVEL 1 SOURCES audit_buffer.cc history.cc log.cc metrics.cc trace.cc log_writer.cc USES base LIBS prometheus)
