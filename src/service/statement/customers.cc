#include "statement/customers.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/companions.h"
#include "binder/reads.h"
#include "catalog/health.h"
#include "cluster/shard_calls.h"
#include "definitions/customer_access.h"
#include "sql/customer_clause.h"
#include "statement/detail/run.h"
#include "statement/visible.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

using apply::CustomerAccess;

constexpr std::size_t named_flows_max = 20;  // the most flows that one warning lists, or that get their own warning

// Warns if the relation's key lacks the customer `column`. A key with a UUID is unique anyway, and gets no warning.
void warn_of_shared_key(const record::Stream& stream, const std::string& column, Warnings& warnings) {
    const std::vector<int>& key = stream.is_table() ? stream.primary_key : stream.schema.dedup_key;
    const auto keeps_apart = [&](int part) {
        const record::Column& one = stream.schema.columns[static_cast<std::size_t>(part)];
        return one.name == column || sql::customer_type(one) == sql::CustomerType::uuid;
    };
    if (key.empty() || stream.schema.dedup_if_identical || std::ranges::any_of(key, keeps_apart)) return;
    warnings.emplace_back(
        WarningCode::customers,
        concat("the ", stream.is_table() ? "PRIMARY" : "DEDUP", " KEY of ", stream.name, " lacks ", column,
               ", so its values must be unique across customers. Otherwise one customer's ",
               stream.is_table() ? "row replaces another's" : "event is dropped as a duplicate of another's"));
}

std::optional<CustomerAccess> access_of_name(const apply::Definitions& present, const std::string& name) {
    const record::StreamPtr relation = present.source(name);
    return relation == nullptr ? std::nullopt : CustomerAccess::find(*present.objects, relation->id);
}

// A relation that is open to customers.
struct OpenRelation {
    std::string name;
    std::string customer_column;  // empty: it is common
    // Empty for a flow whose steps were checked, because it can only repeat a mistake of its inputs.
    std::vector<std::string> columns = {};
};
using OpenRelations = std::vector<OpenRelation>;

OpenRelations open_relations_here(const apply::Definitions& present) {
    OpenRelations all;
    const auto add = [&](const record::Stream& relation, const std::string& name, bool is_flow) {
        const std::optional<CustomerAccess> access = CustomerAccess::find(*present.objects, relation.id);
        if (!access || !access->is_open()) return;
        all.push_back({name, access->kind == CustomerAccess::Kind::common ? "" : access->column});
        if (is_flow && !access->allows_mixing) return;
        for (const record::Column& column : relation.schema.columns)
            all.back().columns.push_back(column.name);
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
        if (!row[2].text.empty()) all.back().columns.emplace_back(row[2].text);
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

    bool is_same(const IgnoredColumn& as) const {
        return relation == as.relation && clause == as.clause && column == as.column;
    }
};

std::vector<IgnoredColumn> ignored_columns(const apply::Definitions& present, const OpenRelations& elsewhere) {
    OpenRelations all = open_relations_here(present);
    all.insert(all.end(), elsewhere.begin(), elsewhere.end());
    // A relation with a clause of its own is the better one to name.
    std::ranges::stable_sort(all, {}, [](const OpenRelation& relation) { return relation.columns.empty(); });
    std::map<std::string, std::string> by_column;
    for (const OpenRelation& relation : all)
        by_column.try_emplace(lower_ascii(relation.customer_column), relation.name);
    // The table of the customers is often PER CUSTOMER (id), and the id of any other table means something else.
    by_column.erase("id");
    std::vector<IgnoredColumn> found;
    for (const OpenRelation& relation : all) {
        const std::string& own = relation.customer_column;
        const std::string clause = own.empty() ? "FOR ALL CUSTOMERS" : concat("PER CUSTOMER (", own, ')');
        for (const std::string& column : relation.columns)
            if (const auto other = by_column.find(lower_ascii(column));
                other != by_column.end() && !sql::same_word(column, own))
                found.push_back({relation.name, clause, column, other->second});
    }
    return found;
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
        const std::string other = is_seen(one.other) ? one.other : "another relation";
        warnings.emplace_back(
            WarningCode::customers,
            concat(
                one.relation, " is ", one.clause, ", but it also has the column ", one.column, ", and ", other,
                " is PER CUSTOMER (", one.column, "). If both clauses are meant for the same customers, one of them ",
                "is wrong, and customers can read each other's rows. Correct the one that does not name the customer"));
    }
    return warnings;
}

Warnings new_clause_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                             const apply::Definitions& visible, const sql::StreamScope& scope) {
    if (open_relations_here(after).empty()) return {};
    const OpenRelations elsewhere = open_relations_elsewhere(context, true);
    const std::vector<IgnoredColumn> known = ignored_columns(before, elsewhere);
    std::vector<IgnoredColumn> ignored = ignored_columns(after, elsewhere);
    std::erase_if(ignored, [&known](const IgnoredColumn& one) {
        return std::ranges::any_of(known, [&one](const IgnoredColumn& old) { return old.is_same(one); });
    });
    return ignored_column_warnings(ignored, after, visible, scope);
}

// Returns the relations that the queries read. For each flow of this shard that `looks_into` accepts, it also returns
// those that the flow reads. Dead letters, late rows and changes count as their relation.
std::vector<std::string> relations_behind(const apply::Definitions& present, const std::vector<std::string>& queries,
                                          bool (*looks_into)(const CustomerAccess&)) {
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
        if (flow == nullptr || !looks_into(access_of_name(present, names[i]).value_or(CustomerAccess()))) continue;
        const auto is_source = [&flow](ObjectId id) { return std::ranges::count(flow->sources, id) > 0; };
        for (const auto& stream : present.streams)
            if (is_source(stream.value->id)) add(stream.name);
        for (const auto& view : present.views)
            if (is_source(view.value->id)) add(view.name);
    }
    return names;
}

}  // namespace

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

Warnings customer_warnings(const Context& context, const apply::Definitions& before, const apply::Definitions& after,
                           const apply::Definitions& visible, const sql::StreamScope& scope) {
    if (before.objects == after.objects) return {};
    Warnings warnings = new_clause_warnings(context, before, after, visible, scope);
    for (const auto& stream : visible.streams) {
        const auto now =
            stream.value->is_derived ? std::nullopt : CustomerAccess::find(*after.objects, stream.value->id);
        if (!now || now->kind != CustomerAccess::Kind::per_customer) continue;
        const record::StreamPtr old = before.stream(stream.name);
        if (old == nullptr || old->schema.dedup_key != stream.value->schema.dedup_key ||
            CustomerAccess::find(*before.objects, old->id).value_or(CustomerAccess()).number != now->number)
            warn_of_shared_key(*stream.value, now->column, warnings);
    }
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
    const std::vector<std::string> names =
        relations_behind(*present, queries, [](const CustomerAccess& access) { return !access.allows_mixing; });
    // A backend creates a token for each visitor, and listing the columns of all shards costs more than all the rest.
    const OpenRelations elsewhere = open_relations_elsewhere(context, !are_all_here(*present, names));
    std::vector<IgnoredColumn> ignored = ignored_columns(*present, elsewhere);
    std::erase_if(ignored, [&names](const IgnoredColumn& one) { return !sql::find_named(names, one.relation); });
    return ignored_column_warnings(ignored, *present, *catalog::within(present, scope), scope);
}

Warnings clause_warnings(const Context& context, const sql::StreamScope& scope) {
    const auto present = context.catalog.snapshot();
    return ignored_column_warnings(ignored_columns(*present, open_relations_elsewhere(context, true)), *present,
                                   *catalog::within(present, scope), scope);
}

std::vector<std::string> per_customer_tables(const Context& context, const std::vector<std::string>& queries) {
    const auto present = context.catalog.snapshot();
    std::vector<std::string> names =
        relations_behind(*present, queries, [](const CustomerAccess& access) { return !access.is_open(); });
    const auto elsewhere = are_all_here(*present, names) ? OpenRelations() : open_relations_elsewhere(context, false);
    std::erase_if(names, [&](const std::string& name) {
        if (const OpenRelation* other = sql::find_named(elsewhere, name, &OpenRelation::name))
            return other->customer_column.empty();
        return access_of_name(*present, name).value_or(CustomerAccess()).kind != CustomerAccess::Kind::per_customer;
    });
    return names;
}

void adjust_for_customers(const Context& context, const auth::Caller& caller, const std::string& query,
                          Warnings& warnings) {
    if (caller.streams.has_customers()) {
        // These come from a sample of all customers' events.
        std::erase_if(warnings, [](const Warning& warning) {
            return warning.code == WarningCode::unknown_member || warning.code == WarningCode::hidden_member ||
                   warning.code == WarningCode::unread_member;
        });
        return;
    }
    if (!caller.needs_customer && !caller.has_customer_setting) return;
    const std::vector<std::string> tables = per_customer_tables(context, {query});
    if (tables.empty()) return;
    const char* const why = caller.has_customer_setting
                                ? "weir.customer filters nothing on the PostgreSQL port"
                                : "the request names no customer. A key with --per-customer refuses such a query";
    add_once(warnings, {WarningCode::customers, concat("this query can read the rows of all customers in ",
                                                       join_with(tables, ", "), ", because ", why)});
}

}  // namespace weir::statement
