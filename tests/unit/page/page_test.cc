#include "page/page.h"

#include "record/inflate.h"
#include "support/paths.h"

#include <catch2/catch_test_macros.hpp>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

using namespace weir;

TEST_CASE("every file of web-ui/dist is in the program, byte for byte") {
    std::size_t found = 0;
    for (const auto& entry : std::filesystem::directory_iterator(weir::test::repository() + "/web-ui/dist")) {
        const std::string name = entry.path().filename();
        INFO(name);
        std::ifstream in(entry.path(), std::ios::binary);
        const std::string bytes(std::istreambuf_iterator<char>(in), {});
        const page::File* file = page::find(name);
        REQUIRE(file != nullptr);
        CHECK(file->size == bytes.size());
        const auto inflated = record::gunzip(file->gzip, file->size);
        REQUIRE(inflated);
        CHECK(inflated.value() == bytes);
        ++found;
    }
    CHECK(found == page::files().size());
    CHECK(found >= 4);
}

TEST_CASE("a name that is none is not found; the version is 16 hexadecimal digits") {
    CHECK(page::find("") == nullptr);
    CHECK(page::find("app") == nullptr);
    CHECK(page::find("../app.js") == nullptr);
    CHECK(page::version().size() == 16);
    CHECK(page::version().find_first_not_of("0123456789abcdef") == std::string_view::npos);
}
