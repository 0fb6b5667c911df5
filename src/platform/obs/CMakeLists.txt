room(obs LEVEL 1 SOURCES history.cc log.cc metrics.cc USES base LIBS prometheus spdlog)
