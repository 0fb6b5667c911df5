// What the first event for an unknown name says about the stream that it makes. Any thread.
#pragma once

#include "catalog/catalog.h"
#include "intake/plan.h"
#include "record/json.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace weir::intake {

struct FirstEvent {
    catalog::Undeclared kind = catalog::Undeclared::events;
    std::string maybe_id{};  // without an id: a member that may be one; empty: there is none
    std::string time{};      // the member that has the event time; empty: timestamp
    bool lacks_time = false;
    std::string id{};     // the member that has the id; empty: as `kind` says
    std::string owner{};  // Plan::owner
    bool has_time_in_message = false;
    bool is_sample = false;     // see samples_content_type
    bool is_telemetry = false;  // or a followed log: see sql::telemetry_min_ms()
};

// So much of a body is searched for an id that occurs twice.
inline constexpr std::size_t first_events_bytes_max = 256 * limits::kib;

// Of a body that holds no CloudEvents. One whose first event is no JSON object has an id and a time: its answer says
// what is wrong.
FirstEvent look_at_first_event(record::BodyShape shape, std::string_view body, std::string_view stream);

// For Elasticsearch's documents: the id is in _id, and the time in @timestamp unless they have only another one.
void prefer_document_members(std::string_view body, FirstEvent& first);

// As Catalog::ensure_stream() and catalog::stream_to_be(), with the members that have the time and the id.
Result<record::StreamPtr> ensure_stream(catalog::Catalog& catalog, std::string_view name, const FirstEvent& first);
Result<record::StreamPtr> stream_to_be(const catalog::CatalogSnapshot& present, std::string_view name,
                                       const FirstEvent& first);

// To be told with the answer that makes the stream.
std::vector<Warning> first_warnings(std::string_view stream, const FirstEvent& first);

}  // namespace weir::intake
