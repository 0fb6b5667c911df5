// What each command does in a session.
#include "binder/tokens.h"
#include "postgres/session.h"

#include <algorithm>
#include <utility>

namespace weir::postgres {
namespace {

using Columns = std::vector<pgsql::Column>;
using Verb = Command::Kind;

Problem needs_transaction(const std::string& what) {
    return {"25P01", what + " can only be used in transaction blocks"};
}

}  // namespace

bool have_same_types(const Columns& a, const Columns& b) {
    return std::ranges::equal(a, b, {}, &pgsql::Column::type, &pgsql::Column::type);
}

// Drivers know this text or this routine, and prepare the statement again.
Problem changed_columns() {
    return {.state = "0A000", .message = "cached plan must not change result type", .routine = "RevalidateCachedQuery"};
}

Checked<std::shared_ptr<Session::Prepared>> Session::prepare(std::string_view text, std::int64_t character) {
    Command command = TRY(located(parse_command(text), text, character));
    TRY(check_not_failed(command));
    const std::int64_t at = command.text_position;
    character = at < 0 ? -1 : character + count_characters(text.substr(0, static_cast<std::size_t>(at)));
    Share share = TRY(reserve(sizeof(Prepared) + text.size() + command.variables.size() * 100));
    return std::make_shared<Prepared>(Prepared{.command = std::move(command),
                                               .text_character = character,
                                               .share = std::move(share),
                                               .plan_share = Share(commons_.planning.memory)});
}

Checked<> Session::check_not_failed(const Command& command) const {
    const Verb verb = command.kind;
    if (!has_failed_ || verb == Verb::commit || verb == Verb::rollback || verb == Verb::rollback_to ||
        verb == Verb::empty)
        return {};
    return Problem{"25P02", "current transaction is aborted, commands ignored until end of transaction block"};
}

pgsql::Session Session::dialect_session() const {
    return {.user = backend_->user,
            .database = backend_->database,
            .time_zone = variables_.zone().name,
            .backend_pid = backend_->pid,
            .settings = variables_.all(),
            .server_started_at_ms = commons_.started_at_ms};
}

Checked<pgsql::Translation> Session::translate(const Prepared& prepared, std::span<const pgsql::Parameter> parameters) {
    const Job job = TRY(begin_job());
    pgsql::Translation translation = TRY(engine_->translate(job, prepared.command, dialect_session(), parameters));
    if (!translation.error) return translation;
    return located<pgsql::Translation>(*translation.error, prepared.command.text, prepared.text_character);
}

Checked<std::optional<Columns>> Session::columns_without_query(const Command& command) {
    std::optional<Columns> columns;
    if (command.kind == Verb::fetch) {
        columns = TRY(find_portal(command.name.value_or("")))->columns;
    } else if (command.kind == Verb::show) {
        columns = command.name ? Columns{{TRY(variables_.show(*command.name)).first}}
                               : Columns{{"name"}, {"setting"}, {"description"}};
    } else if (command.kind == Verb::own_read && !script_) {
        // Only its result tells. It is cheap, and changes nothing.
        const Job job = TRY(begin_job(command.tag != "SHOW"));
        columns = TRY(located(engine_->run_own(job, command, {command.text}), command.text, 0)).columns;
    }
    return columns;
}

Checked<std::shared_ptr<Session::Portal>> Session::bind(const std::shared_ptr<const Prepared>& prepared,
                                                        std::span<const pgsql::Parameter> parameters) {
    const Command& command = prepared->command;
    show_activity(&command);
    pgsql::Translation translation;
    std::optional<Columns> columns = prepared->columns;
    std::vector<std::string> further_parts;
    HeldReads held;
    const bool is_in_block = !savepoints_.empty();
    if (command.has_query()) {
        translation = TRY(translate(*prepared, parameters));
        if (is_in_block) held = TRY(include_held_rows(command, parameters, translation));
        if (columns && !have_same_types(*columns, translation.columns)) return changed_columns();
        if (command.kind == Verb::query) columns = translation.columns;
    } else if (command.kind == Verb::own_change) {
        translation = TRY(translate_change(*prepared, parameters, further_parts));
        if (is_in_block && command.is_translated && command.change.reads_others && further_parts.empty())
            held = TRY(include_held_rows(command, parameters, translation));
        if (columns && !have_same_types(*columns, translation.columns)) return changed_columns();
        if (command.change.returns_rows) columns = translation.columns;
    } else if (!columns) {
        columns = TRY(columns_without_query(command));
    }
    std::optional<std::vector<pgsql::Parameter>> kept_parameters;
    if (!is_in_block && held_.count() > 0 && (command.kind == Verb::query || command.change.reads_others))
        kept_parameters.emplace(parameters.begin(), parameters.end());
    const std::size_t needed = translation.parameters.size();
    if (needed > parameters.size()) return Problem{"42P02", concat("there is no parameter $", needed)};
    std::size_t sql_bytes = translation.sql.size();
    for (const std::string& part : further_parts)
        sql_bytes += part.size();
    Share share = TRY(reserve(sizeof(Portal) + sql_bytes + (columns ? columns->size() * 160 : 0)));
    return std::make_shared<Portal>(Portal{.prepared = prepared,
                                           .share = std::move(share),
                                           .translation = std::move(translation),
                                           .further_parts = std::move(further_parts),
                                           .columns = std::move(columns),
                                           .held = std::move(held),
                                           .parameters = std::move(kept_parameters),
                                           .number = ++last_number_});
}

Checked<std::shared_ptr<Session::Portal>> Session::find_portal(std::string_view name) {
    if (const auto found = portals_.find(name); found != portals_.end()) return found->second;
    return Problem{"34000", concat("cursor \"", name, "\" does not exist")};
}

Checked<std::shared_ptr<const Session::Prepared>> Session::find_prepared(std::string_view name) {
    if (const auto found = prepared_.find(name); found != prepared_.end()) return found->second;
    return Problem{"26000", concat("prepared statement \"", name, "\" does not exist")};
}

Checked<> Session::execute(const std::shared_ptr<Portal>& portal, std::int64_t rows_max) {
    const Command& command = portal->prepared->command;
    TRY(check_not_failed(command));
    std::string tag = command.tag;
    if (portal->has_run && portal->rows == nullptr) return Problem{"55000", "this portal has run already"};
    if (command.kind == Verb::empty) {
        put_message(output, 'I');
        return {};
    }
    if (portal->has_run && attempt_) TRY(store_held());  // rows that have been sent cannot be read again
    if (!portal->has_run) {
        if (savepoints_.empty() && !TRY(join_batch(*portal))) TRY(store_held());
        TRY(attempt_ ? run_in_attempt(*portal, tag) : run(*portal, tag));
        portal->has_run = true;
        commons_.statements.add();
    }
    if (portal->rows != nullptr)
        sending_ = Sending{portal, portal->columns ? rows_max : all_rows};
    else if (!copying_)
        put_texts(output, 'C', {tag});
    return {};
}

Checked<> Session::run(Portal& portal, std::string& tag) {
    const Command& command = portal.prepared->command;
    switch (command.kind) {
        case Verb::query:
        case Verb::copy:
        case Verb::declare:
            return run_query(portal);
        case Verb::copy_in:
            return begin_copy(command);
        case Verb::own_read:
        case Verb::own_change:
            return run_own(portal, tag);
        case Verb::fetch:
        case Verb::move:
            return run_fetch(portal);
        case Verb::show:
            return run_show(portal);
        case Verb::set:
            return set_variables(command);
        case Verb::begin:
        case Verb::commit:
        case Verb::rollback:
            return run_transaction(command, tag);
        case Verb::savepoint:
        case Verb::release:
        case Verb::rollback_to:
            return run_savepoint(command);
        case Verb::close:
            if (command.name) TRY(find_portal(*command.name));
            std::erase_if(portals_, [&](const auto& one) { return !command.name || one.first == *command.name; });
            break;
        case Verb::deallocate:
            if (command.name) TRY(find_prepared(*command.name));
            std::erase_if(prepared_, [&](const auto& one) { return !command.name || one.first == *command.name; });
            break;
        case Verb::discard:
            if (!savepoints_.empty()) return Problem{"25001", "DISCARD ALL cannot run inside a transaction block"};
            prepared_.clear();
            unnamed_.clear();
            portals_.clear();
            variables_.reset_all();
            break;
        case Verb::empty:
        case Verb::nothing:
            break;
    }
    return {};
}

Checked<> Session::run_query(Portal& portal) {
    const Command& command = portal.prepared->command;
    const std::string name = command.name.value_or("");
    if (command.kind == Verb::declare) {
        if (savepoints_.empty() && !command.is_held) return needs_transaction(command.tag);
        if (portals_.contains(name)) return Problem{"42P03", "cursor \"" + name + "\" already exists"};
    }
    const bool reads_streams = portal.translation.reads_streams;
    if (reads_streams && sql::find_named(portal.translation.settings, customer_variable, &pgsql::SetConfig::name))
        return Problem{"0A000",
                       "this query would not be filtered by the weir.customer that it sets; call set_config() in a "
                       "statement of its own"};
    const Job job = TRY(begin_job(reads_streams));
    TRY(check_shows_held_rows(*engine_, job, portal));
    if (reads_streams) TRY(note_reads(job, portal.translation.relations));
    // Drivers read pg_catalog, which comes from system tables. Those are closed to a customer who names them.
    const auto is_sys = [](const sql::Token& word) { return sql::same_word(sql::token_value(word), "sys"); };
    if (!reads_streams && caller_.streams.has_customers() && std::ranges::none_of(sql::names_in(command.text), is_sys))
        caller_.streams = key_scope_.for_no_customer();
    const std::vector<const statement::HeldRows*> held = TRY(rows_of(portal.held));
    Engine& engine = *std::exchange(engine_, nullptr);
    const auto catalog = commons_.planning.catalog();
    Checked<Answer> answered = engine.run_query(job, command.text, portal.translation, variables_.zone().name, held);
    respell_messages(answered, portal.translation);
    if (!answered && answered.error().state.empty()) wanted_ = Need::turn;
    Answer answer = TRY(std::move(answered));
    began_us_.reset();
    // DuckDB and postgres_fdw always ask for REPEATABLE READ, and must be able to join a busy table with itself. They
    // read with COPY and with cursors.
    if (reads_streams && command.kind == Verb::query && isolation() != Isolation::read_committed)
        if (const Status same = reads_.check_repeatable(commons_.context, portal.translation.relations); !same)
            return problem_of(same.error());
    if (command.kind == Verb::query && reads_streams && answer.warnings.empty())
        keep_plan(engine, job, portal, catalog);
    for (const pgsql::SetConfig& one : portal.translation.settings)
        TRY(set_variable(one.name, one.value, one.is_local));
    for (const std::string& notice : portal.translation.notices)
        notify(WarningCode::postgres_difference, notice);
    notify("NOTICE", "00000", answer.warnings);
    if (command.kind != Verb::declare) {
        portal.rows = std::move(answer.rows);
        return {};
    }
    Share share = TRY(reserve(sizeof(Portal) + answer.columns.size() * 80));
    portals_[name] = std::make_shared<Portal>(Portal{.prepared = portal.prepared,
                                                     .share = std::move(share),
                                                     .columns = std::move(answer.columns),
                                                     .binary = {command.is_binary},
                                                     .rows = std::move(answer.rows),
                                                     .number = ++last_number_,
                                                     .has_run = true,
                                                     .is_cursor = true});
    return {};
}

Checked<> Session::run_show(Portal& portal) {
    const std::optional<std::string>& wanted = portal.prepared->command.name;
    const auto rows = std::make_shared<Spool>(commons_.space, memory_, wanted ? 1 : 3);
    const auto text = [](std::string_view one) { return store::Value::of(one); };
    if (wanted) {
        TRY(rows->add({text(variables_.value(*wanted))}));
    } else {
        for (const auto& [name, value] : variables_.all())
            TRY(rows->add({text(name), text(value), text("")}));
    }
    TRY(rows->end_block());
    portal.rows = rows;
    return {};
}

Checked<> Session::run_fetch(Portal& portal) {
    const Command& command = portal.prepared->command;
    const std::shared_ptr<Portal> cursor = TRY(find_portal(command.name.value_or("")));
    if (!cursor->has_run && cursor->prepared->command.kind == Verb::query) {
        TRY(run_query(*cursor));
        cursor->has_run = true;
    }
    if (cursor->rows == nullptr || !cursor->columns) return Problem{"55000", "this portal has no rows to fetch"};
    if (portal.columns && !have_same_types(*portal.columns, *cursor->columns)) return changed_columns();
    if (command.count < 0 && !cursor->is_cursor) return Problem{"55000", "this portal can only scan forward"};
    if (command.count < 0) cursor->rows->rewind();
    portal.rows = cursor->rows;
    portal.rows_left = std::max<std::int64_t>(command.count, 0);
    return {};
}

Checked<> Session::set_variables(const Command& command) {
    if (command.kind == Verb::set && command.variables.empty()) variables_.reset_all();
    for (const auto& [name, value] : command.variables)
        TRY(set_variable(name, value, command.is_local));
    return {};
}

Checked<> Session::run_transaction(const Command& command, std::string& tag) {
    if (command.kind == Verb::begin) {
        if (savepoints_.empty())
            TRY(add_savepoint(std::nullopt));
        else
            notify("WARNING", "25001", {Warning(WarningCode::outcome, "there is already a transaction in progress")});
        return set_variables(command);
    }
    if (savepoints_.empty() && command.is_chained) return needs_transaction(tag + " AND CHAIN");
    if (has_failed_) tag = "ROLLBACK";
    Checked<> stored = tag == "COMMIT" ? store_held() : Checked<>();
    if (!stored && stored.error().state.empty()) return stored;
    if (savepoints_.empty())
        notify("WARNING", "25P01", {Warning(WarningCode::outcome, "there is no transaction in progress")});
    if (tag == "ROLLBACK") stored = check_changes_after(0);
    const std::string is_read_only = variables_.value("transaction_read_only");
    const std::string level = variables_.value("transaction_isolation");
    if ((tag == "ROLLBACK" || !stored) && !savepoints_.empty()) roll_back_to(savepoints_.front());
    end_transaction();
    if (!stored) return stored;
    if (!command.is_chained) return {};
    TRY(add_savepoint(std::nullopt));
    TRY(variables_.set("transaction_isolation", level, true));
    return variables_.set("transaction_read_only", is_read_only, true);
}

Checked<> Session::run_savepoint(const Command& command) {
    if (savepoints_.empty()) return needs_transaction(command.kind == Verb::savepoint ? "SAVEPOINT" : "a savepoint");
    if (command.kind == Verb::savepoint) return add_savepoint(command.name);
    if (std::ranges::count(savepoints_, command.name, &Savepoint::name) == 0)
        return Problem{"3B001", "savepoint \"" + command.name.value_or("") + "\" does not exist"};
    while (savepoints_.back().name != command.name)
        savepoints_.pop_back();
    if (command.kind == Verb::release) {
        savepoints_.pop_back();
        return {};
    }
    Checked<> undone = check_changes_after(savepoints_.back().number);
    roll_back_to(savepoints_.back());
    return undone;
}

Checked<> Session::add_savepoint(const std::optional<std::string>& name) {
    HeldInserts::Mark held = held_.mark();
    Share share = TRY(reserve(sizeof(Savepoint) + variables_.bytes() + (name ? name->size() : 0) +
                              held.size() * sizeof(HeldInserts::Mark::value_type)));
    savepoints_.push_back({name, variables_, ++last_number_, std::move(held), std::move(share)});
    return {};
}

void Session::roll_back_to(const Savepoint& savepoint) {
    variables_ = savepoint.variables;
    held_.go_back_to(savepoint.held);
    std::erase_if(portals_, [&](const auto& one) { return one.second->number > savepoint.number; });
    has_failed_ = false;
}

void Session::end_transaction() {
    savepoints_.clear();
    lasting_.clear();
    last_copy_ = 0;
    end_attempt();
    reads_ = {};
    held_.go_back_to({});
    variables_.end_transaction();
    std::erase_if(portals_,
                  [](const auto& one) { return !one.second->is_cursor || !one.second->prepared->command.is_held; });
}

Session::Isolation Session::isolation() const {
    if (savepoints_.empty()) return Isolation::read_committed;
    const std::string level = variables_.value("transaction_isolation");
    if (level == "serializable") return Isolation::serializable;
    return level == "repeatable read" ? Isolation::repeatable_read : Isolation::read_committed;
}

Checked<> Session::note_reads(const Job& job, std::span<const std::string> relations) {
    if (isolation() == Isolation::read_committed) return {};
    const Status noted = reads_.note(commons_.context, relations, job.timeout_ms);
    return noted ? Checked<>() : problem_of(noted.error());
}

}  // namespace weir::postgres
