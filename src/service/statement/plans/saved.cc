// Saved queries and dashboards as statements: running them, printing them, and planning them.
#include "statement/plans/saved.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cluster/shard_calls.h"
#include "definitions/archive_objects.h"
#include "definitions/object_json.h"
#include "definitions/saved_query.h"
#include "record/time.h"
#include "sql/origin.h"
#include "sql/script.h"
#include "statement/definitions.h"
#include "statement/detail/run.h"
#include "statement/outdated_sql.h"
#include "statement/plans/sql_steps.h"
#include "statement/plans/translations.h"
#include "statement/warnings/doubts.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::statement {
namespace {

using apply::QueryMember;

const apply::CatalogKind& kind_of_saved(bool is_dashboard) {
    return *apply::find_catalog_kind(is_dashboard ? "dashboard" : "query");
}

Result<apply::ObjectBody> body_of_saved(const sql::ChangeSaved& change) {
    const Json json = json_or_discarded<Json>(change.json);
    if (!json.is_object())
        return make_error(Errc::invalid_argument, change.is_dashboard ? "a dashboard" : "DISPLAY",
                          " must be a valid JSON object");
    return apply::object_body_of(kind_of_saved(change.is_dashboard), json);
}

std::string default_literal(const apply::DeclaredParameter& parameter) {
    if (!parameter.default_text) return "NULL";
    using Type = apply::ParameterType;
    const Type type = parameter.type;
    const bool is_bare = type == Type::integer || type == Type::real || type == Type::boolean;
    if (!parameter.is_list) return is_bare ? *parameter.default_text : sql::quote_string(*parameter.default_text);
    const Json list = apply::parameter_value(parameter, *parameter.default_text).value();
    std::vector<std::string> literals;
    for (const Json& value : list)
        literals.push_back(is_bare ? json_text(value) : sql::quote_string(value.get<std::string>()));
    return concat('(', join_with(literals, ", "), ')');
}

std::string parameter_declaration(const apply::DeclaredParameter& parameter) {
    std::string text = concat(':', parameter.name, ' ', parameter.type_name());
    if (parameter.has_default) append_all(text, " DEFAULT ", default_literal(parameter));
    for (const std::string& condition : parameter.checks)
        append_all(text, " CHECK (", sql::on_one_line(condition), ')');
    return text;
}

// Two bodies that mean the same get the same text, which is how a plan compares them.
std::string create_of_saved(bool is_dashboard, std::string_view name, const apply::ObjectBody& body) {
    if (is_dashboard)
        return concat("CREATE DASHBOARD ", sql::quoted_if_needed(name), " AS ",
                      sql::quote_string(json_text(apply::json_of_object(kind_of_saved(true), body), 2)));
    std::vector<std::string> declared;
    if (const auto parameters = apply::declared_parameters(body[QueryMember::parameters])) {
        for (const apply::DeclaredParameter& one : parameters.value())
            declared.push_back(parameter_declaration(one));
    }
    std::string text = "CREATE QUERY " + sql::quoted_if_needed(name);
    if (!declared.empty()) append_all(text, " (", join_with(declared, ", "), ')');
    if (const std::int64_t age_ms = record::parse_duration_ms(body[QueryMember::max_age]).value_or(0); age_ms > 0)
        append_all(text, " MAX AGE ", record::format_duration(age_ms));
    if (const auto timeout_ms = record::parse_duration_ms(body[QueryMember::timeout]))
        append_all(text, " TIMEOUT ", record::format_duration(*timeout_ms));
    if (!body[QueryMember::description].empty())
        append_all(text, "\n  DESCRIPTION ", sql::quote_string(body[QueryMember::description]));
    if (!body[QueryMember::display].empty())
        append_all(text, "\n  DISPLAY ", sql::quote_string(body[QueryMember::display]));
    const std::vector<sql::ScriptStatement> statements = sql::statements_of(body[QueryMember::sql]);
    return statements.size() == 1 ? concat(text, " AS\n  ", statements[0].text) : "";
}

// Returns why the query cannot run after the other steps. Empty: it can, or that depends on other shards or values.
std::string failure_of_saved(const Context& trial, const auth::Caller& caller, const std::string& query) {
    if (cluster::is_sharded(trial.shards) || !sql::same_word(sql::first_word(query), "SELECT")) return {};
    Request request{.text = "EXPLAIN QUERY PLAN ", .arrived_us = trial.clock.monotonic_us()};
    std::size_t copied = 0;
    for (const sql::Token& parameter : sql::parameters_in(query)) {
        append_all(request.text, query.substr(copied, parameter.position - copied), " NULL ");
        copied = parameter.end();
    }
    request.text += query.substr(copied);
    EachRow none;
    const auto explained = read_rows({trial, caller, request, none}, trial.own_queries, request.text, none);
    return explained ? "" : "with NULL for its parameters, it fails: " + explained.error().detail;
}

Result<PlanStep> step_of_saved(const Context& running, const Context& trial, const auth::Caller& caller,
                               const PipelineObject& object, bool has_consent) {
    if (trial.catalog.home().id() != cluster::first_shard)
        return Error{Errc::conflict, "it belongs to shard 0: move it to that shard's file"};
    const sql::ChangeSaved& change = *object.as<sql::ChangeSaved>();
    const apply::CatalogKind& kind = kind_of_saved(change.is_dashboard);
    const apply::ObjectBody wanted = TRY(body_of_saved(change));
    const auto present = trial.catalog.snapshot();
    TRY(apply::check_object(kind, change.name, wanted, present->format));
    PlanStep step{object.name, object.kind(), "unchanged"};
    apply::StoredSql listed = apply::StoredSql::of(kind, change.name, wanted);
    TRY(check_same_meaning(running, trial, listed));
    const auto stored = apply::StoredSql::find(*present->objects, kind.name, change.name);
    bool keeps_semantics = false;
    for (std::size_t i = 0; stored && i < listed.texts.size(); ++i) {
        const auto [own, version] = stored->version_like(listed.texts[i].bound);
        if (own == nullptr || version != &own->bound) continue;
        const RuleChange rules = rule_change(version->sql, listed.texts[i].bound.sql);
        const bool stays = rules == RuleChange::omitted && !has_consent;
        keeps_semantics = keeps_semantics || stays;
        if (stays || rules == RuleChange::none) listed.texts[i].bound = *version;  // formatting is no change
    }
    if (!stored) {
        step.action = "create";
        step.statement = sql::as_create(object.text);
    } else if (create_of_saved(change.is_dashboard, change.name, stored->body) !=
               create_of_saved(change.is_dashboard, change.name, listed.stored())) {
        step.action = "alter";
        step.statement = sql::as_replacement(object.text);
    }
    if (keeps_semantics && !step.statement.empty())
        return make_error(Errc::conflict, keeps_semantics_note, ", or add --allow-drop ", object.name);
    if (!step.statement.empty()) step.doubts = TRY(check_saved_names(trial, caller, listed));
    step.notes = texts_of(step.doubts);
    if (keeps_semantics) step.notes.emplace_back(keeps_semantics_note);
    if (std::string failure = failure_of_saved(trial, caller, change.query); !failure.empty())
        step.notes.push_back(std::move(failure));
    return step;
}

}  // namespace

Outcome perform(const Run& run, const sql::ChangeSaved& change) {
    const apply::CatalogKind& kind = kind_of_saved(change.is_dashboard);
    if (const Status allowed = run.context.auth.check_unlimited(run.caller, "changing a " + kind.noun); !allowed)
        return {allowed.error(), Cause::access};
    TRY(check_ready(run.context));
    (void)catch_up_with_leader(run.context);
    catalog::Catalog& catalog = run.context.catalog;
    const auto objects = catalog.snapshot()->objects;
    const bool exists = objects->contains({kind.name, change.name});
    if (change.is_optional && exists != change.is_drop) return changed(run, catalog::Changed{});
    if (change.is_drop) {
        if (change.is_dashboard && objects->contains({std::string(apply::dashboard_link_kind), change.name}))
            TRY(catalog.drop_object(*apply::find_catalog_kind(apply::dashboard_link_kind), change.name));
        return changed(run, catalog.drop_object(kind, change.name));
    }
    if (exists && !change.or_replace)
        return make_error(Errc::already_exists, kind.noun, ' ', change.name, " already exists; use CREATE OR REPLACE");
    TRY(check_disk_space(run.context));
    return changed(run, save_checked_sql(run.context, run.caller, kind, change.name, TRY(body_of_saved(change))));
}

std::vector<Definition> saved_definitions(const Context& context, const std::string& name) {
    const auto objects = context.catalog.snapshot()->objects;
    std::vector<Definition> all;
    for (const bool is_dashboard : {false, true}) {
        const apply::CatalogKind& kind = kind_of_saved(is_dashboard);
        for (const auto& [own_name, object] : apply::objects_of(*objects, kind)) {
            if (!name.empty() && name != own_name) continue;
            // A saved script of several statements has no CREATE, and a file without it leaves it alone.
            if (std::string text = create_of_saved(is_dashboard, own_name, object->body); !text.empty())
                all.push_back({std::string(own_name), kind.name, std::move(text)});
        }
    }
    return all;
}

std::vector<PipelineObject> take_saved(std::vector<PipelineObject>& listed) {
    const auto first = std::stable_partition(listed.begin(), listed.end(), [](const PipelineObject& object) {
        return object.as<sql::ChangeSaved>() == nullptr;
    });
    std::vector<PipelineObject> saved(std::make_move_iterator(first), std::make_move_iterator(listed.end()));
    listed.erase(first, listed.end());
    return saved;
}

void add_saved_steps(const Context& running, const Context& trial, const auth::Caller& caller,
                     const PlanRequest& request, const std::vector<PipelineObject>& saved,
                     std::vector<PlanStep>& steps) {
    const auto changes = [](const PlanStep& step) { return !step.statement.empty() && step.action != "refused"; };
    ListedTranslator translator(trial, caller);
    for (const PipelineObject& object : saved) {
        const auto stored = apply::StoredSql::find(*trial.catalog.snapshot()->objects, "query", object.name);
        const std::string query = stored && !stored->texts.empty() ? stored->texts[0].bound.sql : "";
        const auto translated = translator.translated(object, sql::origin_in_comment(query));
        const bool has_consent = sql::find_named(request.allow_drop, object.name) != nullptr;
        Result<PlanStep> step =
            translated ? step_of_saved(running, trial, caller, translated.value().value_or(object), has_consent)
                       : translated.error();
        if (!step) step = PlanStep{object.name, object.kind(), "refused", {}, {step.error().detail}};
        const auto place = changes(step.value()) ? std::ranges::find_if_not(steps, changes) : steps.end();
        steps.insert(place, std::move(step).value());
    }
}

}  // namespace weir::statement
