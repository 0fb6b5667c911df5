room_test(net_test SOURCES loop_test.cc proxy_header_test.cc USES net tls os base LIBS libcrypto)
