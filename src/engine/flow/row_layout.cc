#include "flow/row_layout.h"

#include "base/concat.h"

#include <algorithm>
#include <utility>

namespace weir::apply {

Result<RowLayout> RowLayout::read(store::Database& database, const std::string& table) {
    RowLayout layout;
    const auto listed = TRY(database.prepare("SELECT name, type, dflt_value FROM pragma_table_info(?1) WHERE cid > 0"));
    listed->bind(1, store::Value::of(std::string_view(table)));
    while (TRY(listed->step())) {
        Field field{std::string(listed->column(0).text), std::string(listed->column(1).text),
                    std::string(listed->column(2).text)};
        if (field.is_column()) layout.places.push_back(layout.fields.size());
        if (field.name == "_x") layout.extra_place = layout.fields.size();
        layout.fields.push_back(std::move(field));
    }
    // Only a table WITHOUT ROWID is also an index.
    layout.has_row_ids = TRY(database.integer("SELECT count(*) FROM pragma_index_info(?1)", table)) == 0;
    return layout;
}

bool RowLayout::has_dropped_values() const {
    return std::ranges::any_of(fields, &Field::has_dropped_values);
}

std::string RowLayout::table_ddl(const std::string& table) const {
    std::string sql = concat("CREATE TABLE ", store::quote_name(table), "(_k BLOB PRIMARY KEY NOT NULL");
    for (const Field& field : fields)
        append_all(sql, ", ", field.name, ' ', field.type, field.default_sql.empty() ? "" : " DEFAULT ",
                   field.default_sql);
    return sql + (has_row_ids ? ")" : ") WITHOUT ROWID");
}

std::string key_index_ddl(const std::string& table, const std::vector<int>& key) {
    std::string sql = concat("CREATE INDEX ", store::quote_name(table + "_by_key"), " ON ", store::quote_name(table));
    for (const int& column : key)
        append_all(sql, &column == key.data() ? "(c" : ", c", column);
    return sql + ')';
}

Result<std::string> ordered_rows_sql(store::Database& database, const std::string& table) {
    const RowLayout layout = TRY(RowLayout::read(database, table));
    std::string sql = "SELECT _k";
    for (const std::size_t place : layout.places)
        append_all(sql, ", ", layout.fields[place].name);
    if (layout.extra_place > 0 && layout.fields.size() == layout.places.size() + 1) sql += ", _x";
    return concat(sql, " FROM ", store::quote_name(table), " ORDER BY _k");
}

}  // namespace weir::apply
