#include "connect/detail/kinds.h"

#include "connect/detail/model.h"

namespace weir::connect {

std::optional<SourceKind> source_kind_of(const sql::ChangeConnector& said, connection::Kind from) {
    using enum connection::Kind;
    switch (from) {
        case s3:
        case folder:
            return said.follows ? SourceKind::followed_files : SourceKind::files;
        case kafka:
            return said.tables.empty() ? SourceKind::kafka_records : SourceKind::kafka_topics;
        case postgresql:
            return SourceKind::postgres;
        case mqtt:
            return SourceKind::mqtt;
        case mysql:
            return SourceKind::mysql;
        case mongodb:
        case redis:
        case webhook:
        case clickhouse:
        case iceberg:
        case smtp:
            break;
    }
    return std::nullopt;
}

SourceTraits traits_of(SourceKind kind) {
    // clang-format off
    switch (kind) {  //                          into   remembers tables topics slot
        case SourceKind::files:          return {true,  true,     false, false, false, "files"};
        case SourceKind::followed_files: return {true,  false,    false, false, false, "files"};
        case SourceKind::kafka_records:  return {true,  false,    false, false, false, "Kafka"};
        case SourceKind::kafka_topics:   return {false, false,    false, true,  false, "Kafka"};
        case SourceKind::postgres:       return {false, false,    true,  false, true,  "PostgreSQL"};
        case SourceKind::mqtt:           return {true,  false,    false, false, false, "MQTT"};
        case SourceKind::mysql:          return {false, false,    true,  false, false, "MySQL"};
    }
    // clang-format on
    return {};
}

// A reload may change the connection's kind, so the kind that the definition has recorded takes precedence.
SourceKind Definition::source_kind(connection::Kind from) const {
    using enum connection::Kind;
    if (has_session()) return SourceKind::mqtt;
    if (mirrors_mysql) return SourceKind::mysql;
    const bool reads_kafka = mirrors_topics || (from == kafka && !said.follows);
    return source_kind_of(said, !slot.empty() ? postgresql : reads_kafka ? kafka : folder).value_or(SourceKind::files);
}

SinkKind Definition::sink_kind(connection::Kind to) const {
    if (makes_calls()) return SinkKind::calls;
    if (is_keyed) return replaces_files ? SinkKind::replaced_files : SinkKind::rows;
    return to == connection::Kind::webhook ? SinkKind::webhook_batches : SinkKind::events;
}

}  // namespace weir::connect
