// The rows of sys.columns: the columns of each stream, table and view that the query's key may read.
#include "base/ascii.h"
#include "base/crc32c.h"
#include "binder/exact_types.h"
#include "binder/rewrite.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "binder/zones.h"
#include "definitions/stored_stream.h"
#include "query/catalog_reader.h"
#include "query/explain.h"
#include "query/stored_tables.h"
#include "query/view_db.h"
#include "sql/alter_view.h"
#include "sql/definition_text.h"
#include "sql/origin.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace weir::query {
namespace {

// A tombstone has NULL in the columns of the value, whatever they declare.
bool is_never_null(const record::Stream& stream, std::size_t c) {
    const record::Column& column = stream.schema.columns[c];
    return sql::column_as_written(column, stream.is_table()).not_null &&
           !(stream.schema.may_have_tombstones() && column.needs_value());
}

// Returns the place of a column in its table's primary key, from 1 on.
std::optional<std::int64_t> place_in_key(const record::Stream& table, std::size_t c) {
    const auto at = std::ranges::find(table.primary_key, static_cast<int>(c));
    return at == table.primary_key.end() ? std::nullopt
                                         : std::optional<std::int64_t>(at - table.primary_key.begin() + 1);
}

struct ColumnFacts {
    bool is_not_null = false;
    std::optional<std::int64_t> since_ms = {}, key_position = {};
    std::string_view definition = {};  // a view's query; only the row of its first column shows it
    std::string default_sql = {};
    std::optional<sql::OriginType> origin_type = {};
};

std::optional<sql::OriginType> declared_origin_type(const record::Column& column) {
    if (column.is_local) return sql::OriginType::timestamp;
    if (column.integer_bits == 0) return std::nullopt;
    return column.integer_bits == 16 ? sql::OriginType::smallint : sql::OriginType::integer;
}

// The origin counts only while the column has the type that it had then.
std::string listed_type(const std::string& own, std::optional<sql::OriginType> origin) {
    using enum sql::OriginType;
    if (origin == timestamp && own.starts_with("TIMESTAMP")) return own + " LOCAL";
    if (origin == real && own == "REAL") return "REAL BITS 32";
    if (origin == numeric && (own == "INTEGER" || own == "REAL" || own == "ANY")) return "NUMERIC";
    if ((origin == smallint || origin == integer) && (own == "INTEGER" || own == "NUMERIC"))
        return origin == smallint ? "INTEGER BITS 16" : "INTEGER BITS 32";
    return own;
}

void add_column_row(OwnedRows& rows, const std::string& table, const std::string& kind, const std::string& name,
                    const std::string& type, const ColumnFacts& facts) {
    // The PostgreSQL port and other tools write out a star from these rows, and may store the result.
    if (sql::is_staging_name(name)) return;
    // Every shard must find the same number, also for what it does not have. PostgreSQL keeps the lower ones for
    // itself.
    constexpr std::uint32_t oid_min = 16'384;
    const std::uint32_t oid = oid_min + crc32c(0, lower_ascii(table)) % (INT32_MAX - oid_min);
    const std::int64_t position = !rows.empty() && rows.back()[0].text == table ? rows.back()[2].integer + 1 : 1;
    rows.push_back({text_or_null(table), text_or_null(name), number_or_null(position),
                    text_or_null(listed_type(exact_type(type), facts.origin_type)),
                    number_or_null(facts.is_not_null ? 1 : 0), text_or_null(kind), number_or_null(oid),
                    number_or_null(facts.since_ms), number_or_null(facts.key_position),
                    number_or_null(type == sql::some_uuid ? 1 : 0),
                    text_or_null(std::string(position == 1 ? facts.definition : "")), text_or_null(facts.default_sql)});
}

// Finds the types that the columns of plain views have now. Version 0.3 stored only those that results show.
class PlainShapes {
  public:
    // `views`: rows of sys.plain_views, which outlive this object.
    PlainShapes(const OwnedRows& views, sql::FindShape find_table) : find_table_(std::move(find_table)) {
        for (const OwnedRow& view : views)
            views_[lower_ascii(view[0].text)].row = &view;
    }

    // Returns null for a name that is unknown in this shard.
    // NOLINTNEXTLINE(misc-no-recursion): at most depth_max deep
    const sql::TableShape* find(std::string_view name) {
        constexpr std::size_t sql_column = 1, names_column = 2, types_column = 5, depth_max = 8;
        const auto known = views_.find(lower_ascii(name));
        if (known == views_.end()) return find_table_(name);
        const OwnedRow& row = *known->second.row;
        sql::TableShape& shape = known->second.shape;
        if (!shape.name.empty()) return &shape;
        if (depth_ > depth_max) return nullptr;
        // It has the columns that it had when it was created, each as a name, a type and a comma.
        shape.name = row[0].text;
        const std::vector<sql::Token> words = sql::names_in(row[types_column].text);
        std::string names;
        for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
            shape.columns.emplace_back(sql::token_value(words[i]), words[i + 1].text);
            append_all(names, i == 0 ? "" : ", ", words[i].text);
        }
        const std::string text = concat("WITH \"plain view\"", row[names_column].text, " AS (", row[sql_column].text,
                                        "\n) SELECT ", names, " FROM \"plain view\"");
        bool knows_all = true, reads_buckets = false;
        const sql::FindShape find_read = [&](std::string_view read) {
            const sql::TableShape* found = find(read);
            knows_all = knows_all && found != nullptr;
            reads_buckets = reads_buckets || (found != nullptr && !found->buckets.empty());
            return found;
        };
        ++depth_;
        const auto bound = sql::exact_column_types(text, find_read);
        if (reads_buckets && sql::origin_in_comment(row[sql_column].text).empty())
            if (const auto query = sql::rewrite_query(text, find_read)) shape.buckets = query.value().buckets;
        --depth_;
        for (std::size_t i = 0; bound && knows_all && i < shape.columns.size(); ++i)
            if (i < bound.value().size() && !bound.value()[i].empty()) shape.columns[i].second = bound.value()[i];
        return &shape;
    }

  private:
    struct View {
        const OwnedRow* row = nullptr;
        sql::TableShape shape;  // without a name until it is asked for
    };
    const sql::FindShape find_table_;
    std::map<std::string, View> views_;  // by name in lower case
    std::size_t depth_ = 0;
};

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
        const sql::CreateView view =
            table.object.is_view ? TRY(sql::stored_view(table.object.statement)) : sql::CreateView();
        const sql::Origin origin = sql::Origin::of(!table.object.is_view && table.stream->is_derived
                                                       ? TRY(apply::stored_stream(name, table.object.statement)).origin
                                                       : view.origin);
        for (std::size_t i = 0; i < table.shape.columns.size() - table.shape.hidden; ++i)
            add_column_row(rows, name, kind, table.shape.columns[i].first, table.shape.columns[i].second,
                           {!table.object.is_view && is_never_null(*table.stream, i),
                            sql::history_of(view, table.shape.columns[i].first).since_ms,
                            table.object.is_view ? std::nullopt : place_in_key(*table.stream, i), view.query.sql,
                            table.object.is_view ? "" : table.stream->schema.columns[i].default_sql,
                            sql::is_wall_clock_column(table.shape, i) ? sql::OriginType::timestamp
                            : table.object.is_view || !origin.columns.empty()
                                ? origin.type_of(table.shape.columns[i].first)
                                : declared_origin_type(table.stream->schema.columns[i])});
    }
    const OwnedRows views = TRY(plain_views_in_scope(find_stored_table("sys.plain_views")->select));
    PlainShapes shapes(views, [this](std::string_view name) { return find(name); });
    for (const OwnedRow& view : views) {
        const sql::Origin origin = sql::Origin::of(sql::origin_in_comment(view[1].text));
        const sql::TableShape& shape = *shapes.find(view[0].text);
        for (std::size_t i = 0; i < shape.columns.size(); ++i) {
            const auto& [name, type] = shape.columns[i];
            add_column_row(rows, view[0].text, "view", name, type,
                           {.definition = view[1].text,
                            .origin_type = sql::is_wall_clock_column(shape, i) ? sql::OriginType::timestamp
                                                                               : origin.type_of(name)});
        }
    }
    return rows;
}

}  // namespace weir::query
