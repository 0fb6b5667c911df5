// The checks of a sink's PARTITION BY.
#pragma once

#include "adapters/partition_folders.h"
#include "base/ascii.h"
#include "base/format_rules.h"
#include "catalog/catalog.h"
#include "connect/detail/model.h"
#include "connection/connection.h"

#include <algorithm>
#include <string>
#include <vector>

namespace weir::connect {

inline Error wrong_folder_level(const auto&... why) {
    return make_error(Errc::invalid_argument, "PARTITION BY ", why...);
}

// Gives the level's column the name that it has in `columns`. The type of a view's column may not be known yet, so the
// sink checks that again when it starts.
inline Status bind_folder_column(const catalog::CatalogSnapshot& present, const std::vector<std::string>& columns,
                                 const std::string& relation_name, std::string& name) {
    const auto found = std::ranges::find(columns, lower_ascii(name), lower_ascii);
    if (found == columns.end())
        return wrong_folder_level("names ", name, ", but ", relation_name, " has no such column");
    name = *found;
    if (name.starts_with('_') || name.starts_with('.'))
        return wrong_folder_level("names ", name, ", but readers such as PyArrow skip a folder whose name begins with ",
                                  name.front(), ". Rename the column first");
    const record::StreamPtr stream = present.stream(relation_name);
    const int at = stream == nullptr ? -1 : stream->schema.column(name);
    if (at < 0) return {};
    const std::string type = stream->schema.columns[static_cast<std::size_t>(at)].declared_type();
    if (type == "TEXT" || type == "INTEGER" || type == "BOOLEAN" || type == "DATE" || type == "UUID") return {};
    return wrong_folder_level("names ", name, ", which is ", type, ". ", adapters::folder_types_advice);
}

// Errors: invalid_argument, and those of require_format().
inline Status bind_folder_levels(const catalog::CatalogSnapshot& present, connection::Kind kind,
                                 const std::vector<std::string>& columns, Definition& sink) {
    std::vector<record::FolderLevel>& levels = sink.said.folders;
    if (levels.empty()) return {};
    const adapters::FileFormat format = sink.file_format();
    if ((kind != connection::Kind::s3 && kind != connection::Kind::folder) ||
        (format != adapters::FileFormat::parquet && format != adapters::FileFormat::ndjson))
        return wrong_folder_level(
            "is only for FORMAT PARQUET or NDJSON, in S3 or a folder. For Iceberg, create the "
            "table with the partitions that you want before you create the sink");
    std::vector<std::string> named;
    for (record::FolderLevel& level : levels) {
        if (level.kind != record::FolderKind::column) continue;
        if (format != adapters::FileFormat::parquet)
            return wrong_folder_level("a column needs FORMAT PARQUET. NDJSON files can have only DAY or HOUR");
        TRY(bind_folder_column(present, columns, sink.said.relation, level.column));
        if (std::ranges::count(named, level.column) > 0) return wrong_folder_level("names ", level.column, " twice");
        named.push_back(level.column);
    }
    if (levels.size() > named.size() + 1)
        return wrong_folder_level("can have either DAY or HOUR, once. HOUR also makes a folder for each day");
    if (named.size() > adapters::folder_columns_max)
        return wrong_folder_level("can have at most ", adapters::folder_columns_max, " columns");
    return require_format(present.format, since::sink_folders, "a sink's PARTITION BY");
}

// Readers cannot mix two layouts, so sinks that write one format into one target need the same folders.
// Errors: conflict.
inline Status check_same_folders(const Definition& sink, const Definition& other) {
    if (sink.said.folders.empty() && other.said.folders.empty()) return {};
    const auto layout_of = [](const Definition& one) {
        return adapters::folder_layout(adapters::folder_keys(one.said.folders, one.columns, one.created_in));
    };
    if (sink.file_format() != other.file_format() || layout_of(sink) == layout_of(other)) return {};
    return make_error(Errc::conflict, "sink ", other.said.name, " writes the folders ", layout_of(other),
                      " into that target, and readers cannot mix them with ", layout_of(sink),
                      ". Use another target, or the same PARTITION BY");
}

}  // namespace weir::connect
