// The targets, and what they share.
#pragma once

#include "adapters/target.h"

#include <memory>
#include <string>
#include <vector>

namespace weir::adapters {

std::unique_ptr<Target> postgres_target(const Sink& sink);
std::unique_ptr<Target> redis_target(const Sink& sink);
std::unique_ptr<Target> mongo_target(const Sink& sink);
std::unique_ptr<Target> kafka_target(const Sink& sink);
std::unique_ptr<Target> webhook_target(const Sink& sink);
std::unique_ptr<Target> clickhouse_target(const Sink& sink);
std::unique_ptr<Target> files_target(const Sink& sink);
std::unique_ptr<Target> iceberg_target(const Sink& sink);
std::unique_ptr<Target> iceberg_ranges_target(const Sink& sink);

Result<std::string> test_postgres(const connection::Connection& connection);
Result<std::string> test_redis(const connection::Connection& connection);
Result<std::string> test_mongo(const connection::Connection& connection);
Result<std::string> test_kafka(const connection::Connection& connection);
Result<std::string> test_webhook(const connection::Connection& connection);
Result<std::string> test_clickhouse(const connection::Connection& connection);
Result<std::string> test_iceberg_catalog(const connection::Connection& connection);
Result<std::string> test_files(const connection::Connection& connection);

// `loss`: what the sink would do to those rows.
inline Error has_foreign_rows(const Sink& sink, const std::string& loss) {
    return {Errc::unsupported,
            concat(sink.target, " has rows that no sink of a view or table wrote, and this sink would ", loss,
                   ". Use another target, or allow it: RESUME SINK ", sink.name, " OVERWRITE")};
}

// Its text is the end of a sentence about the table.
inline Error lacks_required_column(const Sink& sink, const std::string& column, const char* cure) {
    return make_error(Errc::unsupported, "requires a value in the column ", column, ", which ", sink.relation_name,
                      " does not have. ", cure, " there, or add it to ", sink.relation_name, ". Then use RESUME SINK ",
                      sink.name);
}

// Returns a FROM clause with one row for each event of `written` that the table has.
inline std::string from_places(const std::string& table, const std::string& partition, const std::string& offset,
                               std::span<const EventPlace> written) {
    std::string places;
    for (const EventPlace& place : written)
        append_all(places, places.empty() ? "(" : ", (", place.first, ", ", place.second, ')');
    return concat(" FROM (SELECT DISTINCT ", partition, ", ", offset, " FROM ", table, " WHERE (", partition, ", ",
                  offset, ") IN (", places, ") LIMIT ", written.size(), ") AS found");
}

inline Error superseded() {
    return {Errc::conflict, "the position in the target has changed: another run has taken over, or it was reset"};
}

// Of a position that a target has stored. "": it has none.
inline Result<std::optional<Position>> stored_position(const std::string& text) {
    std::optional<Position> position = Position::parse(text);
    if (position || text.empty()) return position;
    return Error{Errc::unsupported, "the position in the target is damaged; use RESUME SINK ... FROM"};
}

}  // namespace weir::adapters
