// Values as the text that PostgreSQL reads, for the type of the column that gets them. Nothing is rounded or cut here:
// a value that does not fit is left for PostgreSQL to refuse. Pure functions.
#pragma once

#include "adapters/meaning.h"
#include "adapters/target.h"
#include "store/value.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace weir::adapters {

struct PostgresType {
    enum class Kind : std::uint8_t { text, integer, number, boolean, time, json, bytes, other } kind = Kind::text;
    bool is_array = false;            // of that kind
    std::size_t cut_after_bytes = 0;  // PostgreSQL cuts a longer value without an error; 0: it does not

    // `name`: pg_type.typname of a type that is no domain, such as "int4" or "_text".
    static PostgresType named(std::string_view name);
};

// `name` as for PostgresType::named(), or "anyenum". `modifier`: pg_attribute.atttypmod. The result has no name yet.
TargetType postgres_target_type(std::string_view name, std::int32_t modifier);
// Returns the SQL that reads the column `name` in the form of meaning.h. A bytea comes in hexadecimal.
std::string postgres_reading(const std::string& name, const Column& from, const TargetType& type);

// Whether JSON has the escape of a NUL character, which jsonb refuses.
bool has_nul_escape(std::string_view json);

// Appends nothing and returns false for NULL.
bool append_postgres_value(std::string& out, Type from, const store::Value& value, PostgresType to);
// Appends a number of milliseconds for a column of the type interval, which would read a bare number as seconds.
void append_postgres_interval(std::string& out, const store::Value& ms);

}  // namespace weir::adapters
