#include "cli/client/tail.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "cli/client/event_stream.h"
#include "cli/client/rows.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "record/time.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <charconv>
#include <deque>
#include <optional>
#include <poll.h>
#include <tuple>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t count_default = 10;
constexpr std::int64_t page_events = 1000;
constexpr std::int64_t first_age_ms = 60'000;  // how far back the last events of an expression are looked for ...
constexpr std::int64_t last_age_ms = 365ll * 86'400'000;  // ... before it is everything
constexpr std::int64_t page_timeout_ms = 15'000;          // Ctrl-C is looked at between requests
constexpr std::int64_t lost_wait_ms = 1000;               // a server that restarts is waited for while following
constexpr std::int64_t silent_ms_max = 60'000;  // the server beats four times as often; then it is looked for again
constexpr int turn_events = 256;                // of one stream, then another has its turn

// The stream's name stands in front where there are several, `name_width` columns wide; else 0.
std::string shown(const std::string& stream, const TailEvent& event, TailFormat format, std::size_t name_width) {
    switch (format) {
        case TailFormat::raw:
            return event.value + "\n";
        case TailFormat::pretty: {
            std::string line = event.append_time + "  ";
            if (name_width > 0) line += concat(stream, std::string(name_width - stream.size() + 2, ' '));
            return concat(line, "p", event.partition, ":", event.offset, "  ", printable(event.value), "\n");
        }
        case TailFormat::json:
        case TailFormat::ndjson: {
            std::string line =
                concat("{\"stream\":", to_text(Json(stream)), ",\"cursor\":", to_text(Json(event.cursor)),
                       ",\"partition\":", event.partition, ",\"offset\":", event.offset,
                       ",\"append_time\":", to_text(Json(event.append_time)));
            // In JSON line ends stand only between tokens: an event may have been sent with them.
            std::string value = event.value;
            std::ranges::replace_if(
                value, [](char c) { return c == '\n' || c == '\r'; }, ' ');
            return concat(line, ",\"value\":", value, "}\n");
        }
        case TailFormat::csv: {
            RowSet row{.names = {"stream", "cursor", "partition", "offset", "append_time", "value"}};
            row.rows = {{text_cell(stream), text_cell(event.cursor), number_cell(std::to_string(event.partition)),
                         number_cell(std::to_string(event.offset)), text_cell(event.append_time),
                         text_cell(event.value)}};
            return format_csv(row);
        }
    }
    return {};
}

bool is_view(Client& client, const std::string& name) {
    const RowSet views = try_select(client, "SHOW VIEWS").value_or(RowSet());
    const std::size_t at = views.column("name");
    return std::ranges::any_of(views.rows, [&](const auto& row) { return at < row.size() && row[at].text == name; });
}

// "shard:index:ordinal" and append time: within a shard both say the order in which events were stored, over several
// the time alone does.
auto place_of(const TailEvent& event) {
    std::uint64_t index = 0, ordinal = 0;
    const std::size_t first = event.cursor.find(':');
    const std::size_t second = first == std::string::npos ? first : event.cursor.find(':', first + 1);
    if (second != std::string::npos) {
        const char* end = event.cursor.data() + event.cursor.size();
        std::from_chars(event.cursor.data() + first + 1, end, index);
        std::from_chars(event.cursor.data() + second + 1, end, ordinal);
    }
    return std::tuple(std::string_view(event.append_time), index, ordinal);
}

// One stream of a tail.
struct Source {
    std::string stream;
    std::string path;
    std::string from;
    std::int64_t left = -1;  // events; less than 0: no bound
    bool asks_last = false;  // the next page is the last events
    bool has_ended = false;
    std::deque<TailEvent> page{};  // read and not printed
    std::string warning{};         // about its health, as it was last shown
    // While following.
    std::optional<EventStream> events{};
    std::string last_id{};
    bool was_there = false;
    std::size_t servers_tried = 0;  // before it was there
    std::int64_t retry_at_ms = 0;
    std::int64_t heard_ms = 0;
};

// What pages and streams have in common while a tail runs.
class TailRun {
  public:
    TailRun(const Console& console, Client& client, const TailOptions& options)
        : console_(console),
          client_(client),
          options_(options),
          only_last_(options.from.empty()),
          is_bounded_(bound_of(options) >= 0 && !(only_last_ && options.follow)) {
        for (const std::string& stream : options.streams) {
            sources_.push_back({.stream = stream,
                                .path = "/v1/streams/" + percent_encoded(stream),
                                .from = resolve_from(options.from, console.clock->wall_ms()),
                                .left = bound_of(options)});
            if (options.streams.size() > 1) name_width_ = std::max(name_width_, stream.size());
        }
    }

    Exit run() {
        const Exit exit = print_all();
        if (options_.format != TailFormat::json) return exit;
        // One document, whatever happened: the events, and why there are no more in the place of another.
        const std::string error = problem_ ? error_document(*problem_) : "";
        if (has_printed_) {
            print_lines(console_, problem_ ? ",\n" + error + "]" : "]");
        } else {
            print_lines(console_, problem_ ? error : "[]");
        }
        return exit;
    }

  private:
    Exit print_all() {
        client_.set_read_timeout_ms(page_timeout_ms);
        if (!options_.follow) return pages(false).value_or(Exit::ok);
        // The last events first, where that was asked; then all that comes, from there.
        const bool looks_back = only_last_ && bound_of(options_) > 0;
        if (looks_back)
            if (const std::optional<Exit> ended = pages(true)) return *ended;
        for (Source& source : sources_) {
            if (only_last_ && !looks_back) source.from = "end";
            source.has_ended = is_bounded_ && source.left == 0;
        }
        return follow();
    }

    static std::int64_t bound_of(const TailOptions& options) {
        const bool is_last = options.from.empty() && (options.where.empty() || !options.follow);
        return options.count < 0 && is_last ? count_default : options.count;
    }
    std::int64_t now_ms() const { return console_.clock->monotonic_us() / 1000; }
    bool print(const Source& source, const TailEvent& event) {
        std::string text = shown(source.stream, event, options_.format, name_width_);
        const bool has_names = std::exchange(has_printed_, true);
        if (options_.format == TailFormat::csv && has_names) text.erase(0, text.find('\n') + 1);
        if (options_.format == TailFormat::json) {
            text.pop_back();
            text.insert(0, has_names ? ",\n" : "[");
        }
        return console_.write(text);
    }

    // Page by page to the end (or one of each, with the last events). nullopt: it went well, and there may be more.
    std::optional<Exit> pages(bool once) {
        for (Source& source : sources_) {
            source.asks_last = only_last_ && source.left > 0;
            source.has_ended = (is_bounded_ || source.asks_last) && source.left == 0;
        }
        for (;;) {
            // All are asked before anything is printed: a name that is wrong is told first.
            for (Source& source : sources_) {
                if (!source.page.empty() || source.has_ended) continue;
                if (const std::optional<Exit> failed = read_page(source, once)) return failed;
            }
            while (Source* source = earliest()) {
                if (!print(*source, source->page.front())) return Exit::ok;
                source->page.pop_front();
            }
            if (!console_.flush()) return Exit::ok;
            if (std::ranges::all_of(sources_, [](const Source& s) { return s.has_ended && s.page.empty(); }))
                return std::nullopt;
            if (is_over(false)) return Exit::ok;
        }
    }

    // Whose event was stored first. Null: a page is needed to say.
    Source* earliest() {
        Source* first = nullptr;
        for (Source& source : sources_) {
            if (source.page.empty() && !source.has_ended) return nullptr;
            if (source.page.empty()) continue;
            if (first == nullptr || place_of(source.page.front()) < place_of(first->page.front())) first = &source;
        }
        return first;
    }

    // nullopt: it went well.
    std::optional<Exit> read_page(Source& source, bool once) {
        if (source.asks_last && !options_.where.empty()) return read_last_where(source);
        const std::int64_t page = source.asks_last ? tail_last_max : page_events;
        const std::int64_t limit = is_bounded_ || source.asks_last ? std::min(source.left, page) : page;
        std::string query = concat("limit=", std::max<std::int64_t>(limit, 1));
        query += source.asks_last ? concat("&last=", limit) : "&from=" + percent_encoded(source.from);
        TailPage got;
        if (const std::optional<Exit> failed = ask(source, std::move(query), got)) return failed;
        if (got.is_skipped) say_skipped(source, got.skipped);
        const auto count = std::ssize(got.events);
        if (is_bounded_) source.left -= std::min(source.left, count);
        const bool at_end = got.at_end && (count == 0 || !options_.where.empty());
        source.has_ended = once || at_end || got.next == source.from || (is_bounded_ && source.left == 0);
        if (!got.next.empty()) source.from = got.next;
        source.asks_last = false;
        source.page.assign(std::make_move_iterator(got.events.begin()), std::make_move_iterator(got.events.end()));
        return std::nullopt;
    }

    std::optional<Exit> ask(Source& source, std::string query, TailPage& page) {
        if (!options_.where.empty()) query += "&where=" + percent_encoded(options_.where);
        const Client::Outcome outcome = client_.get(source.path + "/events?" + query);
        if (!outcome.ok()) return refused(source, outcome.problem);
        say_health(source, outcome.answer.warnings.substr(0, outcome.answer.warnings.find('\n')));
        Result<TailPage> answered = parse_tail_page(outcome.answer.body);
        if (!answered) return fail(answered.error());
        page = std::move(answered).value();
        return std::nullopt;
    }

    // The last events for which the expression holds. The server looks forward only, so this begins a minute back, and
    // each time eight times as far until there are enough: a seventh more work than to have known where.
    std::optional<Exit> read_last_where(Source& source) {
        const std::int64_t wall_ms = console_.clock->wall_ms();
        const auto wanted = static_cast<std::size_t>(source.left);
        for (std::int64_t age_ms = first_age_ms; source.page.size() < wanted; age_ms *= 8) {
            const bool is_all = age_ms > last_age_ms;
            source.from = is_all ? "beginning" : record::format_rfc3339(wall_ms - age_ms);
            source.page.clear();
            for (TailPage got; !got.at_end;) {
                const std::string query = concat("limit=", page_events, "&from=", percent_encoded(source.from));
                if (const std::optional<Exit> failed = ask(source, query, got)) return failed;
                for (TailEvent& event : got.events) {
                    source.page.push_back(std::move(event));
                    if (source.page.size() > wanted) source.page.pop_front();
                }
                if (is_over(false)) return Exit::ok;
                if (got.next.empty() || std::exchange(source.from, got.next) == got.next) break;
            }
            if (is_all) break;
        }
        source.has_ended = true;
        return std::nullopt;
    }

    Exit follow() {
        for (;;) {
            for (Source& source : sources_) {
                if (source.has_ended || source.events || now_ms() < source.retry_at_ms) continue;
                if (const std::optional<Exit> ended = connect(source)) return *ended;
            }
            bool is_quiet = true;
            for (Source& source : sources_) {
                if (!source.events) continue;
                bool has_more = false;
                if (const std::optional<Exit> ended = read(source, has_more)) return *ended;
                is_quiet &= !has_more;
            }
            // What waits is written before the next wait.
            if (is_quiet && !console_.flush()) return Exit::ok;
            if (std::ranges::all_of(sources_, &Source::has_ended)) return exit_;
            if (is_over(is_quiet)) return Exit::ok;
        }
    }

    // nullopt: it stands, or is tried again later.
    std::optional<Exit> connect(Source& source) {
        std::string path = source.path + "/tail?from=" + percent_encoded(source.from);
        if (!options_.where.empty()) path += "&where=" + percent_encoded(options_.where);
        std::optional<Problem> problem;
        auto stream =
            EventStream::open(client_.choice(), path, source.last_id, options_.stop_fd, page_timeout_ms, problem);
        if (!stream && stream.error().code == Errc::cancelled) return Exit::ok;
        if (!stream) problem = cannot_reach(client_.choice().address, stream.error().detail);
        source.retry_at_ms = now_ms() + lost_wait_ms;
        source.heard_ms = now_ms();
        if (!problem) {
            source.was_there = true;
            source.events.emplace(std::move(stream).value());
            return std::nullopt;
        }
        // No answer, a node that starts or ends, or a proxy's answer while the node behind it is away.
        const int status = problem->status;
        const bool may_return = status == 0 || (status >= 502 && status <= 504);
        const bool has_untried = !source.was_there && source.servers_tried++ < client_.choice().address.others.size();
        if (may_return && (source.was_there || has_untried)) {
            client_.turn_to_next_server();
            if (has_untried) source.retry_at_ms = 0;
            return std::nullopt;
        }
        const Exit exit = refused(source, *problem);
        if (!source.was_there) return exit;
        end(source, exit);
        return std::nullopt;
    }

    void end(Source& source, Exit exit) {
        source.has_ended = true;
        source.events.reset();
        if (exit_ == Exit::ok) exit_ = exit;
    }

    // One turn. nullopt: the tail goes on; a connection that was lost is made again later.
    std::optional<Exit> read(Source& source, bool& has_more) {
        ServerEvent event;
        for (int i = 0; i < turn_events; ++i) {
            const auto next = source.events->next(event);
            if (source.events->heard()) source.heard_ms = now_ms();
            if (!next) return fail(next.error());
            const bool is_silent =
                next.value() == EventStream::Next::quiet && now_ms() - source.heard_ms >= silent_ms_max;
            if (next.value() == EventStream::Next::ended || is_silent) {
                source.last_id = source.events->last_id();
                source.events.reset();
                source.retry_at_ms = now_ms() + lost_wait_ms;
                return std::nullopt;
            }
            if (next.value() != EventStream::Next::event) return std::nullopt;
            if (const std::optional<Exit> ended = take(source, event)) return ended;
            if (source.has_ended) return std::nullopt;
        }
        has_more = true;
        return std::nullopt;
    }

    std::optional<Exit> take(Source& source, const ServerEvent& event) {
        if (event.event.empty()) {
            const Result<TailEvent> parsed = parse_tail_event(event.data);
            if (!parsed) return fail(parsed.error());
            if (!print(source, parsed.value())) return Exit::ok;
            if (is_bounded_ && --source.left == 0) end(source, Exit::ok);
        } else if (event.event == "skipped") {
            say_skipped(source, integer_of(member(parse_or_null(event.data), "events"), -1));
        } else if (event.event == "health") {
            say_health(source, string_of(member(parse_or_null(event.data), "message")));
        } else if (event.event == "end") {
            const Result<Json> said = parse_json(event.data);
            const std::string code = said ? string_of(member(said.value(), "code")) : "";
            if (code == "shutting_down") return std::nullopt;  // its connection ends, and it may come back
            const Exit exit = code == "not_found" ? Exit::not_found : Exit::failed;
            end(source,
                fail({exit, 0, code, said ? string_of(member(said.value(), "detail")) : "the server ended the tail"}));
        }
        return std::nullopt;
    }

    // True: the user wants to stop, or whoever read our output has gone (`weir tail s --follow | head -1`). Waits,
    // where it `may_wait`, for that or for something to do.
    bool is_over(bool may_wait) const {
        std::vector<pollfd> fds{{options_.stop_fd, POLLIN, 0}, {fileno(console_.out), 0, 0}};
        const std::int64_t now = now_ms();
        std::int64_t until = may_wait ? now + silent_ms_max : now;
        for (const Source& source : sources_) {
            if (!may_wait || source.has_ended) continue;
            until = std::min(until, source.events ? source.heard_ms + silent_ms_max : source.retry_at_ms);
            if (source.events) fds.push_back({source.events->fd(), POLLIN, 0});
        }
        ::poll(fds.data(), fds.size(), static_cast<int>(std::max<std::int64_t>(until - now, 0)));
        return fds[0].revents != 0 || fds[1].revents != 0;
    }

    // An empty warning means that the stream is current.
    void say_health(Source& source, std::string warning) const {
        if (warning == source.warning) return;
        console_.flush();
        console_.say(warning.empty() ? concat("weir: ", source.stream, " is current again")
                                     : "warning: " + printable(warning));
        source.warning = std::move(warning);
    }

    void say_skipped(const Source& source, std::int64_t events) const {
        console_.flush();
        console_.say("weir: ", name_width_ > 0 ? source.stream + ": " : std::string(),
                     events < 0 ? std::string("events") : people_count_of(events, "event"),
                     " after this position were removed by retention before they could be read");
    }

    Exit refused(const Source& source, Problem problem) {
        std::string next = problem.next;
        if (problem.exit == Exit::not_found && is_view(client_, source.stream)) {
            problem.detail = source.stream + " is a view, not a stream: it has rows instead of events";
            next = "weir sql 'SELECT * FROM " + sql_name(source.stream) + "'";
        } else if (problem.exit == Exit::not_found && !sql::companion_suffix(source.stream).empty()) {
            problem.exit = Exit::usage;  // as released: dead letters and late events are tables
        }
        return fail(std::move(problem), next);
    }

    Exit fail(const Error& error) { return fail(Problem{Exit::failed, 0, "", error.detail, -1}); }
    Exit fail(Problem problem, std::string_view next = {}) {
        console_.error(printable(problem.detail), next);
        const Exit exit = problem.exit;
        if (!problem_) problem_ = std::move(problem);
        return exit;
    }

    const Console& console_;
    Client& client_;
    const TailOptions& options_;
    const bool only_last_;
    const bool is_bounded_;
    std::vector<Source> sources_;
    std::size_t name_width_ = 0;  // 0: there is one stream
    bool has_printed_ = false;
    std::optional<Problem> problem_;  // the first
    Exit exit_ = Exit::ok;            // what the first stream that ended badly says
};

Result<Exit> do_tail(const Call& call, TailOptions options) {
    Client client(TRY(call.server()));
    for (const std::string& stream : options.streams)
        TRY(sql::check_name(stream));
    if (options.streams.size() > tail_streams_max)
        return make_error(Errc::invalid_argument, "tail takes at most ", tail_streams_max, " streams");
    const bool is_number = is_digits(options.from);
    constexpr std::size_t epoch_digits_min = 10;  // seconds since 2001; a shorter number is more likely an offset
    if (is_number && options.from.size() < epoch_digits_min) {
        return make_error(Errc::invalid_argument, "--from ", options.from,
                          ": an offset belongs to one partition, but tail reads all; use a cursor "
                          "from -o json, a time, or an age such as 5m");
    }
    if (!options.from.empty() && !is_from(options.from)) {
        return make_error(Errc::invalid_argument,
                          "--from takes beginning, end, a cursor (shard:index:ordinal), a time such as "
                          "2025-01-31T12:00:00Z, or an age such as 5m, not \"",
                          printable(options.from), "\"");
    }
    if (options.from.empty() && options.count > tail_last_max) {
        return Error{Errc::invalid_argument, "-n above 10000 needs --from: the server looks back at most 10000 events"};
    }
    options.format = TRY(parse_tail_format(call.output("raw")));
    if (options.follow && options.format == TailFormat::json) {
        return Error{Errc::invalid_argument,
                     "-o json cannot be combined with --follow; use -o ndjson for one object per line"};
    }
    os::StopSignals stop = TRY(os::StopSignals::take());
    options.stop_fd = stop.fd();
    return unless_stopped(stop, run_tail(call.console, client, options));
}

}  // namespace

Exit run_tail(const Console& console, Client& client, const TailOptions& options) {
    return TailRun(console, client, options).run();
}

void declare_tail(Command& weir) {
    Command& tail = weir.add("tail", "print the events of one or more streams");
    tail.help = {
        "STREAM...",
        "  weir tail access                            the last 10 events\n"
        "  weir tail access --follow                   then wait for new ones\n"
        "  weir tail access --from 5m -o pretty        the last five minutes\n"
        "  weir tail access --where 'status >= 500' -n 3\n"
        "  weir tail access orders --follow -o pretty  two streams; each line names its stream\n"
        "  weir tail access --from beginning -n 100 | jq .user_id\n",
        "Several streams are merged in the order in which the events were stored; with --follow, as they arrive.\n"
        "ndjson: one object per line, with stream, cursor, partition, offset, append_time and value; json: an "
        "array.\n"};
    auto& options = tail.keep<TailOptions>();
    tail.required("STREAM", &options.streams, "one or more streams");
    tail.option("--from", &options.from, "WHERE",
                "beginning, end, a cursor (shard:index:ordinal), a time, or an age such as 5m");
    tail.option("-n", &options.count, "N", "number of events per stream").between(0, 0x1p60);
    tail.option("--where", &options.where, "SQL", "only events that match this SQL condition on the stream's columns");
    tail.flag("-f,-F,--follow", &options.follow, "keep printing new events until Ctrl-C");
    tail.with_output("raw (default), pretty, table, json, ndjson, csv");
    tail.with_server().action = [&](const Call& call) { return do_tail(call, options); };
}

}  // namespace weir::cli
