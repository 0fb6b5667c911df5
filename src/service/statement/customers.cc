#include "statement/customers.h"

#include "base/ascii.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/companions.h"
#include "binder/reads.h"
#include "catalog/health.h"
#include "cluster/shard_calls.h"
#include "definitions/answering_sinks.h"
#include "definitions/customer_rows.h"
#include "definitions/plain_view.h"
#include "sql/customer_clause.h"
#include "statement/detail/run.h"
#include "statement/visible.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using apply::CustomerAccess;

constexpr std::size_t named_flows_max = 20;  // the most flows that one warning lists, or that get their own warning

std::optional<CustomerAccess> access_of_name(const apply::Definitions& present, const std::string& name) {
    const record::StreamPtr relation = present.source(name);
    return relation == nullptr ? std::nullopt : CustomerAccess::find(*present.objects, relation->id);
}

// The record key comes from BY, else from the DEDUP KEY, else from the sender.
std::vector<int> record_key_columns(const record::Schema& schema) {
    std::vector<int> key = schema.partition_by >= 0 ? std::vector{schema.partition_by} : schema.dedup_key;
    for (std::size_t c = 0; key.empty() && c < schema.columns.size(); ++c)
        if (schema.columns[c].source == record::ColumnSource::key) key.push_back(static_cast<int>(c));
    return key;
}

// A relation that is open to customers.
struct OpenRelation {
    std::string name;
    std::string customer_column;  // empty: it is common
    // Empty for a flow whose steps were checked, because it can only repeat a mistake of its inputs.
    std::vector<std::string> columns = {};  // without those that its clause is IGNORING
    bool is_flow = false;
};
using OpenRelations = std::vector<OpenRelation>;

// Leaves out the columns that a clause is IGNORING.
void drop_ignored(const sql::CustomerClause& clause, std::vector<std::string>& columns) {
    std::erase_if(columns,
                  [&clause](const std::string& name) { return sql::find_named(clause.ignored, name) != nullptr; });
}

// `definition` is the stored text of a stream or table.
sql::CustomerClause clause_in(const std::string& definition) {
    const auto create = sql::parse_as<sql::CreateStream>(definition);
    return create ? create.value().customers : sql::CustomerClause();
}

OpenRelations open_relations_here(const apply::Definitions& present) {
    OpenRelations all;
    const auto add = [&](const record::Stream& relation, const std::string& name, bool is_flow) {
        const std::optional<CustomerAccess> access = CustomerAccess::find(*present.objects, relation.id);
        if (!access || !access->is_open()) return;
        all.push_back({name, access->kind == CustomerAccess::Kind::common ? "" : access->column, {}, is_flow});
        if (is_flow && !access->allows_mixing) return;
        for (const record::Column& column : relation.schema.columns)
            all.back().columns.push_back(column.name);
        // A backend creates a token for each visitor, so only a definition that can have the word is parsed.
        if (!is_flow && relation.statement.find(" IGNORING (") != std::string::npos)
            drop_ignored(clause_in(relation.statement), all.back().columns);
    };
    for (const auto& stream : present.streams)
        add(*stream.value, stream.name, stream.value->is_derived);
    for (const auto& flow : present.views)
        if (flow.value->kind == apply::FlowKind::view && flow.value->as_table != nullptr)
            add(*flow.value->as_table, flow.name, true);
    return all;
}

OpenRelations open_relations_elsewhere(const Context& context, bool with_columns) {
    constexpr std::int64_t patience_ms = 2'000;
    OpenRelations all;
    if (!cluster::is_sharded(context.shards)) return all;
    const Request request{
        .text = with_columns ? "SELECT a.name, a.customer_column, c.\"column\" FROM sys.customer_access a "
                               "LEFT JOIN sys.columns c ON c.\"table\" = a.name AND (a.allows_mixing OR a.name NOT IN "
                               "(SELECT name FROM sys.views WHERE name <> stream)) "
                               "WHERE a.access <> 'closed' ORDER BY a.name, c.position"
                             : "SELECT name, customer_column, NULL FROM sys.customer_access WHERE access <> 'closed'",
        .timeout_ms = patience_ms,
        .rows_max = INT32_MAX,
        .arrived_us = context.clock.monotonic_us(),
        .worst_health = std::nullopt};
    const auto present = context.catalog.snapshot();
    EachRow each([&](const std::vector<store::Value>& row) {
        if (row.size() != 3 || present->source(row[0].text) != nullptr) return;
        if (all.empty() || all.back().name != row[0].text)
            all.push_back({std::string(row[0].text), std::string(row[1].text)});
        all.back().is_flow = row[2].text.empty();
        if (!all.back().is_flow) all.back().columns.emplace_back(row[2].text);
    });
    const auth::Caller unlimited;
    (void)read_rows({context, unlimited, request, each}, context.own_queries, request.text, each);
    return all;
}

bool are_all_here(const apply::Definitions& present, const std::vector<std::string>& names) {
    return std::ranges::all_of(names, [&present](const std::string& name) { return present.source(name) != nullptr; });
}

// A column that a relation's clause ignores, although another relation is per customer by a column of that name.
struct IgnoredColumn {
    std::string relation, clause, column;
    std::string other;
    bool is_flow = false;  // either relation

    bool is_same(const IgnoredColumn& as) const {
        return relation == as.relation && clause == as.clause && column == as.column;
    }
};

std::vector<IgnoredColumn> ignored_columns(OpenRelations all, const OpenRelations& elsewhere) {
    all.insert(all.end(), elsewhere.begin(), elsewhere.end());
    // A relation with a clause of its own is the better one to name.
    std::ranges::stable_sort(all, {}, [](const OpenRelation& relation) { return relation.is_flow; });
    std::map<std::string, const OpenRelation*> by_column;
    for (const OpenRelation& relation : all)
        by_column.try_emplace(lower_ascii(relation.customer_column), &relation);
    // The table of the customers is often PER CUSTOMER (id), and the id of any other table means something else.
    by_column.erase("id");
    std::vector<IgnoredColumn> found;
    for (const OpenRelation& relation : all) {
        const std::string& own = relation.customer_column;
        const std::string clause = own.empty() ? "FOR ALL CUSTOMERS" : concat("PER CUSTOMER (", own, ')');
        for (const std::string& column : relation.columns)
            if (const auto other = by_column.find(lower_ascii(column));
                other != by_column.end() && !sql::same_word(column, own))
                found.push_back(
                    {relation.name, clause, column, other->second->name, relation.is_flow || other->second->is_flow});
    }
    return found;
}

std::vector<IgnoredColumn> newly_ignored_columns(OpenRelations before, OpenRelations after,
                                                 const OpenRelations& elsewhere) {
    const std::vector<IgnoredColumn> known = ignored_columns(std::move(before), elsewhere);
    std::vector<IgnoredColumn> ignored = ignored_columns(std::move(after), elsewhere);
    std::erase_if(ignored, [&known](const IgnoredColumn& one) {
        return std::ranges::any_of(known, [&one](const IgnoredColumn& old) { return old.is_same(one); });
    });
    return ignored;
}

std::string ignored_column_text(const IgnoredColumn& one, bool sees_other) {
    return concat(one.relation, " is ", one.clause, ", but it also has the column ", one.column, ", and ",
                  sees_other ? one.other : "another relation", " is PER CUSTOMER (", one.column,
                  "). If both clauses are meant for the same customers, one of them is wrong, and customers can read "
                  "each other's rows. Correct the one that does not name the customer");
}

// Returns the stream or table as the statement would leave it. Nothing: it defines no such relation, or it will fail.
std::optional<sql::CreateStream> stream_after(const apply::Definitions& present, const sql::Statement& statement) {
    if (const auto* create = std::get_if<sql::CreateStream>(&statement)) {
        const record::StreamPtr old = present.source(create->name);
        if (create->query || (old != nullptr && !create->or_replace)) return std::nullopt;
        sql::CreateStream next = *create;
        if (old != nullptr && !next.customers.is_said()) next.customers = clause_in(old->statement);
        return next;
    }
    const auto* alter = std::get_if<sql::AlterStream>(&statement);
    const record::StreamPtr old = alter != nullptr ? present.stream(present.declared_name(alter->name)) : nullptr;
    if (old == nullptr || old->is_derived || !alter->new_name.empty()) return std::nullopt;
    if (!alter->customers && !sql::may_have_customer_clause(old->statement)) return std::nullopt;
    const auto stored = sql::parse_as<sql::CreateStream>(old->statement);
    Result<sql::CreateStream> next = stored ? sql::altered(stored.value(), *alter) : stored.error();
    return next ? std::optional(std::move(next).value()) : std::nullopt;
}

// Names only relations that the scope has. `visible` is what it has of `present`.
Warnings ignored_column_warnings(const std::vector<IgnoredColumn>& ignored, const apply::Definitions& present,
                                 const apply::Definitions& visible, const sql::StreamScope& scope) {
    const auto is_seen = [&](const std::string& name) {
        return present.source(name) != nullptr ? visible.source(name) != nullptr : scope.has(name);
    };
    Warnings warnings;
    for (const IgnoredColumn& one : ignored) {
        if (!is_seen(one.relation) || warnings.size() == named_flows_max) continue;
        warnings.emplace_back(WarningCode::customers, ignored_column_text(one, is_seen(one.other)));
    }
    return warnings;
}

Warnings new_clause_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                             const apply::Definitions& visible, const sql::StreamScope& scope) {
    OpenRelations now = open_relations_here(after);
    if (now.empty()) return {};
    const std::vector<IgnoredColumn> ignored =
        newly_ignored_columns(open_relations_here(before), std::move(now), open_relations_elsewhere(context, true));
    return ignored_column_warnings(ignored, after, visible, scope);
}

// Returns the relations that the queries read, and the inputs of those flows of this shard that have no ALLOW MIXING.
// Dead letters, late rows and changes count as their relation.
std::vector<std::string> relations_behind(const apply::Definitions& present, const std::vector<std::string>& queries) {
    std::vector<std::string> names;
    const auto add = [&](std::string_view name) {
        if (sql::find_named(names, name) == nullptr) names.push_back(present.declared_name(name));
    };
    for (const std::string& query : queries) {
        for (const std::string& table : tables_behind(query, *present.objects)) {
            std::string_view name = table;
            if (present.source(name) == nullptr) name = catalog::relation_of_table(name);
            if (present.source(name) == nullptr) name.remove_suffix(sql::companion_suffix(name).size());
            if (!lower_ascii(name).starts_with("sys.")) add(name);
        }
    }
    for (std::size_t i = 0; i < names.size(); ++i) {
        const apply::ViewPtr flow = present.flow(names[i]);
        if (flow == nullptr || access_of_name(present, names[i]).value_or(CustomerAccess()).allows_mixing) continue;
        const auto is_source = [&flow](ObjectId id) { return std::ranges::count(flow->sources, id) > 0; };
        for (const auto& stream : present.streams)
            if (is_source(stream.value->id)) add(stream.name);
        for (const auto& view : present.views)
            if (is_source(view.value->id)) add(view.name);
    }
    return names;
}

// What a statement changes about the inputs of relations.
struct LineageChange {
    std::set<ObjectId> dropped = {};
    std::string dropped_sink = {};
    ObjectId replaced = {};                // a flow that gets another SELECT
    std::vector<std::string> inputs = {};  // of that SELECT
    bool keeps_rows = false;               // the replaced flow does
};

LineageChange lineage_change_of_drop(const apply::Definitions& present, ObjectId relation) {
    LineageChange change{.dropped = {relation}};
    const auto is_dropped = [&change](ObjectId id) { return change.dropped.contains(id); };
    for (const apply::ViewPtr& flow : present.flows_in_order())
        if (std::ranges::any_of(flow->sources, is_dropped)) change.dropped.insert(flow->id);
    return change;
}

// Returns null for a statement that replaces no flow, or that protects or opens it by a clause of its own.
record::StreamPtr flow_left_to_inputs(const apply::Definitions& visible, const auto& create) {
    const bool decides = create.customers.kind == sql::CustomerClause::Kind::per_customer;
    const record::StreamPtr old = visible.source(create.name);
    const bool is_flow = old != nullptr && (old->is_derived || old->view);
    return create.or_replace && is_flow && !decides && !create.customers.allows_mixing ? old : nullptr;
}

// Nothing: the statement takes no input away, or is about a name that the caller does not see.
std::optional<LineageChange> lineage_change_of(const apply::Definitions& present, const apply::Definitions& visible,
                                               const sql::Statement& statement) {
    if (const auto* drop = std::get_if<sql::DropObject>(&statement)) {
        const record::StreamPtr old = visible.source(drop->name);
        if (old == nullptr || drop->is_view != old->view.has_value()) return std::nullopt;
        return lineage_change_of_drop(present, old->id);
    }
    if (const auto* create = std::get_if<sql::CreateView>(&statement)) {
        const record::StreamPtr old = flow_left_to_inputs(visible, *create);
        if (old == nullptr) return std::nullopt;
        LineageChange change{.replaced = old->id, .keeps_rows = create->keeps_history};
        change.inputs = relations_behind(present, {create->query.sql});
        change.inputs.push_back(create->stream);
        return change;
    }
    const auto* create = std::get_if<sql::CreateStream>(&statement);
    const record::StreamPtr old = create != nullptr ? flow_left_to_inputs(visible, *create) : nullptr;
    if (old == nullptr || !create->query) return std::nullopt;
    LineageChange change{.replaced = old->id, .keeps_rows = true};
    for (const sql::FlowQuery* select : create->query->selects()) {
        change.inputs.push_back(select->stream);
        for (const sql::Join& join : select->joins)
            if (join.kind != sql::Join::Kind::each) change.inputs.push_back(join.name);
    }
    return change;
}

std::map<ObjectId, std::vector<ObjectId>> inputs_after(const apply::Definitions& present, const LineageChange& change) {
    std::map<ObjectId, std::vector<ObjectId>> inputs;
    for (const auto& flow : present.views)
        if (flow.value->id != change.replaced) inputs[flow.value->id] = flow.value->sources;
    for (const std::string& name : change.inputs)
        if (const record::StreamPtr input = present.source(name)) inputs[change.replaced].push_back(input->id);
    for (const apply::AnsweringSink& sink : apply::answering_sinks(*present.objects))
        if (sink.name != change.dropped_sink) inputs[sink.answers].push_back(sink.input);
    for (const ObjectId id : change.dropped)
        inputs.erase(id);
    return inputs;
}

// Returns a relation that keeps customers' rows, and that every reader could read after the change. Null: none.
record::StreamPtr exposed_by(const apply::Definitions& present, const LineageChange& change) {
    std::map<ObjectId, record::StreamPtr> relations;
    for (const auto& stream : present.streams)
        relations[stream.value->id] = stream.value;
    for (const auto& flow : present.views)
        if (flow.value->as_table != nullptr) relations.try_emplace(flow.value->id, flow.value->as_table);
    std::erase_if(relations, [&change](const auto& item) { return change.dropped.contains(item.first); });
    std::map<ObjectId, CustomerAccess> stated;  // without the access that a flow has only from its inputs
    for (const auto& [id, relation] : relations) {
        const std::optional<CustomerAccess> access = CustomerAccess::find(*present.objects, id);
        if (!access || id == change.replaced) continue;
        const apply::ViewPtr view = relation->view ? present.flow(relation->name) : nullptr;
        const std::string& text = view != nullptr ? view->statement : relation->statement;
        if (!sql::may_have_customer_clause(text)) continue;
        const Result<sql::CreateView> stored = view != nullptr ? sql::stored_view(text) : sql::CreateView();
        if (view != nullptr ? stored && stored.value().customers.is_said() : clause_in(text).is_said())
            stated[id] = *access;
    }
    std::map<ObjectId, std::vector<ObjectId>> inputs = inputs_after(present, change);
    const apply::AccessLineage after{[&stated](ObjectId id) -> Result<CustomerAccess> { return stated[id]; },
                                     [&inputs](ObjectId id) -> Result<std::vector<ObjectId>> { return inputs[id]; }};
    for (const auto& [id, relation] : relations)
        if ((id != change.replaced || change.keeps_rows) &&
            !apply::has_customer_rows(after, id, apply::Shown::rows).value() &&
            apply::has_customer_rows(present, relation->name, apply::Shown::rows))
            return relation;
    return nullptr;
}

Error exposed_rows_error(const record::Stream& relation, bool is_replaced) {
    const bool is_flow = relation.is_derived || relation.view;
    const char* const noun = relation.view ? "MATERIALIZED VIEW " : relation.is_table() ? "TABLE " : "STREAM ";
    const std::string alter = concat("ALTER ", noun, sql::quoted_if_needed(relation.name));
    const std::string cure =
        is_replaced ? "write PER CUSTOMER (column) ALLOW MIXING after its name"
        : is_flow   ? concat("first run ", alter, " SET PER CUSTOMER (column) ALLOW MIXING")
                    : concat("first run ", alter, " ADD COLUMN with the customer, such as org INTEGER FROM ",
                             "'$.input.org', and then ", alter, " SET PER CUSTOMER (org)");
    return make_error(Errc::conflict, "after this statement, every reader could read the customers' rows that ",
                      relation.name, " keeps, because only its inputs protect them. Drop ", relation.name, ", or ",
                      cure, ". If those rows are not private, use FOR ALL CUSTOMERS as that clause");
}

Status check_swapped_customers(const apply::Definitions& present, const record::Stream& old,
                               const record::Stream& next) {
    if (old.is_derived || next.is_derived || CustomerAccess::find(*present.objects, next.id) ||
        !apply::has_customer_rows(present, old.name, apply::Shown::rows))
        return {};
    return make_error(Errc::conflict, old.name, " has customers' rows, and ", next.name,
                      " has no PER CUSTOMER, so every reader could read the next events of ", old.name,
                      ". First run ALTER STREAM ", sql::quoted_if_needed(next.name),
                      " SET PER CUSTOMER (column). To end that protection instead, run ALTER STREAM ",
                      sql::quoted_if_needed(old.name), " SET PER CUSTOMER NONE");
}

}  // namespace

Status check_rows_stay_protected(const std::shared_ptr<const apply::Definitions>& present,
                                 const sql::StreamScope& scope, const sql::Statement& statement) {
    const auto* alter = std::get_if<sql::AlterStream>(&statement);
    const auto* sink = std::get_if<sql::ChangeConnector>(&statement);
    const bool swaps = alter != nullptr && alter->is_swap;
    const bool drops_sink =
        sink != nullptr && sink->verb == sql::ChangeConnector::Verb::drop && !sink->is_source && !scope.is_limited();
    if (!swaps && !drops_sink && !std::holds_alternative<sql::DropObject>(statement) &&
        !std::holds_alternative<sql::CreateStream>(statement) && !std::holds_alternative<sql::CreateView>(statement))
        return {};
    if (!apply::has_any_customer_rows(*present->objects)) return {};
    const auto visible = catalog::within(present, scope);
    if (swaps) {
        const record::StreamPtr first = visible->stream(visible->declared_name(alter->name));
        const record::StreamPtr second = visible->stream(visible->declared_name(alter->new_name));
        if (first == nullptr || second == nullptr || first == second) return {};
        TRY(check_swapped_customers(*present, *first, *second));
        return check_swapped_customers(*present, *second, *first);
    }
    const std::optional<LineageChange> change =
        drops_sink ? LineageChange{.dropped_sink = sink->name} : lineage_change_of(*present, *visible, statement);
    const record::StreamPtr exposed = change ? exposed_by(*present, *change) : nullptr;
    if (exposed == nullptr) return {};
    if (visible->source(exposed->name) != nullptr) return exposed_rows_error(*exposed, exposed->id == change->replaced);
    return Error{Errc::conflict,
                 "after this statement, every reader could read the customers' rows in a relation that this key does "
                 "not see. Ask an admin whose key is not limited"};
}

bool only_sends_events(const sql::Statement& statement) {
    const auto* insert = std::get_if<sql::Insert>(&statement);
    if (insert == nullptr || insert->on_conflict || !insert->returning.empty()) return false;
    if (!sql::same_word(sql::first_word(insert->query), "VALUES")) return false;
    if (std::ranges::any_of(sql::names_in(insert->query),
                            [](const sql::Token& word) { return word.is_word("select"); }))
        return false;
    // `x IN relation` needs no SELECT.
    const Result<sql::Reads> reads = sql::query_reads(insert->query, [](std::string_view) { return nullptr; });
    return reads && reads.value().tables.empty();
}

Status check_replaces_own_rows(const apply::Definitions& present, const auth::Caller& caller, std::string_view target) {
    if (!caller.is_per_customer) return {};
    const record::StreamPtr stream = present.stream(present.declared_name(target));
    if (stream == nullptr || stream->is_derived || !(stream->is_table() || stream->schema.needs_keys())) return {};
    const std::optional<CustomerAccess> access = CustomerAccess::find(*present.objects, stream->id);
    if (!access || access->kind != CustomerAccess::Kind::per_customer) return {};
    const std::vector<int> key = stream->is_table() ? stream->primary_key : record_key_columns(stream->schema);
    if (std::ranges::count(key, stream->schema.numbered(access->number)) > 0) return {};
    return make_error(Errc::forbidden, "this key (", caller.name, ") is per customer, and ",
                      stream->is_table() ? "the PRIMARY KEY of " : "the compaction key of ", stream->name, " lacks ",
                      access->column, ", so this write could replace another customer's row. ",
                      stream->is_table() ? "Add new rows with a plain INSERT. To replace rows" : "To send events",
                      ", create it with ", access->column,
                      " in its key, or check the row's owner yourself and use a key that is not per customer");
}

bool uses_allow_mixing(const apply::Definitions& present, const sql::Statement& statement) {
    if (const auto* create = std::get_if<sql::CreateStream>(&statement)) return create->customers.allows_mixing;
    if (const auto* create = std::get_if<sql::CreateView>(&statement)) return create->customers.allows_mixing;
    if (const auto* alter = std::get_if<sql::AlterStream>(&statement))
        return alter->customers && alter->customers->allows_mixing;
    const auto* alter = std::get_if<sql::AlterView>(&statement);
    if (alter == nullptr) return false;
    if (alter->customers) return alter->customers->allows_mixing;
    return !alter->added.empty() && access_of_name(present, alter->name).value_or(CustomerAccess()).allows_mixing;
}

Status check_ignored_columns(const Context& context, const sql::StreamScope& scope, const sql::Statement& statement) {
    const auto present = context.catalog.snapshot();
    const std::optional<sql::CreateStream> next = stream_after(*present, statement);
    if (!next || !next->customers.opens()) return {};
    const std::string name = present->declared_name(next->name);
    OpenRelation changed{name, {}};
    for (const record::Column& column : next->schema.columns) {
        if (sql::same_word(column.name, next->customers.column)) changed.customer_column = column.name;
        changed.columns.push_back(column.name);
    }
    if (changed.customer_column.empty() != next->customers.column.empty()) return {};  // the catalog refuses that
    drop_ignored(next->customers, changed.columns);
    const OpenRelations before = open_relations_here(*present);
    OpenRelations after = before;
    std::erase_if(after, [&name](const OpenRelation& one) { return one.name == name; });
    after.push_back(std::move(changed));
    const auto visible = catalog::within(present, scope);
    // The other cases get a warning. A flow has no IGNORING, and that of another shard's relation is not known here.
    for (const IgnoredColumn& one : newly_ignored_columns(before, after, open_relations_elsewhere(context, true))) {
        const record::StreamPtr earlier = one.relation == name ? nullptr : visible->stream(one.relation);
        if (one.is_flow || (one.relation != name && earlier == nullptr)) continue;
        sql::CustomerClause consent = earlier != nullptr ? clause_in(earlier->statement) : next->customers;
        consent.ignored.push_back(one.column);
        const std::string cure =
            earlier == nullptr ? "write" + sql::customer_text(consent)
                               : concat("first run ALTER ", earlier->is_table() ? "TABLE " : "STREAM ",
                                        sql::quoted_if_needed(earlier->name), ' ', sql::set_customers_text(consent));
        return make_error(Errc::invalid_argument, "after this statement, ",
                          ignored_column_text(one, scope.has(one.other)), ". If both are right, ", cure);
    }
    return {};
}

Warnings customer_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible, const sql::StreamScope& scope) {
    if (before.objects == after.objects) return {};
    Warnings warnings = new_clause_warnings(context, before, after, visible, scope);
    std::vector<std::string> opened, closed;
    std::size_t reasons = 0;
    for (const auto& flow : visible.views) {
        if (const record::StreamPtr stream = after.stream(flow.name); stream != nullptr && !stream->is_derived)
            continue;
        std::optional<CustomerAccess> was = CustomerAccess::find(*before.objects, flow.value->id);
        const bool is_new = !was && before.source(flow.name) == nullptr;
        if (!was) was = access_of_name(before, flow.name);
        const CustomerAccess old = was.value_or(CustomerAccess()),
                             now = access_of_name(after, flow.name).value_or(CustomerAccess());
        if (now.is_open()) {
            if (!old.is_open() && !is_new) opened.push_back(flow.name);
        } else if (!now.why.empty() && now.why != old.why && ++reasons <= named_flows_max) {
            warnings.emplace_back(WarningCode::customers, concat(flow.name, " is closed to customers: ", now.why));
        } else if (old.is_open() || (!now.why.empty() && now.why != old.why)) {
            closed.push_back(flow.name);
        }
    }
    const auto list = [&warnings](const char* what, std::vector<std::string> names) {
        if (names.empty()) return;
        const bool is_cut = names.size() > named_flows_max;
        names.resize(std::min(names.size(), named_flows_max));
        warnings.emplace_back(
            WarningCode::customers,
            concat(what, join_with(names, ", "), is_cut ? " and others, which sys.customer_access lists" : ""));
    };
    list("customers can now read ", std::move(opened));
    list("customers cannot read ", std::move(closed));
    return warnings;
}

Warnings clause_warnings(const Context& context, const sql::StreamScope& scope,
                         const std::vector<std::string>& queries) {
    const auto present = context.catalog.snapshot();
    const std::vector<std::string> names = relations_behind(*present, queries);
    // A backend creates a token for each visitor, and listing the columns of all shards costs more than all the rest.
    const OpenRelations elsewhere = open_relations_elsewhere(context, !are_all_here(*present, names));
    std::vector<IgnoredColumn> ignored = ignored_columns(open_relations_here(*present), elsewhere);
    std::erase_if(ignored, [&names](const IgnoredColumn& one) { return !sql::find_named(names, one.relation); });
    return ignored_column_warnings(ignored, *present, *catalog::within(present, scope), scope);
}

Warnings clause_warnings(const Context& context, const sql::StreamScope& scope) {
    const auto present = context.catalog.snapshot();
    return ignored_column_warnings(
        ignored_columns(open_relations_here(*present), open_relations_elsewhere(context, true)), *present,
        *catalog::within(present, scope), scope);
}

Result<std::vector<std::string>> tables_with_customer_rows(const Context& context,
                                                           const std::vector<std::string>& queries) {
    const auto present = context.catalog.snapshot();
    std::vector<std::string> tables, found;
    if (!cluster::is_sharded(context.shards) && !apply::has_any_customer_rows(*present->objects)) return found;
    for (const std::string& query : queries)
        for (const std::string& table : tables_behind(query, *present->objects))
            if (!lower_ascii(table).starts_with("sys.") && !apply::find_plain_view(*present->objects, table) &&
                sql::find_named(tables, table) == nullptr)
                tables.push_back(present->declared_name(table));
    for (std::string& table : tables) {
        if (present->source(table) != nullptr) {
            if (apply::has_customer_rows(*present, table, apply::Shown::rows)) found.push_back(std::move(table));
            continue;
        }
        // A worker knows the tables that come with a relation, and each shard decides about its own.
        const Request request{.text = concat("SELECT 1 FROM ", sql::quoted_name(table), " LIMIT 0"),
                              .arrived_us = context.clock.monotonic_us(),
                              .worst_health = std::nullopt};
        const auth::Caller stranger{.peer = {}, .name = {}, .streams = sql::StreamScope().for_no_customer()};
        EachRow none;
        const auto read = read_rows({context, stranger, request, none}, context.own_queries, request.text, none);
        if (read) continue;
        const Errc code = read.error().code;
        if (read.error().reason == Reason::needs_customer)
            found.push_back(std::move(table));
        else if (code != Errc::not_found && code != Errc::invalid_argument && code != Errc::building)
            return read.error();
    }
    return found;
}

void adjust_for_customers(const auth::Caller& caller, Warnings& warnings) {
    if (!caller.streams.has_customers()) return;
    // These come from a sample of all customers' events.
    std::erase_if(warnings, [](const Warning& warning) {
        return warning.code == WarningCode::unknown_member || warning.code == WarningCode::hidden_member ||
               warning.code == WarningCode::unread_member;
    });
}

}  // namespace weir::statement
