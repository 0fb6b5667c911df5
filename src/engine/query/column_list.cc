// The rows of sys.columns: the columns of each stream, table and view that the query's key may read.
#include "base/ascii.h"
#include "base/crc32c.h"
#include "query/catalog_reader.h"
#include "query/stored_tables.h"
#include "query/view_db.h"
#include "sql/tokens.h"

namespace weir::query {
namespace {

// As exact as the binder knows it. Results show some of these as a wider type.
std::string exact_type(const std::string& type) {
    constexpr std::pair<std::string_view, std::string_view> names[] = {{sql::some_number, "NUMERIC"},
                                                                       {sql::some_date, "DATE"},
                                                                       {sql::some_condition, "BOOLEAN"},
                                                                       {sql::some_document, "JSON"},
                                                                       {sql::real_duration, "INTERVAL"}};
    for (const auto& [own, name] : names)
        if (type == own) return std::string(name);
    const std::string shown = sql::shown_type(type);
    return shown.empty() ? "ANY" : shown;
}

// A tombstone has NULL in the columns of the value, whatever they declare.
bool is_never_null(const record::Schema& schema, std::size_t c) {
    const record::Column& column = schema.columns[c];
    return column.not_null && !(schema.may_have_tombstones() && column.source == record::ColumnSource::value);
}

void add_column_row(OwnedRows& rows, const std::string& table, const std::string& kind, const std::string& name,
                    const std::string& type, bool is_not_null) {
    // Every shard must find the same number, also for what it does not have. PostgreSQL keeps the lower ones for
    // itself.
    constexpr std::uint32_t oid_min = 16'384;
    const std::uint32_t oid = oid_min + crc32c(0, lower_ascii(table)) % (INT32_MAX - oid_min);
    const std::int64_t position = !rows.empty() && rows.back()[0].text == table ? rows.back()[2].integer + 1 : 1;
    rows.push_back({text_or_null(table), text_or_null(name), number_or_null(position), text_or_null(exact_type(type)),
                    number_or_null(is_not_null ? 1 : 0), text_or_null(kind), number_or_null(oid)});
}

}  // namespace

Result<OwnedRows> CatalogReader::column_rows() {
    OwnedRows rows;
    for (const OwnedRow& listed :
         TRY(select_rows(reader_, "SELECT name FROM main._objects WHERE kind <> 'replacement' ORDER BY name"))) {
        const std::string& name = listed[0].text;
        std::optional<Object> object = TRY(visible_object(name));
        if (!object) continue;
        const Table table = TRY(table_of(std::move(*object)));
        const std::string kind = table.object.is_view ? "view" : table.kind == Kind::view ? "table" : "stream";
        for (std::size_t i = 0; i < table.shape.columns.size() - table.shape.hidden; ++i)
            add_column_row(rows, name, kind, table.shape.columns[i].first, table.shape.columns[i].second,
                           !table.object.is_view && is_never_null(table.stream->schema, i));
    }
    // A plain view has the columns that it had when it was created, each as a name, a type and a comma.
    constexpr std::size_t types_column = 5;
    for (const OwnedRow& view : TRY(plain_views_in_scope(find_stored_table("sys.plain_views")->select))) {
        const std::vector<sql::Token> tokens = TRY(sql::tokenize(view[types_column].text));
        for (std::size_t i = 0; i + 2 < tokens.size(); i += 3)
            add_column_row(rows, view[0].text, "view", sql::token_value(tokens[i]), std::string(tokens[i + 1].text),
                           false);
    }
    return rows;
}

}  // namespace weir::query
