#include "statement/warnings/stored_members.h"

#include "binder/tokens.h"
#include "record/members.h"

#include <map>
#include <set>
#include <string>

namespace weir::statement {

void warn_of_stored_members(const Run& run, const record::Stream& stream, const std::set<std::size_t>& changed_columns,
                            Warnings& warnings) {
    const record::Schema& schema = stream.schema;
    std::map<std::size_t, std::string> paths;  // by column
    EachRow rows([&](const std::vector<store::Value>& row) {
        for (const record::NearMember& near : record::near_members(schema, row.at(0).text))
            // A column that has just got a FROM is not meant to read the member with its own name.
            if (changed_columns.contains(near.column) && !near.is_column_name) paths.emplace(near.column, near.path);
    });
    for (const char* which : {"", " WHERE _append_time > ago('1h')"}) {
        const std::string text =
            concat("SELECT substr(_value, 1, 16384) FROM ", sql::quoted_name(stream.name), which, " LIMIT 500");
        const Request request{
            .text = text, .arrived_us = run.context.clock.monotonic_us(), .committed = run.request.committed};
        if (!read_rows({run.context, run.caller, request, rows}, run.context.own_queries, text, rows)) break;
    }
    for (const auto& [index, path] : paths) {
        const record::Column& column = schema.columns[index];
        warnings.emplace_back(WarningCode::unknown_member,
                              concat("column ", column.name, " reads ", column.path_text, ", but stored events have ",
                                     path, ", so it is NULL for them. To read that member, run ALTER STREAM ",
                                     sql::quoted_if_needed(stream.name), " ALTER COLUMN ",
                                     sql::quoted_if_needed(column.name), " ADD FROM ", sql::quote_string(path)));
    }
}

}  // namespace weir::statement
