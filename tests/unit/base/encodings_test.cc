#include "base/encodings.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir {
namespace {

TEST_CASE("encodings go both ways") {
    CHECK(to_base64("f") == "Zg==");
    CHECK(to_base64("fooba") == "Zm9vYmE=");
    CHECK(percent_encoded("a b/+~\xc3\xa4", "/") == "a%20b/%2B~%C3%A4");
    CHECK(percent_encoded("a-b._~9") == "a-b._~9");
    CHECK(percent_encoded("a b/é:+") == "a%20b%2F%C3%A9%3A%2B");
    CHECK(percent_decoded("%zz%41%4") == "%zzA%4");
    CHECK_FALSE(bytes_of_base64("a b"));
    CHECK_FALSE(from_hex("0g"));
    std::string bytes;
    for (int byte = 255; byte >= 0; byte--) {
        bytes += static_cast<char>(byte);
        REQUIRE(bytes_of_base64(to_base64(bytes)) == bytes);
        REQUIRE(from_hex(to_hex(bytes)) == bytes);
        REQUIRE(percent_decoded(percent_encoded(bytes)) == bytes);
    }
}

}  // namespace
}  // namespace weir
