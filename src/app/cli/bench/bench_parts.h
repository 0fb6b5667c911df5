// What the measurements of `weir bench` share: asking the server, what a run cost, the conditions of a figure, and the
// floor that the disk sets.
#pragma once

#include "cli/bench/bench.h"
#include "cli/bench/load_run.h"
#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "cli/demo/own_server.h"
#include "cli/detail/json.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace weir::cli {

constexpr std::int64_t bench_deadline_ms = 60'000;   // of one query
constexpr std::int64_t build_deadline_ms = 600'000;  // for a view to be there
constexpr double cpu_bound_share = 0.85;             // of all cores
constexpr double flushes_max = 10;                   // an answer that takes more of them waits for something else

// Those that have files of their own; bench.h says what each is for. Exit code 1 when a count differs. An Error says
// why one ended early.
Result<Exit> run_sql_bench(const Console& console, const BenchOptions& options);
Result<Exit> run_dedup_bench(const Console& console, const BenchOptions& options);
Result<Exit> run_kafka_bench(const Console& console, const BenchOptions& options);
Result<Exit> run_wal_bench(const Console& console, const BenchOptions& options);
Result<Exit> run_nexmark_bench(const Console& console, const BenchOptions& options);

Status check_stop(int stop_fd);  // errors: cancelled
double ms_since(Clock& clock, std::int64_t begin_us);
// CPU of this process, user and system, since its start.
std::int64_t own_cpu_ns();
std::int64_t core_count();

// The answer's body. `min_index`: what it must see; "" whatever the server takes for current. Errors: io (no server),
// invalid_argument (refused; says why).
Result<std::string> bench_query(Client& client, const std::string& statement, const std::string& min_index = "");
Result<RowSet> bench_rows(Client& client, const std::string& statement, const std::string& min_index);

// A query waits for `index` no longer than its own deadline, and a view of a million groups may take longer.
Status wait_until_visible(Client& client, const std::string& index, Clock& clock);

// For a fresh server of this binary, on the disk that is measured.
OwnServer::Options bench_server_options(const Console& console, const BenchOptions& options);
LoadRunOptions sending_to(const std::string& stream, const BenchOptions& options);

// Milliseconds, sorted, of writing and fdatasyncing a block of `bytes` in a file that is there in `dir`: the floor of a
// durable acknowledgement. Errors: io.
Result<std::vector<double>> fdatasync_ms(const std::string& dir, std::size_t bytes, std::int64_t samples, Clock& clock);

// These add to `differences` what is not as expected.
void compare_count(const char* what, std::int64_t got, std::int64_t want, std::vector<std::string>& differences);
void compare_counts(const Load& load, const LoadRunResult& sent, std::vector<std::string>& differences);

// Writes the figures, and then what was not as expected; the exit code.
Exit bench_done(const Console& console, const std::string& figures, const std::vector<std::string>& differences);

// Leaves in `after` what each process used since `before`; one that came in between counts whole.
void subtract_cpu(std::vector<ProcessUse>& after, const std::vector<ProcessUse>& before);
double resident_mb(const std::vector<ProcessUse>& processes);
double cpu_ns_of(const std::vector<ProcessUse>& processes);
std::string memory_line(const ProcessUse& use);

double rounded(double value);  // to three decimals: what a document shows
std::string milliseconds(double value);
Cell figure_cell(double value);  // as milliseconds()
Cell count_cell(double value);

// A row for each name with its sorted milliseconds, and a column for each heading with its share (0 to 1).
using Percentile = std::pair<const char*, double>;
using Latencies = std::vector<std::pair<const char*, const std::vector<double>*>>;
std::string latency_table(std::initializer_list<Percentile> columns, const Latencies& rows);

// `cores`, `version`, `generator` of every bench's `conditions`, and then the members of `more`.
Json bench_conditions(const Json& more = Json::object());

}  // namespace weir::cli
