fuzz_target(id_token SOURCE id_token.cc USES login auth apply log sql record os base LIBS json)
