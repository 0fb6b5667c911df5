#include "record/detail/time_layout.h"

#include "base/ascii.h"
#include "base/concat.h"
#include "base/name_map.h"
#include "record/detail/decimal.h"
#include "record/detail/time_forms.h"
#include "record/detail/zone_abbreviations.h"
#include "record/time_rule.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

namespace weir::record {
namespace {

// Any other text could change the meaning of a time, as an unknown zone does, or make it a name such as INV-2026-03-05.
constexpr auto layout_words = std::to_array<std::string_view>({"T", "at", "um", "Uhr", "h"});
constexpr auto layout_marks =
    std::to_array<std::string_view>({"-", "/", ".", ",", ":", "_", "@", "\u00A0", "\u202F", "年", "月", "日", "時",
                                     "时", "分", "秒", "년", "월", "일"});

struct LayoutStep {
    std::string mark;  // the literal text before it
    char letter = 0;   // of a FORMAT. '1', '2' and '3' are the short numbers of a date, in their order
};

// Reads steps until the text ends or something in it cannot be a part of the time.
class LayoutSteps {
  public:
    explicit LayoutSteps(std::string_view text) : text_(text), rest_(text) {
        while (!rest_.empty() && (take_zone() || take_number() || take_word() || take_mark())) {
        }
    }

    bool is_at_end() const { return rest_.empty(); }
    bool has(char letter) const { return std::ranges::count(steps_, letter, &LayoutStep::letter) > 0; }
    bool is_complete() const { return date_parts_ == 3 && has('H') == has('M') && has_plausible_marks(); }
    bool has_distant_year() const { return has_distant_year_; }
    std::string_view through_last_number() const { return text_.substr(0, numbers_end_); }

    TimeLayout layout() const {
        const std::string_view mark = date_marks_[1];
        const bool is_dotted = mark.starts_with('.');
        const bool is_usual = mark == "/" || mark == "-" || (is_dotted && has('Y'));
        const bool is_code = may_be_code_ || !(has('b') || is_usual || has_units());
        if (has('b')) return {format("dy"), format("dy"), "", false, is_code};
        if (begins_with_year_) return {format("md"), format("md"), "", false, is_code};
        return {format("dmy"), format("mdy"), has('Y') ? "" : format("ymd"), is_dotted, is_code};
    }

    std::string pattern() const {
        std::string out;
        for (const LayoutStep& step : steps_) {
            if (step.letter == 'f') continue;
            for (const char c : step.mark)
                out += c == '.' ? "\\." : c == ' ' ? " +" : std::string(1, c);
            out += step_pattern(step);
        }
        return out;
    }

  private:
    static std::string_view step_pattern(const LayoutStep& step) {
        if (step.letter == 'Y') return R"(\d{4})";
        if (step.letter == 'S') return R"(\d\d(?:[.,]\d+)?)";
        if (step.letter == 'z') return R"([+-]\d\d(?::?\d\d)?)";
        return std::string_view("abpZ").find(step.letter) == std::string_view::npos ? R"(\d\d?)" : "[A-Za-z]+";
    }

    // `order`: the letters of the date's short numbers.
    std::string format(std::string_view order) const {
        std::string out;
        for (const LayoutStep& step : steps_) {
            char letter = step.letter == 'H' && has('p') ? 'I' : step.letter;
            if (is_digit(letter)) letter = order[static_cast<std::size_t>(letter - '1')];
            append_all(out, step.mark, "%", std::string(1, letter));
        }
        return out + (mark_.ends_with(' ') ? mark_.substr(0, mark_.size() - 1) : mark_);
    }

    // Other numbers may stand beside a time, as in "12: Mar 25 08:15:00" and "1.2 2026-03-05 08:15:00".
    bool has_plausible_marks() const {
        const auto minute = std::ranges::find(steps_, 'M', &LayoutStep::letter);
        if (minute != steps_.end() && minute->mark == "-" && !has('S')) return false;
        return date_marks_[1] == date_marks_[2] || (has('Y') && has('b')) || has_units();
    }

    bool has_units() const { return date_marks_[1].starts_with("年") || date_marks_[1].starts_with("년"); }

    char last() const { return steps_.empty() ? '\0' : steps_.back().letter; }

    bool add(char letter, std::size_t size) {
        if (has(letter) || (steps_.empty() && !mark_.empty())) return false;
        steps_.push_back({mark_, letter});
        mark_.clear();
        rest_.remove_prefix(size);
        return true;
    }

    bool add_date_part(char letter, std::size_t size) {
        if (date_parts_ == 3) return false;
        // Only Thu Mar 5 08:15:00 2026 has its time of day within the date.
        if (date_parts_ > 0 && has('H') && !begins_with_clock_ && !(letter == 'Y' && has('b'))) return false;
        date_marks_.at(date_parts_) = mark_;
        if (!add(letter, size)) return false;
        begins_with_year_ = begins_with_year_ || (letter == 'Y' && date_parts_ == 0);
        ++date_parts_;
        return true;
    }

    bool take_zone() {
        // 10:00-11:00 is a range.
        if (!has('M') || rest_[0] == ' ' || (rest_[0] == '-' && !has('S') && mark_.empty())) return false;
        std::string_view after = rest_;
        std::optional<std::int64_t> offset_ms;
        if (detail::take_offset(after, offset_ms))
            return add(is_ascii_letter(rest_[0]) ? 'Z' : 'z', rest_.size() - after.size());
        const std::string_view word = detail::word_at(rest_);
        const auto is_it = [word](const auto& zone) { return word == zone.winter || word == zone.summer; };
        return std::ranges::any_of(detail::zone_abbreviations, is_it) && add('Z', word.size());
    }

    bool take_number() {
        const std::size_t size = detail::digits_at(rest_);
        if (size == 0 || !(continue_clock(size) || begin_clock(size) || take_date_number(size))) return false;
        numbers_end_ = text_.size() - rest_.size();
        return true;
    }

    bool continue_clock(std::size_t size) {
        if (last() == 'S') return (mark_ == "." || mark_ == "," || (mark_ == ":" && size == 3)) && add('f', size);
        if (size != 2 || mark_.empty() || mark_.find_first_of(" ,/") != std::string::npos) return false;
        if (last() == 'M') return (mark_ == steps_.back().mark || mark_ == "分") && add('S', size);
        if (last() != 'H') return false;
        may_be_code_ = may_be_code_ || mark_ == "." || mark_ == "-" || mark_ == "_";
        return add('M', size);
    }

    bool begin_clock(std::size_t size) {
        if (has('H') || mark_ == ".") return false;  // 10.1.77.3:22 is an address
        if (date_parts_ == 3 && has('Y') && (size == 6 || (size == 4 && date_marks_[2].empty()))) {
            may_be_code_ = true;
            return add('H', 2) && add('M', 2) && (size == 4 || add('S', 2));
        }
        const bool has_colon = rest_.substr(size).starts_with(':') && mark_ != ":";
        if (size > 2 || (date_parts_ < 3 && !has_colon)) return false;
        begins_with_clock_ = date_parts_ == 0;
        return add('H', size);
    }

    bool take_date_number(std::size_t size) {
        const auto next_short = [this] { return has('2') ? '3' : has('1') ? '2' : '1'; };
        if (size <= 2) return add_date_part(next_short(), size);
        const bool is_recent = rest_.starts_with("19") || rest_.starts_with("20");
        if (size == 4) {
            if (date_parts_ == 1 || !add_date_part('Y', size)) return false;
            has_distant_year_ = !is_recent;
            return true;
        }
        return is_recent && (size == 8 || size == 14) && date_parts_ == 0 && add_date_part('Y', 4) &&
               add_date_part('1', 2) && add_date_part('2', 2);
    }

    bool take_word() {
        const std::string_view word = detail::word_at(rest_);
        if (word.empty()) return false;
        if (detail::month_of(word) > 0) return date_parts_ < 2 && add_date_part('b', word.size());
        if (detail::is_weekday(word)) return date_parts_ % 3 == 0 && add('a', word.size());
        if (compare_names(word, "AM") == 0 || compare_names(word, "PM") == 0) return has('M') && add('p', word.size());
        return std::ranges::count(layout_words, word) > 0 && take_literal(word);
    }

    bool take_mark() {
        if (rest_[0] == ' ') {
            rest_.remove_prefix(detail::blanks_at(rest_));
            if (!steps_.empty()) mark_ += ' ';
            return true;
        }
        return std::ranges::any_of(layout_marks, [this](std::string_view mark) { return take_literal(mark); });
    }

    bool take_literal(std::string_view literal) {
        if (!rest_.starts_with(literal)) return false;
        mark_ += literal;
        rest_.remove_prefix(literal.size());
        return true;
    }

    std::string_view text_, rest_;
    std::vector<LayoutStep> steps_;
    std::string mark_;                       // since the last step
    std::array<std::string, 3> date_marks_;  // before each part of the date
    std::size_t date_parts_ = 0, numbers_end_ = 0;
    bool begins_with_year_ = false, begins_with_clock_ = false, may_be_code_ = false, has_distant_year_ = false;
};

}  // namespace

std::optional<TimeLayout> time_layout_of(std::string_view text) {
    const LayoutSteps steps(text);
    if (!steps.is_at_end() || !steps.is_complete()) return std::nullopt;
    return steps.layout();
}

std::string leading_time_pattern(std::string_view text) {
    const std::string_view time = LayoutSteps(text).through_last_number();
    const LayoutSteps steps(time);
    // In a log, 4711 beside a day and a month is a process id.
    if (!steps.is_complete() || !steps.has('H') || steps.has_distant_year()) return {};
    const TimeLayout layout = steps.layout();
    // The zone is not known yet, so a time with an abbreviation cannot be tried.
    const auto reads = [time](const std::string& format) {
        const auto rule = TimeRule::make(format, "", "");
        return !format.empty() && rule && rule.value()->read(time).has_value();
    };
    if (reads(layout.year_first)) return {};
    return steps.has('Z') || reads(layout.day_first) || reads(layout.month_first) ? steps.pattern() : "";
}

}  // namespace weir::record
