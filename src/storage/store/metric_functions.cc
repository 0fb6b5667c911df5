// Rates and percentiles of OpenTelemetry metrics. A point is the JSON that OTLP or remote write stores.
//
// The binder writes counter_rate() and its relatives (binder/clauses/metric_rates.h) with these two:
//
//   weir_series(point)                    the same number for all points of one series (metric_series.h)
//   weir_histogram_percentile(q, weight, low, high, counts, previous)
//                                         aggregate: a percentile of buckets, and of the changes of whole histograms
//
// The older functions read whole points:
//
//   otel_series(point)                    the same text for all points of one series
//   otel_delta(point, previous, since)    the point with delta temporality
//   otel_rate(delta)                      aggregate: the increase per second, summed over series
//   otel_percentile(delta, q)             aggregate: a percentile of histograms, or of series with the label le
//
// Resets follow "Resets and Gaps" of the OpenTelemetry metrics data model.
#include "base/concat.h"
#include "base/number_text.h"
#include "record/time.h"
#include "schemas/json_tree.h"
#include "store/detail/aggregate_calls.h"
#include "store/detail/function_table.h"
#include "store/metric_series.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::store::detail {
namespace {

using PointJson = schemas::JsonNode;
using BucketCounts = std::map<std::int64_t, double>;  // by index

constexpr std::size_t metric_parts_max = 100'000;      // series or distinct buckets in one group
constexpr std::size_t bucket_samples_max = 2'000'000;  // with the label le, in one group
constexpr double unbounded = std::numeric_limits<double>::infinity();
constexpr double histogram_scale_max = 30, histogram_offset_max = 2147483648.0;

std::optional<double> finite_number(const PointJson* node) {
    if (node == nullptr || !node->is(PointJson::Kind::number)) return std::nullopt;
    const auto number = static_cast<double>(node->number());
    return std::isfinite(number) ? std::optional(number) : std::nullopt;
}

std::vector<double> finite_numbers(const PointJson* array) {
    std::vector<double> numbers;
    if (array == nullptr) return numbers;
    for (const PointJson& element : *array)
        numbers.push_back(finite_number(&element).value_or(0));
    return numbers;
}

// `side`: {"offset": 3, "bucket_counts": [1, 0, 2]}
BucketCounts exponential_counts(const PointJson* side) {
    BucketCounts counts;
    if (side == nullptr || !side->is(PointJson::Kind::object)) return counts;
    const double offset = finite_number(side->find("offset")).value_or(0);
    auto index = static_cast<std::int64_t>(std::clamp(offset, -histogram_offset_max, histogram_offset_max));
    for (const double count : finite_numbers(side->find("bucket_counts")))
        counts[index++] = count;
    return counts;
}

const PointJson* point_json(schemas::JsonTree& tree, sqlite3_value* argument) {
    if (sqlite3_value_type(argument) == SQLITE_NULL) return nullptr;
    const Result<const PointJson*> root = tree.parse(argument_text(argument));
    return root && root.value()->is(PointJson::Kind::object) ? root.value() : nullptr;
}

constexpr auto series_members =
    std::to_array<std::string_view>({"event_type", "type", "scope", "resource", "attributes", "scope_attributes"});

std::string series_identity(const PointJson& json) {
    std::string identity;
    for (const std::string_view name : series_members) {
        if (const PointJson* member = json.find(name)) schemas::append_canonical(*member, identity);
        identity += ' ';
    }
    return identity;
}

bool is_cumulative_point(const PointJson& json) {
    return json.text_of("temporality") == "cumulative" || json.text_of("type") == "summary";
}

struct MetricPoint {
    const PointJson* json = nullptr;
    bool is_cumulative = false;
    bool is_monotonic = true;
    std::int64_t end_ms = 0;
    std::optional<std::int64_t> start_ms = {};
    double amount = 0;  // the value of a sum, or the count of a histogram or a summary
    std::optional<double> sum = {};
    std::vector<double> bounds = {}, counts = {};  // explicit buckets
    std::optional<int> scale = {};                 // exponential buckets
    double zero_count = 0;
    BucketCounts positive = {}, negative = {};
};

// Reads only the numbers of a point.
MetricPoint numbers_of_point(const PointJson& json) {
    const auto number = [&json](std::string_view name) { return finite_number(json.find(name)); };
    MetricPoint point{.json = &json,
                      .amount = number("value").value_or(number("count").value_or(0)),
                      .sum = number("sum"),
                      .bounds = finite_numbers(json.find("explicit_bounds")),
                      .counts = finite_numbers(json.find("bucket_counts")),
                      .zero_count = number("zero_count").value_or(0),
                      .positive = exponential_counts(json.find("positive")),
                      .negative = exponential_counts(json.find("negative"))};
    if (const std::optional<double> scale = number("scale"))
        point.scale = static_cast<int>(std::clamp(*scale, -histogram_scale_max, histogram_scale_max));
    return point;
}

// Returns nothing for a gauge, a point without a recorded value, and JSON that is not a point.
std::optional<MetricPoint> metric_point(schemas::JsonTree& tree, sqlite3_value* argument) {
    const PointJson* json = point_json(tree, argument);
    if (json == nullptr) return std::nullopt;
    const auto number = [json](std::string_view name) { return finite_number(json->find(name)); };
    const std::optional<std::int64_t> end_ms = record::parse_rfc3339(json->text_of("timestamp"));
    const bool is_cumulative = is_cumulative_point(*json), is_stale = std::fmod(number("flags").value_or(0), 2) != 0;
    if ((!number("value") && !number("count")) || !end_ms || is_stale ||
        (!is_cumulative && json->text_of("temporality") != "delta"))
        return std::nullopt;
    const PointJson* monotonic = json->find("monotonic");
    MetricPoint point = numbers_of_point(*json);
    point.is_cumulative = is_cumulative;
    point.is_monotonic = monotonic == nullptr || monotonic->is_true();
    point.end_ms = *end_ms;
    point.start_ms = record::parse_rfc3339(json->text_of("start_time"));
    return point;
}

// One step down in scale merges each pair of buckets.
BucketCounts bucket_difference(const BucketCounts& now, int now_steps, const BucketCounts& before, int before_steps) {
    BucketCounts counts;
    for (const auto& [index, count] : now)
        counts[index >> now_steps] += count;
    for (const auto& [index, count] : before)
        if (count != 0) counts[index >> before_steps] -= count;
    return counts;
}

// Returns `now` minus `before`, or nothing if the series was reset between them.
std::optional<MetricPoint> point_difference(MetricPoint now, const MetricPoint& before) {
    if (now.start_ms != before.start_ms || now.bounds != before.bounds || now.counts.size() != before.counts.size())
        return std::nullopt;
    now.amount -= before.amount;
    now.zero_count -= before.zero_count;
    if (now.sum) *now.sum -= before.sum.value_or(0);
    for (std::size_t i = 0; i < now.counts.size(); ++i)
        now.counts[i] -= before.counts[i];
    if (now.scale && before.scale) {
        const int scale = std::min(*now.scale, *before.scale);
        now.positive = bucket_difference(now.positive, *now.scale - scale, before.positive, *before.scale - scale);
        now.negative = bucket_difference(now.negative, *now.scale - scale, before.negative, *before.scale - scale);
        now.scale = scale;
    }
    const auto has_fallen = [](const auto& bucket) { return bucket.second < 0; };
    if ((now.is_monotonic && now.amount < 0) || std::ranges::any_of(now.counts, [](double n) { return n < 0; }) ||
        std::ranges::any_of(now.positive, has_fallen) || std::ranges::any_of(now.negative, has_fallen))
        return std::nullopt;
    now.start_ms = before.end_ms;
    return now;
}

std::string metric_number_json(double number) {
    if (!std::isfinite(number)) return "null";
    std::array<char, 32> text{};
    return {text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr};
}

std::string metric_numbers_json(const std::vector<double>& numbers) {
    std::string text;
    for (const double number : numbers)
        text.append(text.empty() ? "" : ",").append(metric_number_json(number));
    return concat("[", text, "]");
}

// The indexes of `counts` have no gaps.
std::string exponential_json(const BucketCounts& counts) {
    std::vector<double> numbers;
    for (const auto& [index, count] : counts)
        numbers.push_back(count);
    return concat(R"({"offset":)", counts.empty() ? 0 : counts.begin()->first, R"(,"bucket_counts":)",
                  metric_numbers_json(numbers), "}");
}

// min and max cannot be subtracted. They stay those of the whole series, and still bound the values.
std::string delta_json(const MetricPoint& point) {
    std::string out = R"({"temporality":"delta")";
    const auto add = [&out](std::string_view name, const std::string& json) {
        out += concat(",\"", name, "\":", json);
    };
    const auto copy = [&](std::string_view name) {
        const PointJson* member = point.json->find(name);
        if (member == nullptr) return;
        add(name, "");
        schemas::append_canonical(*member, out);
    };
    for (const std::string_view name : series_members)
        if (name != "type" || point.json->text_of(name) != "summary") copy(name);
    for (const std::string_view name : {"timestamp", "key", "unit", "min", "max", "explicit_bounds", "zero_threshold"})
        copy(name);
    if (point.start_ms) add("start_time", concat("\"", record::format_rfc3339(*point.start_ms), "\""));
    add(point.json->find("value") != nullptr ? "value" : "count", metric_number_json(point.amount));
    if (point.sum) add("sum", metric_number_json(*point.sum));
    if (!point.counts.empty()) add("bucket_counts", metric_numbers_json(point.counts));
    if (point.scale) {
        add("scale", std::to_string(*point.scale));
        add("zero_count", metric_number_json(point.zero_count));
        add("positive", exponential_json(point.positive));
        add("negative", exponential_json(point.negative));
    }
    return out += '}';
}

// The start time tells apart processes that send the same resource, and the runs of one process.
void give_otel_series(sqlite3_context* context, int, sqlite3_value** arguments) {
    schemas::JsonTree tree;
    if (const PointJson* json = point_json(tree, arguments[0]))
        give_string(context, concat(series_identity(*json),
                                    is_cumulative_point(*json) ? json->text_of("start_time") : std::string_view()));
}

void give_otel_delta(sqlite3_context* context, int, sqlite3_value** arguments) {
    schemas::JsonTree tree, tree_before;
    std::optional<MetricPoint> point = metric_point(tree, arguments[0]);
    if (!point) return;
    if (!point->is_cumulative) return give_string(context, argument_text(arguments[0]));
    if (const std::optional<MetricPoint> before = metric_point(tree_before, arguments[1])) {
        if (const std::optional<MetricPoint> change = point_difference(*point, *before))
            return give_string(context, delta_json(*change));
        point->start_ms = std::max(point->start_ms.value_or(before->end_ms), before->end_ms);
        return give_string(context, delta_json(*point));
    }
    // A first point counts only if its series began in the queried range. Otherwise it includes older increases.
    const bool is_first = sqlite3_value_type(arguments[1]) == SQLITE_NULL;
    const bool has_since = sqlite3_value_type(arguments[2]) != SQLITE_NULL;
    const std::int64_t start_ms = point->start_ms.value_or(point->end_ms);
    if (is_first && has_since && start_ms >= sqlite3_value_int64(arguments[2]) && start_ms < point->end_ms)
        give_string(context, delta_json(*point));
}

std::optional<MetricPoint> delta_argument(sqlite3_context* context, schemas::JsonTree& tree, sqlite3_value* argument) {
    std::optional<MetricPoint> point = metric_point(tree, argument);
    if (!point || !point->is_cumulative) return point;
    fail_with(context,
              "this metric is cumulative; convert its points in a subquery with otel_delta(_value, lag(_value) "
              "OVER (PARTITION BY otel_series(_value) ORDER BY event_time), start_of_range)");
    return std::nullopt;
}

void check_metric_parts(sqlite3_context* context, std::size_t count) {
    if (count > metric_parts_max)
        fail_with(context, concat("a group has more than ", metric_parts_max,
                                  " series or histogram buckets; filter or group by an attribute"));
}

class MetricRate {
  public:
    void add(sqlite3_context* context, std::span<sqlite3_value*> arguments) {
        const std::optional<MetricPoint> point = delta_argument(context, tree_, arguments[0]);
        if (!point) return;
        Series& series = series_[series_identity(*point->json)];
        series.increase += point->amount;
        series.start_ms = std::min(series.start_ms, point->start_ms.value_or(point->end_ms));
        series.end_ms = std::max(series.end_ms, point->end_ms);
        first_ms_ = std::min(first_ms_, point->end_ms);
        last_ms_ = std::max(last_ms_, point->end_ms);
        check_metric_parts(context, series_.size());
    }
    static void remove(sqlite3_context*, std::span<sqlite3_value*>) {}  // it is not registered for OVER
    void show(sqlite3_context* context) const {
        std::optional<double> rate;
        for (const auto& [identity, series] : series_) {
            // A series that covers only a part of the group's time added nothing in the rest.
            const std::int64_t ms = std::max(series.end_ms - series.start_ms, last_ms_ - first_ms_);
            if (ms > 0) rate = rate.value_or(0) + series.increase * 1000 / static_cast<double>(ms);
        }
        if (rate) sqlite3_result_double(context, *rate);
    }

  private:
    struct Series {
        double increase = 0;
        std::int64_t start_ms = INT64_MAX, end_ms = INT64_MIN;
    };
    schemas::JsonTree tree_;
    std::map<std::string, Series> series_;
    std::int64_t first_ms_ = INT64_MAX, last_ms_ = INT64_MIN;  // of the points' times
};

using CountsByEnds = std::map<std::pair<double, double>, double>;

// Reads the label le.
std::optional<double> bound_of_label(std::string_view le) {
    const std::optional<double> bound = number_from<double>(le.substr(le.starts_with('+') ? 1 : 0));
    return bound && !std::isnan(*bound) ? bound : std::nullopt;
}

// Prometheus's classic histograms. Each bucket is a counter of its own, which counts the values up to its label le.
// The buckets of one scrape have the same time.
class BucketSeries {
  public:
    // False: the point is not such a bucket.
    bool add(const MetricPoint& point) {
        const PointJson* labels = point.json->find("attributes");
        if (labels == nullptr || point.json->find("value") == nullptr) return false;
        const std::optional<double> bound = bound_of_label(labels->text_of("le"));
        if (!bound) return false;
        std::string histogram(point.json->text_of("event_type"));
        if (const PointJson* resource = point.json->find("resource")) schemas::append_canonical(*resource, histogram);
        for (const PointJson& label : *labels)
            if (label.name != "le") schemas::append_canonical(label, histogram += label.name);
        Scrape& scrape = scrapes_[histogram][point.end_ms];
        scrape.insert(std::ranges::upper_bound(scrape, *bound, {}, &Sample::bound), {*bound, point.amount});
        ++samples_;
        return true;
    }
    std::size_t samples() const { return samples_; }

    // A scrape can arrive in several requests. It counts once it is whole, or else the newest percentile would jump.
    void add_to(CountsByEnds& counts) const {
        for (const auto& [histogram, by_time] : scrapes_) {
            const Scrape& fullest =
                std::ranges::max_element(by_time, {}, [](const auto& one) { return one.second.size(); })->second;
            for (const auto& [time, scrape] : by_time) {
                const bool is_part = scrape.size() < fullest.size() &&
                                     std::ranges::includes(fullest, scrape, {}, &Sample::bound, &Sample::bound);
                if (!is_part && scrape.back().bound == unbounded) add_scrape(scrape, counts);
            }
        }
    }

  private:
    struct Sample {
        double bound, count;
    };
    using Scrape = std::vector<Sample>;  // sorted by bound

    static void add_scrape(const Scrape& scrape, CountsByEnds& counts) {
        Sample below{-unbounded, 0};
        for (const Sample& sample : scrape) {
            if (sample.count > below.count) counts[{below.bound, sample.bound}] += sample.count - below.count;
            below = {sample.bound, std::max(sample.count, below.count)};
        }
    }

    std::map<std::string, std::map<std::int64_t, Scrape>> scrapes_;  // by histogram and time
    std::size_t samples_ = 0;
};

// Values count as evenly spread in their bucket. Buckets may overlap, so series can differ in bounds and scale.
class MetricDistribution {
  public:
    // False: the call has failed.
    bool set_share(sqlite3_context* context, sqlite3_value* share) {
        share_ = sqlite3_value_type(share) == SQLITE_NULL ? -1 : sqlite3_value_double(share);
        if (share_ >= 0 && share_ <= 1) return true;
        fail_with(context, "a percentile is a number from 0 to 1, such as 0.99");
        return false;
    }
    void add_point(const MetricPoint& point, double weight) {
        if (point.amount <= 0 || weight <= 0) return;
        least_ = std::min(least_, finite_number(point.json->find("min")).value_or(-unbounded));
        most_ = std::max(most_, finite_number(point.json->find("max")).value_or(unbounded));
        const std::vector<double>& bounds = point.bounds;
        for (std::size_t i = 0; i < point.counts.size() && i <= bounds.size(); ++i)
            add_counted(i == 0 ? -unbounded : bounds[i - 1], i == bounds.size() ? unbounded : bounds[i],
                        point.counts[i] * weight);
        if (point.scale) add_exponential(point, *point.scale, weight);
    }
    void add_bucket(double low, double high, double count) {
        least_ = -unbounded;
        most_ = unbounded;
        add_counted(low, high, count);
    }
    std::size_t size() const { return counts_.size(); }

    void show(sqlite3_context* context) const {
        const std::vector<Bucket> buckets = finite_buckets();
        if (buckets.empty()) return;
        double low = unbounded, high = -unbounded;
        for (const Bucket& bucket : buckets) {
            low = std::min(low, bucket.low);
            high = std::max(high, bucket.high);
        }
        const double rank = share_ * count_up_to(buckets, high);
        if (count_up_to(buckets, low) >= rank) high = low;
        // Bisection, until no double lies between the ends.
        for (double middle = low / 2 + high / 2; low < middle && middle < high; middle = low / 2 + high / 2)
            (count_up_to(buckets, middle) >= rank ? high : low) = middle;
        sqlite3_result_double(context, high);
    }

  private:
    struct Bucket {
        double low, high, count;
    };

    void add_counted(double low, double high, double count) {
        if (count > 0 && low <= high) counts_[{low, high}] += count;
    }
    void add_exponential(const MetricPoint& point, int scale, double weight) {
        const auto edge = [scale](std::int64_t i) { return std::exp2(std::ldexp(static_cast<double>(i), -scale)); };
        add_counted(0, 0, point.zero_count * weight);
        for (const auto& [index, count] : point.positive)
            add_counted(edge(index), edge(index + 1), count * weight);
        for (const auto& [index, count] : point.negative)
            add_counted(-edge(index + 1), -edge(index), count * weight);
    }
    // Without min and max, the first bucket begins at 0, and the last one has all its values at its lower bound.
    std::vector<Bucket> finite_buckets() const {
        std::vector<Bucket> buckets;
        for (const auto& [ends, count] : counts_) {
            double low = std::max(ends.first, least_), high = std::min(ends.second, most_);
            if (std::isinf(low) && std::isinf(high)) continue;
            if (std::isinf(low)) low = std::min(0.0, high);
            if (std::isinf(high) || high < low) high = low;
            buckets.push_back({low, high, count});
        }
        return buckets;
    }
    static double count_up_to(const std::vector<Bucket>& buckets, double value) {
        double count = 0;
        for (const Bucket& bucket : buckets) {
            if (value >= bucket.high) {
                count += bucket.count;
            } else if (value > bucket.low) {
                count += bucket.count * (value - bucket.low) / (bucket.high - bucket.low);
            }
        }
        return count;
    }

    CountsByEnds counts_;
    double least_ = unbounded, most_ = -unbounded;
    double share_ = 0;
};

class MetricPercentile {
  public:
    void add(sqlite3_context* context, std::span<sqlite3_value*> arguments) {
        if (!values_.set_share(context, arguments[1])) return;
        const std::optional<MetricPoint> point = delta_argument(context, tree_, arguments[0]);
        if (point && series_.add(*point) && series_.samples() > bucket_samples_max)
            return fail_with(context, concat("a group has more than ", bucket_samples_max,
                                             " samples of buckets; filter, or group by time or by a label"));
        if (point) values_.add_point(*point, 1);
        check_metric_parts(context, values_.size());
    }
    static void remove(sqlite3_context*, std::span<sqlite3_value*>) {}  // it is not registered for OVER
    void show(sqlite3_context* context) const {
        CountsByEnds counts;
        series_.add_to(counts);
        MetricDistribution all = values_;
        for (const auto& [ends, count] : counts)
            all.add_bucket(ends.first, ends.second, count);
        all.show(context);
    }

  private:
    schemas::JsonTree tree_;
    MetricDistribution values_;
    BucketSeries series_;
};

// A row is either `weight` values between two labels le, or `weight` times the change from `previous` to `counts`.
class HistogramPercentile {
  public:
    void add(sqlite3_context* context, std::span<sqlite3_value*> arguments) {
        if (!values_.set_share(context, arguments[0])) return;
        const double weight = sqlite3_value_double(arguments[1]);
        if (const PointJson* json = point_json(tree_, arguments[4])) {
            const MetricPoint now = numbers_of_point(*json);
            const PointJson* before = point_json(tree_before_, arguments[5]);
            const auto change = before == nullptr ? std::nullopt : point_difference(now, numbers_of_point(*before));
            values_.add_point(change ? *change : now, weight);
        } else if (const std::optional<double> high = bound_of_label(argument_text(arguments[3]))) {
            values_.add_bucket(bound_of_label(argument_text(arguments[2])).value_or(-unbounded), *high, weight);
        }
        check_metric_parts(context, values_.size());
    }
    static void remove(sqlite3_context*, std::span<sqlite3_value*>) {}  // it is not registered for OVER
    void show(sqlite3_context* context) const { values_.show(context); }

  private:
    schemas::JsonTree tree_, tree_before_;
    MetricDistribution values_;
};

void give_metric_series(sqlite3_context* context, int, sqlite3_value** arguments) {
    if (const std::optional<std::int64_t> series = metric_series_of(argument_text(arguments[0])))
        return sqlite3_result_int64(context, *series);
    fail_with(context,
              "rates and histograms need the events of OpenTelemetry or Prometheus metrics, and this query reads "
              "another event. Leave it out with WHERE, or subtract lag(x) OVER (PARTITION BY ... ORDER BY ...)");
}

}  // namespace

Status register_metric_functions(sqlite3* db) {
    constexpr ScalarFunction functions[] = {{"otel_series", 1, give_otel_series},
                                            {"otel_delta", 3, give_otel_delta},
                                            {"weir_series", 1, give_metric_series}};
    TRY(register_scalars(db, functions));
    TRY((add_aggregate<MetricRate, false>(db, nullptr, "otel_rate", 1)));
    TRY((add_aggregate<HistogramPercentile, false>(db, nullptr, "weir_histogram_percentile", 6)));
    return add_aggregate<MetricPercentile, false>(db, nullptr, "otel_percentile", 2);
}

}  // namespace weir::store::detail
