// The dashboard that the demo opens with, as `weir dashboard import` reads it.
#pragma once

namespace weir::cli {

inline constexpr const char* demo_dashboard_name = "shop";

inline constexpr const char* demo_dashboard =
    R"json({"title": "Web shop", "columns": 4, "tiles": [
  {"title": "Revenue by country, last hour", "height": 2, "display": {"chart": "bars", "unit": "€"},
   "sql": "SELECT country, sum(cents) / 100 AS revenue )json"
    R"json(FROM revenue_1m WHERE window_start >= ago('1h') GROUP BY 1 ORDER BY 2 DESC"},
  {"title": "Orders per minute", "display": {"chart": "number"},
   "sql": "SELECT window_start, sum(orders) AS orders FROM revenue_1m WHERE window_start >= ago('9m') GROUP BY 1"},
  {"title": "Mean response time", "display": {"chart": "number", "unit": "ms"},
   "sql": "SELECT window_start, sum(n * avg_ms) / sum(n) AS ms )json"
    R"json(FROM requests_1m WHERE window_start >= ago('9m') GROUP BY 1"},
  {"title": "Server errors", "display": {"chart": "number", "unit": "%", "warn_above": 1.5},
   "sql": "SELECT window_start, 100.0 * sum(n * (status >= 500)) / sum(n) AS errors )json"
    R"json(FROM requests_1m WHERE window_start >= ago('9m') GROUP BY 1"},
  {"title": "Revenue per minute", "width": 3, "display": {"chart": "columns", "unit": "€"},
   "sql": "SELECT window_start, sum(cents) / 100 AS revenue )json"
    R"json(FROM revenue_1m WHERE window_start >= ago('10m') GROUP BY 1"},
  {"title": "Failed requests per minute, by status", "width": 2, "display": {"chart": "columns", "by": "status"},
   "sql": "SELECT window_start, status, n FROM requests_1m WHERE status >= 400 AND window_start >= ago('10m')"},
  {"title": "Busiest paths", "display": {"chart": "bars"},
   "sql": "SELECT path, requests FROM top_paths ORDER BY 2 DESC LIMIT 6"},
  {"title": "Events stored", "display": {"chart": "number", "refresh": "1s"},
   "sql": "SELECT sum(stored) AS events FROM sys.counters"}
]})json";

}  // namespace weir::cli
