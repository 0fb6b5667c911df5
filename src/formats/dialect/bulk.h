// The bodies of Elasticsearch's _bulk and _doc requests. A document becomes an event as it is, except that its id is
// put in front as the member _id.
//
//   {"index":{"_index":"logs-2026.03.05","_id":"7"}}
//   {"message":"hi"}                                     ->  {"_id":"7","message":"hi"} in the stream logs
#pragma once

#include "base/result.h"
#include "record/translated.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

namespace weir::dialect {

inline constexpr std::size_t bulk_streams_max = 100;

struct BulkItem {
    std::string_view action;  // a literal: index, create, update or delete
    std::uint32_t part = 0;
    std::uint32_t line = 0;  // within the part
};

struct Bulk {
    std::vector<record::Translated> parts;  // one a stream, whose name is not checked yet
    std::vector<BulkItem> items;            // in the order of the request
};

// Without dates, versions and rollover numbers at its end. Otherwise each day would create a stream.
std::string_view stream_of_index(std::string_view index);
// Returns a stream's name without a date that has hours or follows a point: app-2026.03.05.17 and fluentd.2026.03.05.
// Until version 0.4, each of those became a stream.
std::string_view family_of_stream(std::string_view stream);
// Says whether a family has such streams. Its indexes then go on getting their own, because queries name them.
using HasDatedStreams = std::function<bool(std::string_view family)>;

// `index` is for actions that name none. Updates and deletions become dead letters. Errors: too_large (more than
// `bytes_max`, or too many items or streams), invalid_argument (an action cannot be read, so nothing after it can).
Result<Bulk> read_bulk(std::string_view body, std::string_view index, std::size_t bytes_max,
                       const HasDatedStreams& has_dated = {});
// A bulk of one item. `id` may be empty. Errors: too_large.
Result<Bulk> read_document(std::string_view body, std::string_view index, std::string_view id, std::size_t bytes_max,
                           const HasDatedStreams& has_dated = {});

}  // namespace weir::dialect
