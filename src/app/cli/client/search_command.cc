// `weir search`: the newest events that match a search, and with --follow those that arrive. The server says how the
// time, the level and the message are read, so all events come from queries.
#include "base/ascii.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "cli/client/rows.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/shell/sql_command.h"
#include "record/colours.h"
#include "record/json_syntax.h"
#include "record/members.h"
#include "record/time.h"
#include "sql/relation_statements.h"

#include <algorithm>
#include <array>
#include <optional>
#include <poll.h>
#include <set>
#include <utility>

namespace weir::cli {
namespace {

constexpr int search_poll_ms = 300;
// One query of --follow reads at most this much, because its result is held in memory.
constexpr std::int64_t followed_partitions_max = 4, followed_events_max = limits::sql_first_rows / 4;

struct SearchOptions {
    std::string stream, from, to, timeout = "60s";
    std::vector<std::string> words;
    std::int64_t count = 100;
    bool follows = false, allows_stale = false;
};

// Returns the SQL for a time or an age. Empty: the option is not given.
Result<std::string> search_time_sql(const std::string& text, const char* option) {
    if (text.empty()) return text;
    if (record::parse_duration_ms(text)) return concat("ago(", sql::quote_string(text), ")");
    if (const std::optional<std::int64_t> ms = record::parse_time(text))
        return sql::quote_string(record::format_rfc3339(*ms));
    return make_error(Errc::invalid_argument, option,
                      " takes a time such as 2026-01-31T12:00:00Z, or an age such as 15m, not \"", printable(text),
                      "\"");
}

class SearchRun {
  public:
    SearchRun(const Console& console, Client& client, const SearchOptions& options, std::string output,
              std::int64_t timeout_ms)
        : console_(console),
          client_(client),
          options_(options),
          output_(std::move(output)),
          limits_{.timeout_ms = timeout_ms, .allows_stale = options.allows_stale},
          path_("/v1/streams/" + percent_encoded(options.stream)) {}

    Exit run(const std::string& from, const std::string& to, int stop_fd) {
        client_.set_read_timeout_ms(silence_max_ms(limits_));
        client_.stop_when_readable(stop_fd);
        const Client::Outcome fields = client_.get(path_ + "/fields");
        if (!fields.ok()) return report(console_, fields.problem);
        plan(parse_or_null(fields.answer.body), from, to);
        std::optional<Problem> problem = print_newest();
        for (bool is_behind = false, was_lost = false; !problem && options_.follows && goes_on(stop_fd, is_behind);) {
            problem = print_arrived(is_behind);
            const bool is_lost = problem && problem->exit != Exit::interrupted &&
                                 (problem->status == 0 || problem->status == 502 || problem->status == 503);
            if (!std::exchange(was_lost, is_lost) && is_lost)
                console_.say("warning: ", printable(problem->detail), "; trying again");
            if (is_lost) problem.reset();
        }
        return problem && problem->exit != Exit::interrupted ? report(console_, *problem) : Exit::ok;
    }

  private:
    enum Place : std::uint8_t { at_time, at_level, at_message, at_event };  // the columns of `select_`

    void plan(const Json& fields, const std::string& from, const std::string& to) {
        const auto sql_of = [&fields](const char* part) { return string_of(member(member(fields, part), "sql")); };
        select_ = concat("SELECT ", sql_of("time"), ", ", sql_of("level"), ", ", sql_of("message"), ", ",
                         sql_of("event"), ", _partition, _offset FROM ", sql::quoted_name(options_.stream),
                         " WHERE search(", sql::quote_string(join_with(options_.words, " ")), ")");
        if (!from.empty()) append_all(select_, " AND ", sql_of("time"), " >= ", from);
        if (!to.empty()) append_all(select_, " AND ", sql_of("time"), " < ", to);
        is_log_ = member(fields, "is_log") == true;
        for (const char* part : {"time", "level", "message"})
            for (const Json& field : member(fields, "fields"))
                if (member(field, "name") == member(member(fields, part), "field"))
                    shown_paths_.insert(string_of(member(field, "path")));
    }

    // Waits briefly. False: the user wants to stop, or the reader of the output has gone.
    bool goes_on(int stop_fd, bool is_behind) const {
        std::array<pollfd, 2> fds{{{stop_fd, POLLIN, 0}, {fileno(console_.out), 0, 0}}};
        return console_.flush() && ::poll(fds.data(), fds.size(), is_behind ? 0 : search_poll_ms) <= 0;
    }

    std::optional<Problem> read_ends(std::vector<std::int64_t>& ends) {
        const Client::Outcome outcome = client_.get(path_);
        if (!outcome.ok()) return outcome.problem;
        const Json stream = parse_or_null(outcome.answer.body);
        if (member(member(stream, "settings"), "table") == true)
            return Problem{Exit::usage, 400,
                           "",          options_.stream + " is a table, so it has rows instead of events",
                           -1,          concat("weir sql \"SELECT * FROM ", options_.stream, " WHERE search('...')\"")};
        // A new stream of that name has other offsets, and may have other columns.
        if (stream_id_.empty()) stream_id_ = string_of(member(stream, "id"));
        if (stream_id_ != string_of(member(stream, "id")))
            return Problem{Exit::not_found, 404, "",
                           concat("stream ", options_.stream, " was replaced by another one; start the search again")};
        for (const Json& partition : member(stream, "partitions"))
            ends.push_back(integer_of(member(partition, "end_offset")));
        // Another node of the cluster may answer the query, and must have these events too.
        limits_.min_index = string_of(member(stream, "applied_index"));
        return std::nullopt;
    }

    std::optional<Problem> select(const std::string& statement, RowSet& rows) {
        std::string body;
        const Client::Outcome outcome = client_.post_streamed("/v1/sql", sql_request(statement, limits_),
                                                              "application/json", [&body](std::string_view piece) {
                                                                  body += piece;
                                                                  return true;
                                                              });
        if (!outcome.ok()) return outcome.problem;
        Result<RowSet> parsed = parse_sql_answer(body);
        if (!parsed) return problem_of(parsed.error());
        rows = std::move(parsed).value();
        const Json answer = has_printed_ ? Json() : parse_or_null(body);
        for (const Json& warning : member(answer, "warnings"))
            console_.say("warning: ", printable(string_of(warning)));
        return std::nullopt;
    }

    std::optional<Problem> print_newest() {
        std::string statement = select_;
        if (std::optional<Problem> problem = read_ends(next_)) return problem;
        if (options_.follows) {
            statement += " AND _offset < CASE _partition";
            for (std::size_t p = 0; p < next_.size(); ++p)
                append_all(statement, " WHEN ", p, " THEN ", next_[p]);
            statement += " END";
        }
        RowSet rows;
        if (std::optional<Problem> problem =
                select(concat(statement, " ORDER BY 1 DESC, 6 DESC LIMIT ", options_.count), rows))
            return problem;
        std::ranges::reverse(rows.rows);
        print(rows);
        if (options_.follows) return std::nullopt;
        if (std::ssize(rows.rows) == options_.count)
            console_.say("these are the newest ", options_.count, "; for older matches, use -n or --to");
        else if (rows.rows.empty())
            console_.say("no event matches");
        return std::nullopt;
    }

    std::optional<Problem> print_arrived(bool& is_behind) {
        is_behind = false;
        std::vector<std::int64_t> ends;
        if (std::optional<Problem> problem = read_ends(ends)) return problem;
        next_.resize(ends.size());
        std::vector<std::int64_t> reached = next_;
        std::vector<std::string> selects;
        for (std::size_t p = 0; p < ends.size(); ++p) {
            reached[p] = std::clamp(ends[p], next_[p], next_[p] + followed_events_max);
            if (reached[p] > next_[p])
                selects.push_back(concat(select_, " AND _partition = ", p, " AND _offset >= ", next_[p],
                                         " AND _offset < ", reached[p]));
            if (selects.empty() || (std::ssize(selects) < followed_partitions_max && p + 1 < ends.size())) continue;
            RowSet rows;
            if (std::optional<Problem> problem =
                    select(join_with(std::exchange(selects, {}), " UNION ALL ") + " ORDER BY 1, 6", rows))
                return problem;
            print(rows);
            next_ = reached;
        }
        is_behind = !std::ranges::equal(next_, ends, std::greater_equal<>());
        return std::nullopt;
    }

    // The time, the level and the message, and then the other members as key=value.
    std::string log_line(const std::vector<Cell>& row) const {
        const std::string message = record::without_colours(row[at_message].text);
        if (!is_log_ || message.empty()) return concat(row[at_time].text, "  ", printable(row[at_event].text), "\n");
        std::string level = upper_ascii(row[at_level].text);
        level.resize(5, ' ');
        std::size_t end = message.find('\n');
        std::string line = concat(row[at_time].text, "  ", level, "  ", printable(message.substr(0, end)));
        const Json event = parse_or_null(row[at_event].text);
        for (const auto& item : event.items()) {
            const std::string text = string_of(item.value());
            if (!event.is_object() || text == row[at_message].text ||
                shown_paths_.contains("$" + record::path_step_text(item.key())))
                continue;
            const bool is_plain = !text.empty() && text.find_first_of(" \"\n") == text.npos;
            append_all(line, "  ", printable(concat(item.key(), "=", is_plain ? text : to_text(item.value()))));
        }
        while (end != message.npos && end + 1 < message.size()) {  // a stack trace
            const std::size_t begin = end + 1;
            end = message.find('\n', begin);
            append_all(line, "\n    ", printable(trimmed(std::string_view(message).substr(begin, end - begin))));
        }
        return line + '\n';
    }

    void print(RowSet& rows) {
        rows.names = {"time", "level", "message", "event", "partition", "offset"};
        std::string text;
        for (std::vector<Cell>& row : rows.rows) {
            Cell& event = row[at_event];
            if (output_ == "log") text += log_line(row);
            if (output_ == "raw") append_all(text, console_.out_is_terminal ? printable(event.text) : event.text, "\n");
            if (!output_.ends_with("json") || !record::is_json(event.text)) continue;
            event.kind = Cell::Kind::json;
            std::erase_if(event.text, [](char c) { return c == '\n' || c == '\r'; });
        }
        if (const Result<OutputFormat> format = parse_output_format(output_)) text = format_rows(rows, format.value());
        if (std::exchange(has_printed_, true) && output_ == "csv") text.erase(0, text.find('\n') + 1);
        print_text(console_, text);
    }

    const Console& console_;
    Client& client_;
    const SearchOptions& options_;
    const std::string output_;
    SqlOptions limits_;
    const std::string path_;
    std::string select_, stream_id_;
    bool is_log_ = false, has_printed_ = false;
    std::set<std::string> shown_paths_;
    std::vector<std::int64_t> next_;  // by partition: the first offset that --follow has not read
};

Result<Exit> do_search(const Call& call, const SearchOptions& options) {
    Client client(TRY(call.server()));
    TRY(sql::check_name(options.stream));
    const std::string output = call.output("log") == "table" ? "log" : call.output("log");
    if (output != "log" && output != "raw" && output != "json" && output != "ndjson" && output != "csv")
        return Error{Errc::invalid_argument, "-o takes log, raw, json, ndjson or csv"};
    if (options.follows && output == "json")
        return Error{Errc::invalid_argument,
                     "-o json cannot be combined with --follow; use -o ndjson for one object per line"};
    if (options.follows && !options.to.empty())
        return Error{Errc::invalid_argument, "--follow has no end, so leave out --to"};
    const std::string from = TRY(search_time_sql(options.from, "--from"));
    const std::string to = TRY(search_time_sql(options.to, "--to"));
    SearchRun search(call.console, client, options, output, TRY(duration_of(options.timeout, "--timeout")));
    os::StopSignals stop = TRY(os::StopSignals::take());
    return unless_stopped(stop, search.run(from, to, stop.fd()));
}

}  // namespace

void declare_search(Command& weir) {
    Command& search = weir.add("search", "search a stream for words and fields");
    search.help = {"STREAM [TEXT...]",
                   "  weir search app_log 'level:error \"timed out\"'    the newest 100 matches\n"
                   "  weir search app_log 'status:>=500' --from 2h --to 1h\n"
                   "  weir search app_log 'level:>=warn' --follow      then wait for new ones\n"
                   "  weir search app_log 'user:ada' -o raw | jq .path\n",
                   "Matches are printed by event time, oldest first. Put -- before an argument such as -debug.\n"};
    auto& options = search.keep<SearchOptions>();
    search.required("STREAM", &options.stream, "the stream");
    search.optional("TEXT", &options.words, "words, \"phrases\" and field:value, with AND, OR and NOT");
    search.option("--from", &options.from, "TIME", "the earliest event time, or an age such as 15m");
    search.option("--to", &options.to, "TIME", "only events before this time or age");
    search.option("-n", &options.count, "N", "number of matches (default 100, at most 10000)")
        .between(0, limits::sql_first_rows);
    search.flag("-f,--follow", &options.follows, "keep printing new matches until Ctrl-C");
    search.flag("--allow-stale", &options.allows_stale, "also search a stopped or incomplete stream");
    search.option("--timeout", &options.timeout, "DURATION", "the time limit of the search (default 60s)");
    search.with_output("log (default), raw, json, ndjson, csv");
    search.with_server().action = [&](const Call& call) { return do_search(call, options); };
}

}  // namespace weir::cli
