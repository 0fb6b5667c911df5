#include "adapters/target.h"

#include "adapters/mqtt_reader.h"
#include "adapters/mysql_reader.h"
#include "adapters/postgres_reader.h"
#include "adapters/sinks/sinks.h"
#include "connection/mail.h"

#include <set>
#include <sstream>

namespace weir::adapters {
namespace {

using connection::Kind;

struct System {
    std::unique_ptr<Target> (*make)(const Sink& sink);
    Result<std::string> (*test)(const connection::Connection& connection);
    Traits traits;
};

System system_of(Kind kind, FileFormat format, bool replaces_files = false) {
    switch (kind) {
        case Kind::postgresql:
            return {postgres_target,
                    test_postgres_uses,
                    {.stores_position = true,
                     .notes_keys = true,
                     .reads_columns = true,
                     .widens_decimals = true,
                     .widens_integers = true,
                     .retypes_keyed = true,
                     .reads_events = false,
                     .rows_max = 50'000,
                     .bytes_max = 16 << 20,
                     .finds_missing = true,
                     .has_transactions = true}};
        case Kind::mongodb:
            return {mongo_target, test_mongo, {.stores_position = true, .reads_columns = true, .retypes_keyed = true}};
        case Kind::redis:  // a script holds up all other clients
            return {redis_target,
                    test_redis,
                    {.stores_position = true, .rows_max = 1'000, .bytes_max = 1 << 20, .has_transactions = true}};
        case Kind::webhook:
            return {webhook_target, test_webhook, {.rows_max = 1'000, .bytes_max = 512 << 10}};
        case Kind::kafka:
            return {kafka_target, test_kafka, {}};
        case Kind::clickhouse:
            return {clickhouse_target,
                    test_clickhouse,
                    {.repeats_ranges = true,
                     .reads_columns = true,
                     .widens_decimals = true,
                     .widens_integers = true,
                     .retypes_keyed = true,
                     .reads_events = false,
                     .rows_max = 100'000,
                     .bytes_max = 32 << 20,
                     .reads_back = true,
                     .deduplicates = true,
                     .rest_ms = 1'000,
                     .finds_missing = true}};
        case Kind::mysql:  // only sources read it
            return {nullptr, mysql::test_server, {}};
        case Kind::smtp:  // only alerts go there
            return {nullptr, connection::test_mail, {}};
        case Kind::mqtt:  // only sources read it
            return {nullptr, test_mqtt, {}};
        case Kind::iceberg:
        case Kind::s3:
        case Kind::folder:
            break;
    }
    const auto test = kind == Kind::iceberg ? test_iceberg_catalog : test_files;
    if (replaces_files) {
        return {iceberg_ranges_target,
                test,
                {.stores_position = true,
                 .replaces_files = true,
                 .reads_columns = true,
                 .reads_events = false,
                 .rows_max = 50'000,
                 .bytes_max = 32 << 20}};
    }
    const bool is_iceberg = format == FileFormat::iceberg;
    const bool has_lines = format == FileFormat::ndjson || format == FileFormat::records;
    const Traits of_files{.stores_position = is_iceberg,
                          .repeats_ranges = !is_iceberg,
                          .collects_files = true,
                          .reads_columns = !has_lines,
                          .widens_decimals = is_iceberg,
                          .reads_events = has_lines,
                          .finds_missing = is_iceberg};
    return {is_iceberg ? iceberg_target : files_target, test, of_files};
}

}  // namespace

std::string Position::text() const {
    return concat(passed, ' ', written, ' ', refused, " @", cursor, resent == 0 ? "" : concat(' ', resent));
}

std::optional<Position> Position::parse(std::string_view text) {
    std::istringstream in{std::string(text)};
    Position position;
    in >> position.passed >> position.written >> position.refused >> position.cursor;
    if (!in.eof()) in >> position.resent;
    if (!in || !in.eof() || !position.cursor.starts_with('@')) return std::nullopt;
    position.cursor.erase(0, 1);
    return position;
}

Traits traits_of(Kind kind, FileFormat format, bool replaces_files) {
    return system_of(kind, format, replaces_files).traits;
}

std::vector<Row> last_of_each_key(std::span<const Row> rows) {
    std::set<std::string_view> seen;
    std::vector<Row> last;
    for (auto row = rows.rbegin(); row != rows.rend(); ++row)
        if (seen.insert(row->key.value_or("")).second) last.push_back(*row);
    return {last.rbegin(), last.rend()};
}

std::unique_ptr<Target> make_target(const Sink& sink) {
    return system_of(sink.connection.kind, sink.format, sink.relation.kind == Relation::Kind::keyed).make(sink);
}

Result<std::string> test_connection(const connection::Connection& connection) {
    return system_of(connection.kind, FileFormat::parquet).test(connection);
}

}  // namespace weir::adapters
