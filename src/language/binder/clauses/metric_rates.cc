// Times in the SQL are integers of milliseconds, because scans compute fastest with those. Each operation on all points
// is a noticeable part of the cost, so whatever can wait is done on the sums.
#include "binder/clauses/metric_rates.h"

#include "base/concat.h"
#include "binder/clauses/spellings.h"
#include "binder/clauses/time_bounds.h"
#include "binder/tokens.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

namespace weir::sql {
namespace {

// How far outside of the range the previous or next point of a series may be. This is Prometheus's lookback delta.
constexpr std::int64_t metric_reach_ms = 300'000;

// Returns SQL that collects the numbers of an OpenTelemetry histogram as JSON, and is NULL for other points. It joins
// single members as text, because column files have those, and because a scan cannot compute json_object().
std::string histogram_counts_sql() {
    const auto member = [](std::string_view object, std::string_view name) {
        const std::string value = concat("_value ->> '$.", object, name, "'");
        const bool may_be_text = name == "min" || name == "max";  // NaN or Infinity
        return concat("\"", name, "\":' || coalesce(CAST(",
                      may_be_text ? concat("CASE WHEN typeof(", value, ") <> 'text' THEN ", value, " END") : value,
                      " AS TEXT), 'null') || '");
    };
    std::string sql = "CASE WHEN _value ->> 'count' IS NOT NULL THEN '{" + member("", "count");
    for (const char* name : {"min", "max", "explicit_bounds", "bucket_counts", "scale", "zero_count"})
        append_all(sql, ",", member("", name));
    for (const std::string side : {"positive", "negative"})
        append_all(sql, ",\"", side, "\":{", member(side + ".", "offset"), ",", member(side + ".", "bucket_counts"),
                   "}");
    return sql + "}' END";
}

// Returns the time argument of a call that makes buckets, or null for any other expression.
const syntax::Expr* bucketed_time(const syntax::Expr& call) {
    if (call.args.size() < 2) return nullptr;
    if (call.is_call("bucket")) return call.args[0];
    return call.is_call("time_bucket") || call.is_call("date_trunc") ? call.args[1] : nullptr;
}

// The points of one export can have slightly different times, and a process can create its instruments one by one.
constexpr int export_spread_ms = 1000, start_spread_ms = 60'000;
// A series that was missing for longer than this counts as new. A look at its process's whole life would be slow.
constexpr std::int64_t series_gap_ms_max = 3'600'000;

std::string sql_time_of(std::string_view ms) {
    return concat("to_timestamp((", ms, ") / 1000.0)");
}

class MetricQuery {
  public:
    explicit MetricQuery(const MetricSelect& given) : given_(given), tree_(given.tree) {}

    Result<Placed> run() {
        TRY(read_calls());
        TRY(read_keys());
        TRY(read_range());
        write("WITH RECURSIVE \"metric sums\" AS (");
        write_sums();
        write("), \"metric starts\" AS MATERIALIZED (");
        write_starts();
        write("), ");
        write_parts();
        write_result();
        return std::move(out_);
    }

  private:
    using Expr = syntax::Expr;

    // The value whose increase a call measures. Calls with the same argument and FILTER share one.
    struct Amount {
        const Expr* value = nullptr;  // null: the values in a histogram's buckets
        const Expr* filter = nullptr;
        std::string text = {};
    };

    // Reading the SELECT.

    Status read_calls() {
        const auto first =
            std::ranges::find_if(given_.aggregates, [](const Expr* call) { return is_metric_call(*call); });
        const Expr* const where = given_.select.where;
        if (first == given_.aggregates.end() || (where != nullptr && contains(*where, is_metric_call)))
            return tree_.error(
                given_.select.span.first,
                "counter_rate(), counter_increase() and histogram_percentile() are aggregates without "
                "OVER: write them among the items, in HAVING or in ORDER BY, outside of other aggregates");
        first_ = *first;
        for (const Expr* call : given_.aggregates) {
            if (!is_metric_call(*call))
                return tree_.error(call->token, concat(call->text, "() cannot be in one SELECT with ", first_->text,
                                                       "(), which also reads points of other buckets: put it into an "
                                                       "outer query, or join two queries"));
            const bool is_percentile = call->text == "histogram_percentile";
            const auto reads_row = [](const Expr& part) { return part.kind == syntax::Kind::column; };
            if (call->args.size() != 1 || call->is_distinct || !call->order_by.empty() ||
                contains(*call->args[0], is_aggregate_call) || contains(*call->args[0], reads_row) == is_percentile)
                return tree_.error(call->token, concat("write ", call->text,
                                                       is_percentile ? "(0.99), with one constant from 0 to 1"
                                                                     : "(value), with the one member that counts"));
            Amount amount{is_percentile ? nullptr : call->args[0], call->filter};
            for (const Expr* part : {amount.value, amount.filter})
                append_all(amount.text, part == nullptr ? "" : tree_.text(part->span), ";");
            const auto known = std::ranges::find(amounts_, amount.text, &Amount::text);
            amount_of_call_.push_back(static_cast<std::size_t>(known - amounts_.begin()));
            if (known == amounts_.end()) amounts_.push_back(std::move(amount));
            has_percentile_ = has_percentile_ || is_percentile;
            has_rate_ = has_rate_ || call->text == "counter_rate";
        }
        return {};
    }

    // Whether `expr` is the column or top-level member `name`. A label such as attributes.timestamp is not.
    bool is_named(const Expr& expr, std::string_view name) const {
        if (expr.kind != syntax::Kind::column || !same_word(expr.path.back().text, name)) return false;
        return expr.path.size() == 1 || same_word(expr.path[expr.path.size() - 2].text, "payload") ||
               (expr.path.size() == 2 && given_.from.qualifying(expr) != nullptr);
    }
    bool is_time(const Expr& expr) const { return is_named(expr, time_name_); }
    // Whether `expr` reads a time of the point, directly or through the alias of an item.
    bool reads_time(const Expr& expr) const {
        const auto is_some_time = [this](const Expr& part) {
            return is_time(part) || is_named(part, "timestamp") || is_named(part, "_append_time");
        };
        return contains(expr, [&](const Expr& part) {
            const syntax::Item* item = given_.select.aliased(part);
            return is_some_time(part) ||
                   (item != nullptr && !given_.aliases_expanded(part).empty() && contains(*item->value, is_some_time));
        });
    }

    Status read_keys() {
        const FromColumns& from = given_.from;
        if (from.tables.size() != 1 || (from.is_complete && from.find("_value") == nullptr))
            return tree_.error(first_->token, concat(first_->text,
                                                     "() must read one stream of metrics, or a subquery "
                                                     "with its _value and its time. Join the result instead"));
        if (const TableShape* shape = given_.find(from.tables[0]->name); shape != nullptr && !shape->event_time.empty())
            time_name_ = shape->event_time;
        // Any other key counts as a label, which must not change along a series.
        const auto is_bucket = [](const Expr& part) { return bucketed_time(part) != nullptr; };
        for (const Expr* key : given_.keys) {
            if (!reads_time(*key) && !contains(*key, is_bucket)) continue;
            const Expr* time = bucketed_time(*key);
            if (bucket_ != nullptr || time == nullptr || !is_time(time->bare()))
                return tree_.error(key->span.first,
                                   concat(first_->text, "() must know the length of its buckets: group by one bucket(",
                                          time_name_, ", '1m'), and compute other times in an outer query"));
            bucket_ = key;
        }
        return {};
    }

    Status read_range() {
        bounds_ = time_bounds_in(tree_, given_.select.where, [this](const Expr& term) { return is_time(term); });
        // Any other condition on the time would also drop the neighbours of the points that it keeps.
        for (const Expr* test : conjuncts(given_.select.where))
            if (reads_time(*test) && std::ranges::count(bounds_.tests, test) == 0)
                return tree_.error(test->span.first,
                                   concat(first_->text, "() must know its range of time: write ", time_name_,
                                          " >= ... AND ", time_name_,
                                          " < ..., with coalesce() for a bound that can be NULL. To choose "
                                          "among the buckets, use HAVING"));
        if (has_rate_ && bucket_ == nullptr && bounds_.start.empty())
            return tree_.error(first_->token,
                               concat("counter_rate() needs a length of time: add GROUP BY bucket(", time_name_,
                                      ", '1m'), or a start such as WHERE ", time_name_, " >= ago('5m')"));
        if (!bounds_.start.empty()) start_ = concat("epoch_ms(", bounds_.start, ")");
        if (!bounds_.finish.empty()) finish_ = concat("epoch_ms(", bounds_.finish, ")");
        // The present bucket has not had its whole length yet.
        if (has_rate_) finish_ = finish_.empty() ? "epoch_ms(now())" : concat("min(", finish_, ", epoch_ms(now()))");
        return {};
    }

    // Writing.

    void write(const auto&... words) {
        const std::size_t position = tree_.tokens[first_->token].position;
        out_.places.emplace_back(out_.sql.size(), position);
        append_all(out_.sql, words...);
        out_.places.emplace_back(out_.sql.size(), position);
    }
    void copy(TokenSpan span, std::vector<Edit> edits = {}) {
        const Placed piece = apply_edits(given_.text, tree_.begin(span), tree_.end(span), edits);
        for (const auto& [at, origin] : piece.places)
            out_.places.emplace_back(out_.sql.size() + at, origin);
        out_.sql += piece.sql;
    }
    void copy(const Expr& expr) { copy(expr.span, given_.aliases_expanded(expr)); }

    // Returns the user's bucket call with `time` as its time argument.
    std::string bucket_of(const std::string& time) const {
        std::vector<Edit> edits{replacing(tree_, bucketed_time(*bucket_)->span, time)};
        return apply_edits(given_.text, tree_.begin(bucket_->span), tree_.end(bucket_->span), edits).sql;
    }
    std::string bucket_ms(const std::string& ms) const { return concat("epoch_ms(", bucket_of(sql_time_of(ms)), ")"); }
    // The start of the slot that a time is in.
    std::string slot_of(const std::string& time, const std::string& ms) const {
        const std::string whole = bucket_ != nullptr ? concat("epoch_ms(", bucket_of(time), ")")
                                  : start_.empty()   ? "0"
                                                     : start_;
        std::string cases;
        if (!start_.empty()) append_all(cases, " WHEN ", ms, " < ", start_, " THEN ", start_, " - 1");
        if (!finish_.empty()) append_all(cases, " WHEN ", ms, " >= ", finish_, " THEN ", finish_);
        if (!start_.empty() && bucket_ != nullptr) append_all(cases, " WHEN ", whole, " < ", start_, " THEN ", start_);
        return cases.empty() ? whole : concat("CASE", cases, " ELSE ", whole, " END");
    }
    std::string slot_before(const std::string& ms) const { return slot_of(sql_time_of(ms + " - 1"), ms + " - 1"); }

    // Lists all keys except the bucket, each followed by a comma.
    std::string key_names() const {
        std::string names;
        for (std::size_t k = 0; k < given_.keys.size(); ++k)
            if (given_.keys[k] != bucket_) append_all(names, "k", k, ", ");
        return names;
    }

    void write_counter(const Amount& amount) {
        if (amount.value == nullptr) return write("(_value ->> 'value')");
        write("(");
        copy(*amount.value);
        write(")");
    }

    // A counter that falls was reset, unless it is an up-down counter. The present value is written as
    // lag(x, 0), so that the scan sorts only one copy of x for both the present and the previous value.
    void write_increase(const Amount& amount, const std::string& is_first) {
        const auto counter = [&](std::string_view before, int back) {
            write(before, " lag(");
            write_counter(amount);
            write(" * 1.0, ", back, ") OVER w");
        };
        counter(concat("CASE WHEN ", is_first, " OR"), 0);
        counter(" <", 1);
        counter(" AND coalesce(_value ->> 'monotonic', 1) <> 0 THEN", 0);
        counter(" ELSE", 0);
        counter(" -", 1);
        write(" END");
    }

    // A delta point counts from its start time. So does a first point, unless earlier points may be missing.
    // `first_of` is the series of a first point for which write_starts() may know better.
    // `open_since` is the time of a series' newest point, as long as the next point can still be expected. From then
    // on, a rate assumes that the series grows as fast as before.
    void write_increases() {
        const std::string time = quoted_name(time_name_), t = concat("epoch_ms(", time, ")");
        const std::string le = "CAST(_value ->> '$.attributes.le' AS TEXT)",
                          is_delta = "_value ->> 'temporality' = 'delta'";
        const std::string began = start_time_sql();
        const std::string began_ms = concat("epoch_ms(", began, ")"), slot = slot_of(time, t);
        const std::string previous = concat("lag(CASE WHEN ", is_delta, " THEN NULL ELSE ", t, " END) OVER w");
        const std::string is_first = previous + " IS NULL";
        const std::string since = concat("coalesce(", previous, ", CASE WHEN ", is_delta, " OR ", began_ms, " BETWEEN ",
                                         start_.empty() ? t : concat("min(", t, ", ", start_, ")"), " - ",
                                         metric_reach_ms, " AND ", t, " - 1 THEN ", began_ms, " END)");
        write("SELECT ");
        for (std::size_t k = 0; k < given_.keys.size(); ++k) {
            if (given_.keys[k] == bucket_) continue;
            copy(*given_.keys[k]);
            write(" AS k", k, ", ");
        }
        for (std::size_t a = 0; a < amounts_.size(); ++a) {
            write_increase(amounts_[a], is_first);
            write(" AS grown", a, ", ");
            if (amounts_[a].filter == nullptr) continue;
            write("CASE WHEN ");
            copy(*amounts_[a].filter);
            write(" THEN 1 END AS passes", a, ", ");
        }
        if (has_percentile_)
            write("weir_series(_value) AS series, ", le, " AS le, lag(", histogram_counts_sql(),
                  ", 0) OVER w AS counts, CASE WHEN NOT ", is_first, " THEN lag(", histogram_counts_sql(),
                  ") OVER w END AS previous_counts, ");
        if (has_rate_)
            write("CASE WHEN lead(", time, ") OVER w IS NULL AND ", t, " < ", finish_, " AND epoch_ms(now()) - ", t,
                  " <= min((", t, " - coalesce(", since, ", ", began_ms, ")) * 2, ", metric_reach_ms, ") THEN ", t,
                  " END AS open_since, ");
        write("CASE WHEN ", is_first, " AND NOT coalesce(", is_delta, ", false) AND ", began_ms, " < ", t,
              start_.empty() ? "" : concat(" AND ", t, " >= ", start_), " THEN weir_series(_value) END AS first_of, ");
        write(since, " AS since, ", t, " AS t, CASE WHEN ", is_first, " THEN ", slot_of(began, began_ms), " ELSE lag(",
              slot, ") OVER w END AS since_slot, lag(", slot, ", 0) OVER w AS last_slot ");
        copy({given_.select.items_end, given_.select.from_end});
        write(" WHERE ");
        write_conditions(time, metric_reach_ms);
        write(" WINDOW w AS (PARTITION BY weir_series(_value), ", le, " ORDER BY ", time, ")");
    }

    std::string start_time_sql() const {
        return concat("coalesce(TRY_CAST(_value ->> 'start_time' AS TIMESTAMP), ", quoted_name(time_name_), ")");
    }

    // Some SDKs give a new series the start time of its process. If that process has exported without the series, the
    // series has only grown since then. That holds only if the process exports its series together, so the first point
    // must have come beside older series. SQLite runs this query only if the range has a first point.
    void write_starts() {
        const std::string time = quoted_name(time_name_);
        const std::string process = concat("coalesce(CAST(_value ->> 'resource' AS TEXT), '') AS resource, epoch_ms(",
                                           start_time_sql(), ") AS began, ");
        write("SELECT s.series AS series, max(CASE WHEN e.t BETWEEN s.began AND s.t - ", export_spread_ms,
              " THEN e.t END) AS exported FROM (SELECT *, count(*) OVER (PARTITION BY resource, t / ", export_spread_ms,
              ") AS new_points FROM (SELECT ", process, "weir_series(_value) AS series, min(epoch_ms(", time,
              ")) AS t ");
        copy({given_.select.items_end, given_.select.from_end});
        write(" WHERE ");
        write_conditions(time, series_gap_ms_max);
        write(" GROUP BY 1, 2, 3)", start_.empty() ? "" : " WHERE t >= " + start_, ") AS s JOIN (SELECT ", process,
              "epoch_ms(", time, ") AS t, count(*) AS points ");
        copy({given_.select.items_end, given_.select.from_end});
        write(" WHERE ");
        write_range(time, metric_reach_ms);
        write("_value ->> 'temporality' = 'cumulative' GROUP BY 1, 2, 3) AS e ON e.resource = s.resource AND ",
              "abs(e.began - s.began) <= ", start_spread_ms, " AND e.t < s.t + ", export_spread_ms,
              " GROUP BY 1 HAVING sum(CASE WHEN e.t > s.t - ", export_spread_ms,
              " THEN e.points END) > max(s.new_points)");
    }

    // It is widened to find the neighbours of points, and ends with AND.
    void write_range(const std::string& time, std::int64_t before_ms) {
        if (!bounds_.start.empty()) write(time, " >= ", bounds_.start, " - INTERVAL '", before_ms, " ms' AND ");
        if (!bounds_.finish.empty()) write(time, " < ", bounds_.finish, " + INTERVAL '", metric_reach_ms, " ms' AND ");
    }

    // Points without a value are left out, so the increase during a failed scrape counts.
    void write_conditions(const std::string& time, std::int64_t before_ms) {
        write_range(time, before_ms);
        for (const Expr* test : conjuncts(given_.select.where)) {
            if (std::ranges::count(bounds_.tests, test) > 0) continue;
            write("(");
            copy(*test);
            write(") AND ");
        }
        write("coalesce(_value ->> 'flags', 0) = 0 AND (");
        for (const Amount& amount : amounts_) {
            if (&amount != amounts_.data()) write(" OR ");
            write_counter(amount);
            write(" IS NOT NULL");
        }
        write(has_percentile_ ? " OR _value ->> 'count' IS NOT NULL)" : ")");
    }

    // Each of Prometheus's buckets includes the ones below. A scrape counts once its last bucket has arrived.
    void write_histogram_buckets() {
        write("SELECT ", key_names(), has_rate_ ? "open_since, " : "");
        for (std::size_t a = 0; a < amounts_.size(); ++a) {
            if (amounts_[a].value == nullptr)
                write("CASE WHEN counts IS NOT NULL THEN 1.0 WHEN last_value(le) OVER scrape = '+Inf' THEN grown", a,
                      " - coalesce(lag(grown", a, ") OVER scrape, 0.0) END AS ");
            write("grown", a, ", ", amounts_[a].filter == nullptr ? "" : concat("passes", a, ", "));
        }
        write(
            "lag(le) OVER scrape AS low, le, counts, previous_counts, first_of, since, t, since_slot, last_slot FROM "
            "(");
        write_increases();
        write(
            ") WHERE coalesce(since, first_of) IS NOT NULL WINDOW scrape AS (PARTITION BY series, t ORDER BY "
            "coalesce(TRY_CAST(nullif(le, '+Inf') AS REAL), 1e308) "
            "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)");
    }

    std::string fixed_keys() const {
        return concat(key_names(), has_percentile_ ? "low, le, counts, previous_counts, " : "", "last_slot");
    }
    std::string sum_keys() const { return concat(fixed_keys(), has_rate_ ? ", open_since" : ""); }

    // If an increase spans several slots, `late` is its part in the last one. `pace` is the increase per millisecond.
    void write_sums() {
        write("SELECT ", sum_keys(), ", first_of, min(since_slot, last_slot) AS first_slot, max(t) AS last_t, ",
              "max(since) AS last_since");
        for (std::size_t a = 0; a < amounts_.size(); ++a) {
            const std::string grown =
                concat(amounts_[a].filter == nullptr ? "" : concat("passes", a, " * "), "grown", a);
            write(", sum(", grown, ") AS total", a, ", sum(", grown, " * (t - last_slot) / (t - since)) AS late", a,
                  ", sum(", grown, " / (t - since)) AS pace", a);
        }
        write(" FROM (");
        has_percentile_ ? write_histogram_buckets() : write_increases();
        write(") WHERE coalesce(since, first_of) IS NOT NULL GROUP BY ", sum_keys(), ", first_of, since_slot");
    }

    // Returns the sums, with each first point counted from the export before it, if there is one.
    std::string sums_since_exports() const {
        std::string sql = concat("(SELECT ", fixed_keys(), ", last_t, CASE WHEN exported IS NULL THEN first_slot ELSE ",
                                 slot_of(sql_time_of("exported"), "exported"), " END AS first_slot");
        if (has_rate_)
            sql +=
                ", CASE WHEN exported IS NULL OR epoch_ms(now()) - last_t <= (last_t - exported) * 2 THEN open_since "
                "END AS open_since";
        for (std::size_t a = 0; a < amounts_.size(); ++a)
            append_all(sql, ", total", a, ", coalesce(total", a, " * (last_t - last_slot) / (last_t - exported), late",
                       a, ") AS late", a, ", coalesce(total", a, " / (last_t - exported), pace", a, ") AS pace", a);
        return sql +
               " FROM (SELECT *, CASE WHEN first_of IS NOT NULL THEN (SELECT max(s.exported) FROM \"metric starts\" AS "
               "s WHERE s.series = m.first_of) END AS exported FROM \"metric sums\" AS m) "
               "WHERE coalesce(last_since, exported) IS NOT NULL)";
    }

    // Goes from the last slot to the first, which works for buckets of any length.
    void write_parts() {
        std::string columns = concat(sum_keys(), ", first_slot, last_t");
        for (std::size_t a = 0; a < amounts_.size(); ++a)
            append_all(columns, ", total", a, ", late", a, ", pace", a);
        write("\"metric parts\" AS (SELECT ", columns, ", ",
              has_rate_ ? concat("CASE WHEN open_since IS NULL THEN last_slot ELSE ", slot_before(finish_), " END")
                        : "last_slot",
              " AS slot, ", has_rate_ ? finish_ : "0", " AS next_slot FROM ", sums_since_exports(),
              " UNION ALL SELECT ", columns, ", ", slot_before("slot"),
              ", slot FROM \"metric parts\" WHERE slot > first_slot) ");
    }

    // Returns the length of a slot in milliseconds. Buckets such as months differ in length, so it finds the next
    // bucket by stepping forward once or twice by the length of the previous one.
    std::string length_sql() const {
        if (bucket_ == nullptr) return concat("(", finish_, " - ", start_, ")");
        const std::string own = bucket_ms("slot"), step = concat("(", own, " - ", bucket_ms(own + " - 1"), ")");
        return concat("(min(coalesce(nullif(", bucket_ms(concat(own, " + ", step)), ", ", own, "), ",
                      bucket_ms(concat(own, " + 2 * ", step)), "), ", finish_, ") - slot)");
    }

    void write_call(const Expr& call, std::size_t a) {
        const std::string part =
            concat("CASE WHEN slot > last_slot THEN 0.0 * total", a, " WHEN first_slot = last_slot THEN total", a,
                   " WHEN slot = last_slot THEN late", a, " WHEN slot = first_slot THEN total", a, " - late", a,
                   " - pace", a, " * (last_slot - next_slot) ELSE pace", a, " * (next_slot - slot) END");
        if (call.text == "counter_increase") return write("sum(", part, ")");
        if (call.text == "counter_rate")
            return write("sum(", part, " + coalesce(pace", a,
                         " * max(next_slot - max(slot, open_since), 0), 0.0)) * 1000 / ", length_sql());
        write("weir_histogram_percentile(");
        copy(*call.args[0]);
        write(", ", part, ", low, le, counts, previous_counts)");
    }

    // An increase that ends at the start of a slot has no part in it.
    void write_result() {
        write("SELECT ");
        std::string keys;
        for (std::size_t k = 0; k < given_.keys.size(); ++k) {
            write(given_.keys[k] == bucket_ ? bucket_of(sql_time_of("slot")) : concat("k", k), ", ");
            append_all(keys, k == 0 ? " GROUP BY " : ", ", given_.keys[k] == bucket_ ? "slot" : concat("k", k));
        }
        for (std::size_t c = 0; c < given_.aggregates.size(); ++c) {
            if (c > 0) write(", ");
            write_call(*given_.aggregates[c], amount_of_call_[c]);
        }
        write(" FROM \"metric parts\" WHERE (slot < last_t OR first_slot = last_slot",
              has_rate_ ? " OR open_since IS NOT NULL)" : ")", start_.empty() ? "" : " AND slot >= " + start_,
              finish_.empty() ? "" : " AND slot < " + finish_, keys);
    }

    const MetricSelect& given_;
    const syntax::Tree& tree_;
    const Expr* first_ = nullptr;  // the call that errors point to
    std::vector<Amount> amounts_;
    std::vector<std::size_t> amount_of_call_;
    bool has_rate_ = false, has_percentile_ = false;
    std::string time_name_ = "event_time";
    const Expr* bucket_ = nullptr;  // the key; without one, the whole range is one slot
    TimeBounds bounds_;
    std::string start_, finish_;  // of the range, in milliseconds; empty: it has none
    Placed out_;
};

}  // namespace

bool is_metric_call(const syntax::Expr& expr) {
    return expr.is_call("counter_rate") || expr.is_call("counter_increase") || expr.is_call("histogram_percentile");
}

// Prometheus needs `by (le)`. Here, grouping by le would give each bucket of the histogram a percentile of its own.
Warnings metric_doubts(const syntax::Tree& tree) {
    const auto is_percentile = [](const syntax::Expr& part) { return part.is_call("histogram_percentile"); };
    const auto is_bound = [](const syntax::Expr& part) {
        if (part.kind == syntax::Kind::column) return part.path.back().text == "le";
        return part.kind == syntax::Kind::string &&
               (part.text == "le" || part.text.ends_with(".le") || part.text.ends_with(".\"le\""));
    };
    for (const syntax::Select& select : tree.selects) {
        const std::vector<const syntax::Expr*> parts = parts_of(select);
        if (std::ranges::none_of(parts, [&](const syntax::Expr* part) { return contains(*part, is_percentile); }))
            continue;
        // Each item without an aggregate is a key, whether GROUP BY has its alias, its number or ALL.
        std::vector<const syntax::Expr*> keys = select.group_by;
        for (const syntax::Item& item : select.items)
            if (item.value != nullptr && !contains(*item.value, is_metric_call)) keys.push_back(item.value);
        if (std::ranges::any_of(keys, [&](const syntax::Expr* key) { return contains(*key, is_bound); }))
            return {
                {WarningCode::misleading_syntax,
                 "histogram_percentile() reads all buckets of a histogram, so its result for each le means nothing; "
                 "leave le out of GROUP BY"}};
    }
    return {};
}

Result<Placed> metric_groups(const MetricSelect& select) {
    return MetricQuery(select).run();
}

}  // namespace weir::sql
