#include "cli/produce/multiline.h"

#include "base/ascii.h"
#include "record/colours.h"

#include <algorithm>

namespace weir::cli {
namespace {

constexpr std::string_view traceback_line = "Traceback (most recent call last):";

bool is_indented(std::string_view line) {
    return line.empty() || line[0] == ' ' || line[0] == '\t';
}

// Whether something like 8:15:00 stands near its beginning.
bool has_clock_time(std::string_view line) {
    line = line.substr(0, 48);
    for (std::size_t at = line.find(':', 1); at != line.npos && at + 6 <= line.size(); at = line.find(':', at + 1))
        if (is_digit(line[at - 1]) && is_digits(line.substr(at + 1, 2)) && line[at + 3] == ':' &&
            is_digits(line.substr(at + 4, 2)))
            return true;
    return false;
}

// Returns the qualified name with which the line begins, if a colon or nothing follows it.
std::string_view leading_class(std::string_view line) {
    const std::string_view name = line.substr(0, line.find(':'));
    return !name.empty() && !is_digit(name[0]) && is_word_with(name, "._$") ? name : std::string_view();
}

// "java.io.IOException: closed" and "TypeError: ...", but not "Error: ...", with which many messages begin.
bool names_exception(std::string_view line) {
    const std::string_view name = leading_class(line);
    return name != "Error" && (name.ends_with("Exception") || name.ends_with("Error") || name.ends_with("Throwable"));
}

bool chains_traceback(std::string_view line) {
    return line.starts_with("During handling of the above exception") ||
           line.starts_with("The above exception was the direct cause");
}

bool begins_rust_panic(std::string_view line) {
    return line.starts_with("thread '") && line.find(" panicked at ") != line.npos;
}

bool begins_panic(std::string_view line) {
    return line.starts_with("panic: ") || line.starts_with("fatal error: ") || begins_rust_panic(line);
}

bool begins_goroutine(std::string_view line) {
    return line.starts_with("goroutine ") && line.ends_with("]:");
}

// Returns whether it is a Go function such as "main.(*T).run(0x1)", or a remark that Go or Rust adds to a panic.
bool continues_panic(std::string_view line) {
    const std::size_t open = line.find('(');
    if (line.ends_with(')') && open != line.npos && open < line.find_first_of(" :")) return true;
    return line.starts_with("created by ") || line.starts_with("[signal ") || line.starts_with("exit status ") ||
           line.starts_with("...") || line.starts_with("note: ") || line == "runtime stack:";
}

// Returns whether it is the heading of a stack trace of Go, PHP or Rust.
bool heads_frames(std::string_view line) {
    return begins_goroutine(line) || line == "Stack trace:" || line == "[stacktrace]" || line == "stack backtrace:";
}

// Returns whether it is a frame of PHP ("#0 a.php(12): f()") or Ruby ("a.rb:5:in 'f'"), which are not indented.
bool is_bare_frame(std::string_view line) {
    const std::string_view word = line.substr(0, line.find(' '));
    if (word.ends_with(":in") && word.find(".rb:") != word.npos) return !line.ends_with(')');
    return word.size() > 1 && word[0] == '#' && is_digits(word.substr(1)) &&
           (line.find("): ") != line.npos || line.find("]: ") != line.npos || line.ends_with(" {main}"));
}

// Returns whether it is an exception as Rails logs it: "ActiveRecord::RecordNotFound (no such user):".
bool names_rails_exception(std::string_view line) {
    const std::string_view name = line.substr(0, line.find(" ("));
    return line.ends_with("):") && is_word_with(name, ":") && (name.ends_with("Error") || name.find("::") != name.npos);
}

}  // namespace

bool LineJoiner::belongs(std::string_view line) const {
    if (bytes_ == 0 || bytes_ > event_bytes_max) return false;
    if (is_indented(line) || line.starts_with("Caused by:") || chains_traceback(line)) return true;
    if (line.starts_with(traceback_line)) return python_ != Python::ended;
    if (python_ == Python::in_frames && !leading_class(line).empty()) return true;
    if (begins_panic(line)) return false;
    if (awaits_message_ || heads_frames(line) || is_bare_frame(line) || (is_in_panic_ && continues_panic(line)))
        return true;
    if (line == "}") return true;  // Node prints an error's properties in braces
    if ((names_exception(line) || names_rails_exception(line)) && !has_exception_) return true;
    return began_with_time_ && has_exception_ && !has_clock_time(line) && !line.starts_with("Exception in thread ");
}

bool LineJoiner::continues(std::string_view line) {
    const bool is_same = belongs(line);
    if (!is_same) {
        *this = {};
        began_with_time_ = has_clock_time(line);
    }
    bytes_ += line.size() + 1;
    const bool ends_frames = python_ == Python::in_frames && !is_indented(line);
    has_exception_ =
        has_exception_ || ends_frames || names_exception(line) || names_rails_exception(line) || heads_frames(line);
    is_in_panic_ = is_in_panic_ || begins_panic(line) || begins_goroutine(line);
    awaits_message_ = begins_rust_panic(line) && line.ends_with(':');
    if (ends_frames) python_ = Python::ended;
    if (chains_traceback(line)) python_ = Python::chained;
    if (line.starts_with(traceback_line)) python_ = Python::in_frames;
    return is_same;
}

std::size_t finished_events_bytes(std::string_view lines, std::int64_t events_max) {
    LineJoiner joiner;
    std::size_t finished = 0;
    for (std::size_t at = 0, end = 0; events_max > 0 && (end = lines.find('\n', at)) != lines.npos; at = end + 1) {
        std::string_view line = lines.substr(at, end - at);
        if (line.ends_with('\r')) line.remove_suffix(1);
        if (joiner.continues(record::without_colours(line)) || at == 0) continue;
        finished = at;
        --events_max;
    }
    return finished;
}

}  // namespace weir::cli
