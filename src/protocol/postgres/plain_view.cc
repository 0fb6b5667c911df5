#include "postgres/plain_view.h"

#include "base/check.h"
#include "binder/tokens.h"
#include "sql/same_sql.h"
#include "sql/statement.h"
#include "sql/translated_view.h"
#include "statement/doubts.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace weir::postgres {
namespace {

// Whether another text of the query might succeed. After any other error, the statement must not run again.
bool is_about_query(const Problem& problem) {
    const std::string& state = problem.state;
    return state == "0A000" || state.starts_with("54") || state.starts_with("22") ||
           (state.starts_with("42") && state != "42P07" && state != "42501");
}

class PlainViewCreation {
  public:
    PlainViewCreation(Engine& engine, const Job& job, const Command& command, const OwnStatement& own,
                      const pgsql::Session& session)
        : engine_(engine), job_(job), command_(command), own_(own), session_(session) {}

    Checked<Answer> run() {
        const Result<sql::Statement> head = sql::parse(command_.view_with("SELECT 1"));
        if (!head) return problem_of(head.error());
        const auto& view = std::get<sql::CreatePlainView>(head.value());
        const std::optional<apply::PlainView> stored = TRY(engine_.plain_view(job_, view.name));
        Answer answer = TRY(create(view, stored));
        if (stored && view.if_not_exists) answer.warnings.clear();  // they are about a text that was not stored
        return answer;
    }

  private:
    Checked<Answer> create(const sql::CreatePlainView& view, const std::optional<apply::PlainView>& stored) {
        const Result<sql::Statement> parsed = sql::parse(own_.text);
        const auto* typed = parsed ? std::get_if<sql::CreatePlainView>(&parsed.value()) : nullptr;
        // This is a translation already, as `weir definitions` prints it.
        if (typed != nullptr && sql::is_translated(typed->query)) return engine_.run_own(job_, command_, own_);
        const pgsql::Translation translation = TRY(engine_.translate(job_, command_, session_, {}));
        if (translation.error) return fall_back(*translation.error);
        if (stored && typed != nullptr && !sql::is_translated(stored->sql) && typed->columns == stored->columns &&
            sql::is_same_query(stored->sql, typed->query))
            return run_as_typed(
                "It already exists with this text. For PostgreSQL's meaning, DROP it and create it again");
        Checked<Answer> translated = run_translated(view, translation, typed != nullptr ? *typed : view);
        return translated || !is_about_query(translated.error()) ? translated : fall_back(translated.error());
    }

    Checked<Answer> run_translated(const sql::CreatePlainView& view, const pgsql::Translation& translation,
                                   const sql::CreatePlainView& typed) {
        // PostgreSQL lets the list name only the first columns.
        std::string columns = view.columns;
        for (std::size_t c = sql::names_in(columns).size(); c > 0 && c < translation.columns.size(); ++c)
            columns.insert(columns.size() - 1, ", " + sql::quoted_name(translation.columns[c].name));
        Command command = command_;  // the doubts about names come from the client's own text
        command.query_begin = command.view_begin;
        command.query_end = command.text.size();
        const std::string_view verb = view.or_replace      ? "CREATE OR REPLACE VIEW "
                                      : view.if_not_exists ? "CREATE VIEW IF NOT EXISTS "
                                                           : "CREATE VIEW ";
        using Copies = sql::CreatePlainView::Copies;
        const std::string_view clause = view.copies == Copies::rebuild ? " REBUILD"
                                        : view.copies == Copies::keep  ? " KEEP RESULTS"
                                                                       : "";
        Answer answer = TRY(engine_.run_own(job_, command,
                                            {.text = concat(verb, sql::quoted_name(view.name), columns, clause, " AS ",
                                                            sql::marked_as_translated(translation.sql, typed)),
                                             .is_translated = true}));
        add_all(answer.warnings, WarningCode::postgres_difference, translation.notices);
        return answer;
    }

    Checked<Answer> run_as_typed(const std::string& why) {
        const pgsql::FoundDifferences found = engine_.differences(job_, command_, session_);
        Warnings warnings{
            {WarningCode::postgres_difference,
             "this view is stored as Weirhouse's SQL, whose results can differ from PostgreSQL's. " + why}};
        for (const Problem& doubt : found.doubts)
            warnings.emplace_back(WarningCode::other_dialect, doubt.message);
        for (const Problem& notice : found.notices)
            warnings.emplace_back(WarningCode::postgres_difference, notice.message);
        const Status allowed = statement::check_doubts(engine_.context(), job_.caller, SqlUse::change, warnings);
        if (!allowed) return Problem{"0A000", allowed.error().detail};
        Answer answer = TRY(engine_.run_own(job_, command_, own_));
        answer.warnings.insert(answer.warnings.begin(), warnings.begin(), warnings.end());
        return answer;
    }

    Checked<Answer> fall_back(Problem why) {
        Checked<Answer> typed = run_as_typed("It could not be translated: " + why.message);
        if (typed || !is_about_query(typed.error())) return typed;
        // A client whose text is not PostgreSQL's may have meant ours.
        if (why.state.starts_with("42") && typed.error().state != why.state)
            append_all(why.message, ". As Weirhouse's SQL, the view also fails: ", typed.error().message);
        return why;
    }

    Engine& engine_;
    const Job& job_;
    const Command& command_;
    const OwnStatement& own_;
    const pgsql::Session& session_;
};

}  // namespace

Checked<Answer> create_plain_view(Engine& engine, const Job& job, Command command, const OwnStatement& own,
                                  const pgsql::Session& session) {
    CHECK(command.view_begin != 0);
    command.text = own.text;  // it has the values of the parameters
    return PlainViewCreation(engine, job, command, own, session).run();
}

}  // namespace weir::postgres
