// What the first event for an unknown name says about the stream that it makes. Pure functions; any thread.
#pragma once

#include "catalog/catalog.h"
#include "record/json.h"
#include "record/text_encoding.h"

#include <string>
#include <string_view>

namespace weir::intake {

struct FirstEvent {
    catalog::Undeclared kind = catalog::Undeclared::events;
    std::string maybe_id;  // without an id: the member that looks most like one; empty: there is none
};

// Of a body that holds no CloudEvents. One whose first event is no JSON object has an id: its answer says what is
// wrong.
FirstEvent look_at_first_event(record::BodyShape shape, std::string_view body);

// The same for a table (text/csv), by its first row.
FirstEvent look_at_first_row(record::TextEncoding encoding, std::string_view body);

// To be told with the answer that makes the stream; empty: its events have an id.
std::string no_id_warning(std::string_view stream, const FirstEvent& first);

}  // namespace weir::intake
