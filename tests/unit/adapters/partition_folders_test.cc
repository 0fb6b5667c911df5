#include "adapters/partition_folders.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdint>

namespace weir::adapters {
namespace {

TEST_CASE("a folder's value has no separator, and keeps only valid UTF-8") {
    CHECK(escaped_in_folder("a-b_c.1") == "a-b_c.1");
    CHECK(escaped_in_folder("../a=%") == "..%2Fa%3D%25");
    CHECK(escaped_in_folder("é") == "é");
    CHECK(escaped_in_folder("é\xff") == "%C3%A9%FF");
    CHECK(escaped_in_folder("") == "__HIVE_DEFAULT_PARTITION__");
    CHECK(escaped_in_folder("Null") == "%4Eull");
}

TEST_CASE("a folder's day and hour are rounded down, also before 1970") {
    CHECK(time_in_folder(record::FolderKind::day, -1) == "1969-12-31");
    CHECK(time_in_folder(record::FolderKind::hour, -1) == "23");
    CHECK(time_in_folder(record::FolderKind::hour, 3'599'999) == "00");
    CHECK(time_in_folder(record::FolderKind::hour, 3'600'000) == "01");
    CHECK(time_in_folder(record::FolderKind::day, INT64_MIN) == "-922337203");
}

}  // namespace
}  // namespace weir::adapters
