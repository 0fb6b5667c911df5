#include "binder/typing/time_zone.h"

#include "binder/tokens.h"
#include "binder/typing/inference.h"
#include "binder/typing/time_of_day.h"
#include "binder/zones.h"
#include "record/session_zone.h"
#include "record/time.h"
#include "record/time_math.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::sql::binder {
namespace {

bool is_any_timestamp(const Node* node) {
    return node->type.is_time() || node->type.has(of::microseconds);
}

bool is_instant_type(TypeSet type) {
    return (type.is_time() || type.has(of::microseconds)) && !type.has(of::local);
}

bool is_instant(const Node* node) {
    return is_instant_type(node->type);
}

bool starts_local_bucket(const Node& node) {
    const TimeBucket bucket = bucket_of(node);
    return is_any_timestamp(&node) && !bucket.size.empty() && bucket.zone.empty();
}

bool is_timestamp_cast(const Node& node) {
    return node.calls({"weir_timestamp", "weir_try_timestamp", "weir_us", "weir_us_try"}) && node.args.size() == 1;
}

// Whether a format of to_char() or strftime() has an offset or the epoch. Those functions know only UTC.
bool format_has_offset(const Node& format) {
    const std::string text = literal_of(format).value_or("");
    const auto has = [&text](const char* part) { return text.find(part) != std::string::npos; };
    return has("%s") || has("%z") || has("Z") || has("OF");
}

constexpr std::int64_t zone_day_ms = 86'400'000;

// How far the zone's clock is ahead of UTC in January and in July.
std::array<std::int64_t, 2> offsets_of(const std::string& zone) {
    const Result<record::SessionZone> known = record::SessionZone::of(zone);
    const auto on = [&known](const std::string& day) {
        const std::string time = known ? known.value().with_offset(day).value_or(day) : day;
        return record::parse_time(day).value_or(0) - record::parse_time(time).value_or(0);
    };
    return {on("2026-01-15 12:00"), on("2026-07-15 12:00")};
}

// An unknown size counts as months.
record::Interval bucket_length(const std::string& size) {
    const std::optional<std::int64_t> ms = record::parse_duration_ms(size);
    return ms ? record::Interval{0, *ms} : record::Interval{1, 0};
}

bool has_whole_days(const std::string& size) {
    return !size.empty() && bucket_length(size).ms % zone_day_ms == 0;
}

// Returns the argument of which a call takes the day, the week, the month or the year, or null.
const Node* read_as_day(const Node& call) {
    const Nodes& args = call.args;
    if (call.calls({"weir_date", "date"}) && args.size() == 1) return args[0];
    if (call.kind != Kind::call || args.size() < 2) return nullptr;
    if (call.text == "bucket") return has_whole_days(literal_of(*args[1]).value_or("")) ? args[0] : nullptr;
    if (call.text == "date_part")
        return record::time_field(args[0]->text).value_or(record::TimeField::epoch) < record::TimeField::hour ? args[1]
                                                                                                              : nullptr;
    const bool is_to_char = call.text == "to_char";
    if (!is_to_char && !call.calls({"strftime", "weir_strftime"})) return nullptr;
    const std::string format = literal_of(*args[is_to_char ? 1 : 0]).value_or("%H");
    const auto has = [&format](const char* part) { return format.find(part) != std::string::npos; };
    const bool shows_hour = std::ranges::any_of(std::array{"HH", "hh", "%H", "%I", "%T", "%R", "%s"}, has);
    return shows_hour ? nullptr : args[is_to_char ? 0 : 1];
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
void doubt_days_in(TypedTree& typed, const Node& node) {
    for (const Node* operand : node.args)
        doubt_days_in(typed, *operand);
    const Node* time = read_as_day(node);
    if (time == nullptr) return;
    const Node* zone = node.text == "bucket" && node.args.size() > 2 ? node.args[2] : nullptr;
    while (!time->args.empty() && (is_timestamp_cast(*time) || time->calls({"weir_local", "min", "max"}))) {
        if (time->text == "weir_local") zone = time->args.back();
        time = time->args[0];
    }
    const std::optional<std::string> name = zone == nullptr ? "UTC" : literal_of(*zone);
    if (time->kind == Kind::column && name) doubt_other_days(typed, time->source, bucket_of(*time), *name);
}

class QueryZone {
  public:
    QueryZone(TypedTree& typed, record::SessionZone zone) : typed_(typed), zone_(std::move(zone)) {}

    // In x::timestamp AT TIME ZONE 'y' and (d + t) AT TIME ZONE 'y', the operand is a time of that other zone.
    void before(const Node& node) {
        if (node.args.empty()) return;
        if (node.calls({"weir_utc"}) || (node.calls({"weir_local"}) && is_sum(*node.args[0])))
            in_other_zone_.insert(node.args[0]);
    }

    void step(Node& node) {
        if (node.kind == Kind::clock) TypedTree::respell(node, *typed_.formed("time(now())", node));
        // The windows of a stream of dates start at midnight in every zone.
        if (node.kind == Kind::column && (starts_local_bucket(node) || is_wall_clock(node)))
            node.give_type(node.type | of::local);
        if (is_sum(node)) return sum(node);
        if (node.kind == Kind::in_query && node.columns.size() == 1) return in_query(*node.args[0], node.columns[0]);
        if (node.kind == Kind::choice && node.has_subject) subject(node);
        if (is_comparison(node) || node.is(Op::is) || node.kind == Kind::between || node.kind == Kind::in_list)
            return compared(node.args);
        if (beside_instants(branches_of(node)); !branches_of(node).empty()) node.type = infer(typed_, node);
        if (node.kind == Kind::call && !node.args.empty()) call(node);
    }

  private:
    Node* name(const Node& cause, bool matters = true) {
        if (matters) typed_.note_zone_use(cause);
        return typed_.leaf(Kind::string, cause, typed_.zone());
    }

    // A TIMESTAMP LOCAL stays as it is, so that scans and indexes can use the comparison.
    void compared(const Nodes& values) {
        if (std::ranges::none_of(values, [](const Node* value) { return is_wall_clock(*value); }))
            return beside_instants(values);
        for (Node* value : values)
            if (is_instant(value)) to_wall_clock(*value);
    }

    void call(Node& node) {
        const Nodes args = node.args;
        if (is_timestamp_cast(node)) return cast(node);
        if (node.calls({"weir_date", "weir_time_of_day"}) && args[0]->kind != Kind::string) to_wall_clock(*args[0]);
        if (node.calls({"date", "time", "datetime"})) show_locally(*args[0]);
        if (args.size() < 2) return;
        if (node.text == "bucket") return bucket(node);
        if (node.text == "generate_series") return series(node);
        if (node.text == "to_char" && !format_has_offset(*args[1]) && is_instant(args[0])) to_wall_clock(*args[0]);
        if (node.calls({"strftime", "weir_strftime"}) && !format_has_offset(*args[0])) format(node);
        if (node.text == "date_part" && record::time_field(args[0]->text) != record::TimeField::epoch)
            to_wall_clock(*args[1]);
        for (std::size_t i = 1; node.text == "date_diff" && i < args.size(); ++i)
            to_wall_clock(*args[i]);
        if (node.text == "weir_read_time" && !format_has_offset(*args[1])) from_wall_clock(node);
        if (node.text == "weir_add_months" && !args[0]->type.has(of::local)) {
            to_wall_clock(*args[0]);
            from_wall_clock(node);
        }
    }

    // weir_strftime() formats what an inner strftime() has read and moved by its modifiers.
    void format(const Node& node) {
        Node& time = *node.args[1];
        if (node.text == "strftime")
            show_locally(time);
        else if (!time.calls({"strftime"}) || time.args.size() < 2 || !show_locally(*time.args[1]))
            to_wall_clock(time);
    }

    void in_query(Node& value, TypeSet column) {
        if (column.is(of::date) || column.has(of::local)) {
            if (is_instant(&value)) to_wall_clock(value);
        } else if (is_instant_type(column)) {
            add_offset(value);
        }
    }

    void subject(const Node& choice) {
        Nodes values = {choice.args[0]};
        for (std::size_t i = 1; i + 1 < choice.args.size(); i += 2)
            values.push_back(choice.args[i]);
        compared(values);
    }

    void cast(Node& node) {
        const TypeSet given = node.args[0]->type;
        if (given.has(of::local) && is_any_timestamp(node.args[0])) return node.give_type(node.type | of::local);
        if (!in_other_zone_.contains(&node)) return add_offset(*node.args[0]);
        if (is_instant(node.args[0])) to_wall_clock(*node.args[0]);
    }

    void bucket(Node& node) {
        Node& time = *node.args[0];
        const bool is_length = time.type.measure() == Measure::duration || time.type.is(of::clock);
        // Another zone's buckets hold instants, as in PostgreSQL.
        if (node.args.size() > 2 && is_wall_clock(time) && literal_of(*node.args[2]) != "UTC") {
            from_wall_clock(time);
            node.type = infer(typed_, node);
        }
        if (is_length || time.type.has(of::local)) return;
        add_offset(time);
        // Every zone's offset is a multiple of this, and scans are faster without a zone.
        constexpr std::int64_t quarter_hour_ms = 900'000;
        const std::int64_t size_ms = record::parse_duration_ms(literal_of(*node.args[1]).value_or("")).value_or(0);
        if (node.args.size() != 2 || (size_ms > 0 && quarter_hour_ms % size_ms == 0)) return;
        Node* zone = name(node, size_ms <= 0 || moves_buckets(typed_.zone(), {0, size_ms}));
        TypedTree::respell(node, *typed_.call("bucket", node, {&time, node.args[1], zone}));
    }

    void series(Node& node) {
        Nodes args = node.args;
        if (!node.type.is_time() || args.size() < 3 || args[0]->type.has(of::local)) return;
        add_offset(*args[0]);
        add_offset(*args[1]);
        if (args.size() > 3) return;
        args.push_back(name(node));
        TypedTree::respell(node, *typed_.call("generate_series", node, args));
    }

    void sum(Node& node) {
        const std::vector<Term> terms = terms_of(node);
        Nodes times;  // and what may be one
        bool has_length = false, has_only_days = true;
        for (const Term& term : terms) {
            const TypeSet type = term.value->type;
            const bool is_length = type.measure() == Measure::duration || type.is(of::clock);
            has_length = has_length || is_length;
            if (!is_length && !type.is_number())
                times.push_back(term.value);
            else
                has_only_days = has_only_days && term.value->counts_days;
        }
        if (in_other_zone_.contains(&node) && adds_time_to_date(node)) return;
        const auto is_clock = [](const Term& term) { return term.value->type.is(of::clock); };
        if (times.empty() && std::ranges::any_of(terms, is_clock)) without_day_.insert(&node);
        if (times.size() != 1) return beside_instants(times);
        Node& time = *times[0];
        if (!has_length || time.type.has(of::local) || time.type.is_null()) return;
        if (!has_only_days && !time.type.is(of::date)) return add_offset(time);
        to_wall_clock(time);
        from_wall_clock(node);
    }

    void beside_instants(const Nodes& values) {
        for (Node* value : std::ranges::any_of(values, is_instant) ? values : Nodes())
            add_offset(*value);
    }

    // A date, or text that is a time without an offset, gets that of the zone. A constant stays one, so scans prune.
    void add_offset(Node& node) {
        if (node.kind == Kind::string) {
            std::optional<std::string> text = zone_.with_offset(node.text);
            if (!text) return;
            typed_.note_zone_use(node);
            TypedTree::respell(node, *typed_.leaf(Kind::string, node, std::move(*text)));
        } else if (node.type.is(of::date) || starts_local_bucket(node) || is_wall_clock(node)) {
            from_wall_clock(node);
        } else if (node.type.may_be_text() && node.kind != Kind::parameter && node.kind != Kind::row) {
            typed_.apply(node, "weir_with_offset($1, $2)", node.type | of::computed, {name(node)});
        }
    }

    // SQLite's own functions also take words such as 'now', and a time of day. They show text with an offset in UTC.
    // Returns whether `node` is now known to be local.
    bool show_locally(Node& node) {
        if (node.kind == Kind::string && node.text == "now") TypedTree::replace(node, *typed_.formed("now()", node));
        if (node.calls({"now"})) node.type = of::timestamp;
        if (is_instant(&node)) to_wall_clock(node);
        if (node.type.has(of::local) || node.type.is(of::date | of::clock | of::moment)) return true;
        // The value is printed three times, so it must be cheap.
        const bool is_cheap = node.kind == Kind::string || node.kind == Kind::column || is_member(node);
        if (!is_cheap || !node.type.may_be_text()) return false;
        typed_.number_parameters();
        Node* value = typed_.detach(node);
        TypedTree::replace(node,
                           *typed_.formed("CASE WHEN $1 GLOB '[0-9]*-*-*[T ]*[Z+-]*' "
                                          "THEN rfc3339(weir_local(weir_try_timestamp($2), $3)) ELSE $4 END",
                                          node, {value, typed_.detach(*value), name(node), typed_.detach(*value)}));
        return true;
    }

    void to_wall_clock(Node& node) {
        const TypeSet type = node.type;
        if (type.has(of::local) || type.is(of::date | of::clock) || type.measure() == Measure::duration) return;
        if (without_day_.contains(&node)) return;
        add_offset(node);
        typed_.apply(node, "weir_local($1, $2)", moved_type(node) | of::local, {name(node)});
    }

    void from_wall_clock(Node& node) { typed_.apply(node, "weir_utc($1, $2)", moved_type(node), {name(node)}); }

    static TypeSet moved_type(const Node& node) {
        const auto is_fine = [](const Node* part) { return part->type.has(of::microseconds); };
        const bool has_microseconds = is_fine(&node) || std::ranges::any_of(terms_of(node), is_fine, &Term::value) ||
                                      (node.calls({"weir_add_months"}) && is_fine(node.args[0]));
        return (has_microseconds ? of::microseconds : of::timestamp) | of::computed;
    }

    TypedTree& typed_;
    const record::SessionZone zone_;
    std::set<const Node*> in_other_zone_;
    std::set<const Node*> without_day_;  // sums such as TIME + INTERVAL, which get their type only later
};

}  // namespace

void apply_time_zone(TypedTree& typed, Node& root) {
    if (typed.zone().empty()) return doubt_days_in(typed, root);
    auto known = record::SessionZone::of(typed.zone());
    if (!known) return typed.fail(root.token, known.error().detail);
    QueryZone zone(typed, std::move(known).value());
    walk_typed(
        typed, root, [&](Node& node) { zone.step(node); }, [&](Node& node) { zone.before(node); });
    doubt_days_in(typed, root);
}

// A clock that is ahead shows the same date at the start of each day, so whole days stay in their weeks and months.
void doubt_other_days(TypedTree& typed, std::string_view name, const TimeBucket& days, const std::string& zone) {
    if (days.zone.empty() || days.zone == "UTC" || days.zone == zone || !has_whole_days(days.size)) return;
    const std::array<std::int64_t, 2> own = offsets_of(days.zone), other = offsets_of(zone);
    if (other[0] >= own[0] && other[1] >= own[1]) return;
    const std::string quoted = quote_string(days.zone);
    typed.warn(WarningCode::misleading_syntax,
               concat(name, " is midnight in ", days.zone, ", which in ", zone,
                      " is still the day before. Name its zone, as in bucket(", name, ", '1mo', ", quoted, ") or (",
                      name, " AT TIME ZONE ", quoted, ")::date"));
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
bool is_wall_clock(const Node& node) {
    if (!is_any_timestamp(&node)) return false;
    if (node.kind == Kind::column) return node.bucket.zone == wall_clock_zone;
    if (node.calls({"weir_utc", "weir_local"}) || (node.calls({"bucket"}) && node.args.size() > 2)) return false;
    Nodes sources = node.calls({"weir_us_add"}) ? node.args : branches_of(node);
    for (const Term& term : terms_of(node))
        sources.push_back(term.value);
    if (sources.empty() && !node.args.empty()) sources.push_back(node.args[0]);
    return std::ranges::any_of(sources, [](const Node* source) { return is_wall_clock(*source); });
}

TimeBucket column_bucket(const Node& item) {
    TimeBucket bucket = bucket_of(item);
    if (is_wall_clock(item)) bucket.zone = wall_clock_zone;
    return bucket;
}

void apply_time_zone_to_branch(TypedTree& typed, Node& value, TypeSet common) {
    if (typed.zone().empty() || !(value.type.is(of::date) || is_wall_clock(value)) || !is_instant_type(common)) return;
    typed.note_zone_use(value);
    Node* zone = typed.leaf(Kind::string, value, typed.zone());
    if (!value.type.has(of::microseconds))
        return typed.apply(value, "weir_utc(weir_timestamp($1), $2)", of::timestamp | of::computed, {zone});
    typed.number_parameters();
    typed.apply(value, "weir_us_restore(weir_utc(weir_us_floor($1), $2), $3)", of::microseconds | of::computed,
                {zone, typed.detach(value)});
}

// NOLINTNEXTLINE(misc-no-recursion): as deep as the expression, which the parser limits
TimeBucket bucket_of(const Node& node) {
    if (node.kind != Kind::call || node.args.empty())
        return node.bucket.zone == wall_clock_zone ? TimeBucket{node.bucket.size} : node.bucket;
    const Nodes& args = node.args;
    if (node.text == "bucket" && args.size() >= 2) {
        const std::string size = literal_of(*args[1]).value_or("");
        const std::optional<std::string> zone = args.size() > 2 ? literal_of(*args[2]) : "UTC";
        if (size.empty() || size.ends_with("ms") || !zone || args[0]->type.measure() == Measure::duration) return {};
        return {size, args[0]->type.has(of::local) || is_wall_clock(node) ? "" : *zone};
    }
    if (node.text == "generate_series" && args.size() >= 3) {
        const bool has_days =
            args[2]->counts_days || record::parse_interval(args[2]->text).value_or(record::Interval()).months > 0;
        const std::string zone = args.size() > 3 ? literal_of(*args[3]).value_or("") : bucket_of(*args[0]).zone;
        return has_days && !zone.empty() ? TimeBucket{"1d", zone} : TimeBucket();
    }
    if (node.calls({"min", "max", "first", "last", "coalesce", "weir_timestamp", "weir_try_timestamp"}))
        return bucket_of(*args[0]);
    if (!node.calls({"weir_local", "weir_utc", "weir_date"})) return {};
    const TimeBucket inner = bucket_of(*args[0]);
    const std::string zone = args.size() == 2 ? literal_of(*args[1]).value_or("") : "";
    if (inner.size.empty() || (node.text == "weir_date" && !inner.size.ends_with("mo"))) return {};
    if (node.text == "weir_utc")
        return inner.zone.empty() && !zone.empty() ? TimeBucket{inner.size, zone} : TimeBucket();
    const bool keeps_start = node.text == "weir_local" ? inner.zone == zone : inner.zone.empty() || inner.zone == "UTC";
    return keeps_start ? TimeBucket{inner.size, ""} : TimeBucket();
}

}  // namespace weir::sql::binder

bool weir::sql::moves_buckets(const std::string& zone, record::Interval size) {
    const auto moves = [size](std::int64_t offset_ms) {
        return (size.months != 0 || size.ms <= 0 ? offset_ms : offset_ms % size.ms) != 0;
    };
    return std::ranges::any_of(binder::offsets_of(zone), moves);
}
