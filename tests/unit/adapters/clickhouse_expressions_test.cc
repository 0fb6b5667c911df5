#include "adapters/clickhouse/expressions.h"
#include "base/text.h"

#include <catch2/catch_test_macros.hpp>

#include <string_view>

namespace weir::adapters {
namespace {

TEST_CASE("the names in a ClickHouse expression are not looked for in its strings") {
    const auto f = [](std::string_view expression, std::string_view functions, std::string_view columns) {
        const ClickHouseNames names = clickhouse_names_in(expression);
        CHECK(join_with(names.functions, ",") == functions);
        CHECK(join_with(names.columns, ",") == columns);
    };
    f("", "", "");
    f("('main', 'shop', 'events', rand())", "rand", "");
    f("cityHash64(`a b`, 'it\\'s rand()', `c\\`d`) % (1e3 + _offset)", "cityHash64", "a b,c`d,_offset");
    f("if(a AND (b > 1), now64(3), 0)", "if,now64", "a,AND,b");
    f("f('no end\\", "f", "");
}

TEST_CASE("only a known ClickHouse function counts as deterministic") {
    for (const char* name :
         {"cityHash64", "murmurHash3_32", "halfMD5", "toYYYYMMDD", "intDiv", "CAST", "xxh3", "CRC32"})
        CHECK(is_deterministic_in_clickhouse(name));
    for (const char* name : {"rand", "randConstant", "now", "today", "generateUUIDv4", "rowNumberInBlock", "dictGet",
                             "hostName", "my_function", ""})
        CHECK(!is_deterministic_in_clickhouse(name));
}

}  // namespace
}  // namespace weir::adapters
