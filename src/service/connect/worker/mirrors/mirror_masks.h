// Keeps a mirror's masks through migrations. A MASK names a path, and a migration can move a name of the database to a
// column with another path. So a column that has the name of a masked one gets that mask at its own path.
//
// The masks themselves are only in the mirror's definition, and MaskHistory refers to their paths. So a name is
// forgotten once DROP MASK has removed its masks. Pure functions.
#pragma once

#include "adapters/database_rows.h"
#include "connect/detail/model.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::connect {

// The masks and their history, as one plan of migration_plan.h leaves them.
class MirrorMasks {
  public:
    MirrorMasks(std::vector<record::Mask> masks, MaskHistory history, std::int64_t now_ms);

    // Notes what has happened to the database's columns. `follows`: new columns arrive in the mirror. Returns
    // whether ADD MASK has just covered an added column, whose present rows are still clear.
    bool compare(const std::vector<MirroredColumn>& before, const std::vector<adapters::DatabaseColumn>& now,
                 bool follows);

    bool covers(const std::string& path) const;  // all of its values, or a part
    // Returns the masked paths whose masks a column of this name must have.
    std::vector<std::string> paths_of(const std::string& name) const;
    // Gives `path` the masks of `name`. Returns whether it lacked any. `has_values`: they were stored without those.
    bool protect(const std::string& name, const std::string& path, bool has_values);
    // Returns the type that a column of `type` needs for the masks of `path`. Empty: they cannot apply to it.
    std::string type_for(const std::string& path, const std::string& type) const;

    const std::vector<record::Mask>& masks() const { return masks_; }
    const MaskHistory& history() const { return history_; }

  private:
    void remember(const std::string& name, const std::string& path);

    std::vector<record::Mask> masks_;
    MaskHistory history_;
    const std::int64_t now_ms_;
};

// The errors of a mask that would hide nothing, with the code `conflict`. The database's `table` lacks its column, or
// that column has text, which a path does not enter. `column` is the path of the whole column.
Error maskless_column_error(const record::Stream& relation, const record::Mask& mask, const std::string& table,
                            const std::string& source);
Error opaque_column_error(const record::Stream& relation, const record::Mask& mask, const std::string& table,
                          const record::ColumnPath& column, const std::string& source);

// Returns when the source last noticed something that warning_of_masks() reports, or 0.
std::int64_t last_mask_warning_ms(const MaskHistory& history);
// Returns "" if nothing has happened since `accepted_ms`.
std::string warning_of_masks(const Definition& source, const SourceTable& table, std::int64_t accepted_ms);

}  // namespace weir::connect
