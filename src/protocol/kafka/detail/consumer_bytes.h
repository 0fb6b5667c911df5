// The subscriptions and assignments of classic members whose protocol type is "consumer". Later versions only append.
//
//   subscription:  version i16 | [topic] | user data | from version 1: [topic | [partition i32]], which it owns
//   assignment:    version i16 | [topic | [partition i32]] | user data
//
// Results point into the input. nullopt: the bytes are something else.
#pragma once

#include "kafka/wire.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::kafka {

using NamedPartitions = std::vector<Topic<std::int32_t>>;

std::optional<std::vector<std::string_view>> subscribed_topics(std::string_view subscription);
NamedPartitions owned_partitions(std::string_view subscription);  // empty if it does not say
std::optional<NamedPartitions> assigned_partitions(std::string_view assignment);
bool has_user_data(std::string_view assignment);

// Both write version 0, without user data.
std::string subscription_bytes(const std::vector<std::string_view>& topics);
std::string assignment_bytes(const NamedPartitions& topics);

}  // namespace weir::kafka
