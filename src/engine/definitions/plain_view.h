// Plain views: queries under a name, which other queries read like a table (CREATE VIEW). They are catalog objects of
// shard 0, whose apply keeps their names apart from those of all streams, tables and materialized views.
#pragma once

#include "base/result.h"
#include "definitions/catalog_kind.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace weir::apply {

constexpr const char* plain_view_kind_name = "plain_view";

// Places in an ObjectBody.
struct PlainViewMember {
    static constexpr std::size_t sql = 0, columns = 1, revision = 3, types = 4;
};

struct PlainView {
    std::string name;
    std::string sql;
    std::string columns = {};    // as SQL: "(a, b)". Empty: the query names them
    std::string reads = {};      // the tables that `sql` names, with a space between two
    std::uint64_t revision = 0;  // a put must have the next one
    std::string binding = {};    // encoded (stored_sql.h); set only for a query that reads the view

    ObjectBody body() const;
};

// In any letter case.
std::optional<PlainView> find_plain_view(const ObjectMap& objects, std::string_view name);
bool has_plain_views(const ObjectMap& objects);
// Errors: conflict. Not already_exists, because IF NOT EXISTS of a stream waits for the stream after that.
Status check_no_plain_view(const ObjectMap& objects, std::string_view name);

}  // namespace weir::apply
