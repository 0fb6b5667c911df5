// Counts the values that became NULL because they are too large, their time zone is unknown or their expression has
// failed. They arise deep inside of SQLite's functions and of operators, which do not know whose flow they compute, so
// the count belongs to the thread.
#pragma once

#include "base/ids.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace weir::record {

// Why a flow has left out a value or an event.
enum class Omission : std::uint8_t {
    not_a_number,
    not_a_time,
    not_a_boolean,
    failed,          // any other error of an expression
    no_partner,      // an inner join on arrival has found no row with its key
    closed_window,   // by a limit
    removed_window,  // by the KEEP of a rollup's source
    given_up,        // it had no partner, and its flow could not keep it
    dead_letter,     // a derived stream or table has rejected it
};
constexpr std::array all_omissions{Omission::not_a_number,   Omission::not_a_time, Omission::not_a_boolean,
                                   Omission::failed,         Omission::no_partner, Omission::closed_window,
                                   Omission::removed_window, Omission::given_up,   Omission::dead_letter};
std::string_view omission_name(Omission why);  // it is stored
std::string_view omission_text(Omission why);  // "a text is not a number". Dead letters store it

// What a statement does with the omissions of a flow. It is stored.
enum class OmissionChange : std::uint8_t {
    resend,   // tries its events without a partner again
    discard,  // forgets those, and the number of those that it has given up
    accept,   // forgets all its other omissions
};

struct OmittedEvent {
    Omission why = Omission::failed;
    ObjectId stream;  // null: the one that the flow is reading
    PartitionNo partition = 0;
    std::int64_t offset = 0;
};
constexpr std::size_t omitted_events_max = 1000;  // that a flow lists for each reason

struct Omitted {
    std::vector<OmittedEvent> events;
    // By reason: the others, and what belongs to no single event. Below zero if such rows have gone.
    std::array<std::int64_t, all_omissions.size()> unlisted = {};

    void add(const OmittedEvent& event);
    void forget_unreadable_values();
};

struct Overflows {
    std::uint64_t decimals = 0, texts = 0, zones = 0;
    Omitted omitted;
    ObjectId stream;  // that the flow is reading
};

// While it exists, the overflows of this thread are added to `*count`. An inner one takes the place of an outer one.
class OverflowScope {
  public:
    explicit OverflowScope(Overflows* count);  // null: they are not counted
    OverflowScope(const OverflowScope&) = delete;
    OverflowScope& operator=(const OverflowScope&) = delete;
    ~OverflowScope();

  private:
    Overflows* outer_;
};

// Without a scope these do nothing.
void count_overflow();  // of a DECIMAL
void count_overlong_text();
void count_unknown_zone();
void count_omission(OmittedEvent event);
void count_omission(Omission why, int change = 1);  // -1: a row that had one has gone

}  // namespace weir::record
