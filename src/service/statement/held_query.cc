#include "statement/held_query.h"

#include "binder/edits.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/plain_view.h"
#include "query/row_source.h"
#include "sql/flow.h"
#include "statement/reading/placement.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/table_rows.h"
#include "syntax/parser.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

// An edit passes its own rows in another table (writing/table_rows.h).
constexpr const char* transaction_table = "sys.transaction_rows";

record::StreamPtr stream_of_held(const Context& context, const HeldRows& rows) {
    record::StreamPtr stream = context.catalog.snapshot()->stream(rows.stream);
    return stream != nullptr && stream->id == rows.id ? stream : nullptr;
}

std::string held_column(std::size_t part, std::string_view name) {
    return concat("p", part, "_", name);
}

}  // namespace

std::optional<std::string> held_source(const Context& context, const HeldRows& rows, std::size_t part,
                                       std::span<const std::string> columns) {
    const record::StreamPtr stream = stream_of_held(context, rows);
    if (stream == nullptr || (!stream->is_table() && !stream->schema.dedup_key.empty())) return std::nullopt;
    const auto listed = [&](std::span<const std::string> names, bool is_held) {
        std::string list;
        for (const std::string& name : names)
            append_all(list, list.empty() ? "" : ", ",
                       is_held ? "h." + sql::quoted_name(held_column(part, name)) : "s." + sql::quoted_name(name));
        return list;
    };
    const std::string from_held = concat(" FROM ", transaction_table, " AS h WHERE h.part = ", part);
    std::string stored = concat("SELECT ", listed(columns, false), " FROM ", sql::quoted_name(stream->name), " AS s");
    std::string held = concat("SELECT ", listed(columns, true), from_held);
    if (stream->is_table()) {
        std::vector<std::string> key;
        for (const int place : stream->primary_key)
            key.push_back(stream->schema.columns[static_cast<std::size_t>(place)].name);
        // NOT IN would scan all held rows for each stored row if the key has several columns.
        append_all(stored, " WHERE CASE WHEN (", listed(key, false), ") IN (SELECT ", listed(key, true), from_held,
                   ") THEN 0 ELSE 1 END = 1");
        append_all(held, " AND h.", sql::quoted_name(held_column(part, sql::deleted_column)), " IS NOT TRUE");
    }
    return concat("(", stored, " UNION ALL ", held, ")");
}

std::optional<std::string> view_with_sources(
    const Context& context, const std::string& view, const std::string& zone,
    const std::function<std::optional<std::string>(const std::string& name)>& source_of) {
    const auto present = context.catalog.snapshot();
    const std::optional<apply::PlainView> found = apply::find_plain_view(*present->objects, view);
    // A view's time zone must be a name, not an offset.
    if (!found || zone.starts_with('+') || zone.starts_with('-')) return std::nullopt;
    const auto parsed = syntax::read_query(found->sql, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const syntax::Tree& tree = parsed.value().tree;
    const auto is_common_table = [&tree](const std::string& name) {
        return std::ranges::any_of(tree.queries, [&name](const syntax::Query& query) {
            return sql::find_named(query.with, name, &syntax::CommonTable::name) != nullptr;
        });
    };
    std::vector<const syntax::Table*> named;
    for (const syntax::Select& select : tree.selects) {
        if (!select.items.empty() && select.items[0].span.empty()) return std::nullopt;  // x IN name
        for (const syntax::Table* table : syntax::tables_of(select.from)) {
            if (syntax::window_time_column(*table) != nullptr || table->is_not_indexed) return std::nullopt;
            if (table->form != syntax::Table::Form::name) continue;
            if (!is_common_table(table->name))
                named.push_back(table);
            else if (present->source(present->declared_name(table->name)) != nullptr ||
                     apply::find_plain_view(*present->objects, table->name))
                return std::nullopt;  // the name means both a WITH query and a relation
        }
    }
    std::vector<sql::Edit> edits;
    for (const syntax::Table* table : named)
        if (const std::optional<std::string> source = source_of(present->declared_name(table->name)))
            edits.push_back(sql::replacing(tree, table->span,
                                           table->alias ? *source : *source + " AS " + sql::quoted_name(table->name)));
    const std::string zone_table = zone == "UTC" ? ""
                                                 : concat(", ", sql::quoted_name(sql::zone_of_views_table),
                                                          " AS (SELECT ", sql::quote_string(zone), ")");
    // The subquery still names the view, so that the view's names and the caller's access are checked.
    return concat("(WITH weir_held_view", found->columns, " AS (",
                  sql::apply_edits(found->sql, 0, found->sql.size(), edits).sql, "\n)", zone_table,
                  " SELECT * FROM weir_held_view WHERE NOT EXISTS (SELECT 1 FROM ", sql::quoted_name(found->name),
                  " LIMIT 0))");
}

bool may_show_held(const Context& context, const std::string& relation, const HeldRows& rows) {
    const auto present = context.catalog.snapshot();
    std::set<ObjectId> reached{rows.id};
    for (const apply::ViewPtr& flow : present->flows_in_order())
        if (std::ranges::any_of(flow->sources, [&reached](ObjectId source) { return reached.contains(source); }))
            reached.insert(flow->id);
    std::set<std::string> seen{relation};
    for (std::vector<std::string> left{relation}; !left.empty();) {
        const std::string name = present->declared_name(left.back());
        left.pop_back();
        if (const record::StreamPtr source = present->source(name)) {
            if (reached.contains(source->id)) return true;
        } else if (const auto view = apply::find_plain_view(*present->objects, name)) {
            for (std::string& table : table_names(view->sql))
                if (seen.insert(table).second) left.push_back(std::move(table));
        } else if (!name.starts_with("sys.")) {
            // The name may be a companion of the held table, such as its changes, or a relation of another shard.
            if (name.starts_with(rows.stream) || cluster::is_sharded(context.shards)) return true;
        }
    }
    return false;
}

Result<query::TableRows> held_table(const Context& context, std::span<const HeldRows* const> parts) {
    query::TableRows table{transaction_table, {{"part", "INTEGER"}}, {}};
    for (std::size_t part = 0; part < parts.size(); ++part) {
        const record::StreamPtr stream = stream_of_held(context, *parts[part]);
        if (stream == nullptr) return lost_its_name(parts[part]->stream);
        const auto first = std::ssize(table.columns);
        for (const record::Column& column : stream->schema.columns)
            table.columns.emplace_back(held_column(part, column.name), brought_type(column));
        query::OwnedRows rows = stream->is_table() ? TRY(last_held_rows(context, stream, *parts[part]))
                                                   : TRY(decode_rows(context, stream, parts[part]->lines)).rows;
        for (std::vector<query::OwnedValue>& row : rows) {
            row.insert(row.begin(), static_cast<std::size_t>(first), query::OwnedValue());
            row.front() = query::number_or_null(static_cast<std::int64_t>(part));
            table.rows.push_back(std::move(row));
        }
    }
    for (std::vector<query::OwnedValue>& row : table.rows)
        row.resize(table.columns.size());
    return table;
}

}  // namespace weir::statement
