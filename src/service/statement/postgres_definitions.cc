#include "statement/postgres_definitions.h"

#include "base/format_rules.h"
#include "base/text.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "planner/restate.h"
#include "sql/alter_view.h"
#include "sql/origin.h"
#include "sql/refresh.h"
#include "sql/same_sql.h"
#include "statement/detail/run.h"
#include "statement/reading/plain_views.h"
#include "syntax/parser.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

using pgsql::Problem;
using Defined = pgsql::Definition::Kind;

constexpr std::pair<pgsql::Type, sql::OriginType> origin_types[] = {
    {pgsql::Type::int2, sql::OriginType::smallint},
    {pgsql::Type::int4, sql::OriginType::integer},
    {pgsql::Type::numeric, sql::OriginType::numeric},
    {pgsql::Type::float4, sql::OriginType::real},
    {pgsql::Type::timestamp, sql::OriginType::timestamp}};

// `names` are those of the first columns.
sql::Origin origin_of_result(const std::string& zone, const std::vector<pgsql::Column>& columns,
                             const std::vector<std::string>& names, bool has_decimals) {
    sql::Origin origin{zone};
    for (std::size_t c = 0; c < columns.size(); ++c) {
        const pgsql::Column& column = columns[c];
        const auto* known = std::ranges::find(origin_types, column.type, [](const auto& one) { return one.first; });
        const bool is_decimal = column.type == pgsql::Type::numeric && (has_decimals || column.modifier >= 0);
        if (known != std::end(origin_types) && !is_decimal)
            origin.columns.push_back({c < names.size() ? names[c] : column.name, known->second});
    }
    return origin;
}

// Before its format, a flow is still translated, but cannot say so. Its `timestamp` would then be read as an instant.
Result<std::string> storable_origin(const Context& context, const sql::Origin& origin) {
    const Format format = context.catalog.snapshot()->format;
    if (std::ranges::count(origin.columns, sql::OriginType::timestamp, &sql::OriginColumn::type) > 0)
        TRY(require_format(format, since::translated_flows, "a column of type timestamp without time zone"));
    return format >= since::translated_flows ? origin.text() : "";
}

pgsql::Translation refused_with(const Error& error) {
    return {Problem{error.code == Errc::invalid_argument ? "42601" : "0A000", error.detail, error.position}};
}

// Wraps the translated query so that a view can store its values. Returns it as it is if no column needs a conversion.
std::string with_own_types(const pgsql::Translation& translation) {
    std::vector<std::string> items;
    bool converts = false;
    for (const pgsql::Column& column : translation.columns) {
        const std::string name = concat('c', items.size()), value = pgsql::in_own_type(column.type, name);
        converts = converts || value != name;
        items.push_back(concat(value, " AS ", name));
    }
    return converts ? concat("SELECT ", join_with(items, ", "), " FROM (", translation.sql, "\n)") : translation.sql;
}

// The query runs as one of the port does, so the plain views that it reads get the session's zone.
pgsql::Translation translate_refreshed(const Context& context, std::string_view statement,
                                       const pgsql::Definition& definition, const pgsql::Session& session) {
    const std::size_t query_bytes = definition.query_end - definition.query_begin;
    std::string blank = "SELECT";
    blank.resize(query_bytes, ' ');
    Result<sql::CreateView> parsed =
        sql::parse_as<sql::CreateView>(std::string(statement).replace(definition.query_begin, query_bytes, blank));
    if (!parsed) return refused_with(parsed.error());
    sql::CreateView& view = parsed.value();
    if (!view.refresh.zone.empty())
        return {Problem{"0A000", "on this port a view has the session's time zone: use SET TIME ZONE instead of ZONE"}};
    pgsql::Translation out = pgsql::translate(
        std::string(definition.query_begin, ' ').append(statement.substr(definition.query_begin, query_bytes)),
        session);
    if (!out.error) out.error = pgsql::unstorable(out);
    if (out.error) return {out.error};
    std::vector<std::string>& names = view.refresh.columns;
    while (names.size() < out.columns.size())
        names.push_back(out.columns[names.size()].name);
    names = sql::distinct_column_names(std::move(names));
    if (session.time_zone != "UTC") view.refresh.session_zone = session.time_zone;
    Result<std::string> origin =
        storable_origin(context, origin_of_result(session.time_zone, out.columns, names, true));
    if (!origin) return refused_with(origin.error());
    view.origin = std::move(origin).value();
    view.query = {with_own_types(out)};
    // The GROUP BY is now in a subquery.
    if (view.query.sql != out.sql && view.refresh.primary_key.empty())
        for (const std::size_t c : sql::grouped_columns({out.sql}))
            view.refresh.primary_key.push_back(names[c]);
    out.sql = sql::canonical(view);
    return out;
}

// Whether the relation is a plain view whose rows in this zone may differ from those in UTC.
bool depends_on_zone(const Context& context, const auth::Caller& caller, const std::string& relation,
                     const std::string& zone) {
    const Request request{.text = "SELECT * FROM " + sql::quoted_name(relation),
                          .arrived_us = context.clock.monotonic_us()};
    EachRow none;
    const Run run{context, caller, request, none};
    const Result<std::optional<ExpandedQuery>> expanded = ExpandedQuery::make(run, request.text);
    if (!expanded || !expanded.value()) return false;  // the definition itself reports an error
    const auto present = context.catalog.snapshot();
    sql::TableShape shape;
    const sql::FindShape find = apply::query_shapes(*present, shape);
    // Any named zone shows whether a zone matters, and the session's may be a bare offset.
    const std::string_view named = zone.starts_with('+') || zone.starts_with('-') ? "Etc/GMT-1" : zone.c_str();
    const auto in_utc = sql::rewrite_query(expanded.value()->text(), find);
    const auto in_zone = sql::rewrite_query(expanded.value()->text(), find, {}, named);
    return in_utc && in_zone && in_utc.value().sql != in_zone.value().sql;
}

// Returns the relations of a view's FROM, without their conditions. Empty: it has a subquery or a function.
std::string sources_of_view(std::string_view query) {
    const Result<sql::CreateView> parsed =
        sql::parse_as<sql::CreateView>(concat("CREATE MATERIALIZED VIEW v AS ", query));
    if (!parsed) return {};
    const sql::CreateView& view = parsed.value();
    std::vector<std::string> sources;
    const auto add = [&sources](const std::string& name, const std::string& alias, bool is_window) {
        sources.push_back(concat(is_window ? "TUMBLE(" : "", sql::quoted_name(name), is_window ? ", 1h)" : "", " AS ",
                                 sql::quoted_name(alias.empty() ? name : alias)));
    };
    if (!view.is_row_view) {
        add(view.stream, view.alias, view.window.kind != sql::WindowKind::none);
        for (const sql::Join& join : view.joins)
            add(join.name, join.alias, false);
        return join_with(sources, ", ");
    }
    const auto rows = syntax::read_query(view.query.sql, syntax::Grammar::weir);
    if (!rows) return {};
    for (const syntax::Table* table : syntax::tables_of(rows.value().root->selects[0]->from)) {
        const bool is_window = syntax::window_time_column(*table) != nullptr && !table->args[0]->path.empty();
        if (!is_window && table->form != syntax::Table::Form::name) return {};
        add(is_window ? table->args[0]->path[0].text : table->name, table->alias.value_or(""), is_window);
    }
    return join_with(sources, ", ");
}

// A view finds its keys in an expression by their spelling, so a name loses the table that its author has left out.
std::string with_names_as_in(std::string_view written, const syntax::Tree& tree, const syntax::Expr& translated) {
    const auto typed = syntax::read_expression(written, syntax::Grammar::weir);
    std::string out;
    std::size_t copied = tree.begin(translated.span);
    walk(translated, [&](const syntax::Expr& part) {
        const auto is_bare = [&part](const syntax::Expr& name) {
            return name.path.size() == 1 && sql::same_word(name.path[0].text, part.path[1].text);
        };
        if (part.path.size() != 2 || !typed || !contains(*typed.value().root, is_bare)) return true;
        out.append(tree.tokens[0].text.data() + copied, tree.begin(part.span) - copied);
        copied = tree.tokens[part.span.last - 1].position;
        return true;
    });
    return out.append(tree.tokens[0].text.data() + copied, tree.end(translated.span) - copied);
}

}  // namespace

pgsql::Translation translate_added_columns(sql::AlterView alter, std::string_view view_query,
                                           const pgsql::Session& session) {
    const std::string sources = sources_of_view(view_query);
    const auto refusal = [](std::string_view why) {
        return pgsql::Translation{
            Problem{"0A000", concat(why, ": on this port, use CREATE OR REPLACE MATERIALIZED VIEW")}};
    };
    if (sources.empty()) return refusal("ADD COLUMN cannot read a subquery or a function in FROM");
    for (sql::AlterView::Added& added : alter.added) {
        // A name that no source has may be a column of the view, so the view is the outer query.
        const std::string probe = concat("CREATE MATERIALIZED VIEW v AS SELECT (SELECT ", added.expression, " FROM ",
                                         sources, ") FROM ", sql::quoted_name(alter.name), " AS \"the view\"");
        const std::optional<pgsql::Definition> definition = pgsql::definition_in(probe);
        if (!definition) return refusal("ADD COLUMN cannot read this expression");
        const pgsql::Translation out = pgsql::translate_query_of(probe, *definition, session);
        if (out.error) return {Problem{out.error->state, concat("in column ", added.name, ": ", out.error->message)}};
        if (out.columns.at(0).type == pgsql::Type::timestamp)
            return refusal("ADD COLUMN cannot add a timestamp without time zone");
        const auto read = syntax::read_query(out.sql, syntax::Grammar::weir);
        if (!read) return refused_with(read.error());
        const syntax::Expr& value =
            *read.value().tree.selects.at(read.value().tree.selects.size() - 2).items.at(0).value;
        std::string translated = with_names_as_in(added.expression, read.value().tree, value);
        if (out.columns[0].type == pgsql::Type::time) translated = pgsql::in_own_type(pgsql::Type::time, translated);
        if (!sql::is_same_expression(translated, added.expression)) added.expression = std::move(translated);
    }
    return {.error = {}, .sql = sql::alter_text(alter)};
}

pgsql::Translation translate_definition(const Context& context, const auth::Caller& caller, std::string_view statement,
                                        const pgsql::Definition& definition, const pgsql::Session& session) {
    if (definition.kind == Defined::refreshed_view) return translate_refreshed(context, statement, definition, session);
    pgsql::Translation out = pgsql::translate_query_of(statement, definition, session);
    if (out.error) return out;
    const std::string zone = definition.follows_readers_zone() ? "UTC" : session.time_zone;
    for (const std::string& relation : out.relations)
        if (zone != "UTC" && depends_on_zone(context, caller, relation, zone))
            return {Problem{"0A000", concat("the plain view ", relation,
                                            " depends on the time zone, and here it would "
                                            "compute in UTC instead of ",
                                            zone,
                                            ". Write its query into this "
                                            "statement, or first run SET TIME ZONE 'UTC'")}};
    std::string head(statement.substr(0, definition.as_position));
    const bool is_plain = definition.kind == Defined::plain_view;
    if (definition.kind == Defined::saved_query && session.time_zone.find_first_of("+-") == 0)
        return {Problem{"0A000",
                        "a saved query keeps the session's time zone, which cannot be an offset: first run SET TIME "
                        "ZONE with a name, such as 'Europe/Berlin' or 'UTC'"}};
    const sql::Origin origin = is_plain || definition.is_incremental()
                                   ? origin_of_result(zone, out.columns, definition.columns, is_plain)
                                   : sql::Origin{session.time_zone};
    if (definition.is_incremental()) {
        const Result<std::string> text = storable_origin(context, origin);
        if (!text) return refused_with(text.error());
        out.sql = concat(head, sql::origin_clause(text.value()), " AS ", out.sql);
        return out;
    }
    if (origin.text().find("*/") != std::string::npos)
        return {Problem{"0A000", "the name of a view's column cannot have */: choose another one with AS"}};
    // PostgreSQL lets the list name only the first columns.
    for (std::size_t c = definition.columns.size(); c > 0 && c < out.columns.size(); ++c)
        head.insert(std::min(head.rfind(')'), head.size()), ", " + sql::quoted_name(out.columns[c].name));
    out.sql = concat(head, "AS ", sql::with_origin_comment(out.sql, origin));
    return out;
}

}  // namespace weir::statement
