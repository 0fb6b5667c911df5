room(tls LEVEL 3 SOURCES context.cc session.cc USES base os LIBS libssl libcrypto)
