#include "adapters/clickhouse/expressions.h"
#include "base/concat.h"
#include "base/text.h"

#include <catch2/catch_test_macros.hpp>

#include <string>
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

TEST_CASE("the strings of a ClickHouse expression keep their places") {
    CHECK(join_with(clickhouse_names_in("Distributed('main', '', 'it\\'s', rand())").texts, ",") == "main,,it's");
}

TEST_CASE("an alias in a ClickHouse statement stands for its whole item") {
    std::string found;
    for (const auto& [name, expression] :
         clickhouse_aliases_in("WITH now() AS t SELECT n, if(n, ', AS x', [1, 2]) AS `a b`, f((n + 1) AS c, 2) "
                               "FROM (SELECT rand() AS n FROM e) ARRAY JOIN tags AS tag"))
        append_all(found, name, '=', expression, ';');
    CHECK(found == "a b=if(n, ', AS x', [1, 2]);c=(n + 1);n=rand();t=now();tag=tags;");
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
