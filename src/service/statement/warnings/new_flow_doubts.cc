// Finds the doubts about the types and keys of a stream, a table or an incremental view before it is stored. A
// statement that cannot be planned has only some of them, and the catalog then says what is wrong with it.
#include "planner/flow_plan.h"
#include "planner/restate.h"
#include "sql/alter_view.h"
#include "sql/flow_buckets.h"
#include "sql/flow_doubts.h"
#include "statement/plans/pipeline.h"
#include "statement/warnings/column_warnings.h"
#include "statement/warnings/doubts.h"

#include <algorithm>
#include <variant>

namespace weir::statement {
namespace {

// `own` is the relation that the statement's CHECKs read, with the columns that it is about to get.
Warnings bound_doubts(const catalog::CatalogSnapshot& present, const sql::Statement& statement,
                      const sql::TableShape& own = {}) {
    sql::TableShape shape;
    const sql::FindShape stored = shapes_with_buckets(present, shape);
    return sql::flow_doubts(
               statement,
               [&](std::string_view name) { return !own.columns.empty() && name == own.name ? &own : stored(name); })
        .warnings;
}

sql::FindStream streams_in(const catalog::CatalogSnapshot& present) {
    return [&present](std::string_view name) { return present.source(name); };
}

Warnings doubts_of(const catalog::CatalogSnapshot& present, const sql::CreateStream& create) {
    if (!create.query) {
        Warnings doubts = bound_doubts(present, create, sql::stream_shape(create.name, create.schema));
        add_all(doubts, json_key_doubts(create));
        return doubts;
    }
    Warnings doubts = bound_doubts(present, create);
    if (create.query->is_from_topic || create.query->is_changes) return doubts;
    const Result<sql::CreateStream> settled = apply::settle_flow(create, nullptr, streams_in(present), present.format);
    if (!settled) return doubts;
    add_all(doubts, json_key_doubts(settled.value()));
    if (const auto plan = apply::plan_flow(settled.value(), streams_in(present)))
        add_all(doubts, plan.value().warnings);
    return doubts;
}

Warnings doubts_of(const catalog::CatalogSnapshot& present, const sql::CreateView& create) {
    if (create.is_refreshed()) return {};  // its query is described before it is stored
    Warnings doubts = bound_doubts(present, create);
    sql::CreateView planned = as_stored(present, {}, create);
    if (planned.semantics == 0) planned.semantics = semantics_newest;
    if (planned.is_row_view) planned.window.kind = sql::WindowKind::none;  // its query has the window
    if (const record::StreamPtr root = present.root_stream(planned.stream))
        if (const auto plan = apply::plan_flow(*root, planned, streams_in(present)))
            add_all(doubts, plan.value().warnings);
    return doubts;
}

Warnings doubts_of(const catalog::CatalogSnapshot& present, const sql::AlterStream& alter) {
    const record::StreamPtr stream = present.stream(present.declared_name(alter.name));
    if (stream == nullptr) return {};
    const sql::CreateStream checked = new_checks_of(alter);
    sql::TableShape shape = sql::stream_shape(alter.name, stream->schema);
    for (const sql::AlterStream::NewColumn& added : alter.columns)
        shape.columns.emplace(shape.columns.begin(), added.column.name, sql::shape_type(added.column));
    shape.fields.clear();
    return bound_doubts(present, checked, shape);
}

// The doubts that the view had before do not refuse a new column.
Warnings doubts_of(const catalog::CatalogSnapshot& present, const sql::AlterView& alter) {
    const catalog::ViewPtr view = alter.added.empty() ? nullptr : present.view(present.declared_name(alter.name));
    const Result<sql::CreateView> before = sql::stored_view(view == nullptr ? "" : latest_statement(*view));
    const Result<sql::CreateView> after = before ? sql::altered(before.value(), alter, true) : before;
    const Result<sql::CreateView> stored = after ? sql::stored_view(sql::canonical(after.value())) : after;
    if (!stored) return {};
    const Warnings known = bound_doubts(present, before.value());
    Warnings doubts = bound_doubts(present, stored.value());
    std::erase_if(doubts, [&known](const Warning& doubt) { return std::ranges::count(known, doubt) > 0; });
    return doubts;
}

Warnings doubts_of(const catalog::CatalogSnapshot&, const auto&) {
    return {};
}

}  // namespace

// NOLINTNEXTLINE(misc-no-recursion): at most depth_max deep
sql::FindShape shapes_with_buckets(const catalog::CatalogSnapshot& present, sql::TableShape& shape, std::size_t depth) {
    return [&present, &shape, depth](std::string_view name) {
        constexpr std::size_t depth_max = 4;  // each level may multiply the work
        const sql::TableShape* found = apply::query_shapes(present, shape)(name);
        const catalog::ViewPtr view = found == nullptr || depth == depth_max ? nullptr : present.view(shape.name);
        if (view == nullptr) return found;
        const Result<sql::CreateView> stored = sql::stored_view(view->statement);
        if (!stored) return found;
        const record::StreamPtr root = present.source(stored.value().stream);
        sql::TableShape read;
        shape.buckets = sql::flow_buckets(stored.value(), root != nullptr && root->schema.has_event_days(),
                                          shapes_with_buckets(present, read, depth + 1));
        return found;
    };
}

sql::CreateStream new_checks_of(const sql::AlterStream& alter) {
    sql::CreateStream checked;
    checked.name = alter.name;
    for (const sql::AlterStream::NewColumn& added : alter.columns)
        checked.schema.columns.push_back(added.column);
    for (const sql::AlterStream::ColumnChange& change : alter.changes)
        checked.schema.columns.push_back(change.to.column);
    for (record::Column& column : checked.schema.columns)
        if (column.check_as_written.empty()) column.check_as_written = column.check_sql;
    return checked;
}

bool names_older_semantics(const sql::Statement& statement) {
    const auto* view = std::get_if<sql::CreateView>(&statement);
    const auto* stream = std::get_if<sql::CreateStream>(&statement);
    const int named = view != nullptr                      ? view->semantics
                      : stream != nullptr && stream->query ? stream->query->semantics
                                                           : 0;
    return named != 0 && named < semantics_newest;
}

Warnings new_flow_doubts(const catalog::CatalogSnapshot& present, const sql::Statement& statement) {
    if (names_older_semantics(statement)) return {};
    return std::visit([&present](const auto& one) { return doubts_of(present, one); }, statement);
}

}  // namespace weir::statement
