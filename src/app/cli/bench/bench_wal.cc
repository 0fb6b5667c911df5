// `weir bench wal`: the write-ahead log alone, one append and one sync after the other, beside the same bytes written
// and synced bare. What the log adds is the ratio.
#include "cli/bench/bench_parts.h"
#include "cli/client/rows.h"
#include "log/wal.h"
#include "os/real_disk.h"
#include "os/temp_folder.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>

namespace weir::cli {
namespace {

constexpr std::array<std::size_t, 3> sizes{4 << 10, 64 << 10, 1 << 20};
constexpr std::size_t bytes_a_size_max = 512u << 20;  // fewer appends of the large ones

struct WalFigures {
    std::size_t bytes = 0;
    std::vector<double> bare_ms;  // sorted
    std::vector<double> ms;       // sorted
};

Result<WalFigures> measure(const Console& console, const BenchOptions& options, std::size_t bytes) {
    WalFigures figures;
    figures.bytes = bytes;
    const std::int64_t appends = std::min(options.load.events, static_cast<std::int64_t>(bytes_a_size_max / bytes));
    figures.bare_ms = TRY(fdatasync_ms(options.dir, bytes, std::min<std::int64_t>(appends, 200), *console.clock));
    const os::TempFolder folder = TRY(os::TempFolder::make(options.dir, "bench"));
    const auto disk = os::make_real_disk();
    log::WalOptions wal_options;
    wal_options.wal_bytes = UINT64_MAX;  // nobody makes checkpoints here
    auto wal = TRY(log::Wal::open(*disk, folder.path() + "/wal", wal_options));
    TRY(wal->append_start(ShardId(0), {}));
    const std::string payload(bytes, 'w');
    std::vector<log::WalPlace> places;
    for (std::int64_t i = 0; i < appends; ++i) {
        TRY(check_stop(options.stop_fd));
        const std::int64_t begin_us = console.clock->monotonic_us();
        places.clear();
        log::WalEntry entry{ShardId(0), LogIndex(static_cast<std::uint64_t>(i) + 1), Term(1), 0, {payload}};
        TRY(wal->append({entry}, places));
        TRY(wal->sync());
        figures.ms.push_back(ms_since(*console.clock, begin_us));
    }
    std::ranges::sort(figures.ms);
    return figures;
}

double per_second(const WalFigures& figures) {
    const double sum = std::accumulate(figures.ms.begin(), figures.ms.end(), 0.0);  // of one append at least
    return 1000 / std::max(sum / static_cast<double>(figures.ms.size()), 1e-6);
}

double ratio(const WalFigures& figures) {
    return percentile(figures.ms, 0.5) / std::max(percentile(figures.bare_ms, 0.5), 1e-6);
}

std::string document(const std::vector<WalFigures>& all) {
    Json out = {{"bench", "wal"}, {"ok", true}};
    for (const WalFigures& figures : all)
        out["sizes"].push_back({{"bytes", figures.bytes},
                                {"appends_per_s", std::llround(per_second(figures))},
                                {"mb_per_s", rounded(per_second(figures) * static_cast<double>(figures.bytes) / 1e6)},
                                {"p50_ms", rounded(percentile(figures.ms, 0.5))},
                                {"p99_ms", rounded(percentile(figures.ms, 0.99))},
                                {"bare_p50_ms", rounded(percentile(figures.bare_ms, 0.5))},
                                {"bare_p99_ms", rounded(percentile(figures.bare_ms, 0.99))},
                                {"ratio_p50", rounded(ratio(figures))},
                                {"appends", figures.ms.size()}});
    out["conditions"] = bench_conditions();
    out["bound_by"] = "fdatasync";
    return to_text(out);
}

std::string table(const std::vector<WalFigures>& all) {
    RowSet rows{.names = {"append and sync", "a second", "MB/s", "p50 ms", "p99 ms", "bare p50 ms", "ratio"}};
    for (const WalFigures& figures : all) {
        const double rate = per_second(figures);
        rows.rows.push_back({text_cell(people_bytes(static_cast<double>(figures.bytes))), count_cell(rate),
                             figure_cell(rate * static_cast<double>(figures.bytes) / 1e6),
                             figure_cell(percentile(figures.ms, 0.5)), figure_cell(percentile(figures.ms, 0.99)),
                             figure_cell(percentile(figures.bare_ms, 0.5)), figure_cell(ratio(figures))});
    }
    return format_table(rows, 0) +
           "\nbare: pwrite and fdatasync of the same number of bytes in a preallocated file\n"
           "bound by fdatasync\n";
}

}  // namespace

Result<Exit> run_wal_bench(const Console& console, const BenchOptions& options) {
    std::vector<WalFigures> all;
    all.reserve(std::size(sizes));
    for (const std::size_t bytes : sizes)
        all.push_back(TRY(measure(console, options, bytes)));
    return print_lines(console, options.json ? document(all) : table(all));
}

}  // namespace weir::cli
