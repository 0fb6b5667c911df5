#include "connect/worker/mirrors/mirror_columns.h"

#include "base/text.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>
#include <vector>

namespace weir::connect {
namespace {

using adapters::DatabaseColumn;

PlannedMirror planned_mirror(const FollowedTable& table) {
    return {table.stream, table.state, table.job.definition.said.name, table.job.clock.wall_ms()};
}

// Returns why the server refuses the ALTER. Empty: it was made, or would be.
Result<std::string> try_alter(FollowedTable& table, const std::vector<std::string>& clauses,
                              const std::vector<std::string>& key, bool is_dry_run) {
    const record::StreamPtr mirror = table.stream;
    const std::string statement = concat("ALTER TABLE ", sql::quoted_name(mirror->name), ' ', join_with(clauses, ", "));
    const message::MirrorChange answer = TRY(table.job.ask(message::AlterMirror{statement, key, is_dry_run}));
    if (answer.may_pass) return Error{Errc::overloaded, answer.refusal};
    if (is_dry_run || !answer.refusal.empty()) return answer.refusal;
    record::StreamPtr altered = TRY(table.job.in_snapshot([&] { return table.job.find_stream(mirror->name); }));
    if (altered == nullptr || altered->id != mirror->id) return Error{Errc::recovering, "the mirror was dropped"};
    table.stream = std::move(altered);
    return std::string();
}

// Returns why the plan is refused. Empty: the mirror has its shape.
Result<std::string> carry_out(FollowedTable& table, const MigrationPlan& plan,
                              const std::function<Status()>& delete_rows) {
    if (!plan.replaced_column.empty())
        TRY(check_may_remove_rows(table,
                                  "a new column would replace the values of the dropped " + plan.replaced_column));
    if (plan.clauses.empty()) return std::string();
    if (!plan.final_clauses.empty())
        if (std::string refusal = TRY(try_alter(table, plan.final_clauses, plan.key, true)); !refusal.empty())
            return refusal;
    if (!plan.key.empty()) {
        TRY(check_may_remove_rows(table,
                                  concat("its new key in ", table.database_name(), " would remove all its rows")));
        TRY(delete_rows());
    }
    TRY(save_planned_columns(table, plan.columns, plan.masks));
    return try_alter(table, plan.clauses, plan.key, false);
}

Status bind_to(MirroredColumn& column, const record::Stream& mirror, const std::string& name) {
    const int index = mirror.schema.column(name);
    if (index < 0) return Error{Errc::recovering, "the mirror was altered"};
    const record::Column& own = mirror.schema.columns[static_cast<std::size_t>(index)];
    column.path = own.path[0].name;
    column.own_number = own.number;
    return {};
}

}  // namespace

Result<bool> follow_columns(FollowedTable& table, const adapters::DatabaseTable& now, bool stages_new_columns,
                            const std::function<Status()>& delete_rows) {
    // Whether a plan may alter, add, retype, and add a DEFAULT.
    constexpr std::array<std::array<bool, 4>, 6> attempts{{{true, true, true, true},
                                                           {true, true, true},
                                                           {true, false, true},
                                                           {true, true, false},
                                                           {true, false, false},
                                                           {}}};
    const bool follows = follows_migrations(*table.stream, table.state.is_created);
    MigrationOptions options;
    options.created_in = table.job.definition.created_in;
    options.stages_new_columns = stages_new_columns;
    options.read_columns = TRY(table.job.ask(message::ReadColumns{table.stream->name}));
    table.staged.clear();
    std::vector<std::pair<std::vector<std::string>, std::vector<std::string>>> refused;
    for (const auto& [alters, adds, retypes, adds_defaults] : std::span(attempts).last(follows ? attempts.size() : 1)) {
        options.alters = alters, options.adds = adds, options.retypes = retypes, options.adds_defaults = adds_defaults;
        Result<MigrationPlan> planned = plan_migration(planned_mirror(table), now, options);
        if (!planned && planned.error().code == Errc::conflict) return Error{Errc::unsupported, planned.error().detail};
        if (!planned && alters) continue;
        MigrationPlan plan = TRY(std::move(planned));
        if (std::ranges::count(refused, std::pair(plan.clauses, plan.key)) > 0) continue;
        if (std::string refusal = TRY(carry_out(table, plan, delete_rows)); !refusal.empty()) {
            if (options.obstacle.empty()) options.obstacle = std::move(refusal);
            refused.emplace_back(std::move(plan.clauses), std::move(plan.key));
            continue;
        }
        for (const auto& [index, name] : plan.added)
            TRY(bind_to(plan.columns[index], *table.stream, name));
        table.state.columns = std::move(plan.columns);
        table.state.masks = std::move(plan.masks);
        table.state.first_numbers.clear();
        table.staged = std::move(plan.staged);
        return plan.lacks_values;
    }
    return blocked_migration(planned_mirror(table), concat("table ", table.stream->name, " cannot be altered"),
                             options.obstacle);
}

Status switch_staged_columns(FollowedTable& table) {
    std::vector<std::string> clauses, names;
    std::vector<MirroredColumn> columns = table.state.columns;
    for (const StagedColumn& staged : table.staged) {
        MirroredColumn& column = columns[staged.column];
        const record::Column* const old = column_at(*table.stream, column.path);
        const record::Column* const filled = column_at(*table.stream, staged.path);
        if (filled == nullptr) return Error{Errc::recovering, "the mirror was altered"};
        const std::string name =
            sql::quoted_name(names.emplace_back(old != nullptr ? old->name : mirrored_name(column.name)));
        if (old != nullptr) clauses.push_back("DROP COLUMN " + name);
        clauses.push_back(concat("RENAME COLUMN ", sql::quoted_name(filled->name), " TO ", name));
        column.path = staged.path;
        column.own_number = 0;
        column.type = table.source->columns[staged.column].mirrored.type_in(table.job.definition.created_in);
    }
    TRY(save_planned_columns(table, columns, table.state.masks));
    if (const std::string refusal = TRY(try_alter(table, clauses, {}, false)); !refusal.empty())
        return blocked_migration(
            planned_mirror(table),
            concat("table ", table.stream->name, " needs new columns for ", join_with(names, ", ")), refusal);
    for (std::size_t s = 0; s < table.staged.size(); s++)
        TRY(bind_to(columns[table.staged[s].column], *table.stream, names[s]));
    table.state.columns = std::move(columns);
    table.staged.clear();
    return {};
}

Status check_may_remove_rows(FollowedTable& table, std::string_view removal) {
    const std::string refusal = TRY(table.job.ask(message::MayEmpty{table.stream->name, std::string(removal)}));
    return refusal.empty() ? Status() : protected_mirror_error(planned_mirror(table), refusal);
}

void match_columns_by_name(SourceTable& state, const adapters::DatabaseTable& now) {
    SourceTable::KnownNames known;
    for (const DatabaseColumn& column : now.columns) {
        const auto old = std::ranges::find(state.columns, column.name, &MirroredColumn::name);
        if (old != state.columns.end() &&
            std::ranges::count(state.known_names, SourceTable::KnownNames::value_type(old->name, old->number)) > 0)
            known.emplace_back(column.name, column.number);
    }
    state.known_names = std::move(known);
    for (MirroredColumn& column : state.columns) {
        const auto found = std::ranges::find(now.columns, column.name, &DatabaseColumn::name);
        column.number = column.is_dropped || found == now.columns.end() ? 0 : found->number;
    }
    state.first_numbers.clear();
}

std::vector<std::string> misnamed_columns(const FollowedTable& table) {
    std::vector<std::string> names;
    for (const MirroredColumn& column : table.state.columns) {
        // If its path is its name, the column was renamed here and not in the database.
        if (column.is_dropped || column.path == column.name) continue;
        for (const record::Column& own : row_columns(*table.stream))
            if (own.name == column.name && own.path[0].name != column.path) names.push_back(column.name);
    }
    return names;
}

std::string warning_of_columns(const FollowedTable& table) {
    const record::Stream& mirror = *table.stream;
    const std::vector<MirroredColumn>& columns = table.state.columns;
    const char* const database = table.database_name();
    std::vector<std::string> warnings;
    for (const MirroredColumn& column : columns) {
        const record::Column* const own = column_at(mirror, column.path);
        if (column.is_staged() && !column.is_dropped) continue;
        if (own == nullptr)
            warnings.push_back(concat("column ", column.name, " is left out, because ", mirror.name, " lacks it"));
        else if (column.is_dropped)
            warnings.push_back(concat("column ", own->name, " was dropped in ", database, ", and keeps its values"));
        else if (own->name != mirrored_name(column.name) && column.path != mirrored_name(column.name))
            warnings.push_back(concat("column ", own->name, " is called ", column.name, " in ", database));
        if (own != nullptr && own->type == record::ColumnType::json && table.json_nulls.contains(column.path))
            warnings.push_back(concat("column ", own->name, " has NULL where ", database,
                                      " has a JSON null. To keep those, drop it here and add it as TEXT"));
        if (own != nullptr && table.zero_dates.contains(column.path))
            warnings.push_back(
                concat("column ", own->name, " has NULL where ", database,
                       " has a date such as 0000-00-00. To keep those, drop it here and add it as TEXT"));
    }
    for (const record::Column& own : row_columns(mirror))
        if (std::ranges::count(columns, own.path[0].name, &MirroredColumn::path) == 0 &&
            !sql::is_staging_name(own.name))
            warnings.push_back(concat("column ", own.name, " gets no values from ", database));
    for (std::size_t c = 0; c < table.source->columns.size(); c++) {
        const DatabaseColumn& column = table.source->columns[c];
        const bool is_number = column.mirrored.is_decimal;
        const record::Column* const own = column_at(mirror, columns[c].path);
        if (own == nullptr || (!is_number && columns[c].type != "TIMESTAMP(6)")) continue;
        if (own->loses_digits())
            warnings.push_back(concat("column ", own->name, " keeps ", is_number ? "about 15 digits" : "milliseconds",
                                      ", until the table is created again"));
        // A masked column has to be TEXT.
        if (column.is_key && !is_masked_column(mirror, *own) && own->declared_type() == "TEXT")
            warnings.push_back("column " + own->name + " compares as text, until the table is created again");
    }
    return join_with(warnings, "; ");
}

}  // namespace weir::connect
