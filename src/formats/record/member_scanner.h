// Checks JSON texts and finds all members of their objects, at any depth, in one walk. It learns the members' names
// as they appear, and walks a text again only if that has a new one. It does not look into arrays. Of members with
// equal names it reads the first. Owner: one thread.
#pragma once

#include "record/json_look_up.h"

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

class MemberScanner {
  public:
    static constexpr std::size_t name_bytes_max = 256;
    struct Found {
        std::size_t member = 0;  // they are numbered in the order in which they were learnt
        JsonPiece value;
    };

    MemberScanner();
    ~MemberScanner();

    // Learns `room` new members at most. `json` needs JsonLookUp::padding_bytes readable bytes behind it.
    // False: it is not one JSON value, and nothing is found or learnt.
    bool walk(std::string_view json, std::size_t room);
    const std::vector<Found>& found() const { return found_; }  // by the last walk; they point into its text

    std::size_t members() const;
    std::vector<std::string> path(std::size_t member) const;
    // Whether a text had a member that was not learnt, for lack of room or because its name is too long.
    bool has_left_out() const { return has_left_out_; }

  private:
    struct State;
    bool learn(std::size_t members_max);

    std::unique_ptr<State> state_;
    std::vector<Found> found_;
    bool has_left_out_ = false;
};

}  // namespace weir::record
