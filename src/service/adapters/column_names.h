// The names that a sink's columns have in a table whose columns it can rename. The table itself keeps a note of them,
// which changes in one commit with its columns, so that a repeated rename can never swap two of them back.
#pragma once

#include "adapters/target.h"

#include <string>
#include <utility>
#include <vector>

namespace weir::adapters {

// Of one column of the relation, as the table would spell them.
struct NameChoice {
    std::string first;   // when the sink first had it
    std::string wanted;  // now
};

// Where a column that the sink has filled before is now (known_columns.h).
struct FoundColumn {
    std::string name;              // empty: it is removed, or was never filled
    bool is_removed = false;       // by the table's owner, so the sink must not add it again
    bool has_owners_name = false;  // so the sink must not rename it
};

struct FollowedNames {
    std::vector<std::string> names;                            // one for each column of the relation
    std::vector<std::pair<std::string, std::string>> renames;  // from and to; they take place all at once
    std::string note;                                          // for the next call. Empty: all have their first names
    std::vector<std::size_t> added = {};  // the columns that the relation has gained since the given note was made
};

// `present`: the columns that the table has. A column keeps its name if the wanted one is taken, or unless
// `may_rename`. `found` overrules the note, and may be empty.
FollowedNames follow_names(const Sink& sink, const std::vector<NameChoice>& choices,
                           const std::vector<std::string>& present, const std::string& note, bool may_rename,
                           const std::vector<FoundColumn>& found = {});
// Returns a key for a column of the relation, which a rename does not change. The column must have a number.
std::string note_key(const Sink& sink, std::size_t column);

// Returns the warning for the columns whose `names` in the target are not the wanted ones. Empty: there are none.
std::string old_names_warning(const std::vector<NameChoice>& choices, const std::vector<std::string>& names);
std::vector<NameChoice> name_choices(const Relation& relation);

}  // namespace weir::adapters
