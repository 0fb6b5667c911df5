// CREATE INDEX and DROP INDEX (definitions/indexes.h).
//
// Migrations of ORMs send many forms that we cannot build. An index changes no result, so those succeed with a notice,
// and so does the DROP INDEX that comes for them later. UNIQUE is a promise, and is refused unless the key keeps it.
#include "statement/defining/indexes.h"

#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/reason.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "definitions/indexes.h"
#include "definitions/plain_view.h"
#include "statement/detail/run.h"
#include "statement/freshness.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::statement {
namespace {

constexpr std::size_t index_name_bytes_max = 249, made_name_bytes_max = 200;
constexpr std::int64_t index_patience_us = 20'000'000;

struct WantedIndex {
    apply::IndexDefinition index;
    std::string obstacle = {};  // why it is not built
};

bool is_same_index(const apply::IndexDefinition& a, const apply::IndexDefinition& b) {
    return a.relation == b.relation && a.columns == b.columns && a.is_unique == b.is_unique;
}

// As in PostgreSQL. The same statement gets the same name again, so that a file of definitions can have it.
std::string made_index_name(const apply::ObjectMap& objects, const apply::IndexDefinition& index) {
    std::string stem = index.relation_name;
    for (const apply::IndexDefinition::Column& column : index.columns)
        append_all(stem, '_', column.name);
    stem = concat(cut_utf8(stem, made_name_bytes_max), "_idx");
    for (int number = 0;; ++number) {  // ends: there are only so many indexes
        std::string name = number == 0 ? stem : concat(stem, number);
        const std::optional<apply::IndexDefinition> other = apply::find_index(objects, name);
        if (!other || is_same_index(*other, index)) return name;
    }
}

Status add_index_columns(const record::Stream& rows, const sql::CreateIndex& create, apply::IndexDefinition& index) {
    for (const std::string& name : create.columns) {
        const int found = rows.schema.column(name);
        if (found < 0 || std::cmp_greater_equal(found, apply::indexable_columns(rows)))
            return with_reason(Reason::no_such_column,
                               make_error(Errc::invalid_argument, rows.name, " has no column ", name), name);
        const auto place = static_cast<std::size_t>(found);
        if (std::ranges::count(index.columns, place, &apply::IndexDefinition::Column::place) == 0)
            index.columns.push_back({rows.schema.columns[place].name, rows.schema.columns[place].number, place});
    }
    if (index.columns.size() <= apply::index_columns_max) return {};
    return make_error(Errc::too_large, "an index has at most ", apply::index_columns_max, " columns");
}

Result<WantedIndex> wanted_index(const Context& context, const auth::Caller& caller, const sql::CreateIndex& create) {
    const auto all = context.catalog.snapshot();
    const auto visible = catalog::within(all, caller.streams);
    const record::StreamPtr rows = visible->source(create.relation);
    const bool is_plain = !caller.streams.is_limited() && apply::find_plain_view(*all->objects, create.relation);
    if (rows == nullptr && !is_plain)
        return with_reason(Reason::no_such_table,
                           make_error(Errc::not_found, "there is no table or view named ", create.relation),
                           create.relation);
    if (create.name.size() > index_name_bytes_max)
        return make_error(Errc::too_large, "the name of an index has at most ", index_name_bytes_max, " bytes");
    WantedIndex wanted{{create.name, {}, create.relation}, create.obstacle};
    const bool has_rows = rows != nullptr && rows->is_table();
    if (has_rows) {
        wanted.index = {create.name, rows->id, rows->name, {}, create.is_unique};
        TRY(add_index_columns(*rows, create, wanted.index));
    } else {
        wanted.obstacle = concat(create.relation, rows == nullptr ? " is a plain view, which stores no rows"
                                                                  : " is a stream or a table without a PRIMARY KEY");
    }
    if (create.is_unique && !(has_rows && wanted.index.has_key_of(*rows)))
        return make_error(Errc::unsupported, "a UNIQUE index must have all columns of the key of ", create.relation,
                          ", because only the key is kept unique: make its columns the table's PRIMARY KEY, or leave "
                          "UNIQUE out");
    if (wanted.obstacle.empty() && all->format < since::indexes)
        wanted.obstacle = "the cluster still has an older data format. Send it again after the upgrade";
    if (create.name.empty()) wanted.index.name = made_index_name(*all->objects, wanted.index);
    return wanted;
}

std::optional<apply::IndexDefinition> visible_index(const Context& context, const auth::Caller& caller,
                                                    const std::string& name) {
    const auto all = context.catalog.snapshot();
    std::optional<apply::IndexDefinition> index = apply::find_index(*all->objects, name);
    if (index && catalog::within(all, caller.streams)->source(index->relation_name) == nullptr) index.reset();
    return index;
}

Outcome index_notice(const Run& run, std::string text, WarningCode code = WarningCode::outcome) {
    Outcome outcome = changed(run, catalog::Changed{});
    outcome.summary.value().warnings.emplace_back(code, std::move(text));
    return outcome;
}

// Returns the state that the index has on this node in the end.
std::string await_index(const Run& run, const std::string& name, LogIndex created) {
    Clock& clock = run.context.clock;
    const std::int64_t until_us = std::min(run.request.deadline_us(), clock.monotonic_us() + index_patience_us);
    Request request{.text = "SELECT state FROM sys.indexes WHERE name = " + sql::quote_string(name),
                    .stays_here = true};
    request.committed = created;
    for (;; pause_statement()) {
        std::string state = apply::index_ready;  // also if it was dropped meanwhile
        request.arrived_us = clock.monotonic_us();
        EachRow rows([&state](const std::vector<store::Value>& row) { state = row[0].text; });
        if (!read_rows({run.context, run.caller, request, rows}, run.context.own_queries, request.text, rows))
            return apply::index_building;
        if (state != apply::index_building || clock.monotonic_us() >= until_us || run.context.stopping ||
            !run.sink.wanted())
            return state;
    }
}

Result<std::vector<PlanStep>> steps_of_index(const Context& trial, const auth::Caller& caller,
                                             const sql::CreateIndex& create) {
    const WantedIndex wanted = TRY(wanted_index(trial, caller, create));
    const std::string& name = wanted.index.name;
    if (!wanted.obstacle.empty())
        return std::vector<PlanStep>{
            {name, "index", "unchanged", {}, {"it has no effect, because " + wanted.obstacle}}};
    const std::optional<apply::IndexDefinition> stored = visible_index(trial, caller, name);
    if (stored && is_same_index(*stored, wanted.index)) return std::vector<PlanStep>{{name, "index", "unchanged"}};
    const apply::CatalogKind& kind = *apply::find_catalog_kind(apply::index_kind_name);
    std::vector<PlanStep> steps;
    if (stored) {
        TRY(trial.catalog.drop_object(kind, stored->name));
        steps.push_back({name, "index", "drop", "DROP INDEX " + sql::quoted_if_needed(stored->name)});
    }
    TRY(trial.catalog.put_object(kind, name, wanted.index.body()));
    steps.push_back({name, "index", "create", wanted.index.statement()});
    return steps;
}

}  // namespace

Outcome perform(const Run& run, const sql::CreateIndex& create) {
    TRY(check_ready(run.context));
    (void)catch_up_with_leader(run.context);
    const WantedIndex wanted = TRY(wanted_index(run.context, run.caller, create));
    const apply::IndexDefinition& index = wanted.index;
    if (!wanted.obstacle.empty())
        return index_notice(run, "CREATE INDEX has no effect, because " + wanted.obstacle,
                            WarningCode::postgres_difference);
    if (const auto stored = visible_index(run.context, run.caller, index.name);
        stored && (create.is_optional || is_same_index(*stored, index)))
        return index_notice(run, concat("index ", stored->name, " already exists"));
    TRY(check_disk_space(run.context));
    Outcome outcome = changed(run, run.context.catalog.put_object(*apply::find_catalog_kind(apply::index_kind_name),
                                                                  index.name, index.body()));
    if (!outcome.summary && outcome.summary.error().code == Errc::already_exists && create.is_optional)
        return index_notice(run, concat("index ", index.name, " already exists"));
    if (!outcome.summary) return outcome;
    query::QuerySummary& summary = outcome.summary.value();
    if (const std::string state = await_index(run, index.name, summary.applied_index); state != apply::index_ready)
        summary.warnings.emplace_back(
            WarningCode::outcome,
            concat("index ", index.name, " is still ", state, ". Queries use it when sys.indexes shows it as ready"));
    return outcome;
}

Outcome perform(const Run& run, const sql::DropIndex& drop) {
    TRY(check_ready(run.context));
    (void)catch_up_with_leader(run.context);
    const std::optional<apply::IndexDefinition> index = visible_index(run.context, run.caller, drop.name);
    Outcome outcome =
        index ? changed(run,
                        run.context.catalog.drop_object(*apply::find_catalog_kind(apply::index_kind_name), index->name))
              : index_notice(run, "DROP INDEX has no effect, because there is no index named " + drop.name);
    for (const std::string& name : drop.further_names) {
        if (!outcome.summary) break;
        const auto directory = cluster::is_sharded(run.context.shards) ? run.context.shards->directory() : nullptr;
        const auto* const owner = directory != nullptr ? directory->owner(apply::index_kind_name, name) : nullptr;
        Outcome next = owner != nullptr && owner->shard != run.context.shards->own()
                           ? Outcome{change_in_shard(*run.context.shards, owner->shard, run.caller,
                                                     "DROP INDEX " + sql::quoted_name(name))}
                           : perform(run, sql::DropIndex{name});
        if (!next.summary) return next;
        add_all(outcome.summary.value().warnings, next.summary.value().warnings);
        outcome.has_changed = outcome.has_changed || next.has_changed;
    }
    return outcome;
}

std::vector<PipelineObject> take_indexes(std::vector<PipelineObject>& listed) {
    const auto first = std::stable_partition(listed.begin(), listed.end(), [](const PipelineObject& object) {
        return object.as<sql::CreateIndex>() == nullptr;
    });
    std::vector<PipelineObject> indexes(std::make_move_iterator(first), std::make_move_iterator(listed.end()));
    listed.erase(first, listed.end());
    return indexes;
}

void add_index_steps(const Context& trial, const auth::Caller& caller, const std::vector<PipelineObject>& indexes,
                     std::vector<PlanStep>& steps) {
    const auto changes = [](const PlanStep& step) { return !step.statement.empty() && step.action != "refused"; };
    for (const PipelineObject& object : indexes) {
        Result<std::vector<PlanStep>> own = steps_of_index(trial, caller, *object.as<sql::CreateIndex>());
        if (!own) own = std::vector<PlanStep>{{object.name, "index", "refused", {}, {own.error().detail}}};
        for (PlanStep& step : own.value()) {
            const auto place = changes(step) ? std::ranges::find_if_not(steps, changes) : steps.end();
            steps.insert(place, std::move(step));
        }
    }
}

}  // namespace weir::statement
