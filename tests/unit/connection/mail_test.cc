#include "connection/mail.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::connection {
namespace {

TEST_CASE("a mail server is greeted with a full name") {
    const auto f = [](const std::string& option, std::string_view host_name, const std::string& want) {
        const auto mail = test::ok(make_connection("m", "smtp://h?from=a@shop.example&to=b@x" + option));
        CHECK(greeting_name(mail.parts, host_name) == want);
    };
    f("", "n1.shop.example", "n1.shop.example");
    for (const char* host_name : {"", "n1", "n1.", "n1.local", "localhost.localdomain", "10.0.0.1", "n_1.shop.example"})
        f("", host_name, "shop.example");
    f("&helo=out.example", "n1.shop.example", "out.example");
    CHECK_FALSE(make_connection("m", "smtp://h?from=a@x&to=b@x&helo=a%0D%0ADATA"));
    CHECK_FALSE(make_connection("m", "smtp://h?from=a@x&to=b@x&helo=a&helo=b"));
}

}  // namespace
}  // namespace weir::connection
