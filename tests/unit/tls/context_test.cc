#include "tls/context.h"

#include "support/certificate.h"
#include "support/ok.h"
#include "support/temp_dir.h"

#include <catch2/catch_test_macros.hpp>

#include <fstream>

namespace weir::tls {
namespace {

TEST_CASE("a server's context describes its certificate") {
    const test::TempDir dir;
    const auto files = test::make_certificate(dir.file("a"), "a.test");
    const Certificate certificate = test::ok(Context::server(files.cert, files.key))->certificate();
    CHECK(certificate.subject == "CN=a.test");
    CHECK(certificate.sha256.size() == 64);
    CHECK(certificate.valid_from_ms == test::certificate_from_s * 1000);
    CHECK(certificate.valid_until_ms == test::certificate_until_s * 1000);
}

TEST_CASE("an error names the file that is wrong, and why") {
    const test::TempDir dir;
    const auto a = test::make_certificate(dir.file("a"), "a.test");
    const auto b = test::make_certificate(dir.file("b"), "b.test");
    const std::string junk = dir.file("junk"), missing = dir.file("missing");
    std::ofstream(junk) << "not PEM\n";
    const auto says = [](const Result<ContextPtr>& context, const std::string& want) {
        REQUIRE_FALSE(context);
        CHECK(context.error().code == Errc::invalid_argument);
        CHECK(context.error().detail.substr(0, want.size()) == want);
    };
    says(Context::server(missing, a.key), missing + " cannot be read: No such file or directory");
    says(Context::server(a.cert, dir.path()), dir.path() + " is not a file");
    says(Context::server(junk, a.key), junk + " does not contain a usable certificate in PEM format");
    says(Context::server(a.cert, junk), junk + " does not contain a private key");
    says(Context::server(a.cert, b.key), b.key + " is not the key of the first certificate in " + a.cert);
    says(Context::client(missing), missing + " cannot be read");
    says(Context::client(junk), junk + " does not contain a certificate");
}

}  // namespace
}  // namespace weir::tls
