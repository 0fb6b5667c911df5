#include "sql/topic.h"

#include "base/ascii.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "binder/tokens.h"
#include "record/time.h"
#include "sql/parse/parsers.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

namespace weir::sql {
namespace {

struct KnownConfig {
    std::string_view name;
    ConfigType type = ConfigType::string;
    std::string_view default_value;
    std::int64_t least = 0;
    std::string_view choices = {};  // with commas between them; empty: any
};

constexpr std::string_view long_max = "9223372036854775807";
constexpr const char* retention_ms = "retention.ms";
constexpr const char* retention_bytes = "retention.bytes";
constexpr const char* future_ms = "message.timestamp.after.max.ms";
constexpr const char* message_bytes = "max.message.bytes";
constexpr std::size_t config_bytes_max = 4096;
constexpr std::int64_t partition_bytes_max = std::int64_t{1} << 50;  // more means no limit

// Those of Kafka 3 and 4.
constexpr std::array<KnownConfig, 36> known_configs = {{
    {"cleanup.policy", ConfigType::list, "delete", 0, "compact,delete"},
    {"compression.gzip.level", ConfigType::integer, "-1", -1},
    {"compression.lz4.level", ConfigType::integer, "9", 1},
    {"compression.type", ConfigType::string, "producer", 0, "producer,uncompressed,gzip,snappy,lz4,zstd"},
    {"compression.zstd.level", ConfigType::integer, "3", -131'072},
    {"delete.retention.ms", ConfigType::long_integer, "86400000"},
    {"file.delete.delay.ms", ConfigType::long_integer, "60000"},
    {"flush.messages", ConfigType::long_integer, long_max, 1},
    {"flush.ms", ConfigType::long_integer, long_max},
    {"follower.replication.throttled.replicas", ConfigType::list, ""},
    {"index.interval.bytes", ConfigType::integer, "4096"},
    {"leader.replication.throttled.replicas", ConfigType::list, ""},
    {"local.retention.bytes", ConfigType::long_integer, "-2", -2},
    {"local.retention.ms", ConfigType::long_integer, "-2", -2},
    {"max.compaction.lag.ms", ConfigType::long_integer, long_max, 1},
    {message_bytes, ConfigType::integer, "10000000"},
    {"message.downconversion.enable", ConfigType::boolean, "true"},
    {"message.format.version", ConfigType::string, "3.0-IV1"},
    {future_ms, ConfigType::long_integer, "3600000"},
    {"message.timestamp.before.max.ms", ConfigType::long_integer, long_max},
    {"message.timestamp.difference.max.ms", ConfigType::long_integer, long_max},
    {"message.timestamp.type", ConfigType::string, "CreateTime", 0, "CreateTime,LogAppendTime"},
    {"min.cleanable.dirty.ratio", ConfigType::real, "0.5"},
    {"min.compaction.lag.ms", ConfigType::long_integer, "0"},
    {"min.insync.replicas", ConfigType::integer, "1", 1},
    {"preallocate", ConfigType::boolean, "false"},
    {"remote.log.copy.disable", ConfigType::boolean, "false"},
    {"remote.log.delete.on.disable", ConfigType::boolean, "false"},
    {"remote.storage.enable", ConfigType::boolean, "false"},
    {retention_bytes, ConfigType::long_integer, "-1", INT64_MIN},
    {retention_ms, ConfigType::long_integer, "604800000", -1},
    {"segment.bytes", ConfigType::integer, "1073741824", 14},
    {"segment.index.bytes", ConfigType::integer, "10485760", 4},
    {"segment.jitter.ms", ConfigType::long_integer, "0"},
    {"segment.ms", ConfigType::long_integer, "604800000", 1},
    {"unclean.leader.election.enable", ConfigType::boolean, "false"},
}};

constexpr KnownConfig explicit_defaults{explicit_defaults_config, ConfigType::list, "", 0,
                                        "message.timestamp.after.max.ms,retention.bytes,retention.ms"};
constexpr KnownConfig keyless_table{keyless_table_config, ConfigType::boolean, "false"};

const KnownConfig* find_config(std::string_view name) {
    if (name == keyless_table.name) return &keyless_table;
    if (name == explicit_defaults.name) return &explicit_defaults;
    const auto* found = std::ranges::find(known_configs, name, &KnownConfig::name);
    return found == known_configs.end() ? nullptr : found;
}

template <class Number>
std::optional<Number> config_number(std::string_view text) {
    return number_from<Number>(trimmed(text));
}

std::vector<std::string_view> config_items(std::string_view list) {
    std::vector<std::string_view> items;
    for (std::size_t at = 0; at <= list.size();) {
        const std::size_t end = std::min(list.find(',', at), list.size());
        items.push_back(trimmed(list.substr(at, end - at)));
        at = end + 1;
    }
    return items;
}

// What the config needs, if `value` is not that.
std::string config_fault(const KnownConfig& config, std::string_view value) {
    if (value.size() > config_bytes_max || std::ranges::any_of(value, [](char c) { return c < ' ' || c > '~'; }))
        return concat("at most ", config_bytes_max, " printable ASCII characters");
    if (config.type == ConfigType::boolean)
        return same_word(value, "true") || same_word(value, "false") ? "" : "true or false";
    if (config.type == ConfigType::real) {
        const double ratio = config_number<double>(value).value_or(-1);
        return ratio >= 0 && ratio <= 1 ? "" : "a number from 0 to 1";
    }
    if (config.type == ConfigType::integer || config.type == ConfigType::long_integer) {
        const std::int64_t most = config.type == ConfigType::integer ? INT32_MAX : INT64_MAX;
        const auto number = config_number<std::int64_t>(value);
        if (number && *number >= config.least && *number <= most) return {};
        return concat("a whole number from ", config.least, " to ", most);
    }
    if (config.choices.empty()) return {};
    const std::vector<std::string_view> choices = config_items(config.choices);
    for (const std::string_view item : config.type == ConfigType::list ? config_items(value) : std::vector{value})
        if (std::ranges::find(choices, item) == choices.end()) return concat("one of ", config.choices);
    return {};
}

std::int64_t number_of_config(const record::Schema& schema, std::string_view name) {
    const std::string_view value = schema.topic_config(name);
    return config_number<std::int64_t>(value.empty() ? find_config(name)->default_value : value).value_or(0);
}

bool is_explicit_default(const record::Schema& schema, std::string_view name) {
    return std::ranges::count(config_items(schema.topic_config(explicit_defaults.name)), name) > 0;
}

std::string retention_ms_text(std::int64_t retain_ms) {
    return std::to_string(retain_ms == record::retain_forever_ms ? -1 : retain_ms);
}

std::string retention_bytes_text(std::int64_t retain_bytes, const record::Schema& schema) {
    return std::to_string(retain_bytes < 0 ? -1 : retain_bytes / schema.partitions);
}

std::string configs_sql(std::span<const ConfigChange> configs) {
    std::string out;
    for (const ConfigChange& config : configs)
        out += concat(out.empty() ? "(" : ", ", quote_string(config.name), " = ",
                      config.value ? quote_string(*config.value) : "DEFAULT");
    return out + ")";
}

}  // namespace

std::string create_topic_sql(std::string_view name, std::int32_t partitions, std::span<const ConfigChange> configs,
                             std::int64_t retain_ms) {
    record::Schema configured;
    for (const ConfigChange& config : configs)
        configured.topic_configs[config.name] = config.value.value_or("");
    const bool needs_retain = !configured.topic_configs.contains(retention_ms) && !only_compacts(configured);
    return concat(
        "CREATE STREAM ", quoted_if_needed(name),
        " (key TEXT FROM KEY, event_time TIMESTAMP FROM TIMESTAMP, payload JSON FROM '$', EVENT TIME event_time) "
        "PARTITIONS ",
        partitions, needs_retain ? " RETAIN " + record::format_duration(retain_ms) : "", " ON ERROR KEEP",
        configs.empty() ? "" : " WITH " + configs_sql(configs));
}

std::string alter_topic_sql(std::string_view name, std::span<const ConfigChange> changes) {
    return concat("ALTER STREAM ", quoted_if_needed(name), " SET ", configs_sql(changes));
}

std::vector<ConfigChange> with_explicit_defaults(std::span<const ConfigChange> changes, const record::Schema& present) {
    std::vector<ConfigChange> all(changes.begin(), changes.end());
    std::string list;
    for (const std::string_view name : config_items(explicit_defaults.choices)) {
        const auto change = std::ranges::find(changes, name, &ConfigChange::name);
        const bool is_listed = change == changes.end()
                                   ? is_explicit_default(present, name)
                                   : trimmed(change->value.value_or("")) == find_config(name)->default_value;
        if (is_listed) list += concat(list.empty() ? "" : ",", name);
    }
    if (list != present.topic_config(explicit_defaults.name))
        all.push_back({std::string(explicit_defaults.name), list.empty() ? std::nullopt : std::optional(list)});
    return all;
}

Status check_topic_config(const ConfigChange& change) {
    const KnownConfig* config = find_config(change.name);
    if (config == nullptr) {
        std::vector<std::string_view> names(known_configs.size());
        std::ranges::transform(known_configs, names.begin(), &KnownConfig::name);
        return make_error(Errc::invalid_argument, "there is no topic config ", cut_utf8(change.name, 60),
                          suggestion(change.name, names));
    }
    const std::string needed = change.value ? config_fault(*config, *change.value) : "";
    if (needed.empty()) return {};
    return make_error(Errc::invalid_argument, "topic config ", change.name, " must be ", needed);
}

Status check_honoured(std::string_view name, std::string_view value) {
    if (name != message_bytes || config_number<std::size_t>(value).value_or(0) <= limits::message_bytes_max) return {};
    return make_error(Errc::invalid_argument, "topic config max.message.bytes can be at most ",
                      limits::message_bytes_max, ", the size of the largest record: lower it, or leave it out");
}

bool resets_retention(const record::Schema& present, std::span<const ConfigChange> changes) {
    const auto change = std::ranges::find(changes, std::string_view(retention_ms), &ConfigChange::name);
    if (change != changes.end()) return !change->value;
    return only_compacts(present) && present.topic_config(retention_ms).empty();
}

std::vector<TopicConfig> topic_configs(const record::Stream& stream) {
    const record::Schema& schema = stream.schema;
    std::vector<TopicConfig> configs;
    for (const KnownConfig& known : known_configs) {
        const auto stored = schema.topic_configs.find(known.name);
        const bool is_stored = stored != schema.topic_configs.end();
        std::string value(is_stored ? std::string_view(stored->second) : known.default_value);
        if (known.name == retention_ms && !only_compacts(schema)) value = retention_ms_text(stream.retain_ms);
        if (known.name == retention_bytes && !only_compacts(schema))
            value = retention_bytes_text(stream.retain_bytes, schema);
        if (known.name == future_ms && schema.event_time >= 0) value = std::to_string(schema.max_future_ms);
        if (known.name == "message.timestamp.type" && schema.event_time < 0) value = "LogAppendTime";
        if (known.name == message_bytes && max_message_bytes(schema) > limits::message_bytes_max)
            value = std::to_string(limits::message_bytes_max);  // version 0.2 stored any number
        const bool is_default = !is_stored && value == known.default_value && !is_explicit_default(schema, known.name);
        configs.push_back({known.name, std::move(value), known.default_value, known.type, is_default});
    }
    return configs;
}

bool is_keyless_table(const record::Schema& schema) {
    return same_word(schema.topic_config(keyless_table_config), "true");
}

bool only_compacts(const record::Schema& schema) {
    return schema.needs_keys() && schema.topic_config("cleanup.policy").find("delete") == std::string_view::npos;
}

std::size_t max_message_bytes(const record::Schema& schema) {
    return static_cast<std::size_t>(number_of_config(schema, message_bytes));
}

bool uses_append_time(const record::Schema& schema) {
    return schema.topic_config("message.timestamp.type") == "LogAppendTime";
}

bool asks_for_lz4(const record::Schema& schema) {
    return schema.topic_config("compression.type") == "lz4";
}

bool asks_for_zstd(const record::Schema& schema) {
    return schema.topic_config("compression.type") == "zstd";
}

CompactionConfigs compaction_configs(const record::Schema& schema) {
    const auto number = [&schema](std::string_view name) { return number_of_config(schema, name); };
    return {number("min.compaction.lag.ms"),
            number("max.compaction.lag.ms"),
            number("delete.retention.ms"),
            number("segment.ms"),
            number("segment.bytes"),
            config_number<double>(schema.topic_config("min.cleanable.dirty.ratio")).value_or(0.5)};
}

Result<std::vector<ConfigChange>> parse_configs(Cursor& cursor) {
    TRY(cursor.expect_op("(", "WITH"));
    std::vector<ConfigChange> changes;
    do {
        const Token& name = cursor.peek();
        if (name.is_one_of({"kafka_topic", "value_format", "key_format", "connector"}))
            return cursor.error_near(
                "leave this WITH out: a stream is a Kafka topic of the same name, and PARTITIONS n gives its "
                "partitions. To read from another broker, add a CREATE SOURCE");
        ConfigChange change{TRY(cursor.string("a topic config in quotes, such as 'cleanup.policy'")), std::nullopt};
        TRY(cursor.expect_op("=", "the name of a topic config"));
        if (!cursor.accept({"DEFAULT"})) change.value = TRY(cursor.string("a value in quotes, or DEFAULT"));
        if (const Status good = check_topic_config(change); !good) return cursor.error(name, good.error().detail);
        if (std::ranges::find(changes, change.name, &ConfigChange::name) != changes.end())
            return cursor.error(name, change.name + " is given twice");
        changes.push_back(std::move(change));
    } while (cursor.accept_op(","));
    TRY(cursor.expect_op(")", "the topic configs"));
    return changes;
}

void remember_tombstones(record::Schema& schema) {
    if (!schema.dedup_key.empty() || std::ranges::any_of(schema.columns, &record::Column::not_null))
        schema.topic_configs.try_emplace("cleanup.policy", "delete");
}

void configure(CreateStream& stream, const std::vector<ConfigChange>& changes) {
    record::Schema& schema = stream.schema;
    const auto is_named = [&changes](std::string_view name) {
        return std::ranges::find(changes, name, &ConfigChange::name) != changes.end();
    };
    const auto take = [&schema](const char* name) {
        const std::int64_t number = number_of_config(schema, name);
        schema.topic_configs.erase(name);
        return number;
    };
    const bool was_compacted = only_compacts(schema), had_tombstones = schema.may_have_tombstones();
    for (const ConfigChange& change : changes) {
        if (change.value)
            schema.topic_configs[change.name] = *change.value;
        else
            schema.topic_configs.erase(change.name);
    }
    if (had_tombstones) remember_tombstones(schema);
    if (is_named(future_ms) && schema.event_time >= 0)
        schema.max_future_ms = std::min(take(future_ms), duration_ms_max);
    if (only_compacts(schema)) {
        if (!was_compacted && !is_named(retention_ms) && stream.retain_ms != CreateStream().retain_ms)
            schema.topic_configs[retention_ms] = retention_ms_text(stream.retain_ms);
        if (!was_compacted && !is_named(retention_bytes) && stream.retain_bytes >= 0)
            schema.topic_configs[retention_bytes] = retention_bytes_text(stream.retain_bytes, schema);
        stream.retain_ms = record::retain_forever_ms;
        stream.retain_bytes = -1;
        return;
    }
    if (was_compacted || is_named(retention_ms)) {
        const std::int64_t ms = take(retention_ms);
        stream.retain_ms = ms < 0 || ms > duration_ms_max ? record::retain_forever_ms : std::max<std::int64_t>(ms, 1);
    }
    if (was_compacted || is_named(retention_bytes)) {
        const std::int64_t bytes = take(retention_bytes);
        stream.retain_bytes =
            bytes < 0 || bytes > partition_bytes_max ? -1 : std::max<std::int64_t>(bytes, 1) * schema.partitions;
    }
}

Status check_topic_clauses(const CreateStream& stream) {
    const record::Schema& schema = stream.schema;
    if (only_compacts(schema) && (stream.retain_ms != record::retain_forever_ms || stream.retain_bytes >= 0))
        return Error{Errc::invalid_argument,
                     "'cleanup.policy' = 'compact' means RETAIN FOREVER without MAX; use 'compact,delete' to limit it"};
    if (!schema.keeps_all()) return {};
    if (schema.lenient) return Error{Errc::invalid_argument, "ON ERROR KEEP cannot be combined with LENIENT"};
    for (const record::Column& column : schema.columns) {
        if (column.check_sql.empty() && !column.not_null) continue;
        return make_error(Errc::invalid_argument, "ON ERROR KEEP stores every record, so column ", column.name,
                          " cannot have ", column.not_null ? "NOT NULL" : "a CHECK");
    }
    return {};
}

}  // namespace weir::sql
