room(tls LEVEL 3 SOURCES context.cc session.cc handshake_thread.cc USES base os LIBS libssl libcrypto)
