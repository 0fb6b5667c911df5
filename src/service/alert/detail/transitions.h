// How findings change the state of an alert, and the messages that this queues. No I/O.
//
//   ok --found--> pending --found for FOR--> firing --not found--> ok
//                                            message               message, if the first one was queued
#pragma once

#include "alert/detail/model.h"
#include "connection/connection.h"

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::alert {

inline constexpr std::size_t instances_max = 20;
inline constexpr std::size_t outbox_bytes_max = 64 << 10;
inline constexpr std::int64_t message_age_ms_max = 86'400'000;

// When and where a change is noticed.
struct Moment {
    std::int64_t now_ms = 0;
    std::string node, label;
};

struct Transition {
    bool fires = false;  // otherwise it resolves
    Finding finding;
};

// Applies the result of one check. Beyond instances_max, new objects wait until others resolve.
std::vector<Transition> advance(State& state, const std::vector<Finding>& findings, std::int64_t for_ms,
                                const Moment& moment);

// Queues a message for each instance that fires, is not silenced, and has had none. True: there was one.
bool announce(State& state, const Silences& silences, const Moment& moment);

// Drops the oldest messages beyond the limits, and all if there is no connection. Returns their number.
std::size_t trim_outbox(State& state, std::int64_t now_ms);

Message test_message(const Moment& moment);

// What `webhook` gets. Its template is applied only now, because the log must not have its token.
std::string body_for(const connection::Connection& webhook, const Message& message);

}  // namespace weir::alert
