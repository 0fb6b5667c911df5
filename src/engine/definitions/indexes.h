// The indexes of CREATE INDEX, as catalog objects in the shard of their table or view.
//
// Apply keeps these definitions true in the entry that changes a relation, so an index never refuses an ALTER or a
// DROP. Each node builds the b-trees by itself (flow/row_indexes.h), because no answer depends on them.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "definitions/definitions.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::apply {

constexpr const char* index_kind_name = "index";
constexpr std::size_t indexes_max = 1'000, relation_indexes_max = 32, index_columns_max = 32;

struct IndexDefinition {
    struct Column {
        std::string name;
        std::uint32_t number = 0;  // record::Column::number
        std::size_t place = 0;     // among the relation's columns
        bool operator==(const Column&) const = default;
    };
    std::string name;
    ObjectId relation;
    std::string relation_name;
    std::vector<Column> columns = {};
    bool is_unique = false;  // it was declared so, and has all columns of the relation's key

    bool operator==(const IndexDefinition&) const = default;
    static IndexDefinition of(std::string_view name, const ObjectBody& body);
    ObjectBody body() const;
    std::string statement() const;
    bool has_key_of(const record::Stream& rows) const;
};

std::vector<IndexDefinition> indexes_in(const ObjectMap& objects);                           // ordered by name
std::optional<IndexDefinition> find_index(const ObjectMap& objects, std::string_view name);  // in any letter case

// The number of the columns that queries see in a table or view.
std::size_t indexable_columns(const record::Stream& rows);
// Errors: already_exists, too_large.
Status check_new_index(const ObjectMap& objects, const IndexDefinition& index);
// Returns the index as it must be under these definitions, or nothing if its relation or one of its columns is gone.
std::optional<IndexDefinition> followed_index(const Definitions& present, IndexDefinition index);

// A table of view.db. It says how far this node is with each index, and has one of the states below.
constexpr const char* indexes_ddl =
    "CREATE TABLE IF NOT EXISTS _indexes(view INTEGER NOT NULL, name TEXT NOT NULL, first_column INTEGER NOT NULL, "
    "state TEXT NOT NULL, PRIMARY KEY (view, name)) WITHOUT ROWID";
constexpr const char *index_ready = "ready", *index_building = "building", *index_waiting = "waiting for disk space";

}  // namespace weir::apply
