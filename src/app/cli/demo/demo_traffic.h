// What visitors of a web shop send, made from a seed: requests and orders, some of them twice, late or broken.
//
// Line n follows from the seed and n, save the time, which the caller gives: the same seed tells the same story at any
// speed. A shop that was left comes back where it was when it is given the number of lines that it has sent.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

// How often things go wrong, of 1,000 lines each.
constexpr std::uint64_t demo_duplicates_permille = 20;
constexpr std::uint64_t demo_bad_permille = 5;
constexpr std::uint64_t demo_late_permille = 5;

// Lines of NDJSON for the streams.
struct DemoLines {
    std::string app_log;  // in the format of pino
    std::string requests;
    std::string orders;
    std::string spans;  // of some checkouts, as the OTLP routes store them
    std::string logs;   // of those spans
    std::int64_t request_count = 0;
    std::int64_t order_count = 0;
};

class DemoTraffic {
  public:
    // `first`: number of the first line.
    DemoTraffic(std::uint64_t seed, std::uint64_t first);
    // Appends one request, and the order that some requests are. `now_ms`: epoch ms of the visit; a late one tells of a
    // visit ten minutes or more before.
    void append(std::int64_t now_ms, DemoLines& lines);
    std::uint64_t next() const { return next_; }

  private:
    static constexpr std::size_t kept_lines = 256;  // a duplicate repeats one of so many lines before it
    std::uint64_t seed_;
    std::uint64_t next_;
    std::array<std::string, kept_lines> kept_;  // good lines, by number modulo kept_lines
};

// The streams requests, orders and app_log, the table countries, views and an alert. Each statement can be repeated.
std::vector<std::string> demo_statements();
// The streams and tables that those and the traffic make.
constexpr std::array<std::string_view, 6> demo_streams{"requests",  "orders",      "app_log",
                                                       "countries", "otel_traces", "otel_logs"};
// The rows of the table, as NDJSON.
std::string demo_countries();

// The dashboard that the demo opens with, as `weir dashboard import` reads it.
inline constexpr const char* demo_dashboard_name = "shop";

inline constexpr const char* demo_dashboard =
    R"json({"title": "Web shop", "columns": 4, "range": "5m",
  "variables": [{"name": "country", "sql": "SELECT code FROM countries ORDER BY 1"}], "tiles": [
  {"title": "Requests", "display": {"chart": "number"},
   "sql": "SELECT count(*) AS requests)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country)"},
  {"title": "Server errors", "display": {"chart": "number", "unit": "%", "warn_above": 3},
   "sql": "SELECT 100.0 * avg(status >= 500) AS errors)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country)"},
  {"title": "Latency (p95)", "display": {"chart": "number", "unit": "ms"},
   "sql": "SELECT percentile_cont(duration_ms, 0.95) AS p95)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country)"},
  {"title": "Revenue", "display": {"chart": "number", "unit": "€"},
   "sql": "SELECT sum(total_cents) / 100 AS revenue)json"
    R"json(\nFROM orders\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country)"},
  {"title": "Requests by status", "width": 2, "display": {"chart": "columns", "by": "status"},
   "sql": "SELECT bucket(ts, '5s' /* auto */) AS time, status, count(*) AS events)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country))json"
    R"json(\nGROUP BY 1, 2 ORDER BY 1"},
  {"title": "Latency", "width": 2, "display": {"chart": "line", "unit": "ms"},
   "sql": "SELECT bucket(ts, '5s' /* auto */) AS time, median(duration_ms) AS p50,\n  )json"
    R"json(percentile_cont(duration_ms, 0.95) AS p95, percentile_cont(duration_ms, 0.99) AS p99)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country))json"
    R"json(\nGROUP BY 1 ORDER BY 1"},
  {"title": "Revenue by country", "width": 2, "display": {"chart": "columns", "unit": "€", "by": "country"},
   "sql": "SELECT bucket(ts, '5s' /* auto */) AS time, country, sum(total_cents) / 100 AS sum_revenue)json"
    R"json(\nFROM orders\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country))json"
    R"json(\nGROUP BY 1, 2 ORDER BY 1"},
  {"title": "Slowest paths", "display": {"chart": "bars", "unit": "ms"},
   "sql": "SELECT path, median(duration_ms) AS p50, percentile_cont(duration_ms, 0.95) AS p95)json"
    R"json(\nFROM requests\nWHERE ts BETWEEN :from AND :to AND (:country IS NULL OR country = :country))json"
    R"json(\nGROUP BY 1 HAVING count(*) > 200 ORDER BY 3 DESC LIMIT 4"},
  {"title": "Busiest paths, all time", "display": {"chart": "bars"},
   "sql": "SELECT path, requests FROM top_paths ORDER BY 2 DESC LIMIT 6"}
]})json";

}  // namespace weir::cli
