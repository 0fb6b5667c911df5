// How findings change the state of an alert, and which messages this queues. No I/O.
//
//   ok --found--> pending --found for FOR--> firing --not found--> ok
//                                            message               message, if the first one was queued
//
// With EACH, each group is an object. In a storm, groups get no messages of their own, but join the alert's summary.
// The summary fires and resolves like one more object, so a receiver sees each object that fired resolve.
#pragma once

#include "alert/detail/messages.h"
#include "alert/detail/model.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::alert {

inline constexpr std::size_t instances_max = 20;  // of a built-in alert
inline constexpr std::size_t groups_at_once_max = 10;
inline constexpr std::size_t groups_alone_max = 50;  // the outbox has room for all of them to resolve at once
inline constexpr std::int64_t refresh_every_ms = 60'000;
inline constexpr std::size_t outbox_bytes_max = 64 << 10;
inline constexpr std::int64_t message_age_ms_max = 86'400'000;
inline constexpr std::ptrdiff_t past_firings_max = 50;
inline constexpr std::int64_t past_firing_age_ms_max = 30 * 86'400'000LL;

struct Transition {
    bool fires = false;  // otherwise it resolves
    std::string object;
};

struct Advanced {
    std::vector<Transition> transitions;
    std::optional<std::int64_t> check_again_ms;  // when the same findings would change the state
};

// Applies the result of one check. Beyond instances_max or groups_max, new objects wait until others resolve. If an
// alert with groups has a finding about itself, its query may have missed groups, so none of them resolves.
// Without `may_resolve`, every object that fires keeps firing.
Advanced advance(State& state, const std::vector<Finding>& findings, std::int64_t for_ms, const Moment& moment,
                 bool may_resolve = true);

// Queues the messages that are due and not silenced. True: the state has changed.
bool announce(State& state, const Silences& silences, const Moment& moment);

// Drops the oldest messages beyond the limits, and all if there is no connection. Returns their number.
std::size_t trim_outbox(State& state, std::int64_t now_ms);

}  // namespace weir::alert
