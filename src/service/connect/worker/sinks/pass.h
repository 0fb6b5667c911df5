// How far a sink of a view or table has come. The server keeps this text in memory, together with the keys that have
// changed since the pass began, so a run that follows a failed one goes on from there.
#pragma once

#include "adapters/target.h"
#include "base/concat.h"

#include <cstdint>
#include <optional>
#include <sstream>
#include <string>

namespace weir::connect {

struct Pass {
    std::string name;                   // "RUN-NUMBER" of the run that began it; "": rows are not keyed
    std::string cursor = {};            // the rows up to here are written
    bool is_swept = false;              // only changes follow
    std::int64_t first_letter = 0;      // the number of its first dead letter
    std::int64_t written = 0;           // Position::written then. A target that has less was restored or emptied
    std::uint64_t shape = 0;            // a hash of the columns, and of Target::identity()
    adapters::WriteNumber newest = {};  // as `written`, for a target that stores no position
    std::int64_t run = 0;               // that began it. The target stores this number as Position::passed

    std::string text() const {
        return concat(name, " @", cursor, is_swept ? " 1 " : " 0 ", first_letter, ' ', written, ' ', shape, ' ',
                      newest.first, ' ', newest.second, ' ', run);
    }

    static std::optional<Pass> parse(const std::string& text) {
        std::istringstream in(text);
        Pass pass;
        if (!(in >> pass.name >> pass.cursor >> pass.is_swept >> pass.first_letter >> pass.written >> pass.shape >>
              pass.newest.first >> pass.newest.second >> pass.run))
            return std::nullopt;
        pass.cursor.erase(0, 1);
        return pass;
    }
};

}  // namespace weir::connect
