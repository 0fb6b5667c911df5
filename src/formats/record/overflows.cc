#include "record/overflows.h"

#include <algorithm>
#include <utility>

namespace weir::record {
namespace {

thread_local Overflows* overflows_of_thread = nullptr;

}  // namespace

std::string_view omission_name(Omission why) {
    constexpr std::array<std::string_view, all_omissions.size()> names{"not_a_number",   "not_a_time", "not_a_boolean",
                                                                       "failed",         "no_partner", "closed_window",
                                                                       "removed_window", "given_up",   "dead_letter"};
    return names.at(static_cast<std::size_t>(why));
}

std::string_view omission_text(Omission why) {
    constexpr std::array<std::string_view, all_omissions.size()> texts{"a text is not a number",
                                                                       "a text is not a time",
                                                                       "a text is not true or false",
                                                                       "an expression has failed",
                                                                       "a joined table has no row with its key",
                                                                       "a limit has closed its window",
                                                                       "KEEP has removed its window",
                                                                       "it had no partner, and could not be kept",
                                                                       "it has become a dead letter"};
    return texts.at(static_cast<std::size_t>(why));
}

void Omitted::add(const OmittedEvent& event) {
    if (!events.empty()) {  // an event in several windows, or with several failures
        const OmittedEvent& last = events.back();
        if (last.offset == event.offset && last.partition == event.partition && last.stream == event.stream &&
            last.why == event.why)
            return;
    }
    if (events.size() < omitted_events_max * all_omissions.size())
        events.push_back(event);
    else
        ++unlisted.at(static_cast<std::size_t>(event.why));
}

void Omitted::forget_unreadable_values() {
    std::erase_if(events, [](const OmittedEvent& event) { return event.why < Omission::failed; });
    std::fill_n(unlisted.begin(), static_cast<std::size_t>(Omission::failed), 0);
}

OverflowScope::OverflowScope(Overflows* count) : outer_(std::exchange(overflows_of_thread, count)) {}

OverflowScope::~OverflowScope() {
    overflows_of_thread = outer_;
}

void count_overflow() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->decimals;
}

void count_overlong_text() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->texts;
}

void count_unknown_zone() {
    if (overflows_of_thread != nullptr) ++overflows_of_thread->zones;
}

void count_omission(OmittedEvent event) {
    if (overflows_of_thread == nullptr) return;
    if (event.stream.is_null()) event.stream = overflows_of_thread->stream;
    overflows_of_thread->omitted.add(event);
}

void count_omission(Omission why, int change) {
    if (overflows_of_thread != nullptr)
        overflows_of_thread->omitted.unlisted.at(static_cast<std::size_t>(why)) += change;
}

}  // namespace weir::record
