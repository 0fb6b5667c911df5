room_test(auth_test SOURCES authenticator_test.cc meter_test.cc rate_limiter_test.cc scram_test.cc token_test.cc USES auth sql os obs record base)
