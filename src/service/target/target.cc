#include "target/target.h"

#include "target/postgres_reader.h"
#include "target/sinks/sinks.h"

#include <set>
#include <sstream>

namespace weir::target {

using connection::Kind;

std::string Position::text() const {
    return std::to_string(passed) + ' ' + std::to_string(written) + ' ' + std::to_string(refused) + " @" + cursor +
           (resent == 0 ? "" : ' ' + std::to_string(resent));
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

Traits traits_of(Kind kind, FileFormat format) {
    switch (kind) {
        case Kind::postgresql:
            return {.stores_position = true,
                    .reads_columns = true,
                    .reads_events = false,
                    .rows_max = 50'000,
                    .bytes_max = 16 << 20};
        case Kind::mongodb:
            return {.stores_position = true, .reads_columns = true};
        case Kind::redis:  // a script holds up all other clients
            return {.stores_position = true, .rows_max = 1'000, .bytes_max = 1 << 20};
        case Kind::webhook:
            return {.repeats_ranges = true, .rows_max = 1'000, .bytes_max = 512 << 10};
        case Kind::kafka:
            return {};
        case Kind::s3:
        case Kind::folder:
            return {.stores_position = format == FileFormat::iceberg,
                    .repeats_ranges = format != FileFormat::iceberg,
                    .collects_files = true,
                    .reads_columns = format != FileFormat::ndjson,
                    .reads_events = format == FileFormat::ndjson};
    }
    return {};
}

std::vector<Row> last_of_each_key(std::span<const Row> rows) {
    std::set<std::string_view> seen;
    std::vector<Row> last;
    for (auto row = rows.rbegin(); row != rows.rend(); ++row)
        if (seen.insert(row->key.value_or("")).second) last.push_back(*row);
    return {last.rbegin(), last.rend()};
}

Status check_names(Kind kind, const std::string& target, const std::vector<std::string>& columns) {
    return kind == Kind::postgresql ? check_postgres_names(target, columns) : Status();
}

std::unique_ptr<Target> make_target(const Sink& sink) {
    switch (sink.connection.kind) {
        case Kind::postgresql:
            return postgres_target(sink);
        case Kind::mongodb:
            return mongo_target(sink);
        case Kind::redis:
            return redis_target(sink);
        case Kind::webhook:
            return webhook_target(sink);
        case Kind::kafka:
            return kafka_target(sink);
        case Kind::s3:
        case Kind::folder:
            break;
    }
    return sink.format == FileFormat::iceberg ? iceberg_target(sink) : files_target(sink);
}

Result<std::string> test_connection(const connection::Connection& connection) {
    switch (connection.kind) {
        case Kind::postgresql:
            return test_postgres_uses(connection);
        case Kind::mongodb:
            return test_mongo(connection);
        case Kind::redis:
            return test_redis(connection);
        case Kind::webhook:
            return test_webhook(connection);
        case Kind::kafka:
            return test_kafka(connection);
        case Kind::s3:
        case Kind::folder:
            break;
    }
    return test_files(connection);
}

}  // namespace weir::target
