#include "pushdown/detail/time_grain.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "record/calendar.h"
#include "record/time.h"
#include "record/time_math.h"
#include "record/zone_names.h"
#include "types/words.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {
namespace {

constexpr std::int64_t grain_second_ms = 1000, grain_minute_ms = 60'000, grain_hour_ms = 3'600'000;
constexpr std::int64_t longest_month_ms = grain_hour_ms * 24 * 31;
constexpr std::int64_t clock_shift_max_ms = grain_range_ms / 2;  // keeps a shifted time within the years 0 to 9999
// A zone's grain serves for times since 1980, which may have been shifted by up to five years.
constexpr std::int64_t zone_grains_since_ms = 315'532'800'000, zone_shift_max_ms = longest_month_ms * 60;

// How a value depends on the time.
struct TimeShape {
    enum class Form : std::uint8_t { steps, milliseconds, microseconds, text, seconds, quotient };
    Form form = Form::steps;
    // For a step function, steps begin at multiples of grain_ms, and 0 means a constant. For a clock, the offset is a
    // multiple of grain_ms and changes only at such multiples, and 0 means no offset.
    std::int64_t grain_ms = 0;
    std::int64_t unit_ms = 1;   // the unit of the forms `seconds` and `quotient`, which are REALs
    std::int64_t reach_ms = 0;  // an upper bound on the size of a clock's offset

    std::int64_t steps_ms() const { return form == Form::steps ? grain_ms : 1; }
};
using TimeForm = TimeShape::Form;

TimeShape steps_of(std::int64_t grain_ms) {
    return {TimeForm::steps, grain_ms};
}

// Returns the shape of a function that is constant within each `unit_ms` of the clock `time`. The function expects a
// clock of the form `wanted`.
TimeShape cut_clock(const TimeShape& time, TimeForm wanted, std::int64_t unit_ms) {
    return steps_of(time.form == wanted ? std::gcd(time.grain_ms, unit_ms) : time.steps_ms());
}

// Returns `time` shifted by an offset of at most `reach_ms`, which is a multiple of `grain_ms` and changes only at such
// multiples.
TimeShape shifted_clock(TimeShape time, TimeForm wanted, std::int64_t grain_ms, std::int64_t reach_ms) {
    if (time.form != wanted || reach_ms > clock_shift_max_ms - time.reach_ms) return steps_of(time.steps_ms());
    time.grain_ms = std::gcd(time.grain_ms, grain_ms);
    time.reach_ms += reach_ms;
    return time;
}

TimeShape converted_clock(TimeShape time, TimeForm from, TimeForm to) {
    if (time.form != from) return steps_of(time.steps_ms());
    time.form = to;
    if (to == TimeForm::seconds) time.unit_ms = grain_second_ms;
    return time;
}

std::optional<std::string> string_literal(ScanNode node) {
    return node->kind == syntax::Kind::string ? std::optional(node->text) : std::nullopt;
}

// Returns the milliseconds of a constant interval or time. Recurses as deep as the expression is.
std::optional<std::int64_t> constant_ms(ScanNode node) {
    std::optional<std::int64_t> ms;
    const ScanNode operand = node->args.size() == 1 ? scan_node(node->args[0]) : nullptr;
    const bool is_call = operand != nullptr && node->kind == syntax::Kind::call;
    if (node->kind == syntax::Kind::number) {
        ms = number_from<std::int64_t>(node->text);
    } else if (node->is(syntax::Op::negate)) {
        if (const std::optional<std::int64_t> positive = constant_ms(operand)) ms = -*positive;
    } else if (is_call && types::has_word("weir_interval epoch_ms", node->text)) {
        ms = constant_ms(operand);
    } else if (is_call && types::has_word("weir_timestamp weir_time", node->text) && string_literal(operand)) {
        ms = record::parse_time(operand->text);
    }
    return ms && std::abs(*ms) <= clock_shift_max_ms ? ms : std::nullopt;
}

std::int64_t grain_of_bucket(const std::string& size) {
    if (const std::optional<std::int64_t> ms = record::parse_duration_ms(size); ms && *ms > 0) return *ms;
    return record::parse_months(size) ? grain_hour_ms : 1;
}

std::int64_t grain_of_field(record::TimeField field) {
    if (field == record::TimeField::minute) return grain_minute_ms;
    return field <= record::TimeField::hour ? grain_hour_ms : 1;
}

std::int64_t grain_of_strftime(std::string_view format) {
    std::int64_t grain_ms = grain_hour_ms;
    for (std::size_t at = format.find('%'); at != std::string_view::npos; at = format.find('%', at + 2)) {
        if (format.substr(at + 1).starts_with('-')) ++at;
        const char letter = at + 1 < format.size() ? format[at + 1] : ' ';
        const auto is_one_of = [letter](std::string_view letters) { return letters.find(letter) != letters.npos; };
        if (is_one_of("YyGgqmBbVUWjdeAauwHkIlpPF%")) continue;
        grain_ms = std::gcd(grain_ms, is_one_of("MR") ? grain_minute_ms : is_one_of("SsT") ? grain_second_ms : 1);
    }
    return grain_ms;
}

// Literal text that looks like a pattern makes the grain finer than necessary, which is harmless.
std::int64_t grain_of_to_char(const std::string& format) {
    const std::string folded = lower_ascii(format);
    const auto has = [&folded](std::string_view pattern) { return folded.find(pattern) != std::string::npos; };
    if (has("ms") || has("us") || has("ff")) return 1;
    return has("ss") ? grain_second_ms : has("mi") ? grain_minute_ms : grain_hour_ms;
}

// SQLite's date functions apply their modifiers from left to right.
TimeShape modified_clock(TimeShape time, std::span<const ScanNode> modifiers) {
    for (const ScanNode modifier : modifiers) {
        const std::optional<record::Interval> shift = record::parse_interval(modifier->text);
        const bool is_whole = modifier->text.find('.') >= modifier->text.find(".000 ");  // SQLite rounds the others
        if (modifier->text.starts_with("start of "))
            time = cut_clock(time, TimeForm::text, grain_hour_ms);
        else if (modifier->text.starts_with("weekday "))
            time = shifted_clock(time, TimeForm::text, grain_hour_ms, longest_month_ms);
        else if (shift && is_whole && std::abs(shift->months) <= clock_shift_max_ms / longest_month_ms)
            time = shifted_clock(time, TimeForm::text, std::gcd(shift->ms, grain_hour_ms),
                                 std::abs(shift->ms) + std::abs(shift->months) * longest_month_ms);
        else
            time = steps_of(time.steps_ms());
    }
    return time;
}

class TimeShapes {
  public:
    explicit TimeShapes(const std::function<TimeInput(ScanNode)>& input_of) : input_of_(input_of) {}

    bool uses_zone_grain() const { return uses_zone_grain_; }

    // Recurses as deep as the expression is, which the parser limits.
    TimeShape of(ScanNode node) {
        const TimeInput input = input_of_(node);
        if (input == TimeInput::other) return steps_of(1);
        if (input != TimeInput::none)
            return {input == TimeInput::milliseconds ? TimeForm::milliseconds : TimeForm::microseconds};
        const std::vector<ScanNode> operands = operands_of(node);
        std::vector<TimeShape> shapes;
        std::int64_t common_ms = 0;
        for (const ScanNode operand : operands)
            common_ms = std::gcd(common_ms, shapes.emplace_back(of(operand)).steps_ms());
        // The later of two clocks is also a clock, because their offsets decide which is later. The PostgreSQL
        // translator uses max() in this way to add days in a time zone.
        if (node->is_call("max") && shapes.size() == 2 && shapes[0].form == TimeForm::milliseconds &&
            shapes[1].form == TimeForm::milliseconds)
            return shifted_clock(shapes[0], TimeForm::milliseconds, shapes[1].grain_ms, shapes[1].reach_ms);
        // A TIMESTAMP(6) is shifted as a TIMESTAMP, and then gets its last three digits back.
        if (node->is_call("weir_us_restore") && shapes.size() == 2 && shapes[0].form == TimeForm::milliseconds &&
            shapes[1].form == TimeForm::microseconds)
            return converted_clock(shapes[0], TimeForm::milliseconds, TimeForm::microseconds);
        const auto is_clock = [](const TimeShape& shape) { return shape.form != TimeForm::steps; };
        const auto clock = std::ranges::find_if(shapes, is_clock);
        const auto is_constant = [](const TimeShape& shape) { return shape.steps_ms() == 0; };
        if (clock == shapes.end() || std::ranges::count_if(shapes, is_constant) + 1 != std::ssize(shapes))
            return steps_of(common_ms);
        const auto place = static_cast<std::size_t>(clock - shapes.begin());
        const std::optional<TimeShape> shape = node->kind == syntax::Kind::call
                                                   ? of_call(node->text, operands, place, *clock)
                                                   : of_operator(node, operands, place, *clock);
        return shape.value_or(steps_of(1));
    }

  private:
    // In the functions below, operands[place] is the clock `time`, and the other operands are constant. They return
    // nullopt if no rule applies.

    static std::optional<TimeShape> of_operator(ScanNode node, const std::vector<ScanNode>& operands, std::size_t place,
                                                TimeShape time) {
        // The PostgreSQL translator converts values to REAL even if they are REAL already.
        const bool makes_real = (node->kind == syntax::Kind::cast && node->type->word == "real" &&
                                 node->type->span.last == node->type->span.first + 1) ||
                                (node->is(syntax::Op::multiply) && operands[1 - place]->kind == syntax::Kind::number &&
                                 operands[1 - place]->text == "1.0");
        if (makes_real && time.form >= TimeForm::seconds) return time;
        if (node->kind != syntax::Kind::binary || (place != 0 && !node->is(syntax::Op::add))) return std::nullopt;
        const ScanNode other = operands[1 - place];
        if (node->is(syntax::Op::add) || node->is(syntax::Op::subtract)) {
            const std::optional<std::int64_t> ms = constant_ms(other);
            return ms ? std::optional(shifted_clock(time, TimeForm::milliseconds, *ms, std::abs(*ms))) : std::nullopt;
        }
        if (!node->is(syntax::Op::divide) || other->kind != syntax::Kind::number) return std::nullopt;
        // The division of two INTEGERs rounds towards zero, which moves the steps before 1970.
        const bool is_real = time.form == TimeForm::seconds ||
                             (time.form == TimeForm::milliseconds && other->text.find('.') != std::string::npos);
        const double divisor = number_from<double>(other->text).value_or(0);
        if (!is_real || divisor < 1 || divisor > 1e12 || divisor != std::floor(divisor)) return std::nullopt;
        time.form = TimeForm::quotient;
        time.unit_ms *= static_cast<std::int64_t>(divisor);
        return time;
    }

    std::optional<TimeShape> of_call(const std::string& name, const std::vector<ScanNode>& operands, std::size_t place,
                                     const TimeShape& time) {
        if (operands.size() == 1) return of_unary_call(name, time);
        if (operands.size() == 2 && place == 0) {
            const ScanNode other = operands[1];
            if (types::has_word("weir_us_add weir_us_subtract", name) && other->is_call("weir_us_of_ms") &&
                other->args.size() == 1)
                if (const std::optional<std::int64_t> ms = constant_ms(scan_node(other->args[0])))
                    return shifted_clock(time, TimeForm::microseconds, *ms, std::abs(*ms));
            if (const std::optional<std::int64_t> months = constant_ms(other);
                name == "weir_add_months" && months && std::abs(*months) <= clock_shift_max_ms / longest_month_ms)
                return shifted_clock(time, TimeForm::milliseconds, grain_hour_ms, std::abs(*months) * longest_month_ms);
        }
        for (std::size_t i = 0; i < operands.size(); ++i)
            if (i != place && !string_literal(operands[i])) return std::nullopt;
        if (place == 0) return of_time_and_texts(name, operands, time);
        return place == 1 ? of_text_and_time(name, operands, time) : std::nullopt;
    }

    static std::optional<TimeShape> of_unary_call(const std::string& name, const TimeShape& time) {
        if (name == "floor" && time.form >= TimeForm::seconds) return cut_clock(time, time.form, time.unit_ms);
        if (name == "epoch_ms") return converted_clock(time, TimeForm::milliseconds, TimeForm::milliseconds);
        if (name == "rfc3339") return converted_clock(time, TimeForm::milliseconds, TimeForm::text);
        if (name == "weir_us_floor") return converted_clock(time, TimeForm::microseconds, TimeForm::milliseconds);
        if (name == "weir_us_text") return converted_clock(time, TimeForm::microseconds, TimeForm::text);
        if (name == "weir_date") return cut_clock(time, TimeForm::milliseconds, grain_hour_ms);
        return of_date_function(name, time);
    }

    static std::optional<TimeShape> of_date_function(const std::string& name, const TimeShape& time) {
        if (!types::has_word("date datetime time unixepoch", name)) return std::nullopt;
        return cut_clock(time, TimeForm::text, name == "date" ? grain_hour_ms : grain_second_ms);
    }

    TimeShape in_zone(const TimeShape& time, const std::string& zone) {
        // The offsets of all zones, and the times at which they change, have whole seconds.
        std::int64_t grain_ms = zone == "UTC" ? 0 : grain_second_ms;
        if (grain_ms != 0 && time.reach_ms + longest_month_ms <= zone_shift_max_ms) {
            grain_ms = record::zone_grain_ms(record::sql_zone_table, zone, zone_grains_since_ms - zone_shift_max_ms);
            uses_zone_grain_ = true;
        }
        return shifted_clock(time, TimeForm::milliseconds, grain_ms, longest_month_ms);
    }

    std::optional<TimeShape> of_time_and_texts(const std::string& name, const std::vector<ScanNode>& operands,
                                               const TimeShape& time) {
        const std::string& text = operands[1]->text;
        if (name == "bucket")
            return cut_clock(operands.size() == 3 ? in_zone(time, operands[2]->text) : time, TimeForm::milliseconds,
                             grain_of_bucket(text));
        if (name == "weir_local" || name == "weir_utc") return in_zone(time, text);
        if (name == "to_char" || name == "weir_exact_to_char")
            return cut_clock(time, TimeForm::text, grain_of_to_char(text));
        return of_date_function(name, modified_clock(time, std::span(operands).subspan(1)));
    }

    static std::optional<TimeShape> of_text_and_time(const std::string& name, const std::vector<ScanNode>& operands,
                                                     const TimeShape& time) {
        const std::string& text = operands[0]->text;
        if (name == "date_part" || name == "weir_us_part") {
            const std::optional<record::TimeField> field = record::time_field(text);
            // The second of the minute is a clock that is set back each minute.
            if (field == record::TimeField::second && name == "date_part")
                return converted_clock(shifted_clock(time, TimeForm::milliseconds, grain_minute_ms, 0),
                                       TimeForm::milliseconds, TimeForm::seconds);
            if (field != record::TimeField::epoch)
                return cut_clock(time, TimeForm::milliseconds,
                                 field && name == "date_part" ? grain_of_field(*field) : 1);
            if (name == "date_part") return converted_clock(time, TimeForm::milliseconds, TimeForm::seconds);
            // A shifted time in microseconds could need more digits than a REAL has.
            if (time.reach_ms > 0) return std::nullopt;
            return converted_clock(time, TimeForm::microseconds, TimeForm::seconds);
        }
        if (name == "weir_strftime" && time.form == TimeForm::milliseconds)
            return cut_clock(time, time.form, grain_of_strftime(text));
        if (name != "strftime" && name != "weir_strftime") return std::nullopt;
        const TimeShape modified = modified_clock(time, std::span(operands).subspan(2));
        // The binder generates this format when it emulates the format letters that SQLite lacks.
        if (text == "%Y-%m-%dT%H:%M:%fZ") return converted_clock(modified, TimeForm::text, TimeForm::text);
        return cut_clock(modified, TimeForm::text, grain_of_strftime(text));
    }

    const std::function<TimeInput(ScanNode)>& input_of_;
    bool uses_zone_grain_ = false;
};

}  // namespace

TimeGrain time_grain(ScanNode node, const std::function<TimeInput(ScanNode)>& input_of) {
    TimeShapes shapes(input_of);
    const std::int64_t ms = std::gcd(shapes.of(node).steps_ms(), grain_hour_ms);
    return {ms, shapes.uses_zone_grain() ? std::optional(zone_grains_since_ms) : std::nullopt};
}

}  // namespace weir::sql
