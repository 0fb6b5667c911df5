#include "statement/defining/protection.h"

#include "binder/reads.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "planner/protection.h"
#include "sql/protection.h"
#include "statement/reading/placement.h"
#include "statement/visible.h"

#include <algorithm>
#include <deque>
#include <variant>

namespace weir::statement {
namespace {

// A subquery may read the same relation, so the target gets a name that no relation can have.
Result<bool> reads_own_column(const catalog::CatalogSnapshot& visible, const sql::DeleteRows& deletion) {
    const std::string target = "(target)";
    const record::StreamPtr relation = visible.source(deletion.name);
    record::Schema any_names;  // for dead letters and late rows: each name counts as a member of `payload`
    any_names.columns = {sql::member_column("payload", record::ColumnType::json)};
    std::deque<sql::TableShape> shapes{sql::stream_shape(target, relation ? relation->schema : any_names)};
    const auto find = [&](std::string_view name) -> const sql::TableShape* {
        if (name == target) return &shapes.front();
        const record::StreamPtr other = visible.source(name);
        return other == nullptr ? nullptr : &shapes.emplace_back(sql::source_shape(*other));
    };
    const auto reads = sql::query_reads(concat("SELECT 1 FROM ", sql::quoted_name(target), " AS ",
                                               sql::quoted_name(deletion.qualifier()), " WHERE ", deletion.condition),
                                        find);
    if (!reads) return Error{reads.error().code, reads.error().detail};
    return std::ranges::count(reads.value().columns, target, &sql::ColumnRead::table) > 0;
}

// Returns a protected relation that can lose data if the target loses all of its own. Null: there is none.
record::StreamPtr protected_loser(const catalog::CatalogSnapshot& all, const catalog::CatalogSnapshot& visible,
                                  const sql::DeleteRows& deletion) {
    const std::string_view name = deletion.name;
    record::StreamPtr target = visible.source(name);
    if (target == nullptr) {
        const record::StreamPtr owner =
            visible.source(name.substr(0, name.size() - sql::companion_suffix(name).size()));
        return apply::guard_of(all, owner);
    }
    // Without CASCADE, a view can still follow the deletion, or lose its rows in the next REBUILD.
    return target->is_protected ? target : apply::protected_reader(all, target->id);
}

}  // namespace

Status check_protection(const Run& run, const sql::DeleteRows& deletion) {
    const auto all = run.context.catalog.snapshot();
    const auto visible = catalog::within(all, run.caller.streams);
    const Result<bool> selects_rows = reads_own_column(*visible, deletion);
    if (selects_rows && selects_rows.value()) return {};
    const record::StreamPtr loser = protected_loser(*all, *visible, deletion);
    if (loser == nullptr) return {};
    if (!selects_rows) return selects_rows.error();
    return sql::protected_error(
        *loser, concat("this statement could empty ", deletion.name, ", because it has no condition on a column"));
}

Status check_protection(const Run& run, const std::string& plain_view, PlainViewChange change) {
    const Context& context = run.context;
    const auto present = context.catalog.snapshot();
    const bool is_rename = change == PlainViewChange::rename;
    const auto is_among = [&](std::string_view inputs) {
        const std::string query = concat("SELECT 1 FROM ", inputs);
        const std::vector<std::string> names = is_rename ? table_names(query) : tables_behind(query, *present->objects);
        return sql::find_named(names, plain_view) != nullptr;
    };
    const std::string removal = concat("it reads the view ", plain_view, ", which would be ",
                                       is_rename                         ? "renamed"
                                       : change == PlainViewChange::drop ? "dropped"
                                                                         : "replaced");
    for (const apply::GuardedInput& input : apply::guarded_inputs(*present))
        if (is_among(sql::quoted_name(input.name))) return sql::protected_error(*input.guard, removal);
    const bool is_trial = !context.wake_refresher;  // it has no sys.protected
    if (!cluster::is_sharded(context.shards) || is_trial) return {};

    Status allowed;
    EachRow rows([&](const auto& row) {
        if (is_among(row[2].text)) allowed = sql::protected_error(row[0].text, std::string(row[1].text), removal);
    });
    auth::Caller unlimited = run.caller;
    unlimited.streams = {};
    const Request request{.text = "SELECT kind, name, inputs FROM sys.protected WHERE inputs IS NOT NULL",
                          .rows_max = INT32_MAX,
                          .arrived_us = context.clock.monotonic_us()};
    TRY(prefixed(read_rows({context, unlimited, request, rows}, context.own_queries, request.text, rows),
                 "cannot check whether a protected view reads ", plain_view, ": "));
    return allowed;
}

Warnings protected_alias_doubts(const Run& run, const sql::Statement& statement) {
    const auto* view = std::get_if<sql::CreateView>(&statement);
    const auto* stream = std::get_if<sql::CreateStream>(&statement);
    if (view != nullptr ? view->is_protected : stream == nullptr || !stream->query || stream->is_protected) return {};
    const std::vector<sql::Token> names = sql::names_in(run.request.text);
    const auto is_alias = [&names](std::size_t n) {
        return names[n].is_word("PROTECTED") && !names[n - 1].is_word("AS");
    };
    const bool is_of_source = sql::same_word(view != nullptr ? view->alias : stream->query->alias, "PROTECTED");
    const auto first = std::ranges::find_if(names, [](const sql::Token& name) { return name.is_word("PROTECTED"); });
    if (first == names.end() || !is_alias(static_cast<std::size_t>(first - names.begin())) ||
        (!is_of_source && first + 1 != names.end()))
        return {};
    return {{WarningCode::misleading_syntax,
             "PROTECTED is only a name here, because that clause stands before AS SELECT. Move it there, or write the "
             "name in double quotes"}};
}

}  // namespace weir::statement
