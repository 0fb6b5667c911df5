// Values as the text that PostgreSQL reads, for the type of the column that gets them. Nothing is rounded or cut here:
// a value that does not fit is left for PostgreSQL to refuse. Pure functions.
#pragma once

#include "adapters/target.h"
#include "store/value.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::adapters {

struct PostgresType {
    enum class Kind : std::uint8_t { text, integer, number, boolean, time, json, bytes, other } kind = Kind::text;
    bool is_array = false;  // of that kind

    // `name`: pg_type.typname of a type that is no domain, such as "int4" or "_text".
    static PostgresType named(std::string_view name);
};

// Whether JSON has the escape of a NUL character, which jsonb refuses.
bool has_nul_escape(std::string_view json);

// Appends nothing and returns false for NULL.
bool append_postgres_value(std::string& out, Type from, const store::Value& value, PostgresType to);

}  // namespace weir::adapters
