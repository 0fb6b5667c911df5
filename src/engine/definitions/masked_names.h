// The names that streams and tables with a MASK or PER CUSTOMER have given up by DROP or RENAME. Their senders may
// still be running, so no event, Kafka request or source creates such a name again.
//
// Each is a catalog object of shard 0, which has the masks as sql::masks_text() writes them. It is written before the
// name becomes free, and counts only while the name is free. So nothing has to remove it when the name is taken again.
#pragma once

#include "base/result.h"
#include "definitions/catalog_kind.h"
#include "log/objects.h"

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace weir::apply {

constexpr const char* masked_name_kind_name = "masked_name";
constexpr std::size_t masked_names_max = 10'000;
// In front of the masks, for a stream that was per customer.
constexpr std::string_view former_customers = "PER CUSTOMER";

ObjectName masked_name_of(std::string_view stream);
// Takes the objects of shard 0. Empty: the name is not reserved.
std::string former_masks_in(const ObjectMap& objects, std::string_view stream);
// For shard 0's log. Empty `masks` end the reservation.
log::ObjectPut put_former_masks(std::string_view stream, std::string masks);
// Returns the object that `put` removes: its own if it has no masks, or the oldest if there is no room for another.
std::optional<ObjectName> removed_masked_name(const ObjectMap& objects, const log::ObjectPut& put);

// The error for a sender. Its code is `recovering`, so that the sender keeps its events and retries.
Error masked_name_error(std::string_view stream);

}  // namespace weir::apply
