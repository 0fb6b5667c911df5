#include "cli/produce/event_lines.h"

#include "base/concat.h"
#include "record/json_string.h"
#include "record/json_syntax.h"
#include "record/members.h"
#include "record/time_rule.h"

#include <utility>

namespace weir::cli {

void EventLines::add_members(const std::string& file, const std::string& year) {
    added_members_ = year.empty() ? "" : concat('"', record::year_member, "\":\"", year, '"');
    if (file.empty()) return;
    append_all(added_members_, year.empty() ? "\"" : ",\"", file_member, "\":");
    record::append_json_string(file, added_members_);
}

void EventLines::add(std::string_view event, std::int64_t line, bool is_salvaged) {
    if (line < first_line_) return;
    if (each_.empty()) envelope_ = bytes_added_ == 0 ? record::envelope_path(event) : std::string();
    // What is no JSON goes as it is, so that the server keeps it as a dead letter.
    if (each_.empty() || !record::is_json(event)) return add_event(event, line, is_salvaged);
    const record::Elements elements = record::elements_at(event, each_);
    if (!elements.is_found) leave_out("no_array", line, "it has no array at the given path; not sent");
    for (const std::string_view element : elements.all)
        add_event(element, line, is_salvaged);
}

void EventLines::add_event(std::string_view event, std::int64_t line, bool is_salvaged) {
    const std::size_t begin = text_.size();
    text_ += event;
    if (const std::size_t last = added_members_.empty() ? 0 : event.find_last_not_of(" \t\r");
        last > 0 && last != event.npos && event[last] == '}') {
        const std::size_t before = event.find_last_not_of(" \t\r", last - 1);
        const bool is_empty = before == event.npos || event[before] == '{';
        text_.insert(begin + last, (is_empty ? "" : ",") + added_members_);
    }
    text_ += '\n';
    bytes_added_ += text_.size() - begin;
    events_.push_back({text_.size(), line, is_salvaged});
}

void EventLines::leave_out(const std::string& reason, std::int64_t line, std::string_view why) {
    if (line < first_line_) return;
    LeftOut& left = left_out_[reason];
    if (left.count++ > 0) return;
    left.first_line = line;
    left.why = why;
}

LineBatch EventLines::take(std::size_t events_max, std::size_t bytes_max, bool take_less) {
    LineBatch batch;
    const std::size_t start = first_ == 0 ? 0 : events_[first_ - 1].end;
    std::size_t last = first_;
    bool is_full = false;
    while (last < events_.size() && !is_full) {
        is_full = last > first_ && events_[last].end - start > bytes_max;
        if (is_full) break;
        ++last;
        is_full = last - first_ >= events_max || events_[last - 1].end - start >= bytes_max;
    }
    if (last == first_ || !(is_full || take_less)) return batch;
    const std::size_t end = events_[last - 1].end;
    batch.body.assign(text_, start, end - start);
    batch.lines.reserve(last - first_);
    for (; first_ < last; ++first_) {
        batch.lines.push_back(events_[first_].line);
        batch.are_salvaged.push_back(events_[first_].is_salvaged);
    }
    // What is gone is given back once it is the larger part.
    if (end >= text_.size() / 2) {
        text_.erase(0, end);
        events_.erase(events_.begin(), events_.begin() + static_cast<std::ptrdiff_t>(std::exchange(first_, 0)));
        for (Event& event : events_)
            event.end -= end;
    }
    return batch;
}

std::map<std::string, LeftOut> EventLines::take_left_out() {
    return std::exchange(left_out_, {});
}

}  // namespace weir::cli
