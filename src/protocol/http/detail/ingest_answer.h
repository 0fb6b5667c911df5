// The intake's receipts as HTTP responses. Pure functions; any thread.
#pragma once

#include "http/detail/problem.h"
#include "intake/intake.h"

#include <string>
#include <string_view>
#include <vector>

namespace weir::http {

Answer ingest_answer(const intake::Receipt& receipt);

// These tell a sender whether it still reaches the stream that has its earlier events. They are the same on all nodes,
// and after a restore.
std::string public_cluster_id(const shard::Handle& shard);
std::string public_stream_id(const record::Stream& stream);

// What is kept of an answer under its Idempotency-Key, and how a retry reads it:
//   version u8 = 1 | status u16 | fingerprint of the body that it answers, hi u64 | lo u64 | the answer's body
std::string encode_kept_answer(const Answer& answer, const record::Fingerprint& body_print);
// The answer once more, with Idempotency-Replayed; 422 where `body_print` is of another body; 503 where `kept` is an
// error, as the first answer stands and can be read later.
Answer replayed_answer(const Result<std::string>& kept, const record::Fingerprint& body_print);

// The answer's body: web-ui/manual/sending.md.
void append_ingest_answer(std::string& out, std::string_view stream, const replica::IngestOutcome& outcome,
                          const std::vector<intake::Warning>& warnings = {});

}  // namespace weir::http
