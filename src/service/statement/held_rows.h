// INSERT, UPDATE and DELETE in two steps, for a protocol with transactions. With Request::held, the statement computes
// and checks its rows, and stores nothing. store_held() stores them later. All of this blocks.
#pragma once

#include "statement/execute.h"

#include <string>
#include <string_view>

namespace weir::statement {

// Stores the rows in one request of their stream's shard, so either all are stored or none. The summary has what an
// INSERT's has. Errors: conflict (the stream has been dropped or renamed, or Reason::row_changed); those of ingest.
Result<query::QuerySummary> store_held(const Context& context, const auth::Caller& caller, HeldRows rows);

// Held rows get one mark in the archive (HeldRows::deletion). This notes that of a further statement, which may be
// empty.
void note_mark(HeldRows& rows, const std::string& mark);

// Returns HeldRows::seen for events that a transaction has been told are new (writing/held_keys.h). It is empty for
// a stream without a DEDUP KEY.
Result<std::string> seen_ids(const DecodeLines& decode, const record::StreamPtr& stream, const std::string& lines);

// Fails as store_held() would if this node knows that the stream has been dropped or renamed.
Status check_held(const Context& context, const HeldRows& rows);

// Fails as store_held() would now if another client has changed a row that was seen. It ignores other shards.
Status check_no_conflict(const Context& context, const auth::Caller& caller, const HeldRows& rows);

// Runs a change of rows whose Outcome::elsewhere is `shard`, with the request's zone.
Result<query::QuerySummary> change_rows_in_shard(const Context& context, ShardId shard, const auth::Caller& caller,
                                                 const Request& request);

// Answers what these functions send to another shard.
Result<std::string> answer_insert(const Context& context, std::string_view bytes);

}  // namespace weir::statement
