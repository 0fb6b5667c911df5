// The kinds of sources and sinks. A kind follows from a definition and its connection, and is never stored. Code that
// depends on the kind uses a switch without a default, or reads SourceTraits. The compiler then reports each place that
// must handle a new kind.
#pragma once

#include "connection/connection.h"
#include "sql/connector_statements.h"

#include <cstdint>
#include <optional>

namespace weir::connect {

enum class SourceKind : std::uint8_t { files, followed_files, kafka_records, kafka_topics, postgres, mqtt, mysql };
// Returns the kind of source that the statement creates, or nothing if no source can read this kind of connection.
std::optional<SourceKind> source_kind_of(const sql::ChangeConnector& said, connection::Kind from);

struct SourceTraits {
    bool needs_into;       // it reads one target into one stream
    bool remembers_files;  // it has REMEMBER
    bool has_tables;       // it keeps a SourceTable per table, has ON ERROR, and counts refusals by table
    bool has_topics;       // it keeps a MirroredTopic per topic
    bool has_slot;         // it uses a replication slot, whose process also runs while the source is paused or stopped
    const char* system;    // the name of the other system, for messages
};
SourceTraits traits_of(SourceKind kind);

// What a sink sends. What its target can do is in adapters::Traits.
enum class SinkKind : std::uint8_t {
    events,           // of a stream
    webhook_batches,  // a stream's events, with several batches in flight
    calls,            // RETURNING INTO
    rows,             // of a view or table, as they change
    replaced_files,   // the rows of a view or table, as files that are replaced whole
};

}  // namespace weir::connect
