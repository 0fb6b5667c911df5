room_test(tls_test SOURCES context_test.cc session_test.cc handshake_thread_test.cc USES base os tls LIBS libcrypto)
