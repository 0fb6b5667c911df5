#include "statement/definitions.h"

#include "base/ascii.h"
#include "binder/staging_columns.h"
#include "definitions/indexes.h"
#include "planner/flow_plan.h"
#include "sql/definition_text.h"
#include "statement/outdated_sql.h"
#include "statement/plans/pipeline.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

// A derived stream or table lists its columns only if its SELECT alone would give it other settings or columns.
std::string derived_text(const catalog::CatalogSnapshot& present, const sql::CreateStream& stored) {
    std::string brief = sql::written_text(stored, false);
    const Result<sql::Statement> parsed = sql::parse(brief);
    const auto* again = parsed ? std::get_if<sql::CreateStream>(&parsed.value()) : nullptr;
    if (again == nullptr || !is_same_select(present, stored, *again)) return sql::written_text(stored, true);
    const Result<sql::CreateStream> fresh = apply::settle_flow(
        *again, nullptr, [&present](std::string_view name) { return present.source(name); }, present.format);
    const auto settings_of = [](const sql::CreateStream& stream) {
        return std::tie(stream.retain_ms, stream.retain_bytes, stream.retain_min_ms, stream.schema.delay_ms,
                        stream.schema.max_future_ms, stream.schema.idle_after_ms, stream.schema.trusts_clocks,
                        stream.schema.topic_configs);
    };
    if (!fresh) return brief;
    const bool has_same_names = std::ranges::equal(fresh.value().schema.columns, stored.schema.columns, {},
                                                   &record::Column::name, &record::Column::name);
    if (has_same_names && settings_of(fresh.value()) == settings_of(stored)) return brief;
    return sql::written_text(stored, true);
}

Result<std::string> lasting_text(const sql::CreateStream& stored) {
    sql::AlterStream drops;
    drops.is_table = true;
    for (const record::Column& column : stored.schema.columns)
        if (stored.is_table && sql::is_staging_name(column.name))
            drops.changes.push_back({.kind = sql::AlterStream::ColumnChange::Kind::drop, .name = column.name});
    return sql::written_text(drops.changes.empty() ? stored : TRY(sql::altered(stored, drops)), true);
}

// Parentheses make a row view of a query that could also be one that groups a stream.
std::string view_text(const catalog::CatalogSnapshot& present, sql::CreateView stored) {
    std::string text = sql::written_text(stored);
    const Result<sql::Statement> parsed = sql::parse(text);
    const auto* again = parsed ? std::get_if<sql::CreateView>(&parsed.value()) : nullptr;
    const record::StreamPtr source = present.source(stored.stream);
    const bool stays_row_view = again != nullptr && (again->is_row_view || (source != nullptr && source->is_table()));
    if (!stored.is_row_view || stays_row_view) return text;
    if (!stored.joins.empty()) return text + "\n  FOLLOW TABLES";
    stored.query.sql = '(' + stored.query.sql + ')';
    return sql::written_text(std::move(stored));
}

// On another server, a flow with an old result would otherwise get the new one.
std::string old_semantics_clause(const catalog::CatalogSnapshot& present, const PipelineObject& object) {
    const auto* view = object.as<sql::CreateView>();
    const auto* stream = object.as<sql::CreateStream>();
    const int semantics = view != nullptr                      ? view->semantics
                          : stream != nullptr && stream->query ? stream->query->semantics
                                                               : 0;
    const catalog::ViewPtr flow = present.flow(object.name);
    // Older flows have a syntax and defaults that the printed text does not keep.
    const bool can_state = semantics >= since::typed_expressions && semantics < since::corrected_results;
    return can_state && flow != nullptr && keeps_old_result(present, *flow) ? concat("\n  SEMANTICS ", semantics) : "";
}

}  // namespace

Result<std::vector<Definition>> definitions_of(const Context& context, const std::string& name) {
    const std::vector<PipelineObject> objects = TRY(stored_objects(context));
    const auto present = context.catalog.snapshot();
    std::map<std::string, Declared::CreatedTable> mirrors;  // by their keys
    for (const PipelineObject& object : objects)
        for (const Declared::CreatedTable& table : object.declared.created_tables)
            mirrors[relation_key(table.name)] = table;
    std::vector<Definition> all;
    for (const PipelineObject& object : objects) {
        if (!name.empty() && !same_text(name, object.name)) continue;
        if (const auto found = mirrors.find(object.key()); found != mirrors.end()) {
            const Declared::CreatedTable& created = found->second;
            // On another server, the source would create it without its MASK, its customer clause and its changes.
            if (!name.empty() || !(object.restricts_readers() || created.is_altered || created.lacks_column)) continue;
            sql::CreateStream mirror = *object.as<sql::CreateStream>();
            if (mirror.is_table) mirror.follows_migrations = !created.lacks_column;
            all.push_back({object.name, object.kind(), TRY(lasting_text(mirror))});
            continue;
        }
        std::string text = object.text;
        if (const auto* view = object.as<sql::CreateView>()) text = view_text(*present, *view);
        if (const auto* stream = object.as<sql::CreateStream>())
            text = stream->query ? derived_text(*present, *stream) : TRY(lasting_text(*stream));
        text += old_semantics_clause(*present, object);
        all.push_back({object.name, object.kind(), std::move(text)});
    }
    for (const apply::IndexDefinition& index : apply::indexes_in(*present->objects))
        if (name.empty() || same_text(name, index.name)) all.push_back({index.name, "index", index.statement()});
    for (const PipelineObject& source : objects)
        for (const auto& [key, warning] : source.declared.warnings)
            for (Definition& one : all)
                if ((one.kind == "table" || one.kind == "stream") && relation_key(one.name) == key)
                    one.warnings.push_back(warning);
    return all;
}

}  // namespace weir::statement
