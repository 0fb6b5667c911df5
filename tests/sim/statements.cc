#include "sim/statements.h"

#include "definitions/tables.h"
#include "planner/flow_plan.h"
#include "planner/restate.h"
#include "planner/view_inputs.h"
#include "sql/alter_columns.h"
#include "sql/alter_view.h"
#include "sql/settle_stream.h"
#include "sql/statement.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

namespace weir::sim {

Result<log::CatalogPut> creation_of(const std::string& text, const apply::Definitions& present) {
    const sql::FindStream find = [&present](std::string_view name) { return present.source(name); };
    sql::Statement parsed = TRY(sql::parse(text));
    if (auto* stream = std::get_if<sql::CreateStream>(&parsed)) {
        if (stream->query) *stream = TRY(apply::settle_flow(*stream, nullptr, find, Format::v5));
        return log::CatalogPut{log::ObjectKind::stream, stream->name, sql::canonical(*stream)};
    }
    if (const auto* rebuild = std::get_if<sql::RebuildView>(&parsed)) {
        sql::CreateView again = sql::without_history(TRY(sql::stored_view(present.view(rebuild->name)->statement)));
        again.or_replace = again.rebuilds = true;
        again.from_retained = rebuild->from_retained;
        again.keeps_history = rebuild->keeps_history;
        return log::CatalogPut{log::ObjectKind::view, again.name, sql::canonical(again)};
    }
    if (const auto* alter = std::get_if<sql::AlterView>(&parsed)) {
        const apply::ViewPtr old = present.view(alter->name);
        const sql::CreateView stored = TRY(sql::stored_view(old->statement));
        sql::CreateView next = TRY(sql::altered(stored, *alter, apply::has_all_state(*old, stored)));
        next.or_replace = next.allows_partial = true;
        parsed = std::move(next);
    }
    auto& view = std::get<sql::CreateView>(parsed);
    view.is_row_view = view.is_row_view || present.source(view.stream)->is_table();
    sql::settle(view, semantics_newest);
    const sql::CreateView stored = TRY(sql::stored_view(sql::canonical(view)));
    view.printed = TRY(apply::plan_flow(*present.root_stream(view.stream), stored, find)).printed;
    return log::CatalogPut{log::ObjectKind::view, view.name, sql::canonical(view)};
}

Result<log::DefineStream> alteration_of(const std::string& text, const apply::Definitions& present) {
    auto statement = std::get<sql::AlterStream>(TRY(sql::parse(text)));
    TRY(sql::settle_stream(statement, Format::v5));
    const record::StreamPtr stream = present.stream(statement.name);
    const auto next = TRY(sql::altered(std::get<sql::CreateStream>(TRY(sql::parse(stream->statement))), statement));
    log::DefineStream define{stream->id, stream->version + 1, stream->name, sql::definition(next), {"", text}};
    auto later = std::make_shared<record::Stream>(sql::stream_of(next, define.statement));
    later->id = stream->id;
    if (sql::has_new_dedup_key(stream->schema, next.schema)) define.key = log::DefineStream::Key::changed;
    define.readers = TRY(apply::restated_readers(present, *stream, later));
    return define;
}

std::string rows_in_digest(const std::string& tables, ObjectId view) {
    const std::string head = apply::view_table(view) + "\" ORDER BY _k\n";
    const std::size_t from = tables.find(head);
    if (from == std::string::npos) return {};
    const std::size_t to = std::min(tables.find("SELECT ", from), tables.find("segments of ", from));
    return tables.substr(from + head.size(), to - from - head.size());
}

}  // namespace weir::sim
