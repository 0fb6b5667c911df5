#include "postgres/script.h"

#include "base/ascii.h"
#include "base/check.h"
#include "base/limits.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "sql/script.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace weir::postgres {
namespace {

bool is_own(const Command& command) {
    return command.kind == Command::Kind::own_read || command.kind == Command::Kind::own_change;
}

// `checked` has a position in the command's text.
Checked<> in_script(Checked<> checked, const Command& command, const ScriptCursor& script) {
    if (checked || checked.error().position < 0) return checked;
    std::int64_t& position = checked.error().position;
    position = command.text_position < 0 ? -1 : position + command.text_position;
    return located(std::move(checked), script.statement(), script.character());
}

Checked<> check_command(const Command& command) {
    if (command.has_only_values() && command.text.size() > limits::sql_bytes_max) {
        const std::vector<std::string> halves = pgsql::halves_of_insert(command.text);
        for (const std::string& half : halves)
            if (Checked<> checked = check_command(TRY(parse_command(half))); !checked)
                return Problem{checked.error().state, checked.error().message};
        if (!halves.empty()) return {};
    }
    const std::optional<Problem> problem = command.has_query() || command.is_translated
                                               ? pgsql::syntax_error(command.text, command.is_translated)
                                               : std::nullopt;
    if (!is_own(command) || command.is_translated) return problem ? Checked<>(*problem) : Checked<>();
    if (command.definition) return check_definition_syntax(command);
    const Result<sql::Statement> parsed = sql::parse_whole(command.text);
    return parsed ? Checked<>() : problem_of(parsed.error());
}

bool is_about_name(const Problem& problem) {
    return problem.state == "42P01" || problem.state == "42703" || problem.state == "42883";
}

// Other errors may be gone by the time the statement runs, but a cancel and the time limit end the check.
Checked<> only_of_names(Checked<> checked) {
    return checked || is_about_name(checked.error()) || checked.error().state == "57014" ? checked : Checked<>();
}

class NameCheck {
  public:
    NameCheck(Engine& engine, const Job& job, const pgsql::Session& session)
        : engine_(engine), job_(job), session_(session) {}

    Checked<> check(const Command& command) {
        if (command.kind == Command::Kind::copy_in) return only_of_names(require(command.table));
        std::string text = engine_.own_text(job_, command);
        if (command.has_query() || command.is_translated || command.definition) {
            bool reads_changed = false;
            auto translated = engine_.translate(job_, command, session_, {}, [&](std::string_view name) {
                reads_changed = reads_changed || fate_of(name) == Fate::changed;
                return fate_of(name) != Fate::kept;
            });
            if (!translated) return only_of_names(translated.error());
            const std::optional<Problem>& problem = translated.value().error;
            if (reads_changed) return {};
            if (problem) return only_of_names(*problem);
            if (!command.is_translated) return {};
            text = std::move(translated.value().sql);
        }
        const Result<sql::Statement> parsed = sql::parse(text);
        if (!is_own(command) || !parsed) return {};
        return std::visit([this](const auto& one) { return only_of_names(this->check_names(one)); }, parsed.value());
    }

    // Notes what the statement does to names.
    void pass(const Command& command) {
        using Defined = pgsql::Definition::Kind;
        if (const auto& one = command.definition; one && one->kind != Defined::saved_query)
            return set((one->kind == Defined::alert ? "alert " : "") + one->name, Fate::changed);
        const Result<sql::Statement> parsed = sql::parse(command.text);
        if (command.kind == Command::Kind::own_change && parsed)
            std::visit([this](const auto& one) { this->note(one); }, parsed.value());
    }

  private:
    enum class Fate : std::uint8_t { kept, changed, dropped };

    void set(std::string_view name, Fate fate) { fates_[lower_ascii(name)] = fate; }

    Fate fate_of(std::string_view name) const {
        const std::string lower = lower_ascii(name);
        for (const std::string_view suffix : {std::string_view(), sql::dead_letters_suffix, sql::late_suffix}) {
            const auto found =
                lower.ends_with(suffix) ? fates_.find(lower.substr(0, lower.size() - suffix.size())) : fates_.end();
            if (found != fates_.end()) return found->second;
        }
        const auto begins_it = [&lower](const std::string& prefix) { return lower.starts_with(prefix); };
        return std::ranges::any_of(mirror_prefixes_, begins_it) ? Fate::changed : Fate::kept;
    }

    template <class Statement>
    void note(const Statement& statement) {
        if constexpr (requires { statement.if_not_exists; }) set(statement.name, Fate::changed);
    }
    void note(const sql::DropObject& drop) { set(drop.name, Fate::dropped); }
    void note(const sql::AlterStream& alter) {
        set(alter.name, alter.new_name.empty() || alter.is_swap ? Fate::changed : Fate::dropped);
        if (!alter.new_name.empty()) set(alter.new_name, Fate::changed);
    }
    void note(const sql::AlterView& alter) {
        set(alter.name, alter.new_name.empty() ? Fate::changed : Fate::dropped);
        if (!alter.new_name.empty()) set(alter.new_name, Fate::changed);
    }
    void note(const sql::ChangeConnector& change) {
        const bool creates = change.verb == sql::ChangeConnector::Verb::create;
        if (creates) set(concat(change.is_source ? "source " : "sink ", change.name), Fate::changed);
        if (creates && change.is_source) set(change.relation, Fate::changed);  // it may create its table
        if (!change.tables.empty()) mirror_prefixes_.push_back(lower_ascii(change.prefix));
    }
    void note(const sql::ChangeAlert& change) {
        if (change.verb == sql::ChangeAlert::Verb::create) set("alert " + change.name, Fate::changed);
    }

    Checked<> require(const std::string& name) {
        if (fate_of(name) == Fate::dropped) return no_relation(name);
        if (fate_of(name) == Fate::kept && !name.empty()) TRY(engine_.relation(job_, name));
        return {};
    }

    Checked<> require_sources(const std::string& stream, const std::vector<sql::Join>& joins) {
        for (const sql::Join& join : joins)
            if (join.kind != sql::Join::Kind::each) TRY(require(join.name));
        return require(stream);
    }

    // `kind` is sink, source or alert.
    Checked<> require_object(const std::string& kind, const std::string& name) {
        if (fate_of(concat(kind, " ", name)) != Fate::kept) return {};
        const std::string text =
            concat("SELECT 1 FROM sys.", kind, "s WHERE lower(name) = ", sql::quote_string(lower_ascii(name)));
        if (TRY(engine_.count_rows(job_, text)) > 0) return {};
        return Problem{"42P01", concat("there is no ", kind, " named ", name)};
    }

    // `text` is a query with our meaning, and `prefix` makes a statement of it that reads no events.
    Checked<> compile(std::string_view prefix, const std::string& text) {
        std::string dropped;
        (void)sql::rewrite_query(text, [&](std::string_view name) -> const sql::TableShape* {
            if (fate_of(name) == Fate::dropped) dropped = name;
            return nullptr;
        });
        if (!dropped.empty()) return no_relation(dropped);
        for (const sql::Token& name : sql::names_in(text))
            if (fate_of(sql::token_value(name)) != Fate::kept) return {};
        TRY(engine_.count_rows(job_, concat(prefix, text)));
        return {};
    }

    Checked<> check_names(const sql::Show&) { return {}; }
    Checked<> check_names(const sql::CancelQuery&) { return {}; }
    Checked<> check_names(const sql::ChangeSaved&) { return {}; }
    Checked<> check_names(const sql::CreateIndex& create) { return require(create.relation); }
    Checked<> check_names(const sql::DropIndex&) { return {}; }
    Checked<> check_names(const sql::Select& select) { return compile("", select.text); }  // EXPLAIN or DESCRIBE
    Checked<> check_names(const sql::ExplainEvents& explain) { return require(explain.stream); }
    Checked<> check_names(const sql::RefreshView& view) { return require(view.name); }
    Checked<> check_names(const sql::ChangeOmissions& alter) { return require(alter.name); }
    Checked<> check_names(const sql::FlushView& flush) { return require(flush.name); }
    Checked<> check_names(const sql::RebuildView& view) { return view.if_exists ? Checked<>() : require(view.name); }
    Checked<> check_names(const sql::AlterView& view) { return view.if_exists ? Checked<>() : require(view.name); }
    Checked<> check_names(const sql::DropObject& drop) { return drop.if_exists ? Checked<>() : require(drop.name); }
    Checked<> check_names(const sql::CreatePlainView& view) {
        if (view.if_not_exists) return {};
        return view.fields_of.empty() ? compile("DESCRIBE ", view.query) : require(view.fields_of);
    }
    Checked<> check_names(const sql::CreateView& view) {
        return view.if_not_exists || view.is_refreshed() ? Checked<>() : require_sources(view.stream, view.joins);
    }
    Checked<> check_names(const sql::CreateStream& create) {
        if (!create.query || create.if_not_exists) return {};
        for (const sql::FlowQuery* select : create.query->selects())
            TRY(require_sources(select->stream, select->joins));
        return {};
    }
    Checked<> check_names(const sql::AlterStream& alter) {
        if (alter.if_exists) return {};
        if (alter.is_swap) TRY(require(alter.new_name));
        TRY(require(alter.name));
        // One change of a column may be about the name that the one before it gives.
        if (alter.changes.empty() || alter.changes[0].if_exists) return {};
        return require_columns(alter.name, {alter.changes[0].name});
    }
    Checked<> check_names(const sql::Insert& insert) {
        TRY(require(insert.name));
        return require_columns(insert.name, insert.columns);
    }
    Checked<> check_names(const sql::Update& update) {
        TRY(require(update.name));
        for (const sql::Assignment& assignment : update.assignments)
            TRY(require_columns(update.name, {assignment.column}));
        return {};
    }
    Checked<> check_names(const sql::DeleteRows&) { return {}; }  // its translation has checked them
    Checked<> check_names(const sql::ChangeConnector& change) {
        if (change.is_optional) return {};
        if (change.verb != sql::ChangeConnector::Verb::create)
            return require_object(change.is_source ? "source" : "sink", change.name);
        return change.is_source ? Checked<>() : require(change.relation);
    }
    Checked<> check_names(const sql::ChangeAlert& change) {
        if (change.is_optional) return {};
        if (change.verb == sql::ChangeAlert::Verb::drop) return require_object("alert", change.name);
        return change.verb == sql::ChangeAlert::Verb::create ? compile("DESCRIBE ", change.query) : Checked<>();
    }

    Checked<> require_columns(const std::string& name, const std::vector<std::string>& columns) {
        if (fate_of(name) != Fate::kept || columns.empty()) return {};
        const pgsql::Relation relation = TRY(engine_.relation(job_, name));
        for (const std::string& column : columns)
            if (sql::find_named(relation.columns, column, &pgsql::Column::name) == nullptr &&
                !same_text(column, sql::deleted_column))
                return Problem{"42703", concat(name, " has no column ", column)};
        return {};
    }

    Engine& engine_;
    const Job& job_;
    const pgsql::Session& session_;
    std::map<std::string, Fate> fates_;         // by names in lower case; "sink name" for what is no relation
    std::vector<std::string> mirror_prefixes_;  // of sources whose mirrors are not known yet
};

}  // namespace

void ScriptCursor::next() {
    do {
        character_ += count_characters(statement_);
        statement_ = rest_.substr(0, statement_size(rest_));
        rest_.remove_prefix(statement_.size());
    } while (!statement_.empty() && is_blank(statement_));
}

// Our own parser reads the clauses around the query. It also has the better advice on a query that neither can read.
Checked<> check_definition_syntax(const Command& command) {
    CHECK(command.definition.has_value());
    const pgsql::Definition& definition = *command.definition;
    std::optional<Problem> problem = pgsql::syntax_error(command.text, definition);
    const Result<sql::Statement> ours = sql::parse_whole(command.text);
    if (ours && !problem) return {};
    if (ours) {
        problem->message += ". On this port, the query is PostgreSQL's SQL. To use Weirhouse's, send it with weir sql";
        return *problem;
    }
    const bool is_in_head = std::cmp_less(ours.error().position, definition.query_begin);
    return problem || (is_in_head && ours.error().position >= 0) ? problem_of(ours.error()) : Checked<>();
}

Checked<> check_syntax(ScriptCursor script) {
    std::optional<Problem> not_undone;  // for a ROLLBACK that follows
    bool is_in_block = false;           // there the statement itself is refused
    for (; !script.at_end(); script.next()) {
        const Command command = TRY(located(parse_command(script.statement()), script.statement(), script.character()));
        TRY(in_script(check_command(command), command, script));
        const Command::Kind kind = command.kind;
        if (kind == Command::Kind::rollback && not_undone) return *not_undone;
        if (kind == Command::Kind::begin || kind == Command::Kind::commit || kind == Command::Kind::rollback) {
            is_in_block = kind == Command::Kind::begin || command.is_chained;
            not_undone.reset();
        } else if (command.is_destructive && !command.change.has_values && !is_in_block && !not_undone) {
            not_undone = {"25001",
                          concat("the ROLLBACK in this query could not undo the ",
                                 command.is_insert() ? "INSERT" : command.tag, " before it, so nothing has run",
                                 command.tag == "DELETE" ? "; EXPLAIN DELETE shows what would be deleted" : ""),
                          script.character()};
        }
    }
    return {};
}

Checked<> check_later_names(ScriptCursor script, Engine& engine, const Job& job, const pgsql::Session& session) {
    NameCheck names(engine, job, session);
    const Command first = TRY(parse_command(script.statement()));
    names.pass(first);
    for (script.next(); !script.at_end(); script.next()) {
        if (job.is_cancelled) return cancelled_by_client();
        const Command command = TRY(parse_command(script.statement()));
        Checked<> checked = in_script(names.check(command), command, script);
        if (!checked) {
            checked.error().message += concat(" (in a later statement, so ", first.tag, " has not run)");
            return checked;
        }
        names.pass(command);
    }
    return {};
}

}  // namespace weir::postgres
