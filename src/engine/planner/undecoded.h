// Records that begin with a schema id, and that their stream keeps but cannot decode. From format 7 on, the stream's
// binding counts them. The port marks the batches that have any (record::undecoded_bit), so apply reads no others.
#pragma once

#include "base/enum_names.h"
#include "definitions/registry.h"
#include "log/objects.h"
#include "sql/stream_statements.h"

#include <array>
#include <cstddef>
#include <cstdint>

namespace weir::apply {

constexpr std::size_t undecoded_ids_max = 100;  // of one stream. Records with further ids are counted together

// Windows, last() and deduplication use these columns, even if a reader does not name them.
bool affects_all_readers(const record::Schema& schema, const record::Column& column);

enum class UndecodedCause : std::uint8_t { unknown_id, late_schema, other_subject, invalid };
constexpr auto enum_names(UndecodedCause /*unused*/) {
    return std::array{"unknown_id", "late_schema", "other_subject", "invalid"};
}
UndecodedCause cause_of(const Undecoded& records, const StreamBinding& binding, const ObjectMap& objects);

// Returns the section for a step of DECODE AGAIN, or for ACCEPT SCHEMA CHANGES. Apply alone writes a binding, so the
// body of this put is the command: step | version of the stream | key | text | is_counted | uses_any_subject | {id |
// records}.
log::ObjectPut schema_command(const record::Stream& stream, const sql::AlterStream::SchemaStep& step,
                              const log::Author& author);

}  // namespace weir::apply
