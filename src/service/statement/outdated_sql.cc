#include "statement/outdated_sql.h"

#include "base/doubts.h"
#include "base/format_rules.h"
#include "base/semantics_rules.h"
#include "base/text.h"
#include "binder/doubts.h"
#include "binder/edits.h"
#include "binder/names.h"
#include "definitions/saved_query.h"
#include "definitions/stored_stream.h"
#include "planner/refresh.h"
#include "planner/restate.h"
#include "query/stored_tables.h"
#include "sql/flow_doubts.h"
#include "sql/row_plan.h"
#include "sql/same_sql.h"
#include "sql/script.h"
#include "statement/plans/sql_check.h"
#include "syntax/parser.h"
#include "syntax/semantics_clause.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace weir::statement {
namespace {

constexpr std::string_view old_result_problem = "old result";

// What binding one query has shown.
struct Examined {
    bool is_bound = false;  // without an error, and with the columns of all its tables
    std::vector<std::string> old_results = {};
    Status runs = {};
    std::string risk = {};  // a refusal that depends on the rows
};

Examined examine_query(const std::string& query, apply::Relations& relations) {
    bool knows_all = true;
    sql::TableShape shape;
    // DESCRIBE gives no type for the members in another shard's table, so each such column counts as one.
    const sql::FindShape find = [&](std::string_view name) -> const sql::TableShape* {
        const sql::TableShape* known = relations.find(name);
        knows_all = knows_all && known != nullptr;
        if (known == nullptr) return nullptr;
        shape = *known;
        for (auto& [column, type] : shape.columns)
            if (type.empty()) type = sql::some_json;
        return &shape;
    };
    Result<sql::RewrittenQuery> bound = sql::rewrite_query(query, find);
    // The values of parameters might have prevented an error.
    if (!bound) return {.runs = knows_all && sql::parameters_in(query).empty() ? Status(bound.error()) : Status()};
    Warnings doubts = bound.value().warnings;
    std::string risk;
    for (const sql::DoubtfulName& name : sql::doubtful_names(query, find)) {
        if (name.member.empty()) doubts.push_back(name.warning);
        if (!name.member.empty() && is_refused(name.warning.code, SqlUse::query))
            risk = concat("if an event of ", name.relation, " has the member ", name.member, ": ", name.warning.text);
    }
    if (const auto parsed = syntax::read_query(query, syntax::Grammar::weir))
        for (const syntax::Expr& expr : parsed.value().tree.exprs)
            if (sql::binder::may_give_several_rows(expr))
                risk = concat("if ", parsed.value().tree.text(expr.span),
                              " gives several rows; write IN, an aggregate, or ORDER BY with LIMIT 1");
    std::erase_if(doubts, [](const Warning& doubt) { return doubt.code == WarningCode::unbound_condition; });
    return {knows_all, std::move(bound).value().old_results, refuse_doubts(SqlUse::query, doubts), std::move(risk)};
}

std::vector<sql::ScriptStatement> queries_of(std::string_view script) {
    std::vector<sql::ScriptStatement> queries = sql::statements_of(script);
    std::erase_if(queries, [](const auto& one) { return !syntax::read_query(one.text, syntax::Grammar::weir); });
    return queries;
}

// Writes a value for each BOOLEAN parameter, because a comparison with a member depends on that type.
std::string with_sample_truths(const std::string& query, const apply::StoredSql& object) {
    if (object.kind->name != log::saved_query_kind_name) return query;
    const auto declared = apply::declared_parameters(object.body[apply::QueryMember::parameters]);
    if (!declared) return query;
    std::vector<sql::Edit> edits;
    for (const sql::Token& token : sql::parameters_in(query))
        for (const apply::DeclaredParameter& one : declared.value())
            if (one.type == apply::ParameterType::boolean && token.text.substr(1) == one.name)
                edits.push_back({sql::Edit::Order::opens, token.position, token.end(), "true"});
    return sql::apply_edits(query, 0, query.size(), edits).sql;
}

class OutdatedRows {
  public:
    // `everywhere` also knows the relations of other shards. Without it, nothing blocks.
    explicit OutdatedRows(const catalog::CatalogSnapshot& present, apply::Relations* everywhere = nullptr)
        : present_(present),
          everywhere_(everywhere),
          relations_([this](std::string_view name) { return find_table(name); },
                     [this](std::string_view name) { return present_.source(name); },
                     [this](const std::string& name) { return apply::bound_plain_view(*present_.objects, name); }) {}

    query::OwnedRows list() {
        for (const apply::StoredSql& object : apply::StoredSql::all(*present_.objects))
            for (const apply::StoredText& text : object.texts)
                add_text(object.kind->name, object.name, text);
        for (const auto& named : present_.views)
            add_flow(*named.value);
        return std::move(rows_);
    }

    bool has_old_result(const catalog::ViewDefinition& flow) {
        add_flow(flow);
        return has_old_result_;
    }

  private:
    const sql::TableShape* find_table(std::string_view name) {
        if (const sql::TableShape* own = apply::query_shapes(present_, shape_)(name)) return own;
        const query::StoredTable* table = query::find_stored_table(name);
        return table == nullptr ? nullptr : &(shape_ = {table->name, table->columns});
    }

    void add(const std::string& kind, const std::string& name, const std::string& part, std::string_view problem,
             const std::string& reason) {
        if (reason.empty()) return;
        has_old_result_ = has_old_result_ || problem == old_result_problem;
        rows_.push_back({query::text_or_null(kind), query::text_or_null(name), query::text_or_null(part),
                         query::text_or_null(std::string(problem)), query::text_or_null(reason)});
    }

    void add_text(const std::string& kind, const std::string& name, const apply::StoredText& text) {
        for (const sql::ScriptStatement& query : queries_of(text.bound.sql)) {
            Examined found = examine_query(query_as_it_runs(query.text, text.bound.has_old_rules),
                                           everywhere_ != nullptr ? *everywhere_ : relations_);
            if (found.old_results.empty() && syntax::stated_semantics(query.text) == semantics_of_old_query)
                found.old_results = {concat("it ends with SEMANTICS ", semantics_of_old_query)};
            if (found.runs)
                add(kind, name, text.part, old_result_problem, join_with(found.old_results, "; "));
            else
                add(kind, name, text.part, "refused", found.runs.error().detail);
            if (found.runs) add(kind, name, text.part, "may be refused", found.risk);
        }
    }

    void add_flow(const catalog::ViewDefinition& flow) {
        const sql::FindShape find = [this](std::string_view name) { return find_table(name); };
        if (flow.kind != apply::FlowKind::view) {
            if (const auto stream = apply::stored_stream(flow.name, flow.statement))
                add(flow.kind == apply::FlowKind::table ? "table" : "stream", flow.name, "", old_result_problem,
                    join_with(sql::flow_doubts(stream.value(), find).old_results, "; "));
        } else if (const auto view = sql::stored_view(flow.statement); view && view.value().is_refreshed()) {
            add_text("view", flow.name, {"", apply::binding_of_refreshed(view.value())});
        } else if (view) {
            add("view", flow.name, "", old_result_problem,
                join_with(sql::flow_doubts(view.value(), find).old_results, "; "));
        }
    }

    const catalog::CatalogSnapshot& present_;
    apply::Relations* const everywhere_;
    sql::TableShape shape_;
    apply::Relations relations_;
    query::OwnedRows rows_;
    bool has_old_result_ = false;
};

}  // namespace

bool settle_semantics(apply::StoredSql& object, apply::Relations& relations) {
    if (std::ranges::none_of(object.texts, [](const auto& text) { return text.bound.has_old_rules; })) return false;
    apply::StoredSql next = object;
    if (next.has_tokens()) next.digest = next.token_digest();
    bool is_changed = false;
    for (apply::StoredText& text : next.texts) {
        if (!text.bound.has_old_rules || relations.drift(text.bound)) continue;
        const std::string script = text.bound.sql;
        std::vector<sql::Edit> edits;
        bool is_decided = true;
        for (const sql::ScriptStatement& query : queries_of(script)) {
            const std::string old = query_as_it_runs(query.text, true);
            const Examined found = examine_query(with_sample_truths(old, object), relations);
            is_decided = is_decided && found.is_bound;
            if (!found.old_results.empty())
                edits.push_back({sql::Edit::Order::opens, query.position, query.position + query.text.size(), old});
        }
        if (!is_decided) continue;
        text.bound.sql = sql::apply_edits(script, 0, script.size(), edits).sql;
        text.bound.has_old_rules = false;
        is_changed = true;
    }
    if (!is_changed || !apply::check_object(*next.kind, next.name, next.stored(), format_newest)) return false;
    object = std::move(next);
    return true;
}

Status check_not_refused(const sql::BoundSql& text, apply::Relations& relations) {
    for (const sql::ScriptStatement& query : queries_of(text.sql))
        TRY(examine_query(query_as_it_runs(query.text, text.has_old_rules), relations).runs);
    return {};
}

RuleChange rule_change(std::string_view stored, std::string_view wanted) {
    const int before = syntax::stated_semantics(stored), after = syntax::stated_semantics(wanted);
    const auto is_old = [](int stated) { return stated == semantics_of_old_query; };
    if (is_old(before) == is_old(after) || !sql::is_same_query(stored, wanted)) return RuleChange::none;
    return after == 0 ? RuleChange::omitted : RuleChange::stated;
}

bool has_old_rules(std::string_view binding) {
    if (binding.empty()) return false;
    const Result<sql::BoundSql> bound = apply::decode_binding(binding);
    return bound && bound.value().has_old_rules;
}

std::string query_as_it_runs(std::string_view query, bool is_old) {
    return is_old ? syntax::with_semantics(query, semantics_of_old_query) : std::string(query);
}

std::string by_rules_of(Format in_force, std::string statement) {
    return in_force >= since::corrected_queries ? std::move(statement) : query_as_it_runs(statement, true);
}

bool keeps_old_result(const catalog::CatalogSnapshot& present, const catalog::ViewDefinition& flow) {
    return OutdatedRows(present).has_old_result(flow);
}

query::ServerTable outdated_sql_table(std::function<const Context&()> context) {
    return {"sys.outdated_sql", query::RowsFrom::every_shard,
            query::typed_columns("kind TEXT, name TEXT, part TEXT, problem TEXT, reason TEXT"),
            [context = std::move(context)] {
                SqlCheck check(context());
                return OutdatedRows(check.definitions(), &check.relations).list();
            }};
}

}  // namespace weir::statement
