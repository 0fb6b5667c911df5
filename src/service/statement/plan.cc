#include "statement/plan.h"

#include "base/ascii.h"
#include "base/text.h"
#include "binder/staging_columns.h"
#include "binder/tokens.h"
#include "catalog/stars.h"
#include "catalog/trial.h"
#include "cluster/shard_calls.h"
#include "definitions/registry.h"
#include "planner/new_flows.h"
#include "planner/restate.h"
#include "record/now_default.h"
#include "sql/alter_view.h"
#include "sql/customer_clause.h"
#include "sql/difference.h"
#include "sql/flow_doubts.h"
#include "sql/origin.h"
#include "sql/protection.h"
#include "sql/same_sql.h"
#include "sql/script.h"
#include "sql/settle_stream.h"
#include "statement/customers.h"
#include "statement/defining/chain_consumers.h"
#include "statement/defining/copied_views.h"
#include "statement/defining/indexes.h"
#include "statement/defining/path_changes.h"
#include "statement/defining/rollup_sources.h"
#include "statement/defining/type_changes.h"
#include "statement/detail/run.h"
#include "statement/freshness.h"
#include "statement/outdated_sql.h"
#include "statement/plans/pipeline.h"
#include "statement/plans/retyping.h"
#include "statement/plans/saved.h"
#include "statement/plans/sql_steps.h"
#include "statement/plans/translations.h"
#include "statement/reading/placement.h"
#include "statement/refreshing/refreshed_views.h"
#include "statement/row_fate.h"
#include "statement/warnings/doubts.h"
#include "statement/warnings/wait_warning.h"
#include "store/expression.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <variant>

namespace weir::statement {
namespace {

constexpr int plan_repeats_max = 3;  // of one statement: a change of what a flow reads can make it necessary again

struct Proposal {
    const char* action;
    std::string statement;
    std::string loss = {};
    bool precedes_create = false;  // it drops an object that the file lists
    std::string note = {};
};

// What the plan does about one object.
struct Goal {
    const PipelineObject* object;
    bool is_dropped = false;
    std::map<std::string, int> taken = {};  // by statement
    std::optional<PlanStep> refusal = {};   // at the last attempt
    std::vector<std::string> notes = {};
    bool was_recreated = false;      // for a new type of a column
    bool keeps_translation = false;  // it is a plain view, and the server has the translation of the file's text
    // `object` points to this if it is a translation, or a view with its copies of the plain views that it reads.
    std::shared_ptr<const PipelineObject> rewritten = {};
    const PipelineObject* as_listed = object;

    PlanStep step(const char* action, std::string statement = {}, std::vector<std::string> why = {}) const {
        return {object->name, object->kind(), action, std::move(statement), std::move(why)};
    }
};

// A stored DEFAULT is the value of what was written. A DECIMAL could lose digits on the way.
sql::CreateStream with_default_values(sql::CreateStream create) {
    for (record::Column& column : create.schema.columns) {
        if (column.default_sql.empty() || column.loses_digits() || column.is_exact() || record::has_now_default(column))
            continue;
        if (const auto value = store::constant_literal(column.default_sql))
            column.default_sql = value.value() == "NULL" ? "" : value.value();
    }
    return create;
}

// Returns the fields for which the versions of a topic's subject add columns.
Result<std::set<std::string>> schema_fields_of(const catalog::CatalogSnapshot& present, const record::Stream& stream) {
    std::set<std::string> fields;
    if (!stream.schema.keeps_all()) return fields;
    const apply::FindObject find = apply::find_in(present.objects);
    const auto binding = apply::StreamBinding::of(TRY(find(apply::StreamBinding::name_of(stream.id))).get());
    for (const apply::StreamBinding::Version& version : binding.versions) {
        schemas::Source source = TRY(TRY(apply::StoredSchema::load(find, version.id)).source(find));
        source.mapping = version.mapping;
        const auto schema = schemas::Schema::compile(source);
        if (!schema) continue;
        for (const schemas::Field& field : schema.value()->fields())
            fields.insert(field.name);
    }
    return fields;
}

const std::string* query_of_object(const PipelineObject& object) {
    if (const auto* view = object.as<sql::CreatePlainView>()) return view->fields_of.empty() ? &view->query : nullptr;
    const auto* alert = object.as<sql::ChangeAlert>();
    return alert == nullptr ? nullptr : &alert->query;
}

// Returns the query of an alert, which a rename may have changed. Empty: there is no such alert.
std::string stored_alert_query(const Context& context, const std::string& name) {
    const auto alert = apply::StoredSql::find(*context.catalog.snapshot()->objects, "alert", name);
    return alert && !alert->texts.empty() ? alert->texts[0].bound.sql : "";
}

bool is_staging(const record::Column& column) {
    return sql::is_staging_name(column.name);
}

class Planner {
  public:
    Planner(const Context& running, const Context& context, catalog::Trial& trial, const auth::Caller& caller,
            const PlanRequest& request)
        : running_(running), context_(context), trial_(trial), caller_(caller), request_(request) {}

    Result<std::vector<PlanStep>> run(const std::vector<PipelineObject>& listed) {
        stored_ = TRY(stored_objects(context_));
        for (const PipelineObject& object : stored_) {
            stored_by_key_[object.key()] = &object;
            for (const Declared::CreatedTable& table : object.declared.created_tables)
                mirrors_[relation_key(table.name)] = &object;
        }
        for (const PipelineObject& object : listed)
            goals_.push_back({&object});
        find_unlisted();
        // A step can change what was compared earlier, so the last round takes none.
        for (std::size_t before = SIZE_MAX; std::exchange(before, steps_.size()) != steps_.size();) {
            for (auto goal = goals_.begin(); goal != goals_.end(); ++goal) {
                if (!TRY(pursue(*goal))) continue;
                for (auto earlier = goals_.begin(); earlier != goal; ++earlier)
                    if (earlier->refusal) TRY(pursue(*earlier));
            }
            // This is the last resort, because another step may take a reader out of the way.
            if (before != steps_.size()) continue;
            for (Goal& goal : goals_)
                TRY(drop_readers_of_new_types(goal));
        }
        return all_steps();
    }

  private:
    bool may_lose(const std::string& name) const {
        return std::ranges::any_of(request_.allow_drop, [&name](const auto& one) { return same_text(one, name); });
    }

    void find_unlisted() {
        std::set<std::string> listed;
        for (const Goal& goal : goals_)
            listed.insert(goal.object->key());
        for (const auto& [table, source] : mirrors_)
            if (listed.contains(source->key())) listed.insert(table);
        std::set<std::string> reached = listed;
        std::vector<Goal> drops;
        for (const PipelineObject& object : stored_) {
            if (listed.contains(object.key())) continue;
            const bool is_reader =
                std::ranges::any_of(object.reads, [&reached](const auto& read) { return reached.contains(read); });
            const Goal goal{&object, true};
            if (is_reader) reached.insert(object.key());
            if (is_reader) (may_lose(object.name) ? drops : unlisted_).push_back(goal);
            // Its name may be meant for a listed object of another kind.
            const auto has_its_name = [&object](const Goal& other) {
                return same_text(other.object->name, object.name);
            };
            if (is_reader || !may_lose(object.name) || std::ranges::any_of(goals_, has_its_name)) continue;
            undroppable_.push_back(
                goal.step("refused", {},
                          {concat(object.takes_events() ? "a plan never drops a stream or table that takes events"
                                                        : "it reads nothing of this file, so the plan does not drop it",
                                  ": use DROP if you no longer need it")}));
        }
        goals_.insert(goals_.end(), drops.rbegin(), drops.rend());
    }

    // Takes the steps that the object can take now. Returns whether there was one.
    Result<bool> pursue(Goal& goal) {
        const std::size_t before = steps_.size();
        while (TRY(take_a_step(goal))) {
        }
        return steps_.size() > before;
    }

    Result<bool> take_a_step(Goal& goal) {
        if (context_.stopping) return Error{Errc::shutting_down, "the server is stopping"};
        if (context_.clock.monotonic_us() >= request_.deadline_us)
            return Error{Errc::deadline,
                         "the plan took more than 60 s: divide the file, and apply one part after another"};
        goal.refusal.reset();
        const Result<std::vector<Proposal>> proposals = goal.is_dropped ? propose_drop(goal) : propose(goal);
        if (!proposals) goal.refusal = goal.step("refused", {}, {proposals.error().detail});
        for (const Proposal& proposal : proposals ? proposals.value() : std::vector<Proposal>())
            if (TRY(take(goal, proposal))) return true;
        return false;
    }

    // Returns whether the proposal has become a step.
    Result<bool> take(Goal& goal, const Proposal& proposal) {
        RowFate fate;
        Outcome outcome = attempt(goal, proposal, fate);
        TRY(trial_.health());
        if (!outcome.summary && !goal.refusal)
            goal.refusal = goal.step("refused", proposal.statement, {outcome.summary.error().detail});
        if (!outcome.summary || !outcome.has_changed) return false;
        ++goal.taken[proposal.statement];
        if (proposal.precedes_create) {
            stored_by_key_.erase(goal.object->key());
            goal.taken.clear();
        }
        Warnings& warnings = outcome.summary.value().warnings;
        // A trial has sampled no events. The statement gives these warnings when it is sent, if they are true.
        std::erase_if(warnings, [](const Warning& warning) { return warning.code == WarningCode::unknown_member; });
        add_all(warnings, fate.warnings);
        std::vector<std::string> notes = texts_of(warnings);
        if (!proposal.loss.empty()) notes.insert(notes.begin(), proposal.loss);
        if (!proposal.note.empty()) notes.push_back(proposal.note);
        PlanStep& step = steps_.emplace_back(goal.step(proposal.action, proposal.statement, std::move(notes)));
        // attempt() has checked the doubts that refuse it for every caller.
        if (const Status allowed = check_doubts(context_, caller_, SqlUse::definition, warnings);
            !allowed && is_careful(context_, caller_))
            step = goal.step("refused", proposal.statement, {allowed.error().detail});
        step.rows = fate.word();
        for (const Warning& warning : warnings)
            if (class_of(warning.code) == WarningClass::doubt) step.doubts.push_back(warning);
        step.notice = std::move(fate.notice);
        return true;
    }

    PlanStep unchanged_step(const Goal& goal) const {
        PlanStep step = goal.step("unchanged", {}, goal.notes);
        const auto present = context_.catalog.snapshot();
        sql::TableShape shape;
        step.doubts = sql::flow_doubts(goal.object->create, apply::query_shapes(*present, shape)).warnings;
        for (const Warning& doubt : step.doubts)
            step.notes.push_back(doubt.text);
        return step;
    }

    Goal* goal_of(const std::string& relation) {
        const auto found =
            std::ranges::find(goals_, relation_key(relation), [](const Goal& goal) { return goal.object->key(); });
        return found == goals_.end() || found->is_dropped ? nullptr : &*found;
    }

    // Drops the views that keep a stream's columns from getting their new types. The next round creates them again.
    Status drop_readers_of_new_types(Goal& goal) {
        if (!goal.refusal || !goal.object->takes_events()) return {};
        const Result<std::vector<Proposal>> proposals = propose(goal);
        for (const Proposal& proposal : proposals ? proposals.value() : std::vector<Proposal>()) {
            const auto readers = TRY(readers_of_new_types(*context_.catalog.snapshot(), proposal.statement));
            for (const catalog::ViewPtr& flow : readers) {
                const Goal* const reader = goal_of(flow->name);
                if (reader != nullptr && reader->was_recreated) return {};  // so the views were not the obstacle
                const std::string obstacle = TRY(
                    obstacle_to_recreating(context_, past_of_, *flow, reader != nullptr ? reader->object : nullptr));
                if (obstacle.empty()) continue;
                goal.refusal->notes.push_back("the plan does not build its readers again, because " + obstacle);
                return {};
            }
            for (const catalog::ViewPtr& flow : readers)
                TRY(drop_for_new_type(*goal_of(flow->name), goal.object->name));
        }
        return {};
    }

    Status drop_for_new_type(Goal& view, const std::string& stream) {
        const std::string& name = view.object->name;
        view.was_recreated = true;
        if (!TRY(take(view, {"drop", "DROP MATERIALIZED VIEW " + sql::quoted_if_needed(name), {}, true}))) return {};
        PlanStep& step = steps_.back();
        step.rows = RowFate{RowFate::Kind::may_differ}.word();
        step.notice = concat("the rows of ", name, " are computed again and may differ, because a column of ", stream,
                             " gets another type");
        step.notes.emplace_back(
            "it is dropped and created again, so its tails end, and queries of it fail until it is built");
        if (view.object->as<sql::CreateView>()->emit == sql::EmitMode::final_only)
            step.notes.emplace_back("windows that FLUSH has closed come back only with the next FLUSH or later events");
        return {};
    }

    Outcome attempt(const Goal& goal, const Proposal& proposal, RowFate& fate) const {
        const std::string& name = goal.object->name;
        if (!proposal.loss.empty() && !may_lose(name))
            return make_error(Errc::conflict, proposal.loss, ". If that is intended, add --allow-drop ", name);
        if (goal.taken.contains(proposal.statement) && goal.taken.at(proposal.statement) == plan_repeats_max)
            return Error{Errc::conflict, "this statement does not give it the definition that the file has"};
        sql::Statement parsed = TRY(sql::parse(proposal.statement));
        // A trial has no events whose fields it could know.
        if (auto* view = std::get_if<sql::CreatePlainView>(&parsed); view != nullptr && !view->fields_of.empty())
            view->query = "SELECT * FROM " + sql::quoted_name(std::exchange(view->fields_of, {}));
        const Request request = request_for(proposal.statement);
        EachRow none;
        const Run run{context_, caller_, request, none};
        TRY(copy_plain_views(run, proposal.statement, parsed));
        if (cluster::is_sharded(context_.shards)) {
            const ShardId own = context_.shards->own(), shard = TRY(shard_of(run, *goal.object));
            if (shard != own)
                return make_error(Errc::conflict, "it belongs to shard ", shard.value,
                                  ", and this file describes shard ", own.value, ": move it to that shard's file");
        }
        TRY(check_ignored_columns(context_, caller_.streams, parsed));
        TRY(check_rows_stay_protected(context_.catalog.snapshot(), caller_.streams, parsed));
        TRY(check_definition(run, parsed));
        if (const auto* view = std::get_if<sql::CreateView>(&parsed)) TRY(check_rollup_source(*view));
        fate = TRY(row_fate(*context_.catalog.snapshot(), past_of_, parsed));
        const auto before = context_.catalog.snapshot();
        Outcome outcome = std::visit([&run](const auto& one) { return perform(run, one); }, parsed);
        if (!outcome.summary && std::holds_alternative<sql::CreateView>(parsed))
            return with_refresh_advice(context_, caller_, proposal.statement, outcome.summary.error());
        // The trial has no events or rows to count.
        if (outcome.summary && outcome.has_changed)
            warn_of_wait({running_, caller_, request, none}, *before, *context_.catalog.snapshot(), parsed,
                         outcome.summary.value().warnings);
        if (const auto after = context_.catalog.snapshot(); outcome.summary)
            add_all(outcome.summary.value().warnings, customer_warnings(running_, *before, *after, *after));
        if (const auto* alter = std::get_if<sql::AlterStream>(&parsed); alter != nullptr && outcome.summary)
            for (Warning& warning : warnings_of_new_paths({running_, caller_, request, none}, *alter))
                outcome.summary.value().warnings.push_back(std::move(warning));
        return outcome;
    }

    // Only the running shard knows which windows are gone. A source that the plan replaces has them all again.
    Status check_rollup_source(const sql::CreateView& view) const {
        const auto running = running_.catalog.snapshot(), tried = context_.catalog.snapshot();
        const record::StreamPtr before = running->source(view.stream), after = tried->source(view.stream);
        const bool stays = before != nullptr && after != nullptr && before->id == after->id;
        return stays ? check_source_has_its_windows(running_, view) : Status();
    }

    // The directory does not know what the trial has created, so it cannot place all that reads those objects.
    Result<ShardId> shard_of(const Run& run, const PipelineObject& object) const {
        if (object.as<sql::CreatePlainView>() != nullptr || object.as<sql::ChangeAlert>() != nullptr)
            return place_statement(run, object.create);
        const auto directory = context_.shards->directory();
        const auto* connector = object.as<sql::ChangeConnector>();
        const auto* stream = object.as<sql::CreateStream>();
        if (const auto* owner = connector ? directory->owner("connector", object.name) : directory->owner(object.name))
            return owner->shard;
        const std::int32_t said = stream != nullptr ? stream->shard : connector != nullptr ? connector->shard : -1;
        return said < 0 ? context_.shards->own() : ShardId(static_cast<std::uint16_t>(said));
    }

    Request request_for(const std::string& text) const {
        return {.text = text, .arrived_us = context_.clock.monotonic_us(), .was_passed = true};
    }

    Result<std::vector<Proposal>> propose_drop(const Goal& goal) const {
        if (!goal.taken.empty()) return std::vector<Proposal>();
        const PipelineObject& object = *goal.object;
        // DROP itself only looks at flows, and would leave other readers failing.
        std::vector<std::string> readers;
        for (const PipelineObject& other : TRY(stored_objects(context_)))
            if (std::ranges::count(other.reads, object.key()) > 0) readers.push_back(other.name);
        // A stored view has copies of the plain views that it reads, so only the file shows that it needs them.
        for (const Goal& other : goals_)
            if (!other.is_dropped && std::ranges::count(other.object->reads, object.key()) > 0 &&
                std::ranges::count(readers, other.object->name) == 0)
                readers.push_back(other.object->name);
        if (!readers.empty())
            return make_error(Errc::conflict, "it is read by ", join_with(readers, ", "),
                              ": drop or change what reads it in the same plan");
        const std::string words = object.as<sql::CreateView>() != nullptr        ? "MATERIALIZED VIEW"
                                  : object.as<sql::CreatePlainView>() != nullptr ? "VIEW"
                                                                                 : upper_ascii(object.kind());
        return std::vector<Proposal>{{"drop", concat("DROP ", words, ' ', sql::quoted_if_needed(object.name))}};
    }

    // Returns nothing if the object is as the file has it. Errors: conflict, if no statement can make it so.
    // A plain view or an alert can read a plain view, whose columns keep their COLLATE.
    static sql::SqlReading reading_of_queries(const catalog::CatalogSnapshot& present) {
        const auto may_collate = [&present](const auto& object) {
            const auto view = apply::find_plain_view(*present.objects, object.first);
            return view && sql::may_have_collation(view->sql);
        };
        const auto& views = apply::objects_of(*present.objects, *apply::find_catalog_kind(apply::plain_view_kind_name));
        return {.has_collations = std::ranges::any_of(views, may_collate)};
    }

    Status check_meaning(const char* kind, const std::string& name, sql::BoundSql text) const {
        return check_same_meaning(running_, context_,
                                  {apply::find_catalog_kind(kind), name, {}, {{"", std::move(text)}}});
    }

    // The file's text of an object that came from the PostgreSQL port is in PostgreSQL's SQL.
    Status take_translation(Goal& goal) const {
        const auto stored = stored_by_key_.find(goal.object->key());
        if (stored == stored_by_key_.end()) return {};
        const auto *plain = stored->second->as<sql::CreatePlainView>(),
                   *wanted = goal.as_listed->as<sql::CreatePlainView>();
        if (plain != nullptr && wanted != nullptr && sql::is_translation_of(plain->query, *wanted)) return {};
        std::optional<PipelineObject> object = TRY(translator_.translated(*goal.as_listed, origin_of(*stored->second)));
        if (!object) return {};
        goal.rewritten = std::make_shared<const PipelineObject>(std::move(*object));
        goal.object = goal.rewritten.get();
        goal.notes = {std::string(keeps_postgres_meaning)};
        return {};
    }

    // Gives a view the plain views that it reads, as the steps so far have left them.
    Status take_copies(Goal& goal) const {
        if (goal.object->as<sql::CreateView>() == nullptr) return {};
        PipelineObject object = *goal.object;
        object.create = TRY(sql::parse_whole(object.text));
        const Request request = request_for(object.text);
        EachRow none;
        if (!TRY(copy_plain_views({context_, caller_, request, none}, object.text, object.create))) return {};
        goal.rewritten = std::make_shared<const PipelineObject>(std::move(object));
        goal.object = goal.rewritten.get();
        return {};
    }

    Result<std::vector<Proposal>> propose(Goal& goal) const {
        TRY(take_translation(goal));
        TRY(take_copies(goal));
        const PipelineObject& object = *goal.object;
        const auto present = context_.catalog.snapshot();
        const std::string name = present->declared_name(object.name);
        if (const auto mirror = mirrors_.find(object.key()); mirror != mirrors_.end())
            return propose_for_mirror(goal, *present, *mirror->second);
        if (const record::StreamPtr stream = present->stream(name); stream && object.as<sql::CreateStream>() != nullptr)
            return propose_for_stream(goal, *present, *stream, with_default_values(*object.as<sql::CreateStream>()));
        const catalog::ViewPtr flow = present->flow(name);
        if (flow != nullptr && flow->kind == apply::FlowKind::view && object.as<sql::CreateView>() != nullptr)
            return propose_for_view(goal, *present, *flow);
        const auto* plain = object.as<sql::CreatePlainView>();
        if (const auto view = plain == nullptr ? std::nullopt : apply::find_plain_view(*present->objects, name))
            return propose_for_plain_view(goal, *present, *view);
        // A plain view has no rows to lose, and its readers go by its name.
        if (object.as<sql::CreateView>() != nullptr && apply::find_plain_view(*present->objects, name))
            return std::vector<Proposal>{{"drop", "DROP VIEW " + sql::quoted_if_needed(name), {}, true}};
        if (const auto* alert = object.as<sql::ChangeAlert>()) TRY(check_meaning("alert", object.name, {alert->query}));
        if (!goal.taken.empty()) return std::vector<Proposal>();
        const auto stored = stored_by_key_.find(object.key());
        if (stored == stored_by_key_.end()) return creating(object);
        if (const auto* alert = object.as<sql::ChangeAlert>()) {
            const sql::ChangeAlert& old = *stored->second->as<sql::ChangeAlert>();
            const std::string query = stored_alert_query(context_, object.name);
            return replacing_query(goal, rule_change(query, alert->query),
                                   sql::is_same_query(query, alert->query, reading_of_queries(*present)) &&
                                       old.each == alert->each && old.every_ms == alert->every_ms &&
                                       old.for_ms == alert->for_ms && old.connection == alert->connection &&
                                       old.form == alert->form);
        }
        const auto* connector = object.as<sql::ChangeConnector>();
        if (connector == nullptr)
            return make_error(Errc::conflict, "the server has a ", stored->second->kind(),
                              " of this name: choose another name, or drop that first");
        if (std::optional<std::string> alter = stored->second->declared.alteration(*connector))
            return alter->empty() ? std::vector<Proposal>() : std::vector<Proposal>{{"alter", std::move(*alter)}};
        return make_error(Errc::conflict, "a ", object.kind(),
                          " cannot be changed, because it would lose its position. Give the new one another name, or "
                          "drop the old one first. The server has: ",
                          stored->second->text);
    }

    std::vector<Proposal> creating(const PipelineObject& object) const {
        std::string text = sql::as_create(object.text);
        const auto is_unplaced = [](const auto* create) { return create->shard < 0 && create->shard_of.empty(); };
        const auto* source = object.as<sql::ChangeConnector>();
        const bool needs_shard = object.takes_events()
                                     ? is_unplaced(object.as<sql::CreateStream>())
                                     : source != nullptr && !source->tables.empty() && is_unplaced(source);
        if (needs_shard && cluster::is_sharded(context_.shards))
            append_all(text, " SHARD ", context_.shards->own().value);
        return {{"create", std::move(text)}};
    }

    static std::vector<Proposal> replacing(const PipelineObject& object, bool is_same, const char* action) {
        if (is_same) return {};
        return {{action, sql::as_replacement(object.text)}};
    }

    // For a plain view or an alert. Only consent removes a SEMANTICS that the file does not mention.
    std::vector<Proposal> replacing_query(Goal& goal, RuleChange rules, bool is_otherwise_same) const {
        const bool stays = rules == RuleChange::omitted && !may_lose(goal.object->name);
        std::vector<Proposal> proposals =
            replacing(*goal.object, is_otherwise_same && (stays || rules == RuleChange::none), "alter");
        if (stays && proposals.empty()) goal.notes = {std::string(keeps_semantics_note)};
        if (stays && !proposals.empty()) proposals[0].loss = keeps_semantics_note;
        return proposals;
    }

    // A plan adds the guard after its other steps, and never removes it.
    static std::vector<Proposal> protecting(Goal& goal, const record::Stream& relation, bool is_wanted) {
        if (is_wanted && !relation.is_protected) return {{"alter", sql::protect_sql(relation)}};
        if (!is_wanted && relation.is_protected)
            goal.notes.emplace_back("it stays PROTECTED, although the file does not say so");
        return {};
    }

    static void note_state(Goal& goal, const catalog::ViewPtr& flow) {
        if (flow != nullptr && flow->state.is_stopped()) goal.notes.push_back("it has " + flow->state.text());
    }

    // The columns and settings of a mirror belong to the source that has created it, so an older file still applies.
    Result<std::vector<Proposal>> propose_for_mirror(Goal& goal, const catalog::CatalogSnapshot& present,
                                                     const PipelineObject& source) const {
        const std::string owner =
            concat("source ", source.name, " has created this table, and keeps its columns current");
        const record::StreamPtr mirror = present.stream(present.declared_name(goal.object->name));
        // As `weir definitions` prints the mirror.
        std::optional<bool> follows;
        for (const Declared::CreatedTable& table : source.declared.created_tables)
            if (mirror != nullptr && mirror->is_table() && table.name == mirror->name) follows = !table.lacks_column;
        const auto is_as_printed = [&follows](std::optional<bool> said) { return said == follows || said == true; };
        if (mirror == nullptr || !goal.object->takes_events() ||
            !(goal.object->restricts_readers() ||
              is_as_printed(goal.object->as<sql::CreateStream>()->follows_migrations)))
            return make_error(Errc::conflict, owner, ": leave it out of the file");
        const sql::CreateStream listed = with_default_values(*goal.object->as<sql::CreateStream>());
        auto wanted = std::get<sql::CreateStream>(TRY(sql::parse(mirror->statement)));
        wanted.schema.masks = listed.schema.masks;
        wanted.customers = listed.customers;
        wanted.is_protected = listed.is_protected;
        std::vector<Proposal> proposals = TRY(propose_for_stream(goal, present, *mirror, wanted));
        wanted.follows_migrations = listed.follows_migrations == true ? true : follows;
        const auto rest = sql::difference(wanted, listed, is_staging);
        if (rest && rest.value().alterations.empty()) return proposals;
        goal.notes.push_back(owner + ", so the file's other columns or settings are not applied");
        for (Proposal& proposal : proposals)
            proposal.note = goal.notes.back();
        return proposals;
    }

    // The trial has no events, so this reads the server's. Each round proposes the statement again.
    const std::string& misfit_of(const record::Stream& stream, const std::string& statement) const {
        const auto [known, is_new] = misfits_.try_emplace(statement);
        if (!is_new) return known->second;
        Result<sql::AlterStream> alter = sql::parse_as<sql::AlterStream>(statement);
        const Format format = context_.catalog.snapshot()->format;
        if (!alter || !sql::settle_stream(alter.value(), format)) return known->second;  // the attempt says why
        sql::settle_limits(alter.value(), format);
        const Request request = request_for(statement);
        EachRow none;
        return known->second = misfit_of_new_types({running_, caller_, request, none}, stream, alter.value());
    }

    Result<std::vector<Proposal>> propose_for_stream(Goal& goal, const catalog::CatalogSnapshot& present,
                                                     const record::Stream& stream,
                                                     const sql::CreateStream& wanted) const {
        const PipelineObject& object = *goal.object;
        const sql::Statement parsed = TRY(sql::parse(stream.statement));
        const auto& stored = std::get<sql::CreateStream>(parsed);
        const std::set<std::string> fields = TRY(schema_fields_of(present, stream));
        const auto is_kept = [&fields](const record::Column& column) {
            return is_staging(column) || (column.path.size() == 1 && fields.contains(column.path[0].name));
        };
        sql::Difference difference = TRY(sql::difference(stored, wanted, is_kept));
        goal.notes = std::move(difference.notes);
        note_state(goal, present.flow(stream.name));
        std::vector<Proposal> proposals;
        // A loss is refused before any other step is taken, because its message may advise a rename instead.
        for (sql::Alteration& alteration : difference.alterations) {
            if (const std::string& misfit = misfit_of(stream, alteration.statement); !misfit.empty()) {
                alteration.loss = misfit;
                alteration.statement += " ACCEPT LOSS";
            }
            if (!alteration.loss.empty() && !may_lose(object.name))
                return std::vector<Proposal>{{"alter", std::move(alteration.statement), std::move(alteration.loss)}};
            proposals.push_back({"alter", std::move(alteration.statement), std::move(alteration.loss)});
        }
        if (stored.query && !is_same_select(present, stored, wanted)) {
            const std::optional<ChainRebuild>& rebuild = wanted.query->rebuild;
            // The trial has no sinks and no groups, so this looks at the server's. Without the clause, it does not
            // wait.
            if (ChainRebuild unsaid; rebuild && !rebuild->moves_consumers) {
                EachRow none;
                TRY(await_consumers({running_, caller_, request_for(object.text), none}, stream.name, unsaid));
            }
            proposals.push_back({rebuild ? "rebuild" : "alter", sql::as_replacement(object.text)});
            // FROM RETAINED may stand in the file because of an earlier change, so it does not consent to this loss.
            if (rebuild && rebuild->from_retained)
                proposals.back().loss = "REBUILD FROM RETAINED loses the results of expired events";
        }
        if (proposals.empty()) return protecting(goal, stream, wanted.is_protected);
        return proposals;
    }

    Result<std::vector<Proposal>> propose_for_plain_view(Goal& goal, const catalog::CatalogSnapshot& present,
                                                         const apply::PlainView& view) const {
        const sql::CreatePlainView& wanted = *goal.object->as<sql::CreatePlainView>();
        goal.keeps_translation = sql::is_translation_of(view.sql, wanted);
        if (goal.keeps_translation) {
            goal.notes = {std::string(keeps_postgres_meaning)};
            TRY(check_meaning(apply::plain_view_kind_name, view.name, {view.sql, view.columns}));
            return std::vector<Proposal>();
        }
        TRY(check_meaning(apply::plain_view_kind_name, view.name, {wanted.query, wanted.columns}));
        const bool is_same =
            sql::is_same_query(view.sql, wanted.query, reading_of_queries(present)) && view.columns == wanted.columns;
        std::vector<Proposal> proposals =
            replacing_query(goal, rule_change(view.sql, wanted.query), is_same || !wanted.fields_of.empty());
        if (proposals.empty()) return proposals;
        // Later steps replace the materialized views that have a copy of it.
        proposals.push_back(proposals[0]);
        proposals[1].statement = sql::keeping_results(proposals[1].statement);
        return proposals;
    }

    Result<std::vector<Proposal>> propose_for_view(Goal& goal, const catalog::CatalogSnapshot& present,
                                                   const catalog::ViewDefinition& view) const {
        const sql::CreateView& wanted = *goal.object->as<sql::CreateView>();
        TRY(apply::check_join_is_said(present, TRY(sql::stored_view(latest_statement(view))), wanted));
        const bool is_same = view_difference(present, TRY(sql::stored_view(latest_statement(view))), wanted) ==
                             sql::ViewDifference::none;
        goal.notes.clear();
        note_state(goal, present.flow(view.name));
        if (is_same && catalog::has_grown_star(present, TRY(sql::stored_view(latest_statement(view)))))
            goal.notes.emplace_back(
                "its * does not have the columns that were added later: list the columns in the file, or send its "
                "CREATE OR REPLACE");
        if (auto in_place = is_same ? std::nullopt : TRY(propose_columns(present, view, wanted)))
            return std::vector{std::move(*in_place)};
        const sql::CustomerClause customers = TRY(sql::stored_view(latest_statement(view))).customers;
        if (!sql::is_same_clause(customers, wanted.customers)) {
            Proposal clause{"alter",
                            concat("ALTER MATERIALIZED VIEW ", sql::quoted_if_needed(view.name), ' ',
                                   sql::set_customers_text(wanted.customers)),
                            sql::customer_loss(customers, wanted.customers)};
            // Otherwise the clause changes together with the new query.
            if (is_same || (!clause.loss.empty() && !may_lose(view.name))) return std::vector{std::move(clause)};
        }
        // Apply would refuse this, but not in a trial, which has no events.
        const record::StreamPtr source = present.root_stream(wanted.stream);
        if (!is_same && wanted.from_now && source != nullptr && past_of_(source->id).last_arrival_ms != INT64_MIN)
            return make_error(Errc::conflict,
                              "a view with FROM NOW cannot be rebuilt, because the rows of the events in ",
                              source->name, " would be lost. Leave FROM NOW out, or give the new view another name");
        if (is_same && view.replacement.is_null()) return protecting(goal, *view.as_table, wanted.is_protected);
        std::vector<Proposal> proposals = replacing(*goal.object, is_same, "rebuild");
        // FROM RETAINED may stand in the file because of an earlier change, so it does not consent to this loss.
        const std::string changed = changed_copy(TRY(sql::stored_view(view.statement)).query.sql, wanted.query.sql);
        if (is_same || changed.empty()) return proposals;
        sql::CreateView replacement = wanted;
        replacement.or_replace = true;
        if (const RowFate fate = TRY(row_fate(present, past_of_, replacement)); fate.kind == RowFate::Kind::lost)
            proposals[0].loss = concat("the plain view ", changed, " has changed, so ", fate.notice);
        return proposals;
    }

    // Returns the next ALTER, if a few of them give the view the definition that the file has.
    Result<std::optional<Proposal>> propose_columns(const catalog::CatalogSnapshot& present,
                                                    const catalog::ViewDefinition& view,
                                                    const sql::CreateView& wanted) const {
        const std::optional<Proposal> none;
        if (wanted.from_retained || view.state.is_stopped()) return none;
        const sql::CreateView stored = TRY(sql::stored_view(view.statement));
        const std::vector<sql::AlterView> alterations =
            sql::column_alterations(stored, as_stored(present, stored, wanted));
        Result<sql::CreateView> next = stored;
        for (const sql::AlterView& alter : alterations) {
            if (!next || (alter.changes_columns() && !sql::keeps_state_in_alter(stored))) return none;
            next = sql::altered(std::move(next).value(), alter);
        }
        if (alterations.empty() || !next || view_difference(present, next.value(), wanted) != sql::ViewDifference::none)
            return none;
        // An ALTER cannot say that a new column has no time zone.
        for (const sql::AlterView& alter : alterations)
            for (const sql::AlterView::Added& added : alter.added)
                if (sql::Origin::of(wanted.origin).type_of(added.name) == sql::OriginType::timestamp) return none;
        const sql::AlterView& first = alterations.front();
        Proposal proposal{"alter", sql::alter_text(first)};
        const std::vector<apply::InputChange> changes = apply::input_changes(present, view, past_of_);
        if (!first.dropped.empty() && !changes.empty() && !wanted.keeps_history)
            proposal.loss = concat("the column ", first.dropped[0].name,
                                   " is dropped, and its values cannot be computed again, because ", changes[0].text());
        return std::optional(std::move(proposal));
    }

    // Returns why the steps make a plain view or an alert fail that works now. Empty: they do not.
    std::string breakage_of(const PipelineObject& object, bool is_listed) const {
        const std::string* query = query_of_object(object);
        if (query == nullptr || steps_.empty()) return {};
        const auto explain = [&](const Context& where) {
            // A rename rewrites what the file does not list.
            const std::string text = is_listed ? *query
                                     : object.as<sql::ChangeAlert>() != nullptr
                                         ? stored_alert_query(where, object.name)
                                         : "SELECT * FROM " + sql::quoted_name(object.name);
            const Request request = request_for("EXPLAIN QUERY PLAN " + text);
            EachRow none;
            return read_rows({where, caller_, request, none}, where.own_queries, request.text, none);
        };
        const Result<query::QuerySummary> afterwards = explain(context_);
        return afterwards || !explain(running_) ? "" : "it would no longer work: " + afterwards.error().detail;
    }

    std::vector<PlanStep> all_steps() const {
        std::vector<PlanStep> all = steps_, unchanged;
        for (const Goal& goal : goals_) {
            const std::string breakage =
                goal.refusal || goal.is_dropped ? "" : breakage_of(*goal.object, !goal.keeps_translation);
            if (goal.refusal)
                all.push_back(*goal.refusal);
            else if (!breakage.empty())
                all.push_back(goal.step("refused", {}, {breakage}));
            else if (goal.taken.empty())
                unchanged.push_back(unchanged_step(goal));
        }
        all.insert(all.end(), undroppable_.begin(), undroppable_.end());
        for (const Goal& goal : unlisted_) {
            all.push_back(goal.step("unlisted"));
            if (std::string breakage = breakage_of(*goal.object, false); !breakage.empty())
                all.back().notes.push_back(std::move(breakage));
        }
        all.insert(all.end(), unchanged.begin(), unchanged.end());
        for (PlanStep& step : all)
            if (step.kind == "view") note_old_copies(step);
        return all;
    }

    // A file that has the copy of a plain view as a WITH matches the server, whatever that plain view says by now.
    void note_old_copies(PlanStep& step) const {
        const auto present = context_.catalog.snapshot();
        const catalog::ViewPtr flow = present->flow(present->declared_name(step.name));
        if (flow == nullptr) return;
        const Request request = request_for(latest_statement(*flow));
        EachRow none;
        for (const std::string& plain : old_copies({context_, caller_, request, none}, latest_statement(*flow)))
            step.notes.push_back(concat("its copy of the plain view ", plain, " differs from that view. To update it, ",
                                        "list ", step.name, " in the file without the WITH that holds the copy"));
    }

    const Context &running_, &context_;  // the second is the trial's
    catalog::Trial& trial_;
    const auth::Caller& caller_;
    const PlanRequest& request_;
    mutable ListedTranslator translator_{context_, caller_};
    const apply::FindPast past_of_ = catalog::find_in(trial_.pasts());
    std::vector<PipelineObject> stored_;  // before the first step
    std::map<std::string, const PipelineObject*> stored_by_key_;
    std::map<std::string, const PipelineObject*> mirrors_;  // from a table's key to the source that has created it
    std::vector<Goal> goals_, unlisted_;
    mutable std::map<std::string, std::string> misfits_;  // by statement
    std::vector<PlanStep> steps_, undroppable_;
};

Result<std::vector<PipelineObject>> listed_with_advice(const Context& context, const auth::Caller& caller,
                                                       std::string_view script) {
    auto listed = listed_objects(script);
    if (listed) return listed;
    for (const sql::ScriptStatement& one : sql::statements_of(script))
        if (std::cmp_less_equal(one.position, listed.error().position) && !sql::parse_whole(std::string(one.text)))
            return with_refresh_advice(context, caller, one.text, listed.error());
    return listed;
}

}  // namespace

Status with_trial(const Context& context, const std::function<void(const Context&, catalog::Trial&)>& use) {
    if (context.disk == nullptr) return Error{Errc::unsupported, "this server makes no plans"};
    const auto trial = TRY(catalog::Trial::open(context.catalog, *context.disk, context.clock));
    query::PoolOptions options;
    options.shard_dir = trial->catalog().home().data_dir();
    options.workers_max = 1;
    options.server_tables.assign(context.own_queries.server_tables().begin(),
                                 context.own_queries.server_tables().end());
    const std::unique_ptr<query::Pool> queries = query::Pool::make(std::move(options));
    Context tried{trial->catalog(), *queries, *queries, context.clock, context.auth, context.stopping, context.leader};
    tried.shards = context.shards;
    tried.disk = context.disk;
    tried.declared = context.declared;
    tried.is_careful = context.is_careful;
    if (context.make_trial) context.make_trial(tried);
    use(tried, *trial);
    return trial->health();
}

Result<std::vector<PlanStep>> make_plan(const Context& context, const auth::Caller& caller,
                                        const PlanRequest& request) {
    std::vector<PipelineObject> listed = TRY(listed_with_advice(context, caller, request.script));
    const std::vector<PipelineObject> saved = take_saved(listed), indexes = take_indexes(listed);
    TRY(check_ready(context));
    TRY(check_disk_space(context));
    if (!catch_up_with_leader(context).is_current())
        return Error{Errc::recovering, "this node is behind the leader or has none: try again, or ask another node"};
    if (cluster::is_sharded(context.shards)) TRY(context.shards->refresh());
    Result<std::vector<PlanStep>> steps = std::vector<PlanStep>();
    TRY(with_trial(context, [&](const Context& tried, catalog::Trial& trial) {
        steps = Planner(context, tried, trial, caller, request).run(listed);
        if (!steps) return;
        add_index_steps(tried, caller, indexes, steps.value());
        add_saved_steps(context, tried, caller, request, saved, steps.value());
        note_stored_sql(context, tried, steps.value());
    }));
    return steps;
}

}  // namespace weir::statement
