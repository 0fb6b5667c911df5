// What a new version of a subject means for the columns of a stream: which it adds, and which must change to go on
// reading their fields. All of it is a function of definitions.
#pragma once

#include "apply/definitions.h"
#include "apply/registry.h"
#include "base/format.h"
#include "base/result.h"
#include "log/entry.h"
#include "record/schema.h"
#include "schemas/member_names.h"
#include "schemas/schema.h"
#include "sql/stream_statements.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace weir::apply {

struct TypedField {
    schemas::Field field;
    std::string type;                                   // of its column, as a stored definition has it
    std::shared_ptr<const schemas::MemberNames> names;  // of its whole version; null before format 6
};
using VersionFields = std::vector<TypedField>;

// Returns no fields for a schema that does not compile. Errors: those of StoredSchema.
Result<VersionFields> fields_of_version(const FindObject& find, std::int32_t id, schemas::Mapping mapping,
                                        Format in_force);

struct VersionChange {
    std::int32_t version = 0;
    VersionFields fields;
    VersionFields previous = {};  // empty: it is the first version, or the data format is older than 6
};

// Gives `topic` a column for each new field, and appends the clauses that did it to `clauses`.
void add_field_columns(sql::CreateStream& topic, const VersionChange& change, std::string& clauses);

// Adds the columns that cannot read their fields in the new version. Each starts as a copy of `blank`. Only a stream
// with ON ERROR KEEP gets misfits of types, because any other rejects a value that does not fit.
void add_misfits(const record::Schema& schema, const VersionChange& change, const ColumnMisfit& blank,
                 std::vector<ColumnMisfit>& misfits);

// Adds a misfit for each flow that reads a member of a JSON column only by a name that the new version has changed.
// The column itself fits, so such a misfit is `mended`. Its `obstacle` is the member's old path, and `wanted` the new.
void add_member_misfits(const Definitions& present, const record::Stream& stream, const VersionChange& change,
                        std::int64_t since_ms, std::vector<ColumnMisfit>& misfits);

// Before format 6 no column followed its schema. This finds the misfits of that time, and gives `put` the bindings.
Status note_earlier_misfits(const Definitions& present, const std::shared_ptr<const ObjectMap>& objects,
                            const std::function<Status(const log::ObjectPut&)>& put);

// Returns the flows that read the column of this stream themselves.
std::vector<ObjectId> readers_of_column(const Definitions& present, const record::Stream& stream,
                                        const std::string& column);

// Whether the column reads the field by now.
bool fits_now(const record::Column& column, const ColumnMisfit& misfit);
// Returns the clause of ALTER STREAM that makes it do so, as a stored definition has its type.
// Errors: conflict, if the new type is not a wider one.
Result<std::string> mending_clause(const record::Column& column, const ColumnMisfit& misfit);

}  // namespace weir::apply
