// What a new version of a subject means for the columns of a stream: which it adds, and which must change to go on
// reading their fields. All of it is a function of definitions.
#pragma once

#include "base/format.h"
#include "base/result.h"
#include "definitions/definitions.h"
#include "definitions/registry.h"
#include "log/objects.h"
#include "record/schema.h"
#include "schemas/schema.h"
#include "schemas/type_graph.h"
#include "sql/stream_statements.h"

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace weir::apply {

struct TypedField {
    schemas::Field field;
    std::string type;                                 // of its column, as a stored definition has it
    std::shared_ptr<const schemas::TypeGraph> graph;  // of its whole version
};
using VersionFields = std::vector<TypedField>;

// Returns no fields for a schema that does not compile. Errors: those of StoredSchema.
Result<VersionFields> fields_of_version(const FindObject& find, std::int32_t id, schemas::Mapping mapping,
                                        Format in_force);

struct VersionChange {
    std::int32_t version = 0;
    VersionFields fields;
    VersionFields previous = {};      // empty: it is the first version, or the data format is older than 6
    bool adds_hidden_fields = false;  // from format 7 on
};

// Gives `topic` a column for each new field, and appends the clauses that did it to `clauses`.
void add_field_columns(sql::CreateStream& topic, const VersionChange& change, std::string& clauses);

// Returns the column for the field that `built_in` hides, such as `key_field` for `key`. Null: it hides none.
const record::Column* hidden_field_column(const record::Schema& schema, const record::Column& built_in);
// Whether the field's name belongs to a column that reads another part of the record.
bool is_hidden_field(const record::Schema& schema, const std::string& name);

std::vector<record::PathStep> steps_of_field(const std::string& name);
std::string path_of_field(const std::string& name);
const TypedField* find_field(const VersionFields& fields, const std::string& name);  // null: there is none
// Returns the field of the previous version that this one continues under another name, or null.
const TypedField* renamed_from(const TypedField& now, const VersionChange& change);
std::vector<record::ColumnPath> earlier_paths(const record::Schema& schema, const TypedField& now,
                                              const VersionChange& change);

// Notes that the column needs this path or type, unless it has it. The misfit starts as a copy of `blank`.
void add_misfit(const record::Column& column, ColumnMisfit::Kind kind, const std::string& wanted,
                const ColumnMisfit& blank, std::vector<ColumnMisfit>& misfits);
// Returns the column's paths, and those that its misfits ask for. The latter count because a stream that gets several
// versions at once has not yet followed the earlier ones.
std::vector<std::vector<record::PathStep>> present_and_wanted_paths(const record::Column& column,
                                                                    const std::vector<ColumnMisfit>& misfits);
// Whether the column reads each value of a field of this SQL type as what it is. An empty type has no values.
bool holds_type(const record::Column& column, const std::string& type);

// Returns the flows that read the column of this stream themselves.
std::vector<ObjectId> readers_of_column(const Definitions& present, const record::Stream& stream,
                                        const std::string& column);

// Whether the column reads the field by now.
bool fits_now(const record::Column& column, const ColumnMisfit& misfit);
// Returns the clause of ALTER STREAM that makes it do so, as a stored definition has its type.
// Errors: conflict, if the new type is not a wider one.
Result<std::string> mending_clause(const record::Column& column, const ColumnMisfit& misfit);

}  // namespace weir::apply
