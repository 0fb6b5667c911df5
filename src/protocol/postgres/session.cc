#include "postgres/session.h"

#include "base/ascii.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "record/json.h"
#include "sql/statement.h"

#include <algorithm>
#include <set>
#include <utility>

namespace weir::postgres {
namespace {

constexpr std::size_t output_bytes_enough = 64 << 10, session_bytes_max = 24 << 20;

// Says whether the head of a CopyData is there. Its body may have any size, so it is read in pieces.
bool begins_copy_data(std::string_view bytes) {
    Reader in(bytes);
    return in.take(1) == "d" && in.integer(4) >= 4;
}

Checked<> check_encoding(std::string_view text) {
    if (record::is_utf8(text)) return {};
    return Problem{"22021", "invalid byte sequence for encoding \"UTF8\""};
}

}  // namespace

Problem out_of_memory() {
    return {"53200",
            "prepared statements, cursors, savepoints and rows that wait to be stored take too much memory; close "
            "some of them"};
}

Session::Session(Commons& commons, auth::Caller caller, std::shared_ptr<Backend> backend, Variables variables)
    : commons_(commons),
      caller_(std::move(caller)),
      backend_(std::move(backend)),
      memory_{session_bytes_max, &commons.memory},
      variables_(std::move(variables)) {}

Session::Need Session::advance(Engine* engine, bool is_on_loop) {
    engine_ = engine;
    gathered_bytes_ = 0;
    wanted_ = Need::engine;
    if (attempt_) attempt_->output_at = output.size();
    std::size_t used = 0;
    Need need = Need::room;
    while (need == Need::room && output.size() < output_bytes_enough) {
        Checked<> done;
        std::size_t size = 0;
        const std::string_view rest = std::string_view(input).substr(used);
        if (attempt_ && attempt_->is_full) {
            done = store_held();
        } else if (begins_batch(rest)) {
            done = run_batch(rest, used > 0, size);
        } else if (is_on_loop && !rest.empty() && !rest.starts_with('S')) {
            break;
        } else if (sending_) {
            done = send_rows(*sending_);
        } else if (copying_ && copying_->is_due) {
            done = store_copied(*copying_);
        } else if (script_ && !copying_) {
            done = run_script(*script_);
        } else if (copy_data_left_ > 0 ? !rest.empty() : begins_copy_data(rest)) {
            done = on_copy_data(rest, size);
        } else if (auto whole = message_size(rest, true, message_bytes_max); !whole) {
            end_attempt();
            put_problem(output, "FATAL", whole.error());
            need = Need::end;
        } else if (size = whole.value(); size == 0) {
            began_us_.reset();
            need = Need::input;
        } else if (auto message = parse_message(rest.substr(0, size)); !message) {
            end_attempt();
            put_problem(output, "FATAL", message.error());
            need = Need::end;
        } else if (message.value().type == 'X') {
            need = Need::end;
        } else if (!awaits_sync_ || message.value().type == 'S') {
            ends_batch_ = rest.substr(size).starts_with('S');
            is_awaited_ = ends_batch_ || rest.substr(size).starts_with('H');
            done = copying_ ? handle_in_copy(*copying_, message.value()) : handle(message.value());
        }
        if (!done && done.error().state.empty()) need = wanted_;
        if (need != Need::room) break;
        if (!done && repeats_attempt(done.error())) {
            input.erase(0, std::exchange(used, 0));
            repeat_attempt();
            continue;
        }
        if (attempt_ && done) note_handled(*attempt_, rest.substr(0, size));
        used += size;
        general_bytes_ -= std::min(general_bytes_, size);
        if (!done) fail(done.error());
    }
    input.erase(0, used);
    if (need == Need::input && !repeated_input_.empty()) {
        input += repeated_input_.front();
        repeated_input_.pop_front();
        need = Need::room;
    }
    input.shrink_to_fit();
    if (attempt_ && need != Need::end) {
        attempt_->output.append(output, attempt_->output_at);
        output.resize(attempt_->output_at);
    }
    return need;
}

bool Session::has_input() const {
    if (copy_data_left_ > 0) return !input.empty();
    auto size = message_size(input, true, message_bytes_max);
    return begins_copy_data(input) || !size || size.value() > 0;
}

void Session::show_activity(const Command* running) {
    constexpr std::size_t shown_bytes_max = 1023;  // as in PostgreSQL
    auto now = std::make_shared<Backend::Activity>(*backend_->activity.get());
    now->state = running != nullptr ? BackendState::active : state();
    now->application = application();
    now->changed_at_ms = commons_.clock.wall_ms();
    if (running != nullptr) {
        // The text of a change may have values that a MASK or a DELETE is to hide.
        now->statement = running->has_query()   ? cut_utf8(running->text, shown_bytes_max)
                         : running->is_insert() ? "INSERT"
                                                : std::string_view(running->tag);
        now->statement_at_ms = now->changed_at_ms;
    }
    backend_->activity.set(std::move(now));
}

Checked<> Session::handle(const Message& message) {
    switch (message.type) {
        case 'Q':
            portals_.erase("");
            prepared_.erase("");
            script_ = Script{std::string(message.text)};
            if (is_blank(message.text)) put_message(output, 'I');
            TRY(check_encoding(message.text));
            if (const ScriptCursor script(message.text, 0); !script.is_last()) return check_syntax(script);
            return {};
        case 'P':
            return on_parse(message);
        case 'B':
            return on_bind(message);
        case 'D':
            return on_describe(message);
        case 'E':
            return execute(TRY(find_portal(message.portal)), message.rows_max > 0 ? message.rows_max : all_rows);
        case 'C':
            if (message.target == 'S') prepared_.erase(std::string(message.statement));
            if (message.target == 'P') portals_.erase(std::string(message.portal));
            put_message(output, '3');
            return {};
        case 'S':
            return on_sync();
        case 'H':
            return attempt_ ? store_held() : Checked<>();
        case 'F':
        case 'p':
            script_ = Script();  // no Sync will follow
            return Problem{"0A000", "function calls and large objects are not supported"};
        default:  // the end of a COPY FROM that has failed
            return {};
    }
}

Checked<> Session::run_script(Script& script) {
    const ScriptCursor cursor(std::string_view(script.text).substr(script.at), script.character);
    if (cursor.at_end()) {
        if (savepoints_.empty()) TRY(store_held());
        put_ready();
        return {};
    }
    if (backend_->is_cancelled.exchange(false)) return cancelled_by_client();
    const std::string_view text = cursor.statement();
    const std::shared_ptr<Portal> portal = TRY(bind(TRY(prepare(text, cursor.character())), {}));
    const Command& command = portal->prepared->command;
    ends_batch_ = is_awaited_ = cursor.is_last();
    if (command.is_destructive && !command.is_insert() && !ends_batch_ && !script.has_checked_names) {
        TRY(check_may_change(command));
        const Job job = TRY(begin_job());
        TRY(check_later_names(cursor, *engine_, job, dialect_session()));
        script.has_checked_names = true;
    }
    if (command.kind == Command::Kind::fetch) portal->binary = TRY(find_portal(command.name.value_or("")))->binary;
    TRY(execute(portal, all_rows));
    if (portal->columns && !command.copy) put_columns(output, *portal->columns, portal->binary);
    script.at = static_cast<std::size_t>(text.data() - script.text.data()) + text.size();
    script.character = cursor.character() + count_characters(text);
    return {};
}

Checked<> Session::on_sync() {
    Checked<> stored = savepoints_.empty() ? store_held() : Checked<>();
    if (!stored && (stored.error().state.empty() || repeats_attempt(stored.error()))) return stored;
    if (!stored) fail(stored.error());
    put_ready();
    return {};
}

Checked<> Session::on_parse(const Message& message) {
    TRY(check_encoding(message.text));
    if (message.statement.empty()) prepared_.erase("");
    if (prepared_.contains(message.statement))
        return Problem{"42P05", concat("prepared statement \"", message.statement, "\" already exists")};
    std::string parsed;
    if (const std::shared_ptr<const Prepared> same = parsed_before(message, parsed)) {
        prepared_.emplace("", same);
        put_message(output, '1');
        return {};
    }
    const std::size_t size = statement_size(message.text);
    if (!is_blank(message.text.substr(size)))
        return Problem{"42601", "cannot insert multiple commands into a prepared statement"};
    const std::shared_ptr<Prepared> prepared = TRY(prepare(message.text.substr(0, size), 0));
    const Command& command = prepared->command;
    prepared->parameters = message.types;
    prepared->kept.has_run = !message.statement.empty() || !parsed.empty();
    prepared->parsed = std::move(parsed);
    if (command.has_query()) {
        std::vector<pgsql::Parameter> parameters;
        for (const pgsql::Type type : message.types)
            parameters.push_back({type == type_named_unknown ? pgsql::Type::unknown : type});
        pgsql::Translation translation = TRY(translate(*prepared, parameters));
        prepared->parameters = std::move(translation.parameters);
        if (command.kind == Command::Kind::query) prepared->columns = std::move(translation.columns);
    } else if (command.kind == Command::Kind::own_change) {
        TRY(describe_parameters(*prepared));
    } else if (command.kind != Command::Kind::fetch) {
        prepared->columns = TRY(columns_without_query(command));
    }
    const std::size_t described =
        prepared->parameters.size() * 4 + (prepared->columns ? prepared->columns->size() * 80 : 0);
    if (!prepared->share.resize(prepared->share.size() + message.statement.size() + described)) return out_of_memory();
    prepared_.emplace(message.statement, prepared);
    put_message(output, '1');
    return {};
}

Checked<std::vector<pgsql::Parameter>> Session::parameters_of(const Prepared& prepared, const Message& bind) {
    if (bind.values.size() != prepared.parameters.size())
        return Problem{"08P01",
                       concat("bind message supplies ", bind.values.size(),
                              " parameters, but the prepared statement requires ", prepared.parameters.size())};
    std::vector<pgsql::Parameter> parameters;
    parameters.reserve(bind.values.size());
    for (std::size_t i = 0; i < bind.values.size(); ++i) {
        const bool is_open = i < prepared.is_open.size() && prepared.is_open[i];
        parameters.push_back({is_open ? pgsql::Type::unknown : prepared.parameters[i]});
        const std::optional<std::string_view>& bytes = bind.values[i];
        if (!bytes) continue;
        auto text = parameter_text(prepared.parameters[i], *bytes, is_binary(bind.binary_values, i));
        if (!text) return Problem{text.error().state, concat(text.error().message, " in parameter $", i + 1)};
        parameters.back().value = std::move(text.value());
        // Text stays like a quoted literal, of which a column reads more forms than its type has.
        if (is_binary(bind.binary_values, i) && prepared.parameters[i] != pgsql::Type::text)
            parameters.back().type = prepared.parameters[i];
    }
    return parameters;
}

Checked<> Session::on_bind(const Message& message) {
    const std::shared_ptr<const Prepared> prepared = TRY(find_prepared(message.statement));
    TRY(check_not_failed(prepared->command));
    if (message.portal.empty()) portals_.erase("");
    if (portals_.contains(message.portal))
        return Problem{"42P03", concat("cursor \"", message.portal, "\" already exists")};
    const std::vector<pgsql::Parameter> parameters = TRY(parameters_of(*prepared, message));
    const std::shared_ptr<Portal> portal = TRY(bind(prepared, parameters));
    if (portal->columns && message.binary_columns.size() > 1 &&
        message.binary_columns.size() != portal->columns->size())
        return Problem{"08P01", "bind message has another number of result formats than the query has columns"};
    if (portal->columns) portal->binary = message.binary_columns;
    if (!portal->share.resize(portal->share.size() + message.portal.size())) return out_of_memory();
    portals_.emplace(message.portal, portal);
    put_message(output, '2');
    return {};
}

Checked<> Session::on_describe(const Message& message) {
    std::optional<std::vector<pgsql::Column>> columns;
    std::vector<bool> binary;
    if (message.target == 'P') {
        const std::shared_ptr<Portal> portal = TRY(find_portal(message.portal));
        columns = portal->columns;
        binary = portal->binary;
    } else {
        const std::shared_ptr<const Prepared> prepared = TRY(find_prepared(message.statement));
        const bool is_fetch = prepared->command.kind == Command::Kind::fetch;
        columns = is_fetch ? TRY(columns_without_query(prepared->command)) : prepared->columns;
        std::string body;
        put16(body, static_cast<std::int64_t>(prepared->parameters.size()));
        for (const pgsql::Type type : prepared->parameters)
            put32(body, static_cast<std::uint32_t>(type));
        put_message(output, 't', body);
    }
    if (columns)
        put_columns(output, *columns, binary);
    else
        put_message(output, 'n');
    return {};
}

Checked<> Session::send_rows(Sending& sending) {
    if (backend_->is_cancelled.exchange(false)) return cancelled_by_client();
    Portal& portal = *sending.portal;
    const Command& command = portal.prepared->command;
    const RowWriter writer{portal.columns ? *portal.columns : portal.translation.columns, portal.binary, command.copy,
                           variables_.text_style()};
    if (sending.sent == 0) writer.begin_copy(output);
    std::vector<store::Value> row;
    const std::int64_t before = sending.sent;
    bool has_ended = false;
    do {
        has_ended = portal.rows_left == 0 || !TRY(portal.rows->next(row));
        if (has_ended) break;
        if (command.kind != Command::Kind::move) TRY(writer.put_row(output, row, sending.sent == 0));
        --portal.rows_left;
    } while (++sending.sent < sending.rows_max && output.size() < output_bytes_enough);
    commons_.rows.add(static_cast<double>(sending.sent - before));
    if (has_ended) {
        writer.end_copy(output, sending.sent == 0);
        const std::string tag = portal.is_cursor ? "SELECT" : command.tag;
        const bool has_count =
            command.kind != Command::Kind::show && command.kind != Command::Kind::own_read && tag != "EXPLAIN";
        put_texts(output, 'C', {has_count ? concat(tag, ' ', sending.sent) : tag});
        if (!portal.is_cursor) portal.rows = std::make_shared<Spool>(commons_.space, memory_, 0);  // frees the rows
    } else if (sending.sent == sending.rows_max) {
        put_message(output, 's');
    } else {
        return {};
    }
    sending_.reset();
    return {};
}

void Session::fail(Problem problem) {
    commons_.errors.add();
    problem.message += copy_progress() + done_text();
    if (copying_) {
        copying_->target->fail({problem.state == "57014" ? Errc::cancelled : Errc::invalid_argument, problem.message});
        end_copy();
    }
    end_attempt();
    if (savepoints_.empty()) held_.go_back_to({});
    put_problem(output, "ERROR", problem);
    has_failed_ = !savepoints_.empty();
    backend_->is_cancelled = false;
    sending_.reset();
    awaits_sync_ = true;
    if (script_) put_ready();
}

bool Session::shows(std::string_view severity) const {
    const std::string least = variables_.value("client_min_messages");
    return least != "error" && (least != "warning" || severity != "NOTICE");
}

Checked<> Session::set_variable(std::string_view name, const std::optional<std::string>& value, bool is_local) {
    if (value && held_.count() > 0 && sql::same_word(name, customer_variable))
        return Problem{"25001", "weir.customer cannot filter the rows that this transaction has written; COMMIT first"};
    // It would end at once, and the next query would show all customers. The statements of a script share a
    // transaction.
    if (value && is_local && savepoints_.empty() && sql::same_word(name, customer_variable) &&
        !(script_ && sql::split_statements(script_->text).size() > 1))
        return Problem{"25P01",
                       "a local weir.customer ends with its transaction, and there is none, so it would filter no "
                       "query; run BEGIN first"};
    TRY(variables_.set(name, value, is_local));
    if (value) notify("WARNING", "01000", unknown_setting_warnings(name));
    return {};
}

void Session::warn_of_initial_settings() {
    for (const Variables::Pair& one : variables_.all())
        notify("WARNING", "01000", unknown_setting_warnings(one.first));
}

void Session::notify(WarningCode code, std::string text) {
    notify("NOTICE", "00000", {Warning(code, std::move(text))});
}

void Session::notify(const char* severity, const char* state, const Warnings& warnings) {
    if (!shows(severity)) return;
    for (const Warning& warning : warnings)
        put_warning(severity, state, warning);
}

void Session::put_warning(const char* severity, const char* state, const Warning& warning) {
    // The code goes into the notice's routine field, which drivers expose and psql does not print.
    const std::string code = concat(name_of(class_of(warning.code)), '.', name_of(warning.code));
    put_problem(output, severity, {.state = state, .message = warning.text, .routine = code.c_str()});
}

void Session::put_ready() {
    script_.reset();
    began_us_.reset();
    awaits_sync_ = false;
    failed_attempts_ = 0;
    done_.clear();
    if (savepoints_.empty()) end_transaction();
    if (std::string settings = variables_.key_of_plans(); reported_.empty() || settings != reported_settings_) {
        reported_settings_ = std::move(settings);
        std::vector<Variables::Pair> now = variables_.reported();
        for (std::size_t i = 0; i < now.size(); ++i)
            if (reported_.empty() || reported_[i] != now[i]) put_texts(output, 'S', {now[i].first, now[i].second});
        reported_ = std::move(now);
    }
    show_activity(nullptr);
    put_message(output, 'Z', savepoints_.empty() ? "I" : has_failed_ ? "E" : "T");
}

BackendState Session::state() const {
    if (copying_) return BackendState::active;
    if (savepoints_.empty()) return BackendState::idle;
    return has_failed_ ? BackendState::in_failed_transaction : BackendState::in_transaction;
}

std::int64_t Session::timeout_ms() const {
    const std::int64_t asked_ms = variables_.timeout_ms();
    if (asked_ms == 0) return commons_.timeout_ms;
    return caller_.role == auth::Role::admin ? asked_ms : std::min(asked_ms, commons_.timeout_ms);
}

void Session::settle_caller() {
    if (const bool is_careful = variables_.is_on("weir.careful"); is_careful || caller_.careful)
        caller_.careful = is_careful;
    const std::string customer = variables_.value(customer_variable);
    caller_.streams =
        customer.empty() ? key_scope_ : key_scope_.for_customers({customer}).value();  // set() has checked it
}

Checked<Job> Session::begin_job(bool needs_turn) {
    const std::int64_t now_us = commons_.clock.monotonic_us(), began_us = began_us_.value_or(now_us);
    began_us_ = began_us;
    if (backend_->is_cancelled) return cancelled_by_client();
    if (now_us >= deadline_us()) return out_of_time();
    if (needs_turn) wanted_ = Need::turn;
    if (engine_ == nullptr || (needs_turn && engine_->kind() != Engine::Kind::query)) return Problem();
    wanted_ = Need::engine;
    settle_caller();
    return Job{caller_,
               memory_,
               began_us,
               timeout_ms(),
               backend_->is_cancelled,
               has_left,
               catalog::worst_accepted(variables_.is_on("weir.require_current"), variables_.is_on("weir.allow_stale")),
               variables_.is_on("weir.strict")};
}

// A transaction's streams count as one target, so it takes no turn from those who write only to the fast one.
Checked<Job> Session::begin_write(std::string_view target, bool keeps_worker) {
    std::set<std::string> names;
    if (!target.empty()) names.insert(lower_ascii(target));
    for (const statement::HeldRows& rows : held_.all())
        names.insert(lower_ascii(rows.stream));
    statement::Write write{.target = {}, .keeps_worker = keeps_worker};
    // Nothing else makes the check of a COMMIT's reads and the storing of its rows one step.
    const auto has_seen_ids = [this](const statement::HeldRows& rows) {
        if (rows.seen.empty()) return false;
        const record::StreamPtr stream = commons_.context.catalog.snapshot()->stream(rows.stream);
        return stream != nullptr && !stream->is_table();
    };
    write.is_serial = target.empty() && (isolation() == Isolation::serializable ||
                                         (names.size() > 1 && std::ranges::any_of(held_.all(), has_seen_ids)));
    for (const std::string& name : names)
        append_all(write.target, name, ' ');
    if (engine_ != nullptr && (engine_->kind() != Engine::Kind::write || write != write_)) engine_ = nullptr;
    write_ = std::move(write);
    Checked<Job> job = begin_job();
    if (!job && job.error().state.empty()) wanted_ = Need::write;
    return job;
}

Checked<Job> Session::begin_write(const Command& change) {
    return begin_write(change.change.table, change.is_insert() && !change.change.has_values);
}

Checked<Share> Session::reserve(std::size_t bytes) {
    Share share(memory_);
    if (!share.resize(bytes)) return out_of_memory();
    return share;
}

}  // namespace weir::postgres
