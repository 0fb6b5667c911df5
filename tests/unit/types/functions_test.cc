#include "types/functions.h"

#include "support/paths.h"

#include <catch2/catch_test_macros.hpp>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

namespace weir::types {
namespace {

TEST_CASE("the number of arguments chooses among the rows of a name") {
    CHECK(find_function("min", 1)->kind == Kind::aggregate);
    CHECK(find_function("min", 3)->kind == Kind::scalar);
    CHECK(find_function("lower", 5)->name == "lower");
    CHECK(find_function("lowe", 1) == nullptr);
    CHECK(find_alias("date_trunc", 3)->form == "bucket($2, $1, $3)");
    CHECK(find_alias("date_trunc", 1) == nullptr);
    CHECK(find_alias("trunc", 2) == nullptr);
}

TEST_CASE("the last parameters repeat") {
    const Parameters& edits = find_function("json_set", 5)->parameters;
    CHECK(edits.at(0) == Takes::document);
    CHECK(edits.at(3) == Takes::path);
    CHECK(edits.at(6) == Takes::json_value);
    const Parameters& pad = find_function("lpad", 2)->parameters;
    CHECK((!pad.accepts(1) && pad.accepts(2) && pad.accepts(3) && !pad.accepts(4)));
}

TEST_CASE("where a function is allowed") {
    const auto allowed = [](std::string_view name, int semantics, bool in_flow) {
        return is_allowed(*find_function(name, 1), semantics, in_flow);
    };
    CHECK((allowed("ln", 1, false) && !allowed("ln", 3, true) && allowed("ln", 4, true)));
    CHECK((!allowed("md5", 3, false) && allowed("md5", 4, false)));
    CHECK((allowed("sum", 1, true) && !allowed("sum", 4, false) && !allowed("mode", 4, true)));
    CHECK((!allowed("now", 4, true) && !allowed("random", 4, false)));
}

TEST_CASE("only a name that begins with weir_ is ours alone, and no help shows one") {
    for (const Listed& one : list_functions()) {
        INFO(one.name);
        CHECK(!one.name.starts_with("weir_"));
        CHECK(one.help.find("weir_") == std::string::npos);
        CHECK(one.help.find("$1") == std::string::npos);
    }
}

TEST_CASE("the manual lists the table of functions") {
    std::string list = "| function | result | type | flows |\n|---|---|---|---|\n";
    for (const Listed& one : list_functions()) {
        if (one.kind == "alias") continue;
        list += "| `" + one.call + "` | " + (one.kind == "scalar" ? "" : std::string(one.kind) + ": ") + one.help +
                " | " + std::string(one.returns) + (one.in_flows ? " | yes |\n" : " | no |\n");
    }
    const std::string path = weir::test::repository() + "/web-ui/manual/functions.md", heading = "## The list\n\n";
    std::ostringstream read;
    read << std::ifstream(path).rdbuf();
    const std::string page = read.str();
    REQUIRE(page.find(heading) != std::string::npos);
    const std::size_t begin = page.find(heading) + heading.size();
    if (std::getenv("WEIR_WRITE_MANUAL") != nullptr) std::ofstream(path) << page.substr(0, begin) << list;
    INFO("WEIR_WRITE_MANUAL=1 writes the list again");
    CHECK((page.substr(begin) == list));
}

}  // namespace
}  // namespace weir::types
