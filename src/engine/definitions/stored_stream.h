// A stream's definition as the log and the checkpoint have it, parsed.
#pragma once

#include "base/result.h"
#include "log/entry.h"
#include "record/stream.h"
#include "sql/stream_statements.h"

#include <cstdint>
#include <memory>
#include <string>

namespace weir::apply {

// Errors: corrupt, and those of sql::parse().
Result<sql::CreateStream> stored_stream(const std::string& name, const std::string& statement);
std::shared_ptr<record::Stream> stream_of(const log::DefineStream& define, const sql::CreateStream& create,
                                          std::int64_t created_at_ms);

}  // namespace weir::apply
