#include "types/type.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::types {
namespace {

TEST_CASE("a type is found by its own name and by its usual ones") {
    for (auto type = Type::integer; type <= Type::blob; type = static_cast<Type>(static_cast<int>(type) + 1))
        CHECK(type_named(name_of(type)) == type);
    CHECK(type_named("BigInt") == Type::integer);
    CHECK(type_named("double precision") == Type::real);
    CHECK(type_named("uuid") == Type::text);
    CHECK(type_named("jsonb") == Type::json);
    for (const char* name : {"", "any", "big", "nteger"})
        CHECK(!type_named(name));
}

TEST_CASE("every type is stored in a column") {
    using record::ColumnType;
    for (const ColumnType column : {ColumnType::text, ColumnType::integer, ColumnType::real, ColumnType::boolean,
                                    ColumnType::timestamp, ColumnType::json, ColumnType::blob}) {
        CHECK(stored_as(type_of(column)) == column);
        CHECK(name_of(type_of(column)) == record::type_name(column));
    }
    CHECK(stored_as(Type::date) == ColumnType::text);
    CHECK(stored_as(Type::interval) == ColumnType::integer);
}

}  // namespace
}  // namespace weir::types
