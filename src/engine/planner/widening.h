// A wider type under flows: which flows follow it, and how their own columns widen in turn. All of it is a function of
// definitions. The node that gets the statement writes the flows' new texts (restate.h), and apply carries them out
// (apply/altering/widen.cc).
#pragma once

#include "base/result.h"
#include "definitions/definitions.h"
#include "planner/flow_plan.h"
#include "record/stream.h"

#include <functional>
#include <string>
#include <vector>

namespace weir::apply {

struct WidenedFlow {
    ViewPtr flow;
    std::string statement;
    FlowPlan before, after;
    record::StreamPtr as_source;  // as other flows read it afterwards
    // An INTEGER that it reads becomes REAL, or a DECIMAL gets more places. More digits alone change no value.
    bool reads_new_values = false;
    bool copies_new_values = false;  // the same for the rows that it keeps of tables or views
};

// Returns all columns that a stored flow reads. Errors: those of the parser.
Result<std::vector<sql::ColumnRead>> reads_of(const ViewDefinition& flow, const sql::FindStream& find);

// Returns a flow's statement for sources of the new types.
using WidenedText = std::function<Result<std::string>(const ViewDefinition& flow, const sql::FindStream& after)>;

// Returns the flows that must follow if `from` gets the definition `to`, each after those that it reads.
// Errors: conflict, which names all that cannot follow; building; those of `text_of` other than conflict.
Result<std::vector<WidenedFlow>> widened_flows(const Definitions& present, const record::Stream& from,
                                               const record::StreamPtr& to, const WidenedText& text_of);

// Gives the columns of a derived stream or a table the types that its SELECT now has. Errors: conflict.
Status widen_columns(sql::CreateStream& flow, const sql::FindStream& before, const sql::FindStream& after);

// Checks that a flow computes the same numbers by both plans, and that its state can be converted. Errors: conflict.
Status check_same_results(const FlowPlan& before, const FlowPlan& after);

}  // namespace weir::apply
