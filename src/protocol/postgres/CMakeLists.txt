room(postgres LEVEL 9 SOURCES listener.h USES base os)
