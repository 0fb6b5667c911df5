// Turns rows of the database into the lines that a mirror stores, and compares them with its stored rows. Each line is
// decoded here as the server will decode it, so a value that does not fit is known by its row and column.
//
// Errors: those of Job and of query::ViewRows. Owner: the process's main thread.
#pragma once

#include "connect/worker/mirrors/database.h"
#include "query/shown_values.h"
#include "query/view_rows.h"
#include "record/json.h"

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::connect {

// A row as "path":value, for each field of MirrorRows. A member is empty if its value is not known.
using Members = std::vector<std::string>;

class MirrorRows {
  public:
    using Values = std::vector<store::Value>;
    using OnRow = query::ViewRows::OnRow;

    // All outlive it.
    MirrorRows(FollowedTable& table, ChangeStore& store, query::ViewRows& stored)
        : table_(table), store_(store), stored_(stored) {}
    Status bind();      // after each change of the table's columns, on either side
    Status bind_key();  // only the mirror's own key, which is enough to delete its rows

    // While a column is being replaced, its readers would get NULL from a new row. A second copy brings those rows.
    bool takes_new_rows() const { return !replaces_columns_; }
    void skip_new_row() { has_skipped_rows_ = true; }
    bool has_skipped_rows() const { return has_skipped_rows_; }  // since bind()

    // The first fields are filled by these columns of the database. The others were dropped or are being replaced, and
    // keep their values.
    const std::vector<std::size_t>& source_columns() const { return source_columns_; }
    bool has_kept_fields() const { return fields_.size() > source_columns_.size(); }
    const Cells& copied_cells() const { return copied_cells_; }  // of a row that has the source_columns()

    void read(const adapters::DatabaseRow& row, const Cells& cells, Members& members, bool skips_nulls = false) const;
    Members members_of(const Values& values) const;
    // Whether cell_of() can reproduce the database's exact values of `column` from the mirror's rows.
    bool has_cells_of(std::size_t column) const;
    std::optional<std::string> cell_of(const Values& values, std::size_t column) const;  // nullopt: NULL
    std::string key_of(const Members& members) const;                                    // a JSON object
    std::string shown_key(const std::string& key) const;

    // A row as the mirror takes it.
    struct Fitted {
        std::string line;        // empty: it is left out
        std::string stored_key;  // as in view.db
        struct Fault {
            std::uint32_t column = 0;  // its number; 0: the whole row
            std::string text;          // what did not fit, and what became of it
        };
        std::vector<Fault> faults;
        std::string first_rejection;
    };
    // Replaces the members that the mirror rejects. The result is valid until the next call of these two.
    Result<const Fitted*> fit(Members& members);
    Result<const Fitted*> fit_deletion(const std::string& key);
    // Counts and lists the faults. Errors: unsupported, with ON ERROR STOP.
    Status report(const std::string& key, const Fitted& row);
    void write(std::string_view line) { store_.write(table_, line); }

    // The row that fit() has just taken and a stored row have equal checksums if they agree in the database's columns.
    std::size_t fitted_checksum();
    std::size_t checksum_of(const Values& values) const { return checksum_of(values, 0, source_columns_.size()); }
    // The same for each of the source_columns().
    std::vector<std::size_t> fitted_column_checksums();
    // Calls FollowedTable::note_mixed() for each column in which a stored row differs from those, unless it is staged.
    void note_changed_columns(const Values& stored, const std::vector<std::size_t>& checksums);

    Status look_up(const std::vector<std::string_view>& stored_keys, const OnRow& on_row) const;
    // Reads the stored rows behind `after`, or the first ones, and moves `after` on. False: there are no more.
    Result<bool> scan_some(std::string& after, const OnRow& on_row) const;

  private:
    struct Field {
        std::size_t column = 0;  // of the mirror
        std::string label;       // "path":
        adapters::MirrorForm form = {};
        bool is_key = false;
        bool is_time = false;    // on both sides, and no array
        bool is_number = false;  // it gets the number of MirrorForm::to_number
        bool trims = false;      // the padding of char(n)
    };

    Status open_mirror();
    Values fitted_values() const;
    std::size_t checksum_of(const Values& values, std::size_t first_field, std::size_t end_field) const;
    void add_field(const record::Column& column, const adapters::MirrorForm& form);
    Result<const record::Rejection*> decode(const std::string& line);
    bool replace_value(Members& members, const record::Rejection& rejection);

    FollowedTable& table_;
    ChangeStore& store_;
    query::ViewRows& stored_;
    record::StreamPtr mirror_;
    query::ViewShape shape_;
    query::ShownValues shown_;
    std::vector<Field> fields_;
    std::vector<std::size_t> source_columns_;
    Cells copied_cells_;
    bool replaces_columns_ = false, has_skipped_rows_ = false;
    std::unique_ptr<record::ColumnCheck> checks_;
    record::JsonDecoder decoder_;
    record::DecodedEvents decoded_;
    std::string padded_;
    Fitted fitted_;
};

// Appends the members that are not empty as a JSON object.
void append_object(std::string& out, const Members& members);

}  // namespace weir::connect
