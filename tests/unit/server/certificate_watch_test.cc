#include "server/reloader.h"
#include "support/certificate.h"
#include "support/ok.h"
#include "support/temp_dir.h"
#include "tls/context.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>
#include <filesystem>
#include <string>

namespace weir::server {
namespace {

TEST_CASE("a renewed certificate is taken once both files are there and it is valid") {
    const ::weir::test::TempDir dir;
    const auto used = ::weir::test::make_certificate(dir.file("used"), "old.example");
    const auto renewed = ::weir::test::make_certificate(dir.file("renewed"), "new.example");
    CurrentSettings settings(
        ::weir::test::ok(load_settings({}, {{"WEIR_TLS_CERT_FILE", used.cert}, {"WEIR_TLS_KEY_FILE", used.key}})));
    CertificateWatch watch;
    const auto subject_after_looks = [&](int looks, std::int64_t now_ms) {
        for (int i = 0; i < looks; ++i)
            watch.look(settings, now_ms);
        return settings.now()->settings.door.tls->certificate().subject;
    };
    constexpr std::int64_t valid_ms = ::weir::test::certificate_from_s * 1000;
    CHECK(subject_after_looks(2, valid_ms) == "CN=old.example");
    CHECK_FALSE(watch.look(settings, valid_ms));

    std::filesystem::remove(used.cert);
    CHECK(subject_after_looks(2, valid_ms) == "CN=old.example");
    std::filesystem::create_symlink(renewed.cert, used.cert);
    CHECK(subject_after_looks(2, valid_ms) == "CN=old.example");
    std::filesystem::rename(renewed.key, used.key);
    CHECK(subject_after_looks(1, valid_ms) == "CN=old.example");
    CHECK(subject_after_looks(2, valid_ms - 1) == "CN=old.example");
    CHECK(subject_after_looks(1, valid_ms) == "CN=new.example");
    CHECK_FALSE(watch.look(settings, valid_ms));
}

}  // namespace
}  // namespace weir::server
