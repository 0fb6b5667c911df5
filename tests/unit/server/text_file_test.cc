#include "server/text_file.h"

#include <catch2/catch_test_macros.hpp>

#include <filesystem>
#include <fstream>
#include <string>
#include <unistd.h>

namespace weir::server {
namespace {

TEST_CASE("a text file: whole, without its byte order mark, and never more than its bound") {
    const std::string path = std::filesystem::temp_directory_path() / ("weir-text-" + std::to_string(::getpid()));
    const auto holds = [&](const std::string& text, const std::string& want) {
        std::ofstream(path, std::ios::binary) << text;
        const Result<std::string> read = read_text_file(path, std::size_t{1} << 20, "a script");
        REQUIRE(read);
        CHECK(read.value() == want);
    };
    holds("", "");
    holds("SELECT 1;\n", "SELECT 1;\n");
    holds("\xEF\xBB\xBFSELECT 1", "SELECT 1");
    holds("\xEF\xBB", "\xEF\xBB");
    holds("a\xEF\xBB\xBF", "a\xEF\xBB\xBF");
    holds(std::string(1 << 20, 'x'), std::string(1 << 20, 'x'));
    holds(std::string("\xFF\xFES\0\xFC\0;\0", 8), "S\xC3\xBC;");
    std::filesystem::remove(path);

    const auto says = [](const std::string& of, Errc code, const std::string& want) {
        const Result<std::string> read = read_text_file(of, std::size_t{1} << 20, "a configuration");
        REQUIRE_FALSE(read);
        CHECK(read.error().code == code);
        CHECK(read.error().detail == want);
    };
    says("/dev/zero", Errc::too_large, "/dev/zero: a configuration may have 1 MiB");
    says(path, Errc::not_found, path + ": No such file or directory");
    says("/", Errc::io, "/: Is a directory");
}

}  // namespace
}  // namespace weir::server
