// What a sink remembers of its table from run to run: which column got which values. With that it notices that the
// table's owner has renamed or dropped a column. The runner keeps it in the log, as Sink::known_columns.
#pragma once

#include "adapters/column_names.h"
#include "adapters/target.h"
#include "base/result.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace weir::adapters {

struct TableColumn {
    std::string name, type;
    std::int64_t number = 0;  // a rename keeps it. 0: the system has no such numbers
};

struct TableColumns {
    std::string identity;  // of the table. Numbers mean nothing in another one, such as a restored dump
    std::vector<TableColumn> columns;

    const TableColumn* find(const std::string& name) const;  // in any letter case; null: there is none
    std::vector<std::string> names() const;
};

class KnownColumns {
  public:
    // `choices` has one entry for each of the relation's columns. `added` names the columns that the target adds, which
    // come after the relation's in all lists. `sink` outlives this object.
    KnownColumns(const Sink& sink, std::vector<NameChoice> choices, const std::vector<std::string>& added);

    void forget() { filled_.clear(); }          // for a table that is new, or that was restored to an earlier state
    std::uint64_t run() const { return run_; }  // the sink's run that last changed what is remembered

    // Finds the filled columns in a table that identifies its columns by name. Errors: unsupported, if one seems to
    // have been renamed; the message continues "the table T". After RESUME, the same change is accepted.
    Result<std::vector<FoundColumn>> find_by_name(const TableColumns& table);
    // The same for a table that identifies its columns by number, as Iceberg does.
    std::vector<FoundColumn> find_by_number(const TableColumns& table);

    // Call it after one of those two, once `table` is committed. `names`: the columns that get the relation's values.
    void remember(const TableColumns& table, const std::vector<std::string>& names);

  private:
    struct Filled {
        TableColumn column;
        std::string own_type;  // of the relation's column
        std::string kept_for;  // set if the owner has renamed the column: the relation's name for it then
        bool is_removed = false;
    };

    std::string key_of(std::size_t c) const;
    std::string own_type_of(std::size_t c) const;
    const Filled* filled(std::size_t c) const;
    std::string present_name(std::size_t c, const TableColumns& table) const;
    std::string guessed_name(std::size_t c, const TableColumns& table) const;
    bool is_name_of_another(std::size_t c, const std::string& name) const;
    void find_the_rest(const TableColumns& table, const std::vector<bool>& prefers_wanted);
    std::string text() const;

    const Sink& sink_;
    std::vector<NameChoice> choices_;
    std::vector<FoundColumn> found_;
    // As they are stored:
    std::map<std::string, Filled> filled_;  // by key_of()
    std::string identity_;
    std::vector<std::string> names_;  // of all of the table's columns, in order
    std::uint64_t run_ = 0;
    std::string conflict_;                // the renames at which the sink has stopped
    std::int64_t conflict_revision_ = 0;  // Sink::revision at that time, so a RESUME can be noticed
};

}  // namespace weir::adapters
