// Our own statements in a session, and the rows that wait for the end of their transaction or batch.
#include "base/ascii.h"
#include "base/limits.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/tokens.h"
#include "definitions/plain_view.h"
#include "postgres/script.h"
#include "postgres/session.h"
#include "statement/held_query.h"
#include "statement/held_rows.h"
#include "statement/packed_values.h"
#include "statement/visible.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace weir::postgres {

using statement::HeldRows;

namespace {

Checked<std::shared_ptr<Spool>> spooled(SpoolSpace& space, Budget& memory, std::size_t width, std::string_view values) {
    auto spool = std::make_shared<Spool>(space, memory, width);
    std::vector<store::Value> row(width);
    for (WireReader in(values); in.ok() && !in.at_end();) {
        for (store::Value& value : row)
            value = statement::unpack_value(in);
        TRY(spool->add(row));
    }
    TRY(spool->end_block());
    return spool;
}

std::string listed_changes(const std::vector<std::pair<std::string, std::int64_t>>& changes) {
    std::string list;
    for (const auto& [what, rows] : changes)
        append_all(list, list.empty() ? "" : ", ", what, rows > 0 ? " (" + people_count_of(rows, "row") + ")" : "");
    return list;
}

Problem too_many_values() {
    return {"54000", concat("the rows of this INSERT have more than ", people_bytes(HeldRows::bytes_max),
                            "; send fewer at once")};
}

// Runs the further parts of a long INSERT, and adds their results to those of the first.
Checked<> run_parts(Engine& engine, const Job& job, const Command& command, OwnStatement own,
                    const std::vector<std::string>& parts, Answer& answer) {
    HeldRows& all = *own.held;
    HeldRows earlier = own.earlier != nullptr ? *own.earlier : HeldRows();
    const bool reads_earlier = own.holds_edits || command.change.has_conflict_clause || command.change.returns_rows;
    if (reads_earlier) {
        append_rows(earlier, all);
        own.earlier = &earlier;
    }
    for (const std::string& part : parts) {
        HeldRows rows;
        own.text = part;
        own.held = &rows;
        Answer more = TRY(engine.run_own(job, command, own));
        answer.changed += more.changed;
        std::ranges::move(more.warnings, std::back_inserter(answer.warnings));
        append_rows(all, rows);
        all.returned += rows.returned;
        if (reads_earlier) append_rows(earlier, rows);
        if (std::max(all.lines.size(), all.returned.size()) > HeldRows::bytes_max) return too_many_values();
    }
    return {};
}

}  // namespace

Checked<pgsql::Translation> Session::translate_change(const Prepared& prepared,
                                                      std::span<const pgsql::Parameter> parameters,
                                                      std::vector<std::string>& further) {
    const Command& command = prepared.command;
    pgsql::Translation translation;
    std::string text = command.text;
    if (command.definition) {
        const Job job = TRY(begin_job());
        Command whole = command;
        whole.text = TRY(with_literals(text, parameters));
        if (!parameters.empty()) whole.definition = pgsql::definition_in(whole.text);
        if (whole.definition) translation = TRY(engine_->translate(job, whole, dialect_session(), {}));
        if (!translation.error) return translation;
        TRY(located(check_definition_syntax(whole), whole.text, prepared.text_character));
        return located<pgsql::Translation>(*translation.error, whole.text, prepared.text_character);
    }
    if (command.tag.starts_with("CREATE") || command.declares_columns()) {
        const Job job = TRY(begin_job());
        text = engine_->own_text(job, command, true, &translation.notices);
    } else if (command.is_translated || command.added_columns) {
        // A simple query is translated again each time that it changes threads.
        const Job job = TRY(engine_ == nullptr && command.changes_rows() ? begin_write(command) : begin_job());
        if (command.change.deletes_all) TRY(engine_->check_deletes_all(job, command));
        translation = TRY(engine_->translate(job, command, dialect_session(), parameters));
        if (!translation.error) return translation;
        if (translation.error->state == "54000" && command.has_only_values())
            if (auto first = TRY(translate_in_parts(command, parameters, further))) return std::move(*first);
        return located<pgsql::Translation>(*translation.error, command.text, prepared.text_character);
    }
    translation.sql = TRY(with_literals(text, parameters));
    return translation;
}

Checked<std::optional<pgsql::Translation>> Session::translate_in_parts(Command command,
                                                                       std::span<const pgsql::Parameter> parameters,
                                                                       std::vector<std::string>& further) {
    std::optional<pgsql::Translation> first;
    std::vector<std::string> waiting;  // the last one is next
    std::size_t bytes = 0;
    const auto divide = [&] {
        std::vector<std::string> halves = pgsql::halves_of_insert(command.text);
        std::move(halves.rbegin(), halves.rend(), std::back_inserter(waiting));
        return !halves.empty();
    };
    for (divide(); !waiting.empty();) {
        command.text = std::move(waiting.back());
        waiting.pop_back();
        const Job job = TRY(begin_job());
        pgsql::Translation part = TRY(engine_->translate(job, command, dialect_session(), parameters));
        if (part.error && part.error->state == "54000" && divide()) continue;
        if (part.error) return Problem{part.error->state, part.error->message};
        bytes += part.sql.size();
        if (bytes > HeldRows::bytes_max) return too_many_values();
        if (!first) {
            first = std::move(part);
            continue;
        }
        // A parameter is text in the parts that do not use it.
        std::vector<pgsql::Type>& types = first->parameters;
        types.resize(std::max(types.size(), part.parameters.size()), pgsql::Type::text);
        for (std::size_t i = 0; i < part.parameters.size(); ++i)
            if (types[i] == pgsql::Type::text) types[i] = part.parameters[i];
        further.push_back(std::move(part.sql));
    }
    return first;
}

Checked<> Session::describe_parameters(Prepared& prepared) {
    std::vector<pgsql::Type>& types = prepared.parameters;
    types.resize(std::max(types.size(), count_parameters(prepared.command.text)));
    std::vector<pgsql::Parameter> parameters;
    for (pgsql::Type& type : types) {
        if (type == type_named_unknown) type = pgsql::Type::unknown;
        prepared.is_open.push_back(type == pgsql::Type::unknown);
        parameters.push_back({type});
    }
    std::vector<pgsql::Type> learned;
    const bool learns = std::ranges::count(prepared.is_open, true) > 0 && !variables_.is_on("weir.text_parameters");
    if (learns || prepared.command.change.returns_rows) {
        std::vector<std::string> further;
        pgsql::Translation translation = TRY(translate_change(prepared, parameters, further));
        if (learns) learned = std::move(translation.parameters);
        if (prepared.command.change.returns_rows) prepared.columns = std::move(translation.columns);
    }
    for (std::size_t i = 0; i < types.size(); ++i)
        if (prepared.is_open[i]) types[i] = i < learned.size() ? learned[i] : pgsql::Type::text;
    return {};
}

Checked<> Session::check_may_change(const Command& command, bool has_constant_query) const {
    // Whether the rows of a DELETE can wait for COMMIT is known only when it runs.
    const bool can_hold =
        command.is_insert() ? command.change.has_values || has_constant_query : command.changes_rows();
    const std::string verb = command.is_insert()       ? "INSERT"  // its tag has a number
                             : command.is_for_update() ? "SELECT FOR UPDATE"
                                                       : command.tag;
    if (command.kind != Command::Kind::own_read && command.tag != "CANCEL" &&
        variables_.value("transaction_read_only") == "on")
        return Problem{"25006", "cannot execute " + verb + " in a read-only transaction"};
    if (!variables_.value(customer_variable).empty())
        return Problem{
            "42501",
            "cannot execute " + verb +
                " while weir.customer is set, because a customer can only run a SELECT; run RESET weir.customer first"};
    if (command.is_destructive && caller_.role == auth::Role::reader)
        return Problem{"42501", "permission denied: a reader's key cannot change anything"};
    if (command.is_destructive && !can_hold && !savepoints_.empty())
        return Problem{"25001", concat(command.is_insert() ? "INSERT from a query" : verb,
                                       " cannot run inside a transaction block, because ROLLBACK could not undo it; "
                                       "switch autocommit on. For pandas and polars, pass create_engine(url, "
                                       "isolation_level=\"AUTOCOMMIT\")")};
    return {};
}

Checked<> Session::run_own(Portal& portal, std::string& tag) {
    const Command& command = portal.prepared->command;
    TRY(check_may_change(command, !portal.translation.reads_streams));
    const bool is_quick = tag == "SHOW" || tag == "CANCEL" || command.has_only_values();
    const Job job = TRY(command.changes_rows() ? begin_write(command) : begin_job(!is_quick));
    Engine& engine = *std::exchange(engine_, nullptr);
    Warnings notices;
    add_all(notices, WarningCode::postgres_difference, portal.translation.notices);
    notify("NOTICE", "00000", notices);
    if (command.change.reads_others) TRY(check_sees_held_rows(portal));
    // COMMIT checks the rows that a condition has found. Only SERIALIZABLE also depends on those that it has not.
    if (command.change.reads_others) TRY(note_reads(job, portal.translation.relations));
    if (command.is_translated && !command.is_insert() && isolation() == Isolation::serializable)
        TRY(note_reads(job, {&command.change.table, 1}));
    const std::string zone = variables_.zone().name;
    const bool is_in_block = !savepoints_.empty();
    const bool holds_all = is_in_block || attempt_.has_value();
    // Otherwise, an edit is stored at once if it can be, because only then can it be repeated after a conflict.
    const bool holds_edits = holds_all || held_.count() > 0 || !portal.further_parts.empty() || command.is_for_update();
    const pgsql::Outline& change = command.change;
    bool may_hold =
        change.has_values || change.returns_rows || tag == "UPDATE" || (holds_all && command.changes_rows());
    if (!may_hold && job.is_strict && tag == "DELETE" && !command.is_truncate() && !change.must_erase)
        may_hold = TRY(engine.is_declared_table(job, change.table));
    const bool may_conflict = may_hold && command.is_insert() && !change.replaces;
    const bool is_append = may_conflict && !TRY(engine.may_be_table(job, change.table));
    // Such an INSERT reads the table's keys, as an edit reads its rows. A batch holds it, as it holds any INSERT.
    const bool needs_new_keys = may_conflict && !is_append && !change.has_conflict_clause;
    const bool may_edit = may_hold && (!command.is_insert() || (may_conflict && !is_append));
    const bool finds_held_ids = is_append && (change.has_conflict_clause || change.returns_rows);
    // COMMIT checks that the events are still new. A batch without BEGIN must not fail for a conflict.
    const bool needs_new_ids = finds_held_ids && is_in_block;
    HeldRows rows;
    OwnStatement own{.text = command.kind == Command::Kind::own_change ? portal.translation.sql : command.text,
                     .is_translated = command.is_translated || command.definition,
                     .time_zone = zone == "UTC" ? "" : zone,
                     .held = may_hold ? &rows : nullptr,
                     .holds_edits = needs_new_ids || (may_edit && (holds_edits || (needs_new_keys && !ends_batch_))),
                     .earlier = may_edit || finds_held_ids ? held_.find(change.table) : nullptr,
                     .reads_held = TRY(rows_of(portal.held))};
    const auto catalog = commons_.planning.catalog();
    Checked<Answer> ran = engine.run_own(job, command, own);
    respell_messages(ran, portal.translation);
    if (!ran && command.definition && command.definition->is_incremental() && portal.translation.counts_local_days &&
        (ran.error().state == "0A000" || ran.error().state == "42601"))
        append_all(ran.error().message, ". In the session's zone, ", zone,
                   ", a day or month has no fixed length. If the query needs one, write it in hours, or first run SET "
                   "TIME ZONE 'UTC'");
    // Only the table's shard knows whether SET DEFAULT can add IF ABSENT.
    if (!ran && tag == "ALTER TABLE" && ran.error().state != "40003" && own.text == engine.own_text(job, command)) {
        if (std::string plain = engine.own_text(job, command, false); plain != own.text) {
            const std::string why = ran.error().message;
            own.text = std::move(plain);
            ran = engine.run_own(job, command, own);
            if (ran) notify(WarningCode::postgres_difference, "this DEFAULT may also replace an explicit NULL: " + why);
        }
    }
    Answer answer = TRY(located(std::move(ran), own.text, portal.prepared->text_character));
    if (!portal.further_parts.empty()) TRY(run_parts(engine, job, command, own, portal.further_parts, answer));
    began_us_.reset();
    if (may_hold && command.is_translated && answer.warnings.empty()) keep_plan(engine, job, portal, catalog);
    const bool has_changed = command.kind == Command::Kind::own_change && tag != "CANCEL" && tag != "EXPLAIN" &&
                             rows.count == 0 && !(may_hold && holds_all) && !command.is_for_update() &&
                             (command.changes_rows() || answer.has_changed);
    if (has_changed && !savepoints_.empty())
        notify(WarningCode::postgres_difference, command.tag + " takes effect at once, and ROLLBACK does not undo it");
    if (command.is_keyless_table)
        notify(WarningCode::postgres_difference,
               "a table without a PRIMARY KEY is a stream with RETAIN FOREVER here. It takes INSERT and DELETE, but "
               "not UPDATE");
    notify("NOTICE", "00000", answer.warnings);
    if (has_changed) note_done(command.is_insert() ? "INSERT" : tag, answer.changed);
    const std::size_t width = std::max<std::size_t>(portal.translation.columns.size(), 1);
    if (change.returns_rows)
        portal.rows = TRY(spooled(commons_.space, memory_, width, std::exchange(rows.returned, {})));
    if (command.is_for_update()) {
        // SELECT FOR UPDATE changes nothing. Only the fingerprints of its rows are held, for the check at COMMIT.
        if (is_in_block && !rows.seen.empty()) TRY(hold(engine, job, std::move(rows)));
        return {};
    }
    if (rows.count > 0) answer.changed = TRY(hold(engine, job, std::move(rows))).value_or(answer.changed);
    if (is_append && change.returns_rows && answer.changed == 0)  // another client may just have stored the same ids
        portal.rows = TRY(spooled(commons_.space, memory_, width, {}));
    if (command.changes_rows()) tag = command.is_truncate() ? "TRUNCATE TABLE" : concat(tag, ' ', answer.changed);
    if (command.kind != Command::Kind::own_read) return {};
    if (portal.columns && !have_same_types(*portal.columns, answer.columns)) return changed_columns();
    portal.columns = std::move(answer.columns);
    portal.rows = std::move(answer.rows);
    return {};
}

Checked<std::optional<std::int64_t>> Session::hold(Engine& engine, const Job& job, HeldRows rows) {
    const HeldInserts::Mark before = held_.mark();
    const bool has_room = held_.add(std::move(rows));
    std::optional<std::int64_t> stored;
    if (savepoints_.empty() && (!has_room || ends_batch_)) {
        stored = TRY(store_held(engine, job));
    } else if (!has_room) {
        held_.go_back_to(before);
        return Problem{"54000",
                       concat("a transaction holds at most ", people_count(HeldRows::count_max), " rows and ",
                              people_bytes(HeldRows::bytes_max),
                              " of changes, and less while the sessions are short of memory; commit more often")};
    }
    return before.empty() ? stored : std::nullopt;
}

Checked<> Session::store_held() {
    if (attempt_) TRY(check_can_store(*attempt_));
    if (held_.count() == 0) {
        end_attempt();
        return {};
    }
    const Job job = TRY(begin_write(""));
    TRY(store_held(*std::exchange(engine_, nullptr), job));
    began_us_.reset();
    return {};
}

Checked<std::int64_t> Session::store_held(Engine& engine, const Job& job) {
    if (!attempt_) return store_streams(engine, job);
    TRY(check_can_store(*attempt_));
    Checked<std::int64_t> stored = store_streams(engine, job);
    if (stored) {
        end_attempt();
        failed_attempts_ = 0;
    } else if (!repeats_attempt(stored.error())) {
        drop_attempt();  // after a Flush, libpq ignores an error that follows the last answer
    }
    return stored;
}

Checked<std::int64_t> Session::store_streams(Engine& engine, const Job& job) {
    std::vector<HeldRows> streams = held_.take();
    for (const HeldRows& rows : streams) {
        if (rows.count == 0)
            return Problem{"0A000",
                           concat("FOR UPDATE takes no locks, so the rows of ", rows.stream,
                                  " cannot protect changes to other tables, and nothing was stored: change a value in "
                                  "the selected rows in the same transaction, or leave FOR UPDATE out")};
        TRY(engine.check_held(rows));
    }
    if (!reads_.empty())
        if (const Status kept =
                reads_.check_commit(engine.context(), job.caller, isolation() == Isolation::serializable, streams);
            !kept)
            return problem_of(kept.error());
    // Rows that can meet a conflict go first, so that it finds nothing stored. Those of another shard lead, because
    // they are not checked below. Tables precede streams, because clients compete more for a row than for an id.
    const auto present = engine.context().catalog.snapshot();
    const auto is_stream = [&present](const HeldRows& rows) {
        const record::StreamPtr stream = present->stream(rows.stream);
        return stream != nullptr && !stream->is_table();
    };
    std::ranges::stable_sort(streams, {}, [&](const HeldRows& rows) {
        if (rows.seen.empty()) return 3;
        return present->stream(rows.stream) == nullptr ? 0 : is_stream(rows) ? 2 : 1;
    });
    for (std::size_t i = 1; i < streams.size(); ++i)
        if (const Status same = statement::check_no_conflict(engine.context(), job.caller, streams[i]); !same)
            return problem_of(same.error());
    std::int64_t stored = 0;
    for (HeldRows& rows : streams) {
        const std::string what =
            concat(rows.seen.empty() || is_stream(rows) ? "INSERT INTO " : "changes to ", rows.stream);
        Checked<Answer> result = engine.store_held(job, std::move(rows));
        // A client repeats the transaction after 40001, and would repeat what is stored.
        const bool has_stored = stored > 0 || (savepoints_.empty() && !attempt_ && !done_.empty());
        if (!result && has_stored && result.error().state == "40001") result.error().state = "55000";
        Answer answer = TRY(std::move(result));
        notify("NOTICE", "00000", answer.warnings);
        note_done(what, answer.changed);
        stored += answer.changed;
    }
    return stored;
}

Checked<Session::HeldReads> Session::include_held_rows(const Command& command,
                                                       std::span<const pgsql::Parameter> parameters,
                                                       pgsql::Translation& translation) {
    constexpr std::size_t values_max = 1'000'000, columns_max = 1000, views_max = 16;
    // A request brings only one table along.
    if (held_.count() == 0 || query::mentions_table(translation.sql, pgsql::activity_table)) return HeldReads();
    const Job job = TRY(begin_job());
    // Held rows are not sent along with a change that runs in another shard.
    const statement::Context& context = engine_->context();
    const auto present = context.catalog.snapshot();
    if (command.is_translated && present->source(present->declared_name(command.change.table)) == nullptr)
        return HeldReads();
    HeldReads reads{.stored = std::vector<std::string>()};
    // The first FROM of a SELECT FOR UPDATE is the table that is edited, so it is not substituted.
    bool is_target = command.is_for_update();
    std::size_t row_count = 0, column_count = 0, view_count = 0;
    const auto with_held = [&](const HeldRows& rows, std::span<const std::string> columns) {
        const auto part =
            static_cast<std::size_t>(std::ranges::find(reads.streams, rows.stream) - reads.streams.begin());
        std::optional<std::string> source = statement::held_source(context, rows, part, columns);
        if (source && part == reads.streams.size()) {
            reads.streams.push_back(rows.stream);
            row_count += static_cast<std::size_t>(rows.count);
            column_count += columns.size() + 1;
        }
        return source;
    };
    // Inside a plain view, only tables get their held rows. Streams do not, because the view may read parts of an event
    // that are not columns.
    std::function<std::optional<std::string>(const std::string&)> within_view;
    within_view = [&](const std::string& name) {
        const auto may_show = [&](const HeldRows& rows) { return statement::may_show_held(context, name, rows); };
        const record::StreamPtr table = present->stream(name);
        std::optional<std::string> source;
        if (const HeldRows* rows = held_.find(name); rows != nullptr && table != nullptr && table->is_table()) {
            std::vector<std::string> columns;
            for (const auto& column : sql::source_shape(*table).columns)
                columns.push_back(column.first);
            source = with_held(*rows, columns);
        } else if (std::ranges::any_of(held_.all(), may_show) && ++view_count <= views_max) {
            source = statement::view_with_sources(context, name, variables_.zone().name, within_view);
        }
        if (!source) reads.stored->push_back(name);
        return source;
    };
    pgsql::Session session = dialect_session();
    session.substitute = [&](const pgsql::Relation& relation, bool names_hidden) {
        if (sql::same_word(relation.name, command.change.table) && std::exchange(is_target, false))
            return std::optional<std::string>();
        const HeldRows* rows = held_.find(relation.name);
        if (rows == nullptr) return within_view(relation.name);
        std::optional<std::string> source;
        if (!(names_hidden && relation.has_hidden_columns)) {
            std::vector<std::string> names(relation.columns.size());
            std::ranges::transform(relation.columns, names.begin(), &pgsql::Column::name);
            source = with_held(*rows, names);
        }
        if (!source) reads.stored->push_back(relation.name);
        return source;
    };
    pgsql::Translation again = TRY(engine_->translate(job, command, std::move(session), parameters));
    if (again.error || column_count > columns_max || row_count * column_count > values_max) return HeldReads();
    translation = std::move(again);
    return reads;
}

Checked<std::vector<const HeldRows*>> Session::rows_of(const HeldReads& reads) const {
    std::vector<const HeldRows*> all;
    for (const std::string& stream : reads.streams)
        if (all.emplace_back(held_.find(stream)) == nullptr)
            return Problem{"55000", "the transaction of this portal has ended"};
    return all;
}

bool Session::misses_held_rows(const HeldReads& reads) const {
    return std::ranges::any_of(held_.all(), [&](const HeldRows& rows) {
        const auto may_show = [&](const std::string& relation) {
            return statement::may_show_held(commons_.context, relation, rows);
        };
        return rows.count > 0 && (!reads.stored || std::ranges::any_of(*reads.stored, may_show));
    });
}

// Refuses a change that may not see its transaction's held rows, because it could remove or overwrite the wrong rows.
Checked<> Session::check_sees_held_rows(const Portal& portal) {
    const Command& command = portal.prepared->command;
    const bool is_constant = command.is_insert() && !portal.translation.reads_streams;
    if (is_constant || !misses_held_rows(portal.held)) return {};
    if (!command.changes_rows() && !command.is_for_update()) return {};
    return Problem{"0A000",
                   "this statement may not see rows that its transaction has written, because it reads them through a "
                   "flow or a view of a stream, with a DEDUP KEY or hidden columns, or in another shard, or because "
                   "there are too many. Nothing was changed: COMMIT first, or read the table itself"};
}

// Refuses a query whose result may lack the effect of its transaction's held rows.
Checked<> Session::check_shows_held_rows(Engine& engine, const Job& job, const Portal& portal) const {
    if (savepoints_.empty() || held_.count() == 0) return {};
    const auto present = commons_.context.catalog.snapshot();
    // A declared stream or table shows only its own rows. This node may not know it, if it is in another shard.
    const auto is_declared = [&](const std::string& name) -> Checked<bool> {
        if (present->source(present->declared_name(name)) != nullptr || held_.find(name) != nullptr) return false;
        return TRY(engine.count_rows(job, concat("SELECT 1 FROM sys.columns WHERE lower(\"table\") = ",
                                                 sql::quote_string(lower_ascii(name)),
                                                 " AND kind IN ('stream', 'table') AND \"table\" NOT IN (SELECT name "
                                                 "FROM sys.views WHERE stream IS NOT NULL) LIMIT 1"))) > 0;
    };
    for (const std::string& relation : portal.held.stored.value_or(portal.translation.relations))
        for (const std::string& name :
             statement::tables_behind("SELECT 1 FROM " + sql::quoted_name(relation), *present->objects))
            for (const HeldRows& rows : held_.all())
                if (rows.count > 0 && !apply::find_plain_view(*present->objects, name) &&
                    statement::may_show_held(commons_.context, name, rows) && !TRY(is_declared(name)))
                    return Problem{
                        "0A000",
                        concat("this query would not see the rows that its transaction has written to ", rows.stream,
                               ", because it reads them through a flow or a view of a stream, with a DEDUP KEY or "
                               "hidden columns, or in another shard, or because there are too many. COMMIT before "
                               "this query, or switch autocommit on")};
    return {};
}

void Session::note_done(const std::string& what, std::int64_t rows) {
    constexpr std::size_t listed_max = 8;
    for (Done* list : {&done_, &lasting_}) {
        const std::string name = list->size() < listed_max ? what : "more";
        auto same =
            std::ranges::find_if(*list, [&](const auto& one) { return one.first == what || one.first == name; });
        if (same == list->end()) same = list->emplace(same, name, 0);
        same->second += rows;
    }
    last_change_ = ++last_number_;
}

std::string Session::done_text() const {
    const Done& done = savepoints_.empty() || lasting_.empty() ? done_ : lasting_;
    return done.empty() ? "" : ". This was done before the error, and stays: " + listed_changes(done);
}

Checked<> Session::check_changes_after(std::uint64_t number) {
    if (lasting_.empty() || last_change_ < number) return {};
    if (last_copy_ > number)
        return Problem{"0A000", concat("ROLLBACK cannot undo this, so it stays: ", listed_changes(lasting_),
                                       ". The rest was rolled back. DELETE the copied rows, and for a load that can "
                                       "be rolled back, use INSERT ... VALUES")};
    // After an error, which has said the same, a second one would hide the first from most programs.
    if (!has_failed_ && !savepoints_.empty())
        return Problem{"0A000",
                       concat("ROLLBACK cannot undo this, so it stays: ", listed_changes(lasting_),
                              ". The rest was rolled back. A CREATE takes effect at once, and only DROP undoes it")};
    // client_min_messages must not hide that something stays.
    put_warning(
        "WARNING", "01000",
        {WarningCode::postgres_difference, "ROLLBACK cannot undo this, so it stays: " + listed_changes(lasting_)});
    return {};
}

}  // namespace weir::postgres
