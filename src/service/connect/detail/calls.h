// A sink with RETURNING INTO, as statements and runners see it: its clauses, and the stream of its answers.
// worker/calls/call_sink.cc makes the calls.
#pragma once

#include "connect/connectors.h"
#include "connect/detail/model.h"

#include <string>
#include <vector>

namespace weir::connect {

// Checks the clauses of a new sink, and gives their columns the names that the stream has. Errors: invalid_argument.
Status bind_call_clauses(const Parts& parts, connection::Kind kind, Definition& sink);

// Checks that PATH has a column for each {name} in the connection's url. Errors: invalid_argument.
Status check_placeholders(const connection::Connection& service, const sql::CallClauses& call);
// Returns a warning if the url of a sink without RETURNING INTO has a {name}, which nothing fills.
std::vector<std::string> warnings_of_placeholders(const Parts& parts, const Definition& sink);

// Finds the stream of answers, or creates it with the partitions, the DELAY and the RETAIN of the sink's own stream.
// Errors: conflict, invalid_argument.
Status open_answer_stream(const Parts& parts, Definition& sink);

// Checks that this kind of sink can have its limits. Errors: invalid_argument.
Status check_call_limits(const Definition& sink, connection::Kind kind);
// ALTER SINK ... SET. `limits` has -1 where it says nothing.
void alter_call_limits(const sql::CallClauses& limits, Definition& sink);
// Returns the clauses of that statement that give a sink the limits of `wanted`, or "" if it has them.
std::string call_limits_settings(const sql::CallClauses& stored, const sql::CallClauses& wanted);

// Returns the stream of answers of a running sink. Errors: unsupported (it was dropped, or now feeds the sink).
Result<record::StreamPtr> answer_stream(const catalog::CatalogSnapshot& present, const Definition& sink);

// Every column that a request is made of.
std::vector<std::string*> request_columns(sql::CallClauses& call);

}  // namespace weir::connect
