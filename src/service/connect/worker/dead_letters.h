// The dead letters of a sink, as its run knows them. There is at most one for each event, or for each key.
//
// A letter is in the log before the position passes its row, and leaves only after the target has the row. So a crash
// can leave a row in both places for a moment, but never in neither. With KEY, it also leaves when the next row to be
// written replaces it. Owner: the process's main thread.
#pragma once

#include "connect/detail/dead_letter.h"
#include "connect/worker/readers.h"

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <vector>

namespace weir::connect {

class DeadLetters {
  public:
    DeadLetters(Job& job, const target::Sink& sink) : job_(job), sink_(sink) {}  // both outlive it
    Status load();

    bool has(const target::Row& row) const { return numbers_.contains(identity_of(row)); }
    // Takes the place of the row's earlier letter. `passed`: the position after the row.
    // Errors: too_large (there is no room, or the format in force has no dead letters), those of the channel.
    Status keep(const target::Row& row, const std::string& error, std::int64_t passed);

    // Their letters are no longer needed. They stay in the log until drop_settled().
    void settle(std::span<const target::Row> rows);
    void settle(std::int64_t number);
    bool has_settled() const { return !settled_.empty(); }
    Status drop_settled();

    const std::map<std::int64_t, DeadLetter>& by_number() const { return letters_; }
    std::int64_t next_number() const { return next_number_; }
    // Adds the letter's row, in the columns that the relation has now. Call Rows::point_rows_at_cells() afterwards.
    target::Row& add_row(const DeadLetter& letter, Rows& out) const;

  private:
    std::string identity_of(const target::Row& row) const;
    std::string identity_of(const DeadLetter& letter) const;
    DeadLetter letter_of(const target::Row& row) const;
    void add(std::int64_t number, DeadLetter letter);

    Job& job_;
    const target::Sink& sink_;
    std::map<std::int64_t, DeadLetter> letters_;
    std::map<std::string, std::int64_t> numbers_;  // by identity
    std::vector<std::string> settled_;             // their numbers
    std::int64_t next_number_ = 0;
};

}  // namespace weir::connect
