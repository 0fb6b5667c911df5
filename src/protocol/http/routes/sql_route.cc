// POST /v1/sql: reads go to the query workers and come back row by row, definitions go to the catalog.
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "http/detail/sql_request.h"
#include "query/server_tables.h"
#include "sql/statement.h"
#include "sql/tokens.h"

#include <algorithm>
#include <optional>
#include <variant>

namespace weir::http {
namespace {

// Text a result gathers before the answer begins. Until then an error has its own status; from then on it can only
// cut the answer off. NDJSON is for those who want rows as they come, the others get the better errors.
constexpr std::size_t unsent_max = 1 << 20;
constexpr std::size_t ndjson_unsent_max = 32 << 10;
constexpr std::int64_t ndjson_patience_us = 50'000;

// Rows on their way from a query to a client, no more than `unsent_max` behind each other.
class AnswerSink : public query::ResultSink {
  public:
    // `listed`: the query's entry in the query log; null: it has none.
    AnswerSink(const RouteContext& context, ResultFormat format, query::QueryLog::Running* listed, Reply& reply)
        : context_(context),
          format_(format),
          listed_(listed),
          writer_(format),
          reply_(reply),
          sent_us_(context.parts.clock.monotonic_us()) {}

    bool columns(const std::vector<query::QueryColumn>& columns) override {
        writer_.columns(columns, text_);
        return !context_.stopping.load() && !is_cancelled();
    }
    bool row(const std::vector<store::Value>& values) override {
        if (listed_ != nullptr) listed_->count_row();
        writer_.row(values, text_);
        return pass_on();
    }
    bool part(const query::RowPart& part) override {
        if (listed_ != nullptr && part.column == 0 && part.begins) listed_->count_row();
        writer_.part(part, text_);
        return pass_on();
    }
    // Who closes its end gives a query up that has nothing to say yet; one that sends rows meets the closed end itself.
    bool wanted() override { return !reply_.hung_up() && !is_cancelled(); }
    std::string& fields() { return fields_; }  // of the answer's head
    ResultWriter& writer() { return writer_; }
    std::string& text() { return text_; }

  private:
    bool is_cancelled() const { return listed_ != nullptr && listed_->is_cancelled(); }

    // What has gathered, once it is enough. False: nobody wants more.
    bool pass_on() {
        if (is_cancelled()) return false;
        if (format_ == ResultFormat::ndjson) {
            const std::int64_t now = context_.parts.clock.monotonic_us();
            if (text_.size() < ndjson_unsent_max && now - sent_us_ < ndjson_patience_us) return true;
            sent_us_ = now;
        } else if (text_.size() < unsent_max) {
            return true;
        }
        const bool is_wanted =
            (reply_.began() || reply_.begin(200, content_type_of(format_), end_field_names(format_), fields_)) &&
            reply_.piece(text_) && !context_.stopping.load();
        text_.clear();
        return is_wanted;
    }

    const RouteContext& context_;
    ResultFormat format_;
    query::QueryLog::Running* listed_;
    std::string fields_;
    ResultWriter writer_;
    Reply& reply_;
    std::int64_t sent_us_;
    std::string text_;
};

double elapsed_ms(const RouteContext& context, const Call& call) {
    return static_cast<double>(context.parts.clock.monotonic_us() - call.arrived_us) / 1000;
}

std::int64_t deadline_us_of(const Call& call, const SqlRequest& request) {
    return call.arrived_us + request.timeout_ms * 1000;
}

// Waits for what the caller asked to see, or a while for what was committed when it came. If that was not enough,
// returns the header lines that say so. The time it took counts.
Result<std::string> wait_for_reads(const RouteContext& context, const Call& call, const SqlRequest& request,
                                   std::int64_t& left_ms) {
    shard::Handle& shard = context.parts.catalog.home();
    if (!shard.ready()) return shard.not_ready();
    const std::int64_t began_us = context.parts.clock.monotonic_us();
    for (const ShardIndex& wanted : request.min_index) {
        if (wanted.shard != shard.id())
            return Error{Errc::invalid_argument,
                         "min_index names shard " + std::to_string(wanted.shard.value) + ", which is not here"};
        const std::int64_t spent_ms = (context.parts.clock.monotonic_us() - began_us) / 1000;
        if (!wait_visible(context, shard, wanted.index, left_ms - spent_ms))
            return Error{Errc::deadline, "index " + index_text(wanted.shard, wanted.index) +
                                             " was not applied in time; " + index_text(shard.id(), shard.visible()) +
                                             " is"};
    }
    std::string behind;
    if (request.min_index.empty()) {
        const std::int64_t patience_ms =
            shard.knows_read_index() ? std::min(own_writes_wait_ms, left_ms) : std::min(leader_wait_ms, left_ms / 2);
        // Where nobody can tell, this node answers from what it has.
        const auto present = shard.read_index(std::chrono::milliseconds(patience_ms));
        const LogIndex wanted = present ? std::max(present.value(), call.committed) : call.committed;
        if (!wait_visible(context, shard, wanted, patience_ms) || !present) behind = "X-Behind: true\r\n";
        if (!present) behind += stale_header(shard);
    }
    left_ms = std::max<std::int64_t>(1, left_ms - (context.parts.clock.monotonic_us() - began_us) / 1000);
    return behind;
}

query::Asker asker_of(const Caller& caller) {
    return {caller.name, caller.peer, caller.role == Role::admin && !caller.streams.is_limited()};
}

Result<query::QuerySummary> read_rows(const RouteContext& context, const Call& call, const SqlRequest& request,
                                      const sql::Show* show, AnswerSink& sink, Reply& reply) {
    Clock& clock = context.parts.clock;
    // The time runs from the arrival: what waited for a thread has so much less.
    std::int64_t left_ms = (deadline_us_of(call, request) - clock.monotonic_us()) / 1000;
    if (left_ms <= 0) return Error{Errc::deadline, "the query ran out of time while it waited for its turn"};
    sink.fields() = TRY(wait_for_reads(context, call, request, left_ms));
    query::QueryRequest query;
    // The user's own text, so that positions in errors are positions in it.
    query.sql = show != nullptr ? sql::show_sql(*show) : request.statement;
    query.parameters = request.parameters;
    query.timeout_ms = left_ms;
    query.rows_max = request.rows_max;
    query.now_ms = clock.wall_ms();
    query.append_ms = context.parts.catalog.home().append_clock_ms();
    query.scope = call.caller.streams;
    query.leader = leader_name(context);
    if (query::mentions_table(query.sql, query::QueryLog::table_name))
        query.tables.push_back(context.parts.queries.log().table(asker_of(call.caller), clock));
    const std::int64_t deadline_us = clock.monotonic_us() + left_ms * 1000;
    reply.wait_until(deadline_us);
    auto summary = (show != nullptr ? context.own_queries() : context.parts.queries).run(query, sink);
    // To the pool, a client that is not waited for any longer looks like one that has gone.
    if (!summary && summary.error().code == Errc::cancelled && clock.monotonic_us() >= deadline_us)
        return Error{Errc::deadline, "the query ran out of time while its client read the result"};
    return summary;
}

// `show`: null for a SELECT. SHOW has a worker of its own and is not listed, so it can be polled while all others are
// busy.
Answer run_read(const RouteContext& context, const Call& call, const SqlRequest& request, const sql::Show* show,
                Reply& reply) {
    std::optional<query::QueryLog::Running> listed;
    if (show == nullptr)
        listed.emplace(context.parts.queries.log(), context.parts.clock, asker_of(call.caller), request.statement,
                       call.arrived_us);
    AnswerSink sink(context, request.format, listed ? &*listed : nullptr, reply);
    const auto summary = read_rows(context, call, request, show, sink, reply);
    const bool is_cancelled = listed && listed->is_cancelled();
    Status outcome = summary ? Status() : Status(summary.error());
    if (listed) outcome = listed->end(std::move(outcome));
    if (!outcome && reply.began()) {
        reply.cut();
        return {};
    }
    if (!outcome && is_cancelled && outcome.error().code == Errc::cancelled) {
        // Not the usual 503, which clients take as an invitation to run the query again.
        return answer_of({.status = 409, .code = errc_name(Errc::cancelled), .detail = outcome.error().detail});
    }
    if (!outcome) return refused(outcome.error(), request.statement);
    const std::string& behind = sink.fields();
    ResultEnd end;
    end.truncated = summary.value().truncated;
    end.behind = !behind.empty();
    end.applied_index = index_text(context.parts.catalog.home().id(), summary.value().applied_index);
    end.elapsed_ms = elapsed_ms(context, call);
    if (!reply.began()) {
        Answer answer = whole_answer(request.format, sink.writer(), end, std::move(sink.text()));
        answer.headers += behind;
        return answer;
    }
    sink.writer().end(end, sink.text());
    reply.piece(sink.text());
    reply.end(end.truncated ? end_fields(request.format, end) : "");
    return {};
}

Answer changed_answer(const RouteContext& context, const Call& call, const SqlRequest& request,
                      const Result<catalog::Changed>& changed) {
    shard::Handle& shard = context.parts.catalog.home();
    if (!changed) {
        Error error = changed.error();
        if (error.code == Errc::timed_out && shard.disk_full())
            error.detail +=
                "; the disk is full, and it may be waiting for room: free space, or start the node again, which "
                "gives up 32 MiB of its own";
        return refused(error, request.statement);
    }
    // IF [NOT] EXISTS that did nothing rests on what is visible now.
    const LogIndex index = changed.value().index.value > 0 ? changed.value().index : shard.visible();
    ResultWriter writer(request.format);
    Answer answer{.status = 200, .content_type = content_type_of(request.format), .headers = {}, .body = {}};
    writer.end(
        {.truncated = false, .applied_index = index_text(shard.id(), index), .elapsed_ms = elapsed_ms(context, call)},
        answer.body);
    return answer;
}

// There is nothing by a name only if nothing is on its way either: a CREATE whose sender has given up waiting would
// come to pass behind a DROP IF EXISTS that said 200.
Result<catalog::Changed> drop_object(const RouteContext& context, const Call& call, const sql::DropObject& statement) {
    catalog::Catalog& catalog = context.parts.catalog;
    auto dropped = catalog.drop(statement);
    const bool is_absent = dropped ? !dropped.value().did : dropped.error().code == Errc::not_found;
    if (!is_absent || catalog.home().visible() >= call.committed) return dropped;
    if (wait_visible(context, catalog.home(), call.committed, own_writes_wait_ms)) return catalog.drop(statement);
    const std::string why = "what was committed before is not applied yet, so nobody can say whether there is " +
                            statement.name + "; nothing was dropped: ";
    if (catalog.home().disk_full()) return Error{Errc::disk_full, why + "free space, then send it again"};
    return Error{Errc::overloaded, why + "send it again later"};
}

// IF NOT EXISTS of what there is: nothing is written then.
bool is_there(const catalog::CatalogSnapshot& present, const sql::Statement& statement) {
    const auto* stream = std::get_if<sql::CreateStream>(&statement);
    const auto* view = std::get_if<sql::CreateView>(&statement);
    return (stream != nullptr && stream->if_not_exists && present.streams.find(stream->name) != nullptr) ||
           (view != nullptr && view->if_not_exists && present.views.find(view->name) != nullptr);
}

// What a statement and its limits want of the caller's role beyond reading.
std::optional<Problem> check_role(const RouteContext& context, const Caller& caller, const SqlRequest& request,
                                  const sql::Statement& statement) {
    if (std::holds_alternative<sql::CancelQuery>(statement)) return context.auth.refuse_change(caller, "CANCEL QUERY");
    if (!sql::is_read(statement)) {
        constexpr std::string_view what = "a statement that makes, changes or drops something";
        if (auto problem = context.auth.refuse_change(caller, what)) return problem;
        return context.auth.demand(caller, Role::admin, what);
    }
    if (request.rows_max > limits::sql_rows_default)
        return context.auth.demand(caller, Role::admin, "max_rows above " + std::to_string(limits::sql_rows_default));
    if (request.timeout_ms > limits::sql_timeout_ms_default)
        return context.auth.demand(caller, Role::admin,
                                   "timeout_ms above " + std::to_string(limits::sql_timeout_ms_default));
    return std::nullopt;
}

// Answers a statement of a limited key that names something outside of its scope; nothing: the statement may run. A
// statement that is not listed does not compile.
class ScopeCheck {
  public:
    ScopeCheck(const RouteContext& context, const Call& call, const SqlRequest& request)
        : context_(context), call_(call), request_(request) {}

    using Verdict = std::optional<Answer>;
    // The worker and the query log apply the scope to these.
    Verdict operator()(const sql::Select&) const { return {}; }
    Verdict operator()(const sql::Show&) const { return {}; }
    Verdict operator()(const sql::CancelQuery&) const { return {}; }

    Verdict operator()(const sql::CreateStream& s) const { return check_new_name(s.name, look()); }
    Verdict operator()(const sql::CreateView& s) const {
        const Sight sight = look();
        if (sight.visible->stream(s.stream) == nullptr && sight.visible->view(s.stream) == nullptr)
            return absent("stream", s.stream, false);
        return sight.visible->view(s.name) != nullptr ? Verdict() : check_new_name(s.name, sight);
    }
    Verdict operator()(const sql::AlterStream& s) const { return check_visible("stream", s.name, s.if_exists); }
    Verdict operator()(const sql::DropObject& s) const {
        return check_visible(s.is_view ? "view" : "stream", s.name, s.if_exists);
    }
    Verdict operator()(const sql::FlushView& s) const { return check_visible("view", s.name, false); }

  private:
    struct Sight {
        std::shared_ptr<const catalog::CatalogSnapshot> all, visible;
    };
    Sight look() const {
        auto all = context_.parts.catalog.snapshot();
        return {all, catalog::within(all, call_.caller.streams)};
    }
    // Otherwise "the name is taken" would tell which streams exist.
    Verdict check_new_name(const std::string& name, const Sight& sight) const {
        if (!call_.caller.streams.has(name))
            return answer_of(*context_.auth.refuse_limited(call_.caller, "the name " + name));
        if (sight.all->views.find(name) != nullptr && sight.visible->views.find(name) == nullptr)
            return refused({Errc::already_exists, "the name " + name + " is taken; choose another"});
        return {};
    }
    Verdict check_visible(const char* kind, const std::string& name, bool if_exists) const {
        const Sight sight = look();
        if (sight.visible->stream(name) != nullptr || sight.visible->view(name) != nullptr) return {};
        return absent(kind, name, if_exists);
    }
    Answer absent(const char* kind, const std::string& name, bool if_exists) const {
        if (if_exists) return changed_answer(context_, call_, request_, catalog::Changed{});
        return refused({Errc::not_found, std::string("there is no ") + kind + " named " + name}, request_.statement);
    }

    const RouteContext& context_;
    const Call& call_;
    const SqlRequest& request_;
};

// With old names, ScopeCheck could pass a statement about another key's view, or answer IF EXISTS wrongly.
Status check_names_current(const RouteContext& context, const sql::Statement& statement) {
    if (sql::is_read(statement)) return {};
    TRY(check_ready(context));
    // A node with a full disk cannot catch up, and a DROP is how room is made.
    if (catch_up_with_leader(context).empty() || context.parts.catalog.home().disk_full()) return {};
    return Error{Errc::recovering,
                 "this node is behind the leader or has none; nothing was changed: send it again, or to another node"};
}

Answer cancel_query(const RouteContext& context, const Call& call, const SqlRequest& request, std::int64_t id) {
    const Status found = context.parts.queries.log().cancel(id, asker_of(call.caller));
    if (!found) return refused(found.error());
    return changed_answer(context, call, request, catalog::Changed{});
}

}  // namespace

std::optional<std::int64_t> sql_deadline_us(const Call& call, const Parameters& parameters) {
    const auto request = read_sql_request(call.content_type, call.body, parameters);
    if (!request) return std::nullopt;
    // The loop asks, and to read a definition may take longer than it has: a CHECK of 4 KB was good for 100 ms.
    const sql::Token first = sql::next_token(request.value().statement, 0);
    if (first.is_word("CREATE") || first.is_word("ALTER")) return std::nullopt;
    const auto statement = sql::parse(request.value().statement);
    if (!statement || !sql::is_read(statement.value())) return std::nullopt;
    // SHOW computes next to nothing, but may wait for its min_index as long.
    const bool is_show = !std::holds_alternative<sql::Select>(statement.value());
    if (is_show && request.value().min_index.empty()) return std::nullopt;
    return deadline_us_of(call, request.value());
}

Answer handle_sql(const RouteContext& context, const Call& call, const Parameters& parameters, Reply& reply) {
    auto read = read_sql_request(call.content_type, call.body, parameters);
    if (!read) {
        Problem problem = problem_of(read.error());
        if (read.error().code == Errc::unsupported) {
            problem.status = 415;
            problem.code = "unsupported_media_type";
        }
        return answer_of(problem);
    }
    const SqlRequest request = std::move(read).value();
    auto parsed = sql::parse(request.statement);
    if (!parsed) {
        if (sql::split_statements(request.statement).size() > 1)
            return refused({Errc::invalid_argument, "one statement a request; `weir sql` sends several", 0,
                            parsed.error().position},
                           request.statement);
        return refused(parsed.error(), request.statement);
    }
    sql::Statement& statement = parsed.value();
    if (const auto problem = check_role(context, call.caller, request, statement)) return answer_of(*problem);
    if (const auto* s = std::get_if<sql::CancelQuery>(&statement)) return cancel_query(context, call, request, s->id);
    if (call.caller.streams.is_limited()) {
        if (const Status known = check_names_current(context, statement); !known) return refused(known.error());
        if (auto answer = std::visit(ScopeCheck(context, call, request), statement)) return std::move(*answer);
    }
    std::visit(
        [&](auto& change) {
            if constexpr (requires { change.sent; }) change.sent = {call.caller.name, request.statement};
        },
        statement);
    catalog::Catalog& catalog = context.parts.catalog;
    // DROP, and ALTER with less to RETAIN, are how room is made.
    const bool frees_disk_space =
        std::holds_alternative<sql::DropObject>(statement) || std::holds_alternative<sql::AlterStream>(statement);
    if (!sql::is_read(statement) && !frees_disk_space && !is_there(*catalog.snapshot(), statement)) {
        if (const Status room = check_disk_space(context); !room) return refused(room.error());
    }
    if (const auto* s = std::get_if<sql::CreateStream>(&statement))
        return changed_answer(context, call, request, catalog.create(*s));
    if (const auto* s = std::get_if<sql::CreateView>(&statement))
        return changed_answer(context, call, request, catalog.create(*s));
    if (const auto* s = std::get_if<sql::AlterStream>(&statement))
        return changed_answer(context, call, request, catalog.alter(*s));
    if (const auto* s = std::get_if<sql::DropObject>(&statement))
        return changed_answer(context, call, request, drop_object(context, call, *s));
    if (const auto* s = std::get_if<sql::FlushView>(&statement))
        return changed_answer(context, call, request, catalog.flush(*s));
    return run_read(context, call, request, std::get_if<sql::Show>(&statement), reply);
}

}  // namespace weir::http
