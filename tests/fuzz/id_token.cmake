fuzz_target(id_token SOURCE id_token.cc USES login auth log sql record os base definitions LIBS json)
