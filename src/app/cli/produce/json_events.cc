#include "cli/produce/json_events.h"

#include "base/ascii.h"

#include <algorithm>
#include <utility>

namespace weir::cli {
namespace {

constexpr const char* too_long_json =
    "longer than a request may be: an event or an envelope can have 60 MiB, so split it, for example into a line for "
    "each event";
static_assert(EventLines::event_bytes_max == std::size_t{60} << 20);

constexpr std::size_t brackets_max = 10'000;  // the server refuses what is deeper than 64

bool is_json_space(char c) {
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

bool is_scalar(char c) {
    return is_letter_or_digit(c) || c == '-' || c == '+' || c == '.';
}

// Without the line ends and the indentation, which mean nothing between the parts of a value.
std::string on_one_line(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        std::string_view line = text.substr(0, end);
        while (!line.empty() && is_json_space(line.back()))
            line.remove_suffix(1);
        out += line;
        text.remove_prefix(std::min(end + 1, text.size()));
        text.remove_prefix(
            static_cast<std::size_t>(std::find_if_not(text.begin(), text.end(), is_json_space) - text.begin()));
    }
    return out;
}

}  // namespace

// `at` is inside of one. A line end in a string is a fault.
JsonOutline::Step JsonOutline::take_string(std::string_view text, std::size_t& at) {
    for (; at < text.size(); ++at) {
        const char c = text[at];
        if (std::exchange(is_escaped_, false)) continue;
        if (static_cast<unsigned char>(c) < 0x20) return Step::broken;
        if (c == '\\') is_escaped_ = true;
        if (c != '"') continue;
        ++at;
        is_in_string_ = false;
        next_ = is_key_ ? Next::colon : Next::comma_or_end;
        break;
    }
    return Step::more;
}

JsonOutline::Step JsonOutline::take(std::string_view text, std::size_t& at) {
    const char c = text[at];
    const bool in_object = open_.ends_with('{');
    const bool wants_key = next_ == Next::key || next_ == Next::key_or_end;
    const bool wants_value = next_ == Next::value || next_ == Next::value_or_end;
    const bool may_end = next_ == Next::comma_or_end || next_ == Next::key_or_end || next_ == Next::value_or_end;
    if (may_end && !open_.empty() && c == (in_object ? '}' : ']')) {
        open_.pop_back();
        next_ = Next::comma_or_end;
        ++at;
        return open_.empty() ? Step::whole : Step::more;
    }
    if (next_ == Next::comma_or_end && c == ',') {
        next_ = in_object ? Next::key : Next::value;
    } else if (next_ == Next::colon && c == ':') {
        next_ = Next::value;
    } else if ((wants_key || wants_value) && c == '"') {
        is_in_string_ = true;
        is_key_ = wants_key;
    } else if (wants_value && (c == '{' || c == '[') && open_.size() < brackets_max) {
        open_ += c;
        next_ = c == '{' ? Next::key_or_end : Next::value_or_end;
    } else if (wants_value && is_scalar(c)) {
        const auto end = static_cast<std::size_t>(
            std::find_if_not(text.begin() + static_cast<std::ptrdiff_t>(at), text.end(), is_scalar) - text.begin());
        if (end == text.size()) return Step::broken;  // the caller knows that it may go on
        at = end;
        next_ = Next::comma_or_end;
        return Step::more;
    } else {
        return Step::broken;
    }
    ++at;
    return Step::more;
}

JsonOutline::Step JsonOutline::follow(std::string_view text, std::size_t& at) {
    while (at < text.size()) {
        if (!is_in_string_ && is_json_space(text[at])) {
            ++at;
            continue;
        }
        // A number or a word may go on behind the text.
        const bool is_cut_off = !is_in_string_ && is_scalar(text[at]) &&
                                std::all_of(text.begin() + static_cast<std::ptrdiff_t>(at), text.end(), is_scalar);
        if (is_cut_off) return Step::more;
        const Step step = is_in_string_ ? take_string(text, at) : take(text, at);
        if (step != Step::more) return step;
    }
    return Step::more;
}

Error JsonEvents::error(std::size_t at, const char* what) const {
    const auto begin = text_.begin() + static_cast<std::ptrdiff_t>(at_);
    const std::int64_t line = line_ + std::count(begin, text_.begin() + static_cast<std::ptrdiff_t>(at), '\n');
    return make_error(Errc::corrupt, "line ", line, ": ", what);
}

Status JsonEvents::feed(std::string_view text) {
    text_ += text;
    return take(More::soon);
}

Status JsonEvents::finish() {
    TRY(take(More::never));
    if (is_in_array_) return error(text_.size(), "the JSON array is never closed; is the file cut off?");
    return {};
}

Status JsonEvents::take(More more) {
    while (true) {
        if (is_skipping_) {
            const std::size_t end = text_.find('\n', at_);
            at_ = end == std::string::npos ? text_.size() : end;
            if (end == std::string::npos) break;
            is_skipping_ = false;
        }
        if (state_ == At::between) {
            if (!skip_space()) break;
            if (text_[at_] == '[' && !is_in_array_ && begin_array(more)) {
                if (!is_in_array_) break;  // what stands in it decides, and is not there yet
                continue;
            }
            if (!is_in_array_ && take_simple_line()) continue;
            seen_ = at_;
            outline_ = {};
            state_ = text_[at_] == '{' ? At::within : At::fault;
        }
        if (is_in_array_ && state_ == At::fault) return error(seen_, "the JSON array is broken here");
        if (take_event(more)) continue;
        if (is_in_array_ && (state_ == At::fault)) return error(seen_, "the JSON array is broken here");
        if (text_.size() - at_ <= EventLines::event_bytes_max) break;
        TRY(leave_out_long());
    }
    text_.erase(0, at_);
    seen_ -= std::min(at_, seen_);
    at_ = 0;
    return {};
}

// To the next event. False: there is none yet.
bool JsonEvents::skip_space() {
    for (; at_ < text_.size(); ++at_) {
        const char c = text_[at_];
        if (c == '\n') ++line_;
        if (is_in_array_ && c == ']')
            is_in_array_ = false;
        else if (!is_json_space(c) && !(is_in_array_ && c == ','))
            return true;
    }
    return false;
}

// An array of objects holds events. Any other is a line as it stands. True: it holds them, or nobody knows yet.
bool JsonEvents::begin_array(More more) {
    const auto begin = text_.begin() + static_cast<std::ptrdiff_t>(at_) + 1;
    const auto next = std::find_if_not(begin, text_.end(), is_json_space);
    if (next == text_.end()) return more != More::never;
    if (*next != '{' && !(*next == ']' && is_first_)) return false;
    is_in_array_ = true;
    ++at_;
    return true;
}

// The usual case, without a look at every byte: in valid JSON no line ends in } where the next begins with {, unless
// both are events.
bool JsonEvents::take_simple_line() {
    const std::size_t end = text_.find('\n', at_);
    if (text_[at_] != '{' || end == std::string::npos || end + 1 >= text_.size() || text_[end + 1] != '{') return false;
    std::size_t last = end;
    while (is_json_space(text_[last - 1]))
        --last;
    if (text_[last - 1] != '}') return false;
    // Several events on a line, or a text that looks so.
    for (std::size_t close = text_.find('}', at_); close + 1 < last; close = text_.find('}', close + 1)) {
        std::size_t next = close + 1;
        while (is_json_space(text_[next]))
            ++next;
        if (text_[next] == '{') return false;
    }
    add(end, false);
    return true;
}

// False: the event is not whole yet.
bool JsonEvents::take_event(More more) {
    if (state_ == At::within) {
        const JsonOutline::Step step = outline_.follow(text_, seen_);
        if (step == JsonOutline::Step::whole) state_ = At::behind;
        if (step == JsonOutline::Step::broken) state_ = At::fault;
        if (step == JsonOutline::Step::more) {
            if (more != More::never || is_in_array_) return false;  // finish() says what an open array is
            state_ = At::fault;
            seen_ = text_.size();
        }
    }
    if (state_ == At::behind) {
        // What follows on the same line has to be another event: else the line is none.
        std::size_t next = seen_;
        while (next < text_.size() && is_json_space(text_[next]) && text_[next] != '\n')
            ++next;
        if (next == text_.size() && more == More::soon && !is_in_array_) return false;
        if (is_in_array_ || next == text_.size() || text_[next] == '\n' || text_[next] == '{' || text_[next] == '[') {
            add(seen_, false);
            return true;
        }
        state_ = At::fault;
        seen_ = next;
    }
    return !is_in_array_ && take_broken(more);
}

// Ends what is broken where a line begins that can be no part of it. False: that line is not there yet.
bool JsonEvents::take_broken(More more) {
    std::size_t begin = text_.find('\n', at_);
    if (begin == std::string::npos && more != More::never) return false;
    while (begin != std::string::npos) {
        ++begin;
        const bool is_seen = begin <= seen_;
        if (begin == text_.size() && more == More::soon) return false;
        if (begin == text_.size()) break;
        constexpr std::string_view inner = " \t\r}]";
        if (is_seen ? text_[begin] == '{' : inner.find(text_[begin]) == std::string_view::npos) break;
        begin = text_.find('\n', begin);
        if (begin == std::string::npos && more != More::never) return false;
    }
    add(std::min(begin, text_.size()), true);
    return true;
}

// What no request may hold is left out with its line. Of an event that has several lines nobody knows where it ends.
Status JsonEvents::leave_out_long() {
    if (is_in_array_ || text_.find('\n', at_) != std::string::npos) return error(at_, too_long_json);
    out_.leave_out("too_large", line_, concat(too_long_json, "; not sent"));
    at_ = text_.size();
    state_ = At::between;
    is_skipping_ = true;
    return {};
}

void JsonEvents::add(std::size_t end, bool is_broken) {
    std::string_view event = std::string_view(text_).substr(at_, end - at_);
    while (!event.empty() &&
           (event.back() == '\n' || event.back() == '\r' || (!is_broken && is_json_space(event.back()))))
        event.remove_suffix(1);
    const bool has_lines = event.find('\n') != std::string_view::npos;
    std::string joined;
    if (has_lines && is_broken) {
        joined = event;
        std::replace(joined.begin(), joined.end(), '\n', '\r');
    } else if (has_lines) {
        joined = on_one_line(event);
    }
    if (event.size() > EventLines::event_bytes_max)
        out_.leave_out("too_large", line_, concat(too_long_json, "; not sent"));
    else
        out_.add(has_lines ? joined : event, line_);
    line_ +=
        std::ranges::count(std::string_view(text_).substr(at_, end - at_).substr(has_lines ? 0 : event.size()), '\n');
    at_ = end;
    state_ = At::between;
    is_first_ = false;
}

}  // namespace weir::cli
