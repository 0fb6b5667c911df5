#include "schemas/json_tree.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <string>

namespace weir::schemas {
namespace {

TEST_CASE("a JSON tree has the members, elements and texts of its JSON") {
    JsonTree tree;
    const JsonNode& root = *test::ok(tree.parse(R"( {"b\n" : [1.0, {"x":null} ,"]"], "a":{}, "c":true} )"));
    CHECK(root.size == 3);
    CHECK(root.find("b\n")->text == R"([1.0, {"x":null} ,"]"])");
    CHECK(root.find("c")->is_true());
    CHECK(root.find("x") == nullptr);
    std::string canonical;
    append_canonical(root, canonical);
    CHECK(canonical == R"({"a":{},"b\u000a":[1,{"x":null},"]"],"c":true})");
    CHECK(test::ok(tree.parse("-12"))->number() == -12);
    for (const char* broken : {"", "{", "[1,]", "1 2", "\"\xFF\""})
        CHECK(!tree.parse(broken));
}

}  // namespace
}  // namespace weir::schemas
