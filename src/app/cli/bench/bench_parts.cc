#include "cli/bench/bench_parts.h"

#include "cli/client/rows.h"
#include "cli/shell/sql_command.h"
#include "net/socket.h"
#include "os/usage.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <unistd.h>

namespace weir::cli {

Status check_stop(int stop_fd) {
    return is_stopped(stop_fd) ? Error{Errc::cancelled, "interrupted"} : Status();
}

double ms_since(Clock& clock, std::int64_t begin_us) {
    return static_cast<double>(clock.monotonic_us() - begin_us) / 1000;
}

std::int64_t own_cpu_ns() {
    return os::usage_of_this_process().cpu_us * 1000;
}

std::int64_t core_count() {
    return std::max(1L, sysconf(_SC_NPROCESSORS_ONLN));
}

Result<std::string> bench_query(Client& client, const std::string& statement, const std::string& min_index) {
    const SqlOptions options{.min_index = min_index, .timeout_ms = bench_deadline_ms};
    const Client::Outcome outcome = client.post("/v1/sql", "application/json", sql_request(statement, options));
    if (outcome.ok()) return outcome.answer.body;
    if (outcome.problem.exit == Exit::unauthorised) return Error{Errc::forbidden, outcome.problem.detail};
    return Error{outcome.problem.exit == Exit::unreachable ? Errc::io : Errc::invalid_argument, outcome.problem.detail};
}

Result<RowSet> bench_rows(Client& client, const std::string& statement, const std::string& min_index) {
    return parse_sql_answer(TRY(bench_query(client, statement, min_index)));
}

Status wait_until_visible(Client& client, const std::string& index, Clock& clock) {
    const std::int64_t until_us = clock.monotonic_us() + build_deadline_ms * 1000;
    for (;;) {
        const auto seen = bench_query(client, "SELECT 1", index);
        if (seen) return {};
        if (clock.monotonic_us() > until_us) return seen.error();
    }
}

OwnServer::Options bench_server_options(const Console& console, const BenchOptions& options) {
    return {.program = options.program, .parent_dir = options.dir, .clock = console.clock};
}

LoadRunOptions sending_to(const std::string& stream, const BenchOptions& options) {
    return {.stream = stream, .connections = options.connections, .stop_fd = options.stop_fd};
}

void subtract_cpu(std::vector<ProcessUse>& after, const std::vector<ProcessUse>& before) {
    for (ProcessUse& use : after) {
        const auto earlier = std::ranges::find(before, use.pid, &ProcessUse::pid);
        if (earlier != before.end()) use.cpu_ns -= earlier->cpu_ns;
    }
}

Result<std::vector<double>> fdatasync_ms(const std::string& dir, std::size_t bytes, std::int64_t samples,
                                         Clock& clock) {
    std::string path = dir + "/weir-fsync-XXXXXX";
    const int fd = mkostemp(path.data(), O_CLOEXEC);
    if (fd < 0) return Error{Errc::io, concat("cannot write in ", dir, ": ", std::strerror(errno)), errno};
    const net::Socket owner(fd);
    ::unlink(path.c_str());
    // Preallocated and written once, as the write-ahead log's files are: the sync then has no metadata to write.
    const std::string block(bytes, 'w');
    std::vector<double> took;
    for (int round = 0; round < 2; ++round) {
        for (std::int64_t i = 0; i < samples; ++i) {
            const std::int64_t start_us = clock.monotonic_us();
            const bool wrote = ::pwrite(fd, block.data(), block.size(), i * static_cast<std::int64_t>(bytes)) ==
                               static_cast<ssize_t>(block.size());
            if (!wrote || (round == 1 && ::fdatasync(fd) != 0))
                return Error{Errc::io, dir + ": " + std::strerror(errno), errno};
            if (round == 1) took.push_back(ms_since(clock, start_us));
        }
        if (round == 0) ::fsync(fd);
    }
    std::ranges::sort(took);
    return took;
}

void compare_count(const char* what, std::int64_t got, std::int64_t want, std::vector<std::string>& differences) {
    if (got != want) differences.push_back(concat(what, ": ", people_count(got), " instead of ", people_count(want)));
}

void compare_counts(const Load& load, const LoadRunResult& sent, std::vector<std::string>& differences) {
    compare_count("accepted", sent.accepted, load.distinct, differences);
    compare_count("duplicates", sent.duplicates, load.events - load.distinct, differences);
    compare_count("rejected", sent.rejected, 0, differences);
}

Exit bench_done(const Console& console, const std::string& figures, const std::vector<std::string>& differences) {
    print_lines(console, figures);
    for (const std::string& difference : differences)
        console.error(difference);
    return differences.empty() ? Exit::ok : Exit::failed;
}

double resident_mb(const std::vector<ProcessUse>& processes) {
    double bytes = 0;
    for (const ProcessUse& use : processes)
        bytes += static_cast<double>(use.rss_bytes);
    return static_cast<double>(std::llround(bytes / 1e4)) / 100;
}

double cpu_ns_of(const std::vector<ProcessUse>& processes) {
    double ns = 0;
    for (const ProcessUse& use : processes)
        ns += static_cast<double>(use.cpu_ns);
    return ns;
}

std::string memory_line(const ProcessUse& use) {
    return concat("rss ", people_bytes(static_cast<double>(use.rss_bytes)), " (peak ",
                  people_bytes(static_cast<double>(use.rss_peak_bytes)), ")   ", printable(use.name), "\n");
}

double rounded(double value) {
    return static_cast<double>(std::llround(value * 1000)) / 1000;
}

std::string milliseconds(double value) {
    char text[32];
    std::snprintf(text, sizeof text, value < 10 ? "%.2f" : "%.1f", value);
    return text;
}

Cell figure_cell(double value) {
    return number_cell(milliseconds(value));
}

Cell count_cell(double value) {
    return number_cell(people_count(std::llround(value)));
}

std::string latency_table(std::initializer_list<Percentile> columns, const Latencies& rows) {
    RowSet table{.names = {""}};
    for (const Percentile& column : columns)
        table.names.emplace_back(column.first);
    for (const auto& [name, ms] : rows) {
        table.rows.push_back({text_cell(name)});
        for (const Percentile& column : columns)
            table.rows.back().push_back(figure_cell(percentile(*ms, column.second)));
    }
    return format_table(table, 0);
}

Json bench_conditions(const Json& more) {
    Json conditions = {
        {"cores", core_count()}, {"version", WEIR_VERSION}, {"generator", "beside the server on the same cores"}};
    conditions.update(more);
    return conditions;
}

}  // namespace weir::cli
