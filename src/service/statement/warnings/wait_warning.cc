#include "statement/warnings/wait_warning.h"

#include "base/text.h"
#include "store/reader.h"

#include <algorithm>
#include <set>
#include <variant>

namespace weir::statement {
namespace {

constexpr std::int64_t visited_rows_a_second = 170'000;
constexpr std::int64_t hashed_rows_a_second = 2'500'000, listed_groups_a_second = 350'000;

std::string wait_text(const std::string& visited, std::int64_t seconds) {
    return concat("this goes through ", visited,
                  " at once, so new events of this shard reach queries and other flows about ",
                  people_count_of(seconds, "second"), " late");
}

// Returns the tables and views whose rows the statement converts, or gives to a new flow.
std::set<std::string> visited_relations(const catalog::CatalogSnapshot& after, const sql::Statement& statement) {
    using Change = sql::AlterStream::ColumnChange;
    if (const auto* alter = std::get_if<sql::AlterStream>(&statement)) {
        const record::StreamPtr table = after.stream(after.declared_name(alter->name));
        if (table == nullptr || !table->is_table() ||
            std::ranges::count(alter->changes, Change::Kind::type, &Change::kind) == 0)
            return {};
        return {table->name};
    }
    std::string name;
    if (const auto* view = std::get_if<sql::CreateView>(&statement)) name = view->name;
    if (const auto* rebuild = std::get_if<sql::RebuildView>(&statement)) name = rebuild->name;
    if (const auto* stream = std::get_if<sql::CreateStream>(&statement)) name = stream->name;
    const apply::ViewPtr flow = name.empty() ? nullptr : after.flow(after.declared_name(name));
    if (flow == nullptr || flow->sources.empty()) return {};
    const bool reads_tables = flow->traits().follows_rows;  // other flows use tables only for lookups
    std::set<std::string> names;
    for (const auto& source : after.views) {
        const apply::FlowKind kind = source.value->kind;
        if ((kind == apply::FlowKind::view || (reads_tables && kind == apply::FlowKind::table)) &&
            std::ranges::count(flow->sources, source.value->id) > 0)
            names.insert(source.value->name);
    }
    return names;
}

}  // namespace

void warn_of_wait(const Run& run, const catalog::CatalogSnapshot& before, const catalog::CatalogSnapshot& after,
                  const sql::Statement& statement, Warnings& warnings) {
    std::set<std::string> names = visited_relations(after, statement);
    if (std::holds_alternative<sql::AlterStream>(statement) || std::holds_alternative<sql::CreateStream>(statement)) {
        for (const auto& [name, table] : after.streams) {
            const record::StreamPtr old = table->is_from_topic ? before.stream(name) : nullptr;
            if (old != nullptr && old->id == table->id && old->schema.columns.size() < table->schema.columns.size())
                names.insert(name);
        }
    }
    if (names.empty()) return;
    std::int64_t rows = 0;
    EachRow each([&](const auto& row) { rows += names.contains(std::string(row[0].text)) ? row[1].integer : 0; });
    Request request{.text = "SELECT name, rows FROM sys.views WHERE rows > 1000", .stays_here = true};
    request.arrived_us = run.context.clock.monotonic_us();
    if (!read_rows({run.context, run.caller, request, each}, run.context.own_queries, request.text, each) ||
        rows < visited_rows_a_second)
        return;
    warnings.emplace_back(WarningCode::delays_others,
                          wait_text(people_count_of(rows, "row"), rows / visited_rows_a_second));
}

void warn_of_erasing_wait(const Run& run, const std::set<ObjectId>& flows, Warnings& warnings) {
    if (flows.empty()) return;
    const auto present = run.context.catalog.snapshot();
    std::int64_t wait_ms = 0;
    const auto add = [&](const std::vector<store::Value>& row) {
        const apply::ViewPtr flow = present->flow(row[0].text);
        if (flow == nullptr || !flows.contains(flow->id)) return;
        const Result<sql::CreateView> view = sql::stored_view(flow->statement);
        wait_ms += row[1].integer * 1000 / hashed_rows_a_second;
        if (flow->has_row_per_group) return;  // so apply need not list its groups
        wait_ms +=
            row[2].integer * 1000 / (view && view.value().is_row_view ? visited_rows_a_second : listed_groups_a_second);
    };
    const auto tables = store::Reader::open(run.context.catalog.home().data_dir() + "/view.db",
                                            [&run] { return run.context.clock.monotonic_us(); });
    if (tables &&
        tables.value()->query_internal("SELECT name, row_count, open_groups FROM _views JOIN _objects ON id = view",
                                       add) &&
        wait_ms >= 1000)
        warnings.emplace_back(
            WarningCode::delays_others,
            wait_text("all rows and groups of " + people_count_of(std::ssize(flows), "flow"), wait_ms / 1000));
}

}  // namespace weir::statement
