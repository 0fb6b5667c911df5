#include "sql/detail/spellings.h"

#include "types/functions.h"

#include <span>
#include <string>

namespace weir::sql {
namespace {

struct Spelling {
    std::string_view names;  // with a space before and after each
    std::size_t arguments;
    std::string_view form;
};

constexpr Spelling cast_spellings[] = {
    {" integer int bigint smallint tinyint int2 int4 int8 int16 int32 int64 uint8 uint16 uint32 uint64 signed "
     "unsigned mediumint hugeint ubigint uinteger ",
     1, "CAST($1 AS INTEGER)"},
    {" real float float4 float8 float32 float64 double ", 1, "CAST($1 AS REAL)"},
    {" numeric decimal ", 1, "weir_decimal($1)"},
    {" text varchar char character nvarchar string clob uuid nchar native varying varchar2 nvarchar2 "
     "tinytext mediumtext longtext ",
     1, "CAST($1 AS TEXT)"},
    {" blob bytea tinyblob mediumblob longblob ", 1, "CAST($1 AS BLOB)"},
    {" boolean bool ", 1, "weir_boolean($1)"},
    {" timestamp timestamptz datetime datetime64 ", 1, "weir_timestamp($1)"},
    {" date ", 1, "weir_date($1)"},
    {" time ", 1, "time($1)"},
    {" interval ", 1, "weir_interval($1)"},
    {" json jsonb ", 1, "($1)"},
};

std::string_view spelled(std::span<const Spelling> table, std::string_view name, std::size_t arguments) {
    const std::string word = " " + std::string(name) + " ";
    for (const Spelling& spelling : table)
        if (spelling.arguments == arguments && spelling.names.find(word) != std::string_view::npos)
            return spelling.form;
    return {};
}

}  // namespace

std::string_view call_form(std::string_view name, std::size_t arguments) {
    const types::Alias* alias = types::find_alias(name, arguments);
    return alias == nullptr ? "" : alias->form;
}

std::string_view cast_form(std::string_view type) {
    return spelled(cast_spellings, type, 1);
}

std::string_view instead_of(std::string_view name) {
    return types::instead_of(name);
}

}  // namespace weir::sql
