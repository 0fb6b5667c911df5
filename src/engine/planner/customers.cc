#include "planner/customers.h"

#include "base/crc32c.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "planner/customer_steps.h"
#include "planner/flow_plan.h"
#include "planner/replace_view.h"
#include "sql/column_paths.h"
#include "sql/customer_clause.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::apply {
namespace {

using AccessKind = CustomerAccess::Kind;
using ClauseKind = sql::CustomerClause::Kind;

constexpr std::size_t closing_reason_bytes_max = 2'000;

CustomerAccess closed_because(std::string_view why) {
    return {.why = std::string(cut_utf8(why, closing_reason_bytes_max))};
}

CustomerAccess access_by_column(const record::Schema& schema, const std::string& name) {
    const int index = schema.column(name);
    if (index < 0) return closed_because("it has no column " + name);
    const record::Column& column = schema.columns[static_cast<std::size_t>(index)];
    if (!sql::customer_type(column))
        return closed_because(concat("column ", column.name, " is ", column.declared_type(),
                                     ", and must be TEXT, INTEGER, UUID or a DECIMAL with the scale 0"));
    if (sql::is_masked(schema.masks, column)) return closed_because(concat("column ", column.name, " has a MASK"));
    return {.kind = AccessKind::per_customer, .column = column.name, .number = column.number};
}

// Returns the access that a clause states, without checking any steps.
CustomerAccess stated_access(const sql::CustomerClause& clause, const record::Schema& schema) {
    CustomerAccess access;
    switch (clause.kind) {
        case ClauseKind::unsaid:
            break;
        case ClauseKind::none:
            return closed_because("it has PER CUSTOMER NONE");
        case ClauseKind::suspended:
            return closed_because(concat("a migration has changed or replaced its column ", clause.column,
                                         ". Use SET PER CUSTOMER with the column that now names the customer"));
        case ClauseKind::per_customer:
            access = access_by_column(schema, clause.column);
            break;
        case ClauseKind::common:
            access.kind = AccessKind::common;
            break;
    }
    access.allows_mixing = access.is_open() && clause.allows_mixing;
    return access;
}

// The decision before the change, if there was one.
struct EarlierAccess {
    CustomerAccess access = {};
    // `access` belongs to the view that this view has replaced, whose columns have other numbers.
    bool is_of_replaced = false;

    bool is_column(const std::string& name, std::uint32_t number) const {
        return is_of_replaced ? sql::same_word(name, access.column) : number == access.number;
    }
    bool continues_in(const CustomerAccess& next) const {
        return next.kind == access.kind &&
               (next.kind != AccessKind::per_customer || is_column(next.column, next.number));
    }
};

CustomerAccess access_by_steps(const auto& flow, const record::Schema& schema, const EarlierAccess& earlier,
                               const sql::FindStream& find, const FindAccess& inputs) {
    const sql::CustomerClause& clause = flow.customers;
    if (clause.allows_mixing || (clause.is_said() && !clause.opens())) return stated_access(clause, schema);
    const CustomerSteps steps = check_customer_steps(flow, find, inputs);
    if (!steps.fault.empty()) return closed_because(steps.fault);
    if (clause.kind == ClauseKind::common && !steps.columns.empty())
        return closed_because("it reads the rows of single customers");
    if (clause.kind == ClauseKind::per_customer && sql::find_named(steps.columns, clause.column) == nullptr)
        return closed_because(steps.columns.empty()
                                  ? "all that it reads is FOR ALL CUSTOMERS"
                                  : concat("its customer is in ", steps.columns[0], ", not in ", clause.column));
    if (clause.is_said()) return stated_access(clause, schema);
    if (steps.columns.empty()) return {.kind = AccessKind::common};
    for (const std::string& name : steps.columns)
        if (CustomerAccess same = access_by_column(schema, name); earlier.continues_in(same)) return same;
    return access_by_column(schema, steps.columns[0]);
}

// Rows from an earlier definition are known to be safe only if the flow was already open in the same way before this
// change.
CustomerAccess with_older_rows(CustomerAccess access, const EarlierAccess& earlier, bool has_other_inputs,
                               bool is_view) {
    const bool is_known = earlier.continues_in(access) && !earlier.access.allows_mixing && !has_other_inputs;
    if (access.is_open() && !access.allows_mixing && !is_known)
        access = closed_because(
            concat("it may have rows from an earlier definition of it or of an input, which could mix customers. ",
                   is_view ? "Use ALTER MATERIALIZED VIEW ... REBUILD" : "Drop it and create it again",
                   ", which loses the results of events that are no longer stored"));
    access.has_older_rows = true;
    return access;
}

// A view over rows follows every change of its inputs. A rollup goes on counting rows that are gone.
bool keeps_results(const sql::CreateView& view, const record::Stream& as_table) {
    return !view.is_row_view || (as_table.view && as_table.view->bucket_part >= 0);
}

class AccessDecider {
  public:
    AccessDecider(const Definitions& present, const ObjectMap& objects,
                  const std::function<bool(ObjectId)>& was_replaced)
        : present_(present), objects_(objects), was_replaced_(was_replaced) {}

    std::map<ObjectName, CustomerAccess> run() {
        for (const auto& stream : present_.streams)
            if (!stream.value->is_derived && sql::may_have_customer_clause(stream.value->statement))
                decide_source(*stream.value);
        const auto says_it = [](const auto& flow) { return sql::may_have_customer_clause(flow.value->statement); };
        if (decided_.empty() && std::none_of(present_.views.begin(), present_.views.end(), says_it)) return {};
        for (const ViewPtr& flow : present_.flows_in_order()) {
            const record::StreamPtr relation = present_.source(flow->name);
            if (relation != nullptr && (relation->is_derived || relation->view)) decide_flow(*flow, *relation);
        }
        return std::move(decided_);
    }

  private:
    // What a relation passes on to its readers.
    struct Lineage {
        bool is_redefined = false;      // this change alters who owns its rows, or an input's rows
        bool is_just_replaced = false;  // this change replaces the relation or an input
        ObjectId youngest = {};         // the highest id among its direct and indirect inputs
    };

    CustomerAccess access_of(ObjectId id) const {
        const auto found = decided_.find(CustomerAccess::name_of(id));
        return found == decided_.end() ? CustomerAccess() : found->second;
    }

    EarlierAccess earlier_of(ObjectId id, const std::string& name) const {
        if (auto own = CustomerAccess::find(objects_, id)) return {std::move(*own)};
        if (present_.stream(name) != nullptr) return {};
        for (const auto& named : objects_of(objects_, *find_catalog_kind(customer_access_kind_name)))
            if (CustomerAccess other = CustomerAccess::of(named.second->body); sql::same_word(other.relation, name))
                return {std::move(other), true};
        return {};
    }

    void keep(ObjectId id, const std::string& name, CustomerAccess access, const EarlierAccess& earlier) {
        access.relation = name;
        const bool ends_mixing = earlier.access.allows_mixing && !access.allows_mixing;
        if (ends_mixing || !earlier.continues_in(access)) lineages_[id].is_redefined = true;
        if (earlier.is_of_replaced) lineages_[id].is_just_replaced = true;
        decided_[CustomerAccess::name_of(id)] = std::move(access);
    }

    void decide_source(const record::Stream& stream) {
        const EarlierAccess earlier = earlier_of(stream.id, stream.name);
        const std::uint32_t checksum = crc32c(0, stream.statement);
        if (earlier.access.checksum == checksum) return keep(stream.id, stream.name, earlier.access, earlier);
        const auto create = sql::parse_as<sql::CreateStream>(stream.statement);
        if (!create || !create.value().customers.is_said()) return;
        CustomerAccess access = stated_access(create.value().customers, stream.schema);
        if (create.value().customers.kind == ClauseKind::suspended && present_.format >= since::suspended_copies)
            access.why = "it is a copy from an undo, or " + access.why;
        access.defies_clause = !access.is_open();
        access.basis = access.checksum = checksum;
        keep(stream.id, stream.name, std::move(access), earlier);
    }

    void decide_flow(const ViewDefinition& flow, const record::Stream& relation) {
        const std::string& text = relation.view ? flow.statement : relation.statement;
        Lineage inputs;
        std::string basis;
        bool is_concerned = sql::may_have_customer_clause(text);
        for (const ObjectId source : flow.sources) {
            if (source == flow.id) continue;
            const CustomerAccess input = access_of(source);
            const Lineage& lineage = lineages_[source];
            is_concerned = is_concerned || decided_.contains(CustomerAccess::name_of(source));
            inputs.is_redefined = inputs.is_redefined || lineage.is_redefined;
            inputs.is_just_replaced = inputs.is_just_replaced || lineage.is_just_replaced;
            inputs.youngest = std::max({inputs.youngest, lineage.youngest, source});
            append_all(basis, source.packed(), ' ', input.basis, ' ', static_cast<int>(input.kind), ' ');
        }
        lineages_[flow.id] = inputs;
        if (!is_concerned) return;
        const EarlierAccess earlier = earlier_of(flow.id, flow.name);
        const bool is_replaced = flow.kind == FlowKind::stream && was_replaced_(flow.id);
        const std::uint32_t checksum = crc32c(0, text);
        append_all(basis, checksum, ' ', flow.id.packed(), ' ', flow.kept_before_ms, is_replaced ? " replaced" : "");
        if (earlier.access.basis == crc32c(0, basis) && earlier.access.checksum == checksum)
            return keep(flow.id, flow.name, earlier.access, earlier);
        // An input has a higher id than its reader only if the input has replaced an earlier one. But a reader that was
        // created while the replacement was being built has the higher id. That case is noticed when the replacement
        // takes over, and is remembered in has_older_rows.
        const bool has_replaced_input = inputs.youngest > flow.id || inputs.is_just_replaced ||
                                        (earlier.access.has_older_rows && !earlier.is_of_replaced);
        const sql::FindStream find = [this](std::string_view name) { return present_.source(name); };
        const FindAccess find_access = [this](const record::Stream& input) { return access_of(input.id); };
        CustomerAccess access = closed_because("its definition cannot be read");
        bool has_older_rows = false, asks_to_open = false;
        if (!relation.view) {
            const auto create = sql::parse_as<sql::CreateStream>(text);
            if (create) access = access_by_steps(create.value(), relation.schema, earlier, find, find_access);
            asks_to_open = create && create.value().customers.opens();
            has_older_rows = is_replaced || has_replaced_input;
        } else if (const Result<sql::CreateView> view = sql::stored_view(text)) {
            access = access_by_steps(view.value(), relation.schema, earlier, find, find_access);
            asks_to_open = view.value().customers.opens();
            // A stopped view keeps the rows that it had. Replicas stop a failing build at different entries, but that
            // leaves no rows, so it must not count.
            const bool is_frozen = flow.state.is_stopped() && !flow.state.has_no_rows;
            has_older_rows = flow.kept_before_ms != INT64_MIN ||
                             (view.value().revision > 0 && !view.value().is_row_view &&
                              (groups_by_buckets(present_, view.value()) || reads_view(flow))) ||
                             (has_replaced_input && (is_frozen || keeps_results(view.value(), relation)));
        }
        if (has_older_rows)
            access = with_older_rows(std::move(access), earlier, inputs.is_redefined, relation.view.has_value());
        access.defies_clause = asks_to_open && !access.is_open();
        access.checksum = checksum;
        access.basis = crc32c(0, basis);
        keep(flow.id, flow.name, std::move(access), earlier);
    }

    // ALTER gives a view a new id and keeps its rows, so its age no longer shows whether a joined view was replaced.
    bool reads_view(const ViewDefinition& flow) const {
        return std::any_of(present_.views.begin(), present_.views.end(), [&flow](const auto& other) {
            return other.value->kind == FlowKind::view && std::ranges::count(flow.sources, other.value->id) > 0;
        });
    }

    const Definitions& present_;
    const ObjectMap& objects_;
    const std::function<bool(ObjectId)>& was_replaced_;
    std::map<ObjectName, CustomerAccess> decided_;
    std::map<ObjectId, Lineage> lineages_;
};

EarlierAccess present_access(const Definitions& present, const std::string& name) {
    const record::StreamPtr relation = present.source(name);
    if (relation == nullptr) return {};
    return {CustomerAccess::find(*present.objects, relation->id).value_or(CustomerAccess()),
            relation->view.has_value()};
}

Status check_clause_holds(const std::string& name, const sql::CustomerClause& clause, const CustomerAccess& access) {
    if (access.is_open() || !clause.opens()) return {};
    return make_error(Errc::invalid_argument, name, " cannot be", sql::customer_text({clause.kind, clause.column}),
                      ": ", access.why);
}

Status check_consent(const Definitions& present, const std::string& name, const sql::CustomerClause& clause,
                     bool is_flow) {
    if (!clause.has_consent()) return {};
    const char* const words = clause.has_unique_key ? "KEY UNIQUE ACROSS CUSTOMERS" : "IGNORING";
    if (is_flow)
        return make_error(Errc::invalid_argument, name, " has a SELECT, so it needs no ", words, ": leave it out");
    return require_format(present.format, since::customer_consents, words);
}

// `replaces`: the statement has another SELECT for a flow that exists.
Status check_flow(const Definitions& present, const auto& next, const record::Schema& schema, bool replaces,
                  bool keeps_rows, std::string_view kind) {
    const EarlierAccess earlier = present_access(present, next.name);
    const FindAccess inputs = [&present](const record::Stream& input) {
        return CustomerAccess::find(*present.objects, input.id).value_or(CustomerAccess());
    };
    CustomerAccess access = access_by_steps(
        next, schema, earlier, [&present](std::string_view name) { return present.source(name); }, inputs);
    if (keeps_rows) access = with_older_rows(std::move(access), earlier, false, kind == "MATERIALIZED VIEW");
    TRY(check_clause_holds(next.name, next.customers, access));
    if (!replaces || !earlier.access.is_open() || next.customers.is_said() || earlier.continues_in(access)) return {};
    return make_error(Errc::conflict, "customers can read ", next.name, ", and with this definition ",
                      access.is_open() ? "its rows would belong to them in another way" : access.why,
                      ". If that is intended, first use ALTER ", kind, ' ', sql::quoted_if_needed(next.name),
                      " SET PER CUSTOMER NONE");
}

}  // namespace

std::map<ObjectName, CustomerAccess> decide_customer_access(const Definitions& present, const ObjectMap& objects,
                                                            const std::function<bool(ObjectId)>& was_replaced) {
    return AccessDecider(present, objects, was_replaced).run();
}

Status check_customers(const Definitions& present, const sql::CreateStream& next) {
    TRY(check_consent(present, next.name, next.customers, next.query.has_value()));
    const CustomerAccess earlier = present_access(present, next.name).access;
    if (!next.customers.opens() && !earlier.is_open()) return {};
    if (!next.query && next.customers.allows_mixing)
        return make_error(Errc::invalid_argument, next.name,
                          " has no SELECT that could mix customers: leave ALLOW MIXING out");
    if (!next.query) return check_clause_holds(next.name, next.customers, stated_access(next.customers, next.schema));
    bool replaces = false;
    if (const record::StreamPtr old = present.stream(next.name)) {
        const sql::CreateStream before = TRY(sql::parse_as<sql::CreateStream>(old->statement));
        replaces = before.query && sql::query_text(*before.query) != sql::query_text(*next.query);
        if (!replaces && before.customers == next.customers) return {};
    }
    // Its columns get their numbers when the stored text is read.
    const sql::CreateStream stored = TRY(sql::parse_as<sql::CreateStream>(sql::definition(next)));
    return check_flow(present, stored, stored.schema, replaces, earlier.has_older_rows || (replaces && !next.is_table),
                      next.is_table ? "TABLE" : "STREAM");
}

Status check_customers(const Definitions& present, const sql::CreateView& next) {
    TRY(check_consent(present, next.name, next.customers, true));
    const CustomerAccess earlier = present_access(present, next.name).access;
    if (!next.customers.opens() && !earlier.is_open()) return {};
    const sql::CreateView stored = TRY(sql::stored_view(sql::definition(next)));
    const record::StreamPtr root = present.root_stream(stored.stream);
    if (root == nullptr) return make_error(Errc::not_found, "there is no stream named ", stored.stream);
    const FlowPlan plan =
        TRY(plan_flow(*root, stored, [&present](std::string_view name) { return present.source(name); }));
    const bool is_built_anew = next.or_replace && next.revision == 0;
    return check_flow(present, stored, plan.as_table.schema, next.or_replace,
                      next.keeps_history || (earlier.has_older_rows && !is_built_anew), "MATERIALIZED VIEW");
}

}  // namespace weir::apply
