// A stream as Kafka's clients see it: the statements that create and alter a topic, and Kafka's topic configs.
//
// Three configs are other names for clauses: retention.ms is RETAIN, retention.bytes is a partition's share of MAX, and
// message.timestamp.after.max.ms is MAX FUTURE. The others are stored in WITH (...). While cleanup.policy is only
// `compact`, the stream has RETAIN FOREVER, and the retention configs are stored for the day when that changes.
#pragma once

#include "base/result.h"
#include "record/stream.h"
#include "sql/stream_statements.h"

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace weir::sql {

// The stream keeps every record, and guesses no ids: consumers count on each one.
// `retain_ms` counts unless the configs decide the retention.
std::string create_topic_sql(std::string_view name, std::int32_t partitions, std::span<const ConfigChange> configs,
                             std::int64_t retain_ms = record::week_ms);
std::string alter_topic_sql(std::string_view name, std::span<const ConfigChange> changes);  // `changes` not empty

// Marks a stream that CREATE TABLE without a key has made, so that DROP TABLE and TRUNCATE can spare all other streams.
// It is not shown to Kafka's clients.
inline constexpr std::string_view keyless_table_config = "keyless.table";
bool is_keyless_table(const record::Schema& schema);

// A clause cannot say whether its default value was set. This config of our own lists those of the three for which it
// was, so that a client reads back what it has set. It is not shown to Kafka's clients.
inline constexpr std::string_view explicit_defaults_config = "explicit.defaults";
// `changes`, and the change of that list which follows from them for a stream that has `present`.
std::vector<ConfigChange> with_explicit_defaults(std::span<const ConfigChange> changes, const record::Schema& present);

// Errors: invalid_argument (Kafka has no such config, or it cannot have this value).
Status check_topic_config(const ConfigChange& change);
// For a value that is set now; a stored statement may have one that the server cannot honour.
// Errors: invalid_argument.
Status check_honoured(std::string_view name, std::string_view value);

// Whether the changes give the stream the default retention: they unset retention.ms, or end compaction without one.
bool resets_retention(const record::Schema& present, std::span<const ConfigChange> changes);

// With the numbers of Kafka's DescribeConfigs.
enum class ConfigType : std::uint8_t { boolean = 1, string = 2, integer = 3, long_integer = 5, real = 6, list = 7 };

struct TopicConfig {
    std::string_view name;
    std::string value;
    std::string_view default_value;
    ConfigType type = ConfigType::string;
    bool is_default = true;
};
std::vector<TopicConfig> topic_configs(const record::Stream& stream);  // all of them, by name

// Those that have an effect beside the clauses.
bool only_compacts(const record::Schema& schema);
std::size_t max_message_bytes(const record::Schema& schema);
bool uses_append_time(const record::Schema& schema);
bool asks_for_lz4(const record::Schema& schema);  // by compression.type
bool asks_for_zstd(const record::Schema& schema);
struct CompactionConfigs {
    std::int64_t lag_ms_min = 0, lag_ms_max = 0, tombstone_ms = 0, segment_ms = 0, segment_bytes = 0;
    double dirty_ratio = 0;
};
CompactionConfigs compaction_configs(const record::Schema& schema);

}  // namespace weir::sql
