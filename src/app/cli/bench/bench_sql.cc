// `weir bench sql`: what a reader gets. Scans of a stream on an idle server, then pages of a large view by its key
// while events come in.
#include "base/prng.h"
#include "cli/bench/bench_parts.h"
#include "cli/client/pipe.h"
#include "cli/client/rows.h"
#include "cli/shell/sql_command.h"
#include "os/thread.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <poll.h>

namespace weir::cli {
namespace {

constexpr int scan_samples = 9;
constexpr int page_samples_min = 200;
constexpr std::int64_t page_connect_timeout_ms = 5'000;
constexpr int page_deadline_ms = 30'000;
constexpr std::int64_t page_rows = 100;
constexpr double page_ingest_per_s = 200'000;  // unless --rate says otherwise
constexpr std::int64_t page_events_max = 1'000'000;

struct Scan {
    std::string sql;
    double rows_per_s = 0;
    std::vector<double> ms{};  // sorted
};

struct Pages {
    std::int64_t view_rows = 0;
    double ingest_per_s = 0;   // what came in meanwhile
    std::vector<double> ms{};  // sorted
};

struct SqlFigures {
    std::vector<Scan> scans;
    Pages pages;
    std::vector<ProcessUse> processes;
    std::vector<std::string> differences;
};

// The text of each cell, row by row: what two answers are compared by.
std::string cells_of(const RowSet& rows) {
    std::string out;
    for (const std::vector<Cell>& row : rows.rows) {
        for (const Cell& cell : row)
            out += cell.text + " ";
        out += "\n";
    }
    return out;
}

// The statements and what they must answer, from the generator's own sums.
std::vector<std::pair<std::string, std::string>> scans_of(const Load& load) {
    GroupSum all;
    std::map<std::int64_t, std::int64_t> by_status;
    for (const auto& [key, sum] : load.groups) {
        all = {all.count + sum.count, all.bytes + sum.bytes};
        by_status[key.second] += sum.count;
    }
    std::string grouped;
    for (const auto& [status, count] : by_status)
        grouped += concat(status, " ", count, " \n");
    const std::string count = std::to_string(all.count);
    const std::string_view first = std::string_view(load.bodies).substr(std::string_view("{\"event_id\":\"").size());
    const std::string id(first.substr(0, first.find('"')));
    return {{"SELECT count(*) FROM bench", count + " \n"},
            {"SELECT count(*), sum(bytes) FROM bench", concat(count, " ", all.bytes, " \n")},
            {"SELECT status, count(*) FROM bench GROUP BY status ORDER BY status", grouped},
            {"SELECT event_id FROM bench WHERE event_id = '" + id + "'", id + " \n"}};  // looked up, not scanned
}

// Every row is of `window`, and its user comes after the one before it, the first one after `from`. The text itself is
// looked at: to parse it would take as long as the server took, of the two cores that both have.
Status check_page(std::string_view answer, const std::string& window, std::string_view from) {
    constexpr std::string_view rows = "\"rows\":[";
    const std::string row = "[\"" + window + "\",\"";  // a user's address has nothing to be escaped
    std::string_view last = from;
    std::size_t at = answer.find(rows);
    if (at == std::string_view::npos)
        return make_error(Errc::corrupt, "a page of the view has no rows: ", printable(answer));
    for (at += rows.size(); answer.substr(at).starts_with(row);) {
        const std::size_t begin = at + row.size();
        const std::string_view user = answer.substr(begin, answer.find('"', begin) - begin);
        if (user <= last) break;
        last = user;
        at = std::min(answer.find(']', begin), answer.size() - 1) + 1;
        if (answer.substr(at).starts_with(",")) ++at;
    }
    if (answer.substr(at).starts_with("]")) return {};
    return make_error(Errc::corrupt, "a page of the view is out of order after user ", printable(last));
}

// Head and body leave in one segment: from a client that sends them apart the server reads
// twice, and the wait for the second is the client's.
Result<std::string> read_page(const ServerChoice& choice, Pipe& pipe, AnswerParser& answers, const std::string& sql,
                              const std::string& min_index) {
    const std::string body = sql_request(sql, {.min_index = min_index});
    const std::string request = request_head(choice, "/v1/sql", "application/json", body.size()) + body;
    // Some hundred bytes into an empty socket buffer go in whole.
    if (TRY(pipe.write(request)) != request.size()) return Error{Errc::io, "the connection for pages is stuck"};
    PipeAnswer answer;
    while (!TRY(answers.next(answer))) {
        pollfd readable{pipe.fd(), POLLIN, 0};
        if (::poll(&readable, 1, page_deadline_ms) == 0) return Error{Errc::timed_out, "no page within 30 s"};
        TRY(pipe.read_into(answers));
    }
    if (answer.status == 200) return std::move(answer.body);
    return make_error(Errc::invalid_argument, "a page was answered with ", answer.status, ": ", printable(answer.body));
}

class SqlBench {
  public:
    SqlBench(const Console& console, const BenchOptions& options, const OwnServer& server)
        : console_(console), options_(options), server_(server), client_({server.address(), ""}) {
        client_.set_read_timeout_ms(build_deadline_ms + 10'000);
    }

    Result<SqlFigures> run(const Load& load) {
        SqlFigures figures;
        TRY(bench_query(client_, load_stream_sql("bench")));
        TRY(bench_query(client_,
                        "CREATE MATERIALIZED VIEW bench_users AS SELECT window_start, user_id, count(*) AS n FROM "
                        "TUMBLE(bench, 10m) GROUP BY window_start, user_id LATENESS 1h"));
        console_.say("sending them ...");
        const LoadRunResult sent =
            TRY(run_load(client_.choice(), load, sending_to("bench", options_), *console_.clock));
        TRY(wait_until_visible(client_, sent.applied_index, *console_.clock));
        compare_count("accepted", sent.accepted, load.distinct, figures.differences);
        console_.say("scanning ...");
        for (const auto& [sql, wanted] : scans_of(load)) {
            Scan scan{sql};
            for (int i = 0; i < scan_samples; ++i) {
                const std::int64_t begin_us = console_.clock->monotonic_us();
                const std::string body = TRY(bench_query(client_, sql, sent.applied_index));
                scan.ms.push_back(ms_since(*console_.clock, begin_us));
                if (cells_of(TRY(parse_sql_answer(body))) == wanted) continue;
                figures.differences.push_back(sql + ": the result differs from what was sent");
                return figures;
            }
            std::ranges::sort(scan.ms);
            scan.rows_per_s = static_cast<double>(load.distinct) / (percentile(scan.ms, 0.5) / 1000);
            figures.scans.push_back(std::move(scan));
        }
        figures.pages = TRY(read_pages(sent.applied_index, figures.differences));
        figures.processes = processes_of(server_.pid());
        return figures;
    }

  private:
    // Each page begins at a user drawn at random, in a window drawn at random.
    Result<Pages> read_pages(const std::string& index, std::vector<std::string>& differences) {
        Pages pages;
        const RowSet count = TRY(bench_rows(client_, "SELECT count(*) FROM bench_users", index));
        const RowSet windows =
            TRY(bench_rows(client_, "SELECT DISTINCT window_start FROM bench_users ORDER BY 1", index));
        if (count.rows.empty() || windows.rows.empty()) return Error{Errc::corrupt, "the view has no rows"};
        pages.view_rows = std::strtoll(count.rows[0][0].text.c_str(), nullptr, 10);
        LoadOptions more = options_.load;
        more.events = std::min(page_events_max, options_.load.events);
        more.first = options_.load.events;  // what is older than the view's lateness would not come into it
        more.duplicates_percent = 0;
        const Load load = make_load(more);
        TRY(check_stop(options_.stop_fd));
        LoadRunOptions to_send = sending_to("bench", options_);
        to_send.events_per_s = options_.events_per_s > 0 ? options_.events_per_s : page_ingest_per_s;
        console_.say("reading pages while " + people_count(std::llround(to_send.events_per_s)) +
                     " events/s arrive ...");
        Pipe pipe = TRY(Pipe::connect(server_.address(), page_connect_timeout_ms));
        Result<LoadRunResult> sent = Error{Errc::io, "the load did not run"};
        std::atomic<bool> over{false};
        Status read;
        {
            const auto sender = os::start_thread("bench-load", [&] {
                sent = run_load(client_.choice(), load, to_send, *console_.clock);
                over = true;
            });
            Prng chance(options_.load.seed);
            while (read && (!over || pages.ms.size() < page_samples_min)) {
                const std::string& window = windows.rows[chance.below(windows.rows.size())][0].text;
                read = one_page(pipe, window, chance, index, pages);
            }
        }
        const LoadRunResult ran = TRY(std::move(sent));
        if (!read) {
            if (read.error().code != Errc::corrupt) return read.error();
            differences.push_back(read.error().detail);
        }
        pages.ingest_per_s = static_cast<double>(load.events) / ran.seconds;
        TRY(wait_until_visible(client_, ran.applied_index, *console_.clock));
        const RowSet counted = TRY(bench_rows(client_, "SELECT sum(n) FROM bench_users", ran.applied_index));
        if (const std::string all = std::to_string(more.first + load.events); counted.rows.at(0).at(0).text != all)
            differences.push_back(concat("the view has ", counted.rows[0][0].text, " events instead of ", all));
        std::ranges::sort(pages.ms);
        return pages;
    }

    // Errors: corrupt where the page is not one.
    Status one_page(Pipe& pipe, const std::string& window, Prng& chance, const std::string& index, Pages& pages) {
        const std::string from = concat("10.", chance.below(78), ".", chance.below(256));
        const std::string sql = concat("SELECT window_start, user_id, n FROM bench_users WHERE window_start = '",
                                       window, "' AND user_id > '", from, "' ORDER BY user_id LIMIT ", page_rows);
        const std::int64_t begin_us = console_.clock->monotonic_us();
        const std::string body = TRY(read_page(client_.choice(), pipe, page_answers_, sql, index));
        pages.ms.push_back(ms_since(*console_.clock, begin_us));
        return check_page(body, window, from);
    }

    const Console& console_;
    const BenchOptions& options_;
    const OwnServer& server_;
    Client client_;
    AnswerParser page_answers_;
};

std::string document(const BenchOptions& options, const Load& load, const SqlFigures& figures) {
    Json out = {{"bench", "sql"}, {"ok", figures.differences.empty()}, {"scans", Json::array()}};
    for (const Scan& scan : figures.scans)
        out["scans"].push_back({{"sql", scan.sql},
                                {"rows_per_s", std::llround(scan.rows_per_s)},
                                {"p50_ms", rounded(percentile(scan.ms, 0.5))},
                                {"max_ms", rounded(percentile(scan.ms, 1))}});
    const Pages& pages = figures.pages;
    out["pages"] = {{"view_rows", pages.view_rows},
                    {"page_rows", page_rows},
                    {"ingest_events_per_s", std::llround(pages.ingest_per_s)},
                    {"pages", pages.ms.size()},
                    {"p50_ms", rounded(percentile(pages.ms, 0.5))},
                    {"p99_ms", rounded(percentile(pages.ms, 0.99))},
                    {"max_ms", rounded(percentile(pages.ms, 1))}};
    out["rss_mb"] = resident_mb(figures.processes);
    out["differences"] = figures.differences;
    out["conditions"] =
        bench_conditions({{"events", load.distinct}, {"seed", options.load.seed}, {"samples_a_scan", scan_samples}});
    out["bound_by"] = "cpu";
    return to_text(out);
}

std::string table(const Load& load, const SqlFigures& figures) {
    std::string out =
        concat(people_count_of(load.distinct, "event"), " on an idle server, ", scan_samples, " times each\n\n");
    RowSet rows{.names = {"", "rows/s", "p50 ms", "max ms"}};
    for (const Scan& scan : figures.scans)
        rows.rows.push_back({text_cell(scan.sql), count_cell(scan.rows_per_s), figure_cell(percentile(scan.ms, 0.5)),
                             figure_cell(percentile(scan.ms, 1))});
    out += format_table(rows, 0) + "\n";
    const Pages& pages = figures.pages;
    out += concat(people_count_of(std::ssize(pages.ms), "page"), " of ", page_rows, " rows by key, of a view of ",
                  people_count(pages.view_rows), " rows, while ", people_count(std::llround(pages.ingest_per_s)),
                  " ev/s came in\n\n");
    out += latency_table({{"p50 ms", 0.5}, {"p99 ms", 0.99}, {"max ms", 1}}, {{"a page", &pages.ms}});
    return out + "\nbound by cpu\n";
}

}  // namespace

Result<Exit> run_sql_bench(const Console& console, const BenchOptions& options) {
    console.say("making " + people_count_of(options.load.events, "event") + " ...");
    LoadOptions to_make = options.load;
    to_make.duplicates_percent = 0;
    const Load load = make_load(to_make);
    TRY(check_stop(options.stop_fd));
    const OwnServer server = TRY(OwnServer::start(bench_server_options(console, options)));
    const SqlFigures figures = TRY(SqlBench(console, options, server).run(load));
    return bench_done(console, options.json ? document(options, load, figures) : table(load, figures),
                      figures.differences);
}

}  // namespace weir::cli
